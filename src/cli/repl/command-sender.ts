/**
 * Sends typed commands through the library's failover, with a person's patience. Commands have a
 * connection of their own, so that a pop that waits holds up neither heartbeats nor Tab. A write is
 * sent again under the same request id, so it is done once (P3). In a spread cluster, commands
 * about a record or a queue go to the leader of its partition.
 */
import type { TrubaError } from "../../base/errors.ts";
import { pause } from "../../client/backoff.ts";
import { Failover, type FailoverOptions } from "../../client/resp/failover.ts";
import { LeaderLinks } from "../../client/resp/leader-links.ts";
import { RequestIds } from "../../client/request-ids.ts";
import type { Patience, RespLink } from "../../client/resp/resp-link.ts";
import { replicasWaitMs } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import type { ClusterNews } from "./cluster-news.ts";
import { slotOfCommand } from "./command-slot.ts";
import { fieldsOf } from "./reply-fields.ts";
import type { TypedRequest } from "./typed-line.ts";

export interface SenderPatience extends Patience {
  /** A command fails when no node has taken it for so long. */
  readonly unreachableMs: number;
  /** The same for a write that was sent: its outcome is worth more patience. */
  readonly outcomeMs: number;
}

export const personsPatience: SenderPatience = {
  connectMs: 2_000,
  beatMs: 1_000,
  silentBeats: 3,
  unreachableMs: 3_000,
  outcomeMs: 10_000,
};

/** A command has no answer. */
export class Unanswered extends Error {
  override readonly name = "Unanswered";
  readonly reason: "unreachable" | "interrupted";
  /** It is a write that may have been done. */
  readonly wasSent: boolean;
  /** Why the nodes that answer are not used. */
  readonly detail: string | undefined;

  constructor(reason: Unanswered["reason"], wasSent: boolean, detail?: string) {
    super(reason);
    this.detail = detail;
    this.reason = reason;
    this.wasSent = wasSent;
  }
}

/** Transient refusals. Not NOQUORUM: the node has already waited for a majority. */
const passingCodes = new Set(["NOTLEADER", "LOADING", "OVERLOADED", "SHUTTINGDOWN"]);
/** Errors that leave open whether a write was done. */
const openCodes = new Set(["UNKNOWNOUTCOME", "STOPPED"]);
const leavingCodes = new Set(["SHUTTINGDOWN", "STOPPED"]);

const retryEveryMs = 50;
/** A request that ends its node each time is not sent for ever. */
const lossesMaxCount = 8;

type SentCommand = Omit<TypedRequest, "kind" | "verb">;
type SenderOptions = FailoverOptions & { readonly patience: SenderPatience };

export class CommandSender {
  /** Rejects with TrubaError when the first node does not answer, or refuses. */
  readonly connected: Promise<void>;
  readonly #options: SenderOptions;
  readonly #failover: Failover;
  readonly #ids: RequestIds;
  readonly #leaders: LeaderLinks;
  /**
   * The connections for commands, by the connection that watches their node. Tasks and sessions go
   * back when the one that took them ends, so a new leader does not end any.
   */
  readonly #lines = new Map<RespLink, RespLink>();
  /** Of the last command. */
  #line: RespLink | undefined;
  /** Ends the pause of a command that waits for a connection. */
  #wake: (() => void) | undefined;
  /** Every known node was tried in vain since the last connection. */
  #triedAll = false;
  /** In the last such round a node of another cluster answered. */
  #foreign: string | undefined;

  constructor(options: SenderOptions, news: ClusterNews) {
    this.#options = options;
    this.#ids = new RequestIds(options.random);
    let settle: (error?: TrubaError) => void;
    this.connected = new Promise((resolve, reject) => {
      settle = (error) => (error === undefined ? resolve() : reject(error));
    });
    this.#failover = new Failover(options, {
      connected: (link) => {
        this.#triedAll = false;
        this.#foreign = undefined;
        news.connected(link);
        this.#leaders.follow(link);
        settle(link.heartbeatError);
      },
      beat: (link) => {
        news.beat(link);
        this.#leaders.follow(link);
      },
      lost: (link) => {
        news.lost(link);
        this.#hangUp(link);
      },
      unreachable: (error, isForeign) => {
        this.#foreign = isForeign ? error.message : undefined;
        this.#triedAll = true;
        settle(error);
      },
    });
    this.#leaders = new LeaderLinks(this.#failover, options, {
      changed: () => this.#wake?.(),
      lost: (link) => this.#hangUp(link),
    });
  }

  /** Does a command on any node that answers, one at a time. Rejects with {@link Unanswered}. */
  async call(command: SentCommand, signal: AbortSignal): Promise<RespReply> {
    const id = command.takesRequestId ? ["REQUEST", this.#ids.next()] : [];
    const hangUp = (): void => {
      for (const link of this.#lines.keys()) this.#hangUp(link);
    };
    signal.addEventListener("abort", hangUp);
    try {
      return await this.#repeat({ ...command, words: [...command.words, ...id] }, signal);
    } finally {
      signal.removeEventListener("abort", hangUp);
      if (command.takesRequestId) this.#ids.settle(this.#ids.last);
    }
  }

  /** The reply to a record's write, with the copies beyond the majority counted too. */
  async withAllReplicas(reply: RespReply): Promise<RespReply> {
    const fields = fieldsOf(reply);
    const copies = Number(fields.get("copies") ?? 0);
    const factor = this.#failover.link?.heartbeat?.replicationFactor ?? 0;
    if (copies === 0 || copies >= factor) return reply;
    const others = await this.#line?.ask(["WAIT", `${factor - 1}`, `${replicasWaitMs}`]);
    if (typeof others !== "number") return reply;
    return new Map<RespReply, RespReply>(fields).set("copies", Math.min(factor, others + 1));
  }

  /** Asks beside the commands. Rejects when no node is connected, or when it goes. */
  async ask(words: readonly string[]): Promise<RespReply> {
    const reply = await this.#failover.link?.ask(words);
    if (reply === undefined) throw new Unanswered("unreachable", false);
    return reply;
  }

  /** Shows a token. If the node takes it, later connections show it too. */
  async authenticate(token: string, signal: AbortSignal): Promise<RespReply> {
    const command = { words: ["AUTH", token], writes: false, takesRequestId: false };
    const reply = await this.call({ ...command, onlyOnce: false }, signal);
    if (reply instanceof RespError) return reply;
    this.#failover.token = token;
    for (const line of this.#lines.values()) if (line !== this.#line) void line.ask(command.words);
    return reply;
  }

  async close(): Promise<void> {
    const lines = Array.from(this.#lines.values(), (line) => line.close());
    await Promise.all([...lines, this.#failover.close(), this.#leaders.close()]);
  }

  async #repeat({ words, writes, onlyOnce }: SentCommand, signal: AbortSignal): Promise<RespReply> {
    const { clock, patience } = this.#options;
    let sinceMs = clock.monotonicMs();
    let wasSent = false;
    let losses = 0;
    let refusals = 0;
    const isLate = (maxMs: number): boolean => clock.monotonicMs() - sinceMs >= maxMs;
    const slot = slotOfCommand(words);
    while (!signal.aborted) {
      const link = await this.#linkFor(slot);
      const line = link && (await this.#openLine(link));
      if (signal.aborted) break;
      this.#line = line;
      const reply = await line?.ask(words);
      if (link === undefined) {
        if (this.#triedAll && isLate(wasSent ? patience.outcomeMs : patience.unreachableMs)) break;
      } else if (reply === undefined) {
        wasSent ||= writes && line !== undefined;
        sinceMs = clock.monotonicMs();
        if ((onlyOnce && wasSent) || ++losses === lossesMaxCount) break;
      } else if (reply instanceof RespError) {
        const { code } = reply;
        if (refusals++ === 0) sinceMs = clock.monotonicMs();
        const passes =
          passingCodes.has(code) ||
          (openCodes.has(code) && !onlyOnce) ||
          (code === "NOQUORUM" && (await this.#hasOtherWay(link, slot)));
        if (!passes || isLate(patience.unreachableMs)) return wasSent ? afterSent(reply) : reply;
        wasSent ||= writes && openCodes.has(code);
        if (leavingCodes.has(code)) link.lose("the node is stopping");
      } else return reply;
      await pause(clock, retryEveryMs);
    }
    throw new Unanswered(signal.aborted ? "interrupted" : "unreachable", wasSent, this.#foreign);
  }

  /** `undefined` while no node is connected. */
  async #linkFor(slot: number | undefined): Promise<RespLink | undefined> {
    const leaders = this.#leaders;
    if (slot !== undefined) await leaders.fetched;
    if (slot === undefined || leaders.partitions === 0) return this.#failover.link;
    const partition = leaders.partitionOf(slot);
    for (;;) {
      const link = leaders.best(partition);
      if (link !== undefined || !leaders.isAwaited) return link;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Whether the table has led to a node that is no longer the best for this slot. */
  async #hasOtherWay(link: RespLink, slot: number | undefined): Promise<boolean> {
    if (slot === undefined || this.#leaders.partitions === 0) return false;
    await this.#failover.link?.askTime();
    return (await this.#linkFor(slot)) !== link;
  }

  async #openLine(link: RespLink): Promise<RespLink | undefined> {
    const line =
      this.#lines.get(link) ?? (await this.#failover.openBeside(link).catch(() => undefined));
    if (line !== undefined) this.#lines.set(link, line);
    else if (link !== this.#failover.link) link.lose("it accepts no second connection");
    if (!link.isOpen || line?.isOpen === false) this.#hangUp(link);
    return this.#lines.get(link);
  }

  #hangUp(link: RespLink): void {
    this.#lines.get(link)?.destroy();
    this.#lines.delete(link);
  }
}

/** A refusal before the log says nothing about an earlier attempt (P7). */
function afterSent(reply: RespError): RespError {
  if (reply.code !== "NOQUORUM" && !passingCodes.has(reply.code)) return reply;
  const text = `an earlier attempt may have been done, and the last was refused: ${reply.text}`;
  return new RespError(`UNKNOWNOUTCOME ${text}`);
}
