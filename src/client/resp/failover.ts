/**
 * Keeps one connection to a cluster, for the library and the REPL. When it is lost, the known nodes
 * are tried in order, repeatedly, with back-off. The client leaves a running node only for one
 * that can serve more.
 */
import { assert, must } from "../../base/assert.ts";
import { type Clock, type Timer, delayInTicks } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Address, Dialer } from "../../base/network/network.ts";
import type { Random } from "../../base/random.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { addressText, isAddress, parseAddress } from "../../base/network/addresses.ts";
import { Backoff } from "../backoff.ts";
import { connectionLost } from "../../protocol/channel.ts";
import { KnownNodes, nodeLocalErrors } from "../known-nodes.ts";
import { LogTime } from "../../base/time/log-time.ts";
import { tryInOrder } from "../node-search.ts";
import {
  isTooOld,
  needsFinish,
  type ReportedVersion,
  versionRefusal,
  withOtherNodes,
} from "../node-version.ts";
import { type LinkOptions, type LinkOwner, type LinkTimeouts, RespLink } from "./resp-link.ts";
import { errorIn } from "./resp-responses.ts";

export interface FailoverOptions {
  readonly network: Dialer;
  readonly clock: Clock;
  readonly random: Random;
  /** One or more; tried in order. */
  readonly addresses: readonly Address[];
  /** Whether to learn further nodes from heartbeats. Default true. */
  readonly discover?: boolean | undefined;
  /** The access token, if the node requires one. */
  readonly token?: string | undefined;
  /** The connection's name in lists of clients. */
  readonly name?: string | undefined;
  readonly processLabel?: string | undefined;
  /** Timeouts. Default: the client values in `limits`. */
  readonly patience?: LinkTimeouts;
  /** For a shared directory: finishes the upgrade of an owner whose feature level is too low. */
  readonly finishesUpgrade?: true;
}

export interface FailoverEvents {
  connected(link: RespLink): void;
  /** Called before the requests in flight fail. */
  lost(link: RespLink, reason: string): void;
  /**
   * Called after a full round in which no node was reached. The error is from a configured address,
   * unless a node of another cluster responded (`isForeign`).
   */
  unreachable(error: TrubaError, isForeign: boolean): void;
  /** Whether a reclaim waits for the next connection. */
  isReclaiming?(): boolean;
  /** The link has a new heartbeat. */
  beat?(link: RespLink): void;
  push?(link: RespLink, items: readonly RespReply[]): void;
  /** Replies have arrived. */
  answered?(): void;
}

type OwnLinkOptions = Partial<LinkOptions> & { readonly owner: LinkOwner };

const defaultTimeouts: LinkTimeouts = {
  connectMs: limits.clientConnectMaxMs,
  beatMs: limits.clientSilenceMs,
  silentBeats: 1,
};

export class Failover {
  readonly time: LogTime;
  /** The token for future connections. */
  token: string | undefined;
  /** The addresses in the last heartbeat that may get requests and the token. */
  trusted: ReadonlySet<string> = new Set();
  readonly #options: FailoverOptions;
  readonly #events: FailoverEvents;
  readonly #known: KnownNodes;
  readonly #backoff: Backoff;
  #link: RespLink | undefined;
  #nextRound: Timer | undefined;
  /** Ends the attempts to connect that are still running. */
  #search = new AbortController();
  /** The monotonic time before which the client does not look for a better node. */
  #staysUntilMs = -Infinity;
  #closed = false;

  /** Begins to connect. */
  constructor(options: FailoverOptions, events: FailoverEvents) {
    assert(options.addresses.length > 0, "a client needs an address");
    this.#options = options;
    this.#events = events;
    this.token = options.token;
    this.time = new LogTime(options.clock);
    this.#known = new KnownNodes(options.addresses.map(addressText), options.discover);
    this.#backoff = new Backoff(options.random, limits.clientRetryMinMs, limits.clientRetryMaxMs);
    void this.#connect(1);
  }

  get link(): RespLink | undefined {
    return this.#link;
  }

  /**
   * Opens a second connection to the node of `link`, without heartbeats, for blocking requests.
   * By default, losing it also closes `link`. The caller closes it.
   */
  async openBeside(
    link: RespLink,
    owner: LinkOwner = {
      lost: (reason) => link.lose(reason),
      refused: (code) => link.owner.refused?.(code),
    },
  ): Promise<RespLink> {
    const { patience = defaultTimeouts } = this.#options;
    const own = { owner, patience: { ...patience, beatMs: Infinity } };
    // A proxy may have chosen another node.
    return this.#checked(await this.#dial(link.address, own));
  }

  /**
   * A connection to a {@link trusted} address. It does not set {@link time}, which would then jump
   * between the clocks of several nodes. The caller closes it.
   */
  async openOther(address: string, owner: LinkOwner, signal: AbortSignal): Promise<RespLink> {
    const time = new LogTime(this.#options.clock);
    return this.#checked(await this.#dial(parseAddress(address), { owner, time, signal }));
  }

  /** Ends the back-off between two rounds. */
  reconnectNow(): void {
    if (this.#nextRound === undefined) return;
    this.#nextRound.cancel();
    void this.#connect(1);
  }

  /** Resolves when the connection is closed. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#nextRound?.cancel();
    this.#search.abort();
    const link = this.#link;
    this.#link = undefined;
    await link?.close();
  }

  async #connect(round: number): Promise<void> {
    this.#nextRound = undefined;
    if (this.#closed) return;
    /** Set if a node of another cluster responded; more informative than a refused connection. */
    let foreign: TrubaError | undefined;
    /** Set if a node responded without a heartbeat. */
    let unidentified: TrubaError | undefined;
    const search = this.#newSearch();
    const { signal } = search;
    const failures = await tryInOrder(this.#known.candidates(), search, async (address) => {
      let failure: TrubaError | undefined;
      const link = await this.#open(address, signal).catch((error: unknown) => {
        if (this.#known.isGiven(address)) failure = error as TrubaError;
      });
      if (link !== undefined) {
        const refusal = this.#refusal(link) ?? (await this.#checkFirst(address, link, signal));
        if (refusal === undefined && link.isOpen && !signal.aborted) {
          this.#adopt(link);
          return undefined;
        }
        if (refusal === undefined) failure = connectionLost("it was closed immediately");
        else if (link.heartbeat === undefined) unidentified ??= refusal;
        else foreign ??= refusal;
        void link.close();
      }
      this.#known.failed([address]);
      return failure;
    });
    if (signal.aborted) return;
    const failure = failureOfRound(failures.filter((each) => each !== undefined)) ?? unidentified;
    const again = (): void => void this.#connect(round + 1);
    const maxMs = this.#events.isReclaiming?.() === true ? limits.reclaimRetryMs : Infinity;
    const delayMs = Math.min(maxMs, this.#backoff.delayMs(round));
    this.#nextRound = this.#options.clock.after(delayMs, again);
    this.#events.unreachable(must(foreign ?? failure), foreign !== undefined);
  }

  #newSearch(): { clock: Clock; signal: AbortSignal } {
    this.#search.abort();
    this.#search = new AbortController();
    return { clock: this.#options.clock, signal: this.#search.signal };
  }

  #checked(link: RespLink): RespLink {
    const refusal = this.#refusal(link);
    if (refusal === undefined) return link;
    void link.close();
    throw refusal;
  }

  #refusal({ address, heartbeat, heartbeatError }: RespLink): TrubaError | undefined {
    const refusal = this.#known.refusal(addressText(address), heartbeat?.clusterId);
    return refusal && heartbeat === undefined ? (heartbeatError ?? refusal) : refusal;
  }

  #checkFirst(
    address: string,
    { heartbeat }: RespLink,
    signal: AbortSignal,
  ): Promise<TrubaError | undefined> {
    const idAt = async (other: string): Promise<string | undefined> => {
      const link = await this.#dialAnyVersion(this.#addressOf(other), { owner: {}, signal });
      void link.close();
      return isTooOld(versionRefusal(other, reportOf(link)))
        ? undefined
        : link.heartbeat?.clusterId;
    };
    return this.#known.checkFirst(address, heartbeat ?? {}, idAt);
  }

  #refused(code: string): void {
    if (nodeLocalErrors.has(code)) void this.#link?.askTime().then(() => this.#move());
  }

  /** Switches to another node of the cluster, if one can serve more. */
  async #move(): Promise<void> {
    const { clock } = this.#options;
    const from = this.#link;
    if (from === undefined || clock.monotonicMs() < this.#staysUntilMs) return;
    this.#staysUntilMs = Infinity;
    const others = this.#known.candidates().filter((other) => !from.spellings.includes(other));
    const search = this.#newSearch();
    await tryInOrder(others, search, async (address) => {
      const link = await this.#open(address, search.signal).catch(() => undefined);
      if (link !== undefined && servesMore(link, from)) await this.#awaitAnswers(from);
      const isBetter = link?.isOpen === true && servesMore(link, from);
      if (isBetter && this.#refusal(link) === undefined && this.#link === from) {
        const reason = "the node cannot serve, and another one can";
        this.#drop(from, reason);
        from.leave(reason);
        this.#adopt(link);
      } else void link?.close();
    });
    this.#staysUntilMs = clock.monotonicMs() + limits.clientRetryMaxMs;
  }

  /** Waits for requests in flight: a document change cut off by the switch cannot be retried. */
  #awaitAnswers(link: RespLink): Promise<void> {
    return delayInTicks(this.#options.clock, limits.stopLingerMs, () => link.inFlight > 0);
  }

  async #open(address: string, signal: AbortSignal): Promise<RespLink> {
    let link: RespLink | undefined;
    const owner: LinkOwner = {
      push: (items) => link && this.#events.push?.(link, items),
      answered: () => this.#events.answered?.(),
      refused: (code) => this.#refused(code),
      beat: () => {
        if (link === undefined || link !== this.#link) return;
        this.#learn(link);
        this.#events.beat?.(link);
      },
      lost: (reason) => {
        if (link === undefined || link !== this.#link) return;
        this.#drop(link, reason);
        void this.#connect(1);
      },
    };
    link = await this.#dial(this.#addressOf(address), { owner, signal });
    return link;
  }

  #addressOf(text: string): Address {
    return this.#options.addresses.find((each) => addressText(each) === text) ?? parseAddress(text);
  }

  async #dial(address: Address, own: OwnLinkOptions): Promise<RespLink> {
    const link = await this.#dialAnyVersion(address, own);
    try {
      await this.#checkVersion(link);
      return link;
    } catch (error) {
      void link.close();
      throw error;
    }
  }

  #dialAnyVersion(address: Address, own: OwnLinkOptions): Promise<RespLink> {
    const { network, clock, name, processLabel, patience = defaultTimeouts } = this.#options;
    const { time, token } = this;
    return RespLink.open({
      network,
      clock,
      time,
      token,
      name,
      processLabel,
      address,
      patience,
      ...own,
    });
  }

  async #checkVersion(link: RespLink): Promise<void> {
    const { finishesUpgrade, patience = defaultTimeouts } = this.#options;
    const address = addressText(link.address);
    if (finishesUpgrade && needsFinish(reportOf(link))) {
      const reply = await link.command(["TRUBA.FINISHUPGRADE"], patience.connectMs);
      if (reply instanceof RespError) {
        const cause = errorIn(reply);
        const text = `${address} runs Truba ${link.nodeVersion}, and cannot finish its upgrade to that version: ${cause.message}`;
        throw new TrubaError(cause.retryable ? "NOCONNECTION" : "NOTSUPPORTED", text, { cause });
      }
      await link.askTime();
    }
    // The caller reports a lost connection, and a server that is not Truba.
    if (!link.isOpen || (link.heartbeat ?? link.nodeVersion) === undefined) return;
    const refusal = versionRefusal(address, reportOf(link), finishesUpgrade);
    if (refusal !== undefined) throw refusal;
  }

  #adopt(link: RespLink): void {
    this.#search.abort();
    this.#link = link;
    this.#learn(link);
    this.#events.connected(link);
  }

  #drop(link: RespLink, reason: string): void {
    this.#link = undefined;
    this.#known.failed(link.spellings);
    this.#events.lost(link, reason);
  }

  #learn({ heartbeat, spellings }: RespLink): void {
    if (heartbeat === undefined) return;
    const listed = heartbeat.nodes.map(({ address }) => address).filter(isAddress);
    const { clusterId } = heartbeat;
    this.trusted = new Set(this.#known.learn({ clusterId, listed, reached: spellings }));
    if (!heartbeat.ready) void this.#move();
  }
}

function reportOf({ nodeVersion, heartbeat }: RespLink): ReportedVersion {
  return { version: nodeVersion, level: heartbeat?.level, ready: heartbeat?.ready };
}

/** A round fails with NOTSUPPORTED only if every node is too old. */
function failureOfRound(failures: readonly TrubaError[]): TrubaError | undefined {
  const tooOld = failures.findLast(isTooOld);
  const other = failures.findLast((each) => !isTooOld(each));
  return tooOld && other?.retryable ? withOtherNodes(tooOld) : (other ?? tooOld);
}

/**
 * A partition without a majority fails at every node, so leaving a ready node would only interrupt
 * the work of the other partitions. The exception is a node that is cut off from some members.
 */
function servesMore({ heartbeat: other }: RespLink, { heartbeat: own }: RespLink): boolean {
  if (other?.ready !== true) return false;
  return own?.ready !== true || other.nodes.length > own.nodes.length;
}
