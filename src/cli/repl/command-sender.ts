/**
 * Sends typed commands through the library's failover, with timeouts suited to interactive use.
 * Commands use a separate connection, so that a blocking pop delays neither heartbeats nor Tab
 * completion. A write is retried under the same request id, so it is applied once (P3). In a spread
 * cluster, record and queue commands go to the leader of their partition.
 */
import type { TrubaError } from "../../base/errors.ts";
import { pause } from "../../base/time/pause.ts";
import { isTriedAgain } from "../../client/caller.ts";
import { Failover, type FailoverOptions } from "../../client/resp/failover.ts";
import { LeaderLinks } from "../../client/resp/leader-links.ts";
import { RequestIds } from "../../client/request-ids.ts";
import type { LinkTimeouts, RespLink } from "../../client/resp/resp-link.ts";
import { errorIn } from "../../client/resp/resp-responses.ts";
import { leavesOutcomeUnknown } from "../../client/unknown-outcome.ts";
import { replicasWaitMs } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { Consistency } from "../consistency-flag.ts";
import type { ClusterMessages } from "./cluster-messages.ts";
import { slotOfCommand, textOf } from "./command-slot.ts";
import { fieldsOf } from "./reply-fields.ts";
import type { TypedRequest } from "./typed-line.ts";

export interface SenderTimeouts extends LinkTimeouts {
  /** A command fails if no node has accepted it for this long. */
  readonly unreachableMs: number;
  /** The longer timeout for a write that was already sent, whose outcome is worth waiting for. */
  readonly outcomeMs: number;
}

export const interactiveTimeouts: SenderTimeouts = {
  connectMs: 2_000,
  beatMs: 1_000,
  silentBeats: 3,
  unreachableMs: 3_000,
  outcomeMs: 10_000,
};

/** Thrown when a command gets no reply. */
export class NoReplyError extends Error {
  override readonly name = "Unanswered";
  readonly reason: "unreachable" | "interrupted";
  /** Whether the command is a write that may have been applied. */
  readonly wasSent: boolean;
  /** Set if a node responded but is unusable, for example because it is in another cluster. */
  readonly detail: string | undefined;

  constructor(reason: NoReplyError["reason"], wasSent: boolean, detail?: string) {
    super(reason);
    this.detail = detail;
    this.reason = reason;
    this.wasSent = wasSent;
  }
}

/** Errors after which it is unknown whether a write was applied. */
const unknownOutcomeCodes = new Set(["UNKNOWNOUTCOME", "STOPPED"]);
const shutdownCodes = new Set(["SHUTTINGDOWN", "STOPPED"]);

/** A node is silent while it plans the retry of a large map, and a resend would repeat that work. */
const planningCommands = /^WORKFLOW\.(?:RETRY|DRYRUN)$/i;
const planningSilenceFactor = 5;

const retryEveryMs = 50;
/** Limits retries, so that a request that crashes every node it reaches is not resent forever. */
const lossesMaxCount = 8;

type SentCommand = Omit<TypedRequest, "kind" | "verb">;
type SenderOptions = FailoverOptions & { readonly patience: SenderTimeouts };

export class CommandSender {
  /** Rejects with TrubaError if the first connection fails or is refused. */
  readonly connected: Promise<void>;
  /** Applies to the following reads, on whichever node serves them. */
  consistency: Consistency = "linearizable";
  /** The command connections on which READONLY is in effect. */
  readonly #localLinks = new WeakSet<RespLink>();
  readonly #options: SenderOptions;
  readonly #failover: Failover;
  readonly #ids: RequestIds;
  readonly #leaders: LeaderLinks;
  /**
   * Maps each node's heartbeat connection to its command connection. A node releases tasks and
   * sessions when the connection that took them closes, so a leader change closes none of these.
   */
  readonly #commandLinks = new Map<RespLink, RespLink>();
  /** The connection that the last command used. */
  #lastCommandLink: RespLink | undefined;
  /** Wakes a command that is waiting for a connection. */
  #wake: (() => void) | undefined;
  /** Whether every known node has been tried without success since the last connection. */
  #triedAll = false;
  /** The error text, if a node of another cluster responded in the last such round. */
  #foreignClusterError: string | undefined;
  /** The links read this at each heartbeat, so a command can raise `silentBeats` while it runs. */
  readonly #patience: Omit<SenderTimeouts, "silentBeats"> & { silentBeats: number };

  constructor(given: SenderOptions, news: ClusterMessages) {
    this.#patience = { ...given.patience };
    const options = { ...given, patience: this.#patience };
    this.#options = options;
    this.#ids = new RequestIds(options.random);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const settle = (error?: TrubaError): void => (error === undefined ? resolve() : reject(error));
    this.connected = promise;
    this.#failover = new Failover(options, {
      connected: (link) => {
        this.#triedAll = false;
        this.#foreignClusterError = undefined;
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
        this.#foreignClusterError = isForeign ? error.message : undefined;
        this.#triedAll = true;
        settle(error);
      },
    });
    this.#leaders = new LeaderLinks(this.#failover, options, {
      changed: () => this.#wake?.(),
      lost: (link) => this.#hangUp(link),
    });
  }

  /** Runs a command on any reachable node, one at a time. Rejects with {@link NoReplyError}. */
  async call(command: SentCommand, signal: AbortSignal): Promise<RespReply> {
    const id = command.takesRequestId ? ["REQUEST", this.#ids.next()] : [];
    const hangUp = (): void => {
      for (const link of this.#commandLinks.keys()) this.#hangUp(link);
    };
    const { silentBeats } = this.#patience;
    if (planningCommands.test(textOf(command.words[0] ?? "")))
      this.#patience.silentBeats *= planningSilenceFactor;
    signal.addEventListener("abort", hangUp);
    try {
      return await this.#sendWithRetries({ ...command, words: [...command.words, ...id] }, signal);
    } finally {
      this.#patience.silentBeats = silentBeats;
      signal.removeEventListener("abort", hangUp);
      if (command.takesRequestId) this.#ids.settle(this.#ids.last);
    }
  }

  /**
   * Updates a record write's reply to count replicas beyond the majority, waiting briefly for them.
   */
  async withAllReplicas(reply: RespReply): Promise<RespReply> {
    const fields = fieldsOf(reply);
    const copies = Number(fields.get("copies") ?? 0);
    const factor = this.#failover.link?.heartbeat?.replicationFactor ?? 0;
    if (copies === 0 || copies >= factor) return reply;
    const others = await this.#lastCommandLink?.ask(["WAIT", `${factor - 1}`, `${replicasWaitMs}`]);
    if (typeof others !== "number") return reply;
    return new Map<RespReply, RespReply>(fields).set("copies", Math.min(factor, others + 1));
  }

  /** Explains a read's refusal for lack of a majority. `how` tells the user to choose local reads. */
  withLocalHint(reply: RespReply, how: string): RespReply {
    if (!(reply instanceof RespError) || reply.code !== "NOQUORUM") return reply;
    if (!/majority|leader/.test(reply.text)) return reply;
    const hint =
      this.consistency === "local"
        ? "a local read needs the leader if it waits, or if the node's replica lacks the item"
        : `to read the node's own replica, which may be stale, ${how}`;
    return new RespError(`NOQUORUM ${reply.text}; ${hint}`);
  }

  /** Sends a request on the heartbeat connection. Rejects if there is none, or if it is lost. */
  async ask(words: readonly string[]): Promise<RespReply> {
    const reply = await this.#failover.link?.ask(words);
    if (reply === undefined) throw new NoReplyError("unreachable", false);
    return reply;
  }

  /** Sends AUTH. If the node accepts the token, other and future connections use it too. */
  async authenticate(token: string, signal: AbortSignal): Promise<RespReply> {
    const command = { words: ["AUTH", token], writes: false, takesRequestId: false };
    const reply = await this.call({ ...command, onlyOnce: false }, signal);
    if (reply instanceof RespError) return reply;
    this.#failover.token = token;
    for (const commandLink of this.#commandLinks.values())
      if (commandLink !== this.#lastCommandLink) void commandLink.ask(command.words);
    return reply;
  }

  async close(): Promise<void> {
    const closing = Array.from(this.#commandLinks.values(), (commandLink) => commandLink.close());
    await Promise.all([...closing, this.#failover.close(), this.#leaders.close()]);
  }

  /**
   * The library decides which errors are retried, but its single deadline does not suit a typed
   * command, which may block at the node for any time. Here the time counts from a failure.
   */
  async #sendWithRetries(
    { words, writes, onlyOnce }: SentCommand,
    signal: AbortSignal,
  ): Promise<RespReply> {
    const { clock, patience } = this.#options;
    let sinceMs = clock.monotonicMs();
    let wasSent = false;
    let losses = 0;
    let refusals = 0;
    const isLate = (maxMs: number): boolean => clock.monotonicMs() - sinceMs >= maxMs;
    const slot = slotOfCommand(words);
    while (!signal.aborted) {
      const link = await this.#linkFor(slot);
      const commandLink = link && (await this.#openCommandLink(link));
      if (signal.aborted) break;
      this.#lastCommandLink = commandLink;
      if (commandLink !== undefined) this.#applyConsistency(commandLink);
      const reply = await commandLink?.ask(words);
      if (link === undefined) {
        if (this.#triedAll && isLate(wasSent ? patience.outcomeMs : patience.unreachableMs)) break;
      } else if (reply === undefined) {
        wasSent ||= writes && commandLink !== undefined;
        sinceMs = clock.monotonicMs();
        if ((onlyOnce && wasSent) || ++losses === lossesMaxCount) break;
      } else if (reply instanceof RespError) {
        const { code } = reply;
        if (refusals++ === 0) sinceMs = clock.monotonicMs();
        // After NOQUORUM the node has already waited for a majority.
        const isRetryable =
          code === "NOQUORUM"
            ? await this.#hasBetterNode(link, slot)
            : isTriedAgain(errorIn(reply)) && !(onlyOnce && unknownOutcomeCodes.has(code));
        if (!isRetryable || isLate(patience.unreachableMs))
          return wasSent ? asUnknownOutcome(reply) : reply;
        wasSent ||= writes && unknownOutcomeCodes.has(code);
        if (shutdownCodes.has(code)) link.lose("the node is stopping");
      } else return reply;
      await pause(clock, retryEveryMs);
    }
    throw new NoReplyError(
      signal.aborted ? "interrupted" : "unreachable",
      wasSent,
      this.#foreignClusterError,
    );
  }

  #applyConsistency(link: RespLink): void {
    const isLocal = this.consistency === "local";
    if (isLocal === this.#localLinks.has(link)) return;
    if (isLocal) this.#localLinks.add(link);
    else this.#localLinks.delete(link);
    void link.ask([isLocal ? "READONLY" : "READWRITE"]);
  }

  /** Picks the connection for a slot. Returns `undefined` while no node is connected. */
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

  /** Refreshes the routing table, and returns whether another node is now best for this slot. */
  async #hasBetterNode(link: RespLink, slot: number | undefined): Promise<boolean> {
    if (slot === undefined || this.#leaders.partitions === 0) return false;
    await this.#failover.link?.askTime();
    return (await this.#linkFor(slot)) !== link;
  }

  async #openCommandLink(link: RespLink): Promise<RespLink | undefined> {
    const commandLink =
      this.#commandLinks.get(link) ??
      (await this.#failover.openBeside(link).catch(() => undefined));
    if (commandLink !== undefined) this.#commandLinks.set(link, commandLink);
    else if (link !== this.#failover.link) link.lose("the node did not accept a second connection");
    if (!link.isOpen || commandLink?.isOpen === false) this.#hangUp(link);
    return this.#commandLinks.get(link);
  }

  #hangUp(link: RespLink): void {
    this.#commandLinks.get(link)?.destroy();
    this.#commandLinks.delete(link);
  }
}

/** Reports an unknown outcome, as a rejected retry says nothing about an earlier attempt (P7). */
function asUnknownOutcome(reply: RespError): RespError {
  if (unknownOutcomeCodes.has(reply.code) || !leavesOutcomeUnknown(errorIn(reply))) return reply;
  const text = `an earlier attempt may have been applied, and the last one was rejected: ${reply.text}`;
  return new RespError(`UNKNOWNOUTCOME ${text}`);
}
