/**
 * The placement table of a spread cluster, and connections to the nodes that it names, for the
 * library and the REPL. They come on top of the first connection, which `Failover` keeps.
 *
 * Any node serves any request, so the table is only advice. Nothing is fetched or dialed unless the
 * heartbeat has a placement number and `KnownNodes` trusts its addresses. A node is dialed when a
 * request first needs it.
 */
import type { Timer } from "../../base/time/clock.ts";
import { partitionOfSlot } from "../../slots/slots.ts";
import type { PlacementTable } from "../../protocol/placement-table.ts";
import type { RespReply } from "../../protocol/resp/resp-reply.ts";
import { Backoff } from "../backoff.ts";
import type { Failover, FailoverOptions } from "./failover.ts";
import { nodeLocalErrors } from "../known-nodes.ts";
import type { LinkOwner, RespLink } from "./resp-link.ts";
import { responseIn } from "./resp-responses.ts";

export interface LeaderEvents {
  /** {@link LeaderLinks.best} may now return different connections. */
  changed?(): void;
  connected?(link: RespLink): void;
  /** Called before the requests in flight fail. */
  lost(link: RespLink, reason: string): void;
  push?(link: RespLink, items: readonly RespReply[]): void;
  answered?(): void;
  /** The partitions that keep using this connection, even if another node leads them. */
  partitionsOn?(link: RespLink): readonly number[];
}

/** The addresses of a partition's nodes. */
interface PartitionNodes {
  readonly leader: string | undefined;
  /** The leader first. */
  readonly all: readonly string[];
}

const noNodes: PartitionNodes = { leader: undefined, all: [] };

/** How long requests wait for a node's connection before they go to the next node. */
const dialWaitMs = 500;
/** The pause before a node that has failed is dialed again; it doubles with each failure. */
const redialMinMs = 1_000;
const redialMaxMs = 30_000;
/** Longer than an election: a node that knows no leader for this long is cut off from it. */
const leaderlessMaxMs = 3_000;

/** A node that has been dialed. */
interface Dialed {
  link: RespLink | undefined;
  isDialing: boolean;
  /** Runs while requests wait for the dial. */
  awaited: Timer | undefined;
  failures: number;
  /** The monotonic time before which the node is not dialed again. */
  retryAtMs: number;
  /** The node's own placement table, and since when it has lacked a needed leader. */
  own?:
    | { readonly version: number | undefined; readonly table: readonly PartitionNodes[] }
    | undefined;
  leaderlessSinceMs?: number | undefined;
}

export class LeaderLinks {
  /** The open connections, without the first one. */
  readonly links = new Set<RespLink>();
  /** Resolves when the last request for the table is answered or lost. */
  fetched = Promise.resolve();
  readonly #failover: Failover;
  readonly #clock: FailoverOptions["clock"];
  readonly #events: LeaderEvents;
  readonly #backoff: Backoff;
  readonly #dialed = new Map<string, Dialed>();
  readonly #closing = new AbortController();
  #table: readonly PartitionNodes[] = [];
  /** The connection and placement version of the last table request. */
  #asked: { readonly link: RespLink; readonly version: number } | undefined;

  constructor(failover: Failover, { clock, random }: FailoverOptions, events: LeaderEvents) {
    this.#failover = failover;
    this.#clock = clock;
    this.#events = events;
    this.#backoff = new Backoff(random, redialMinMs, redialMaxMs);
  }

  /** 0 until there is a table. */
  get partitions(): number {
    return this.#table.length;
  }

  /** True while requests wait for a dial. `changed` is called when the wait ends. */
  get isAwaited(): boolean {
    return [...this.#dialed.values()].some(({ awaited }) => awaited !== undefined);
  }

  partitionOf(slot: number): number {
    return partitionOfSlot(slot, this.#table.length);
  }

  /** Called when the first connection is established or receives a heartbeat. */
  follow(link: RespLink): void {
    const version = this.#failover.trusted.size > 0 ? link.heartbeat?.placement : undefined;
    if (version === undefined) {
      this.#asked = undefined;
      this.#table = this.#table.map(() => noNodes);
    } else if (this.#asked?.link !== link || this.#asked.version !== version) {
      this.#asked = { link, version };
      this.fetched = link.ask(["TRUBA.PLACEMENT"]).then((reply) => this.#onTable(link, reply));
    }
    if (this.partitions > 0) this.#events.changed?.();
  }

  /**
   * The connection to the first of a partition's nodes that answers, or else the first connection.
   * `undefined`: a node is being dialed, so ask again.
   */
  best(partition: number): RespLink | undefined {
    const { link: first, trusted } = this.#failover;
    for (const address of this.#table[partition]?.all ?? []) {
      if (first?.spellings.includes(address) === true) return first;
      if (!trusted.has(address)) continue;
      const { link, awaited } = this.#reach(address);
      if (link !== undefined || awaited !== undefined) return link;
    }
    return first;
  }

  /** Closes the connections that are not in `used` and lead to no leader. */
  closeUnused(used: ReadonlySet<RespLink | undefined>): void {
    const leaders = new Set(this.#table.map(({ leader }) => leader));
    for (const [address, { link, isDialing }] of this.#dialed) {
      if (leaders.has(address) || isDialing || (link !== undefined && used.has(link))) continue;
      // Remember a node's failures as long as it is in the table.
      if (link === undefined && this.#table.some(({ all }) => all.includes(address))) continue;
      this.#dialed.delete(address);
      if (link !== undefined) void this.#quit(link);
    }
  }

  /** Resolves when the connections are closed. */
  async close(): Promise<void> {
    this.#closing.abort();
    for (const { awaited } of this.#dialed.values()) awaited?.cancel();
    await Promise.all([...this.links].map((link) => this.#quit(link)));
  }

  #onTable(link: RespLink, reply: RespReply | undefined): void {
    if (this.#asked?.link !== link || this.#closing.signal.aborted) return;
    const table = tableIn(reply);
    if (table === undefined) {
      // The next heartbeat asks again.
      this.#asked = undefined;
      return;
    }
    if (table.length !== this.#table.length)
      for (const other of this.links) other.lose("the number of partitions has changed");
    this.#table = table;
    this.#events.changed?.();
  }

  #reach(address: string): Dialed {
    let node = this.#dialed.get(address);
    if (node === undefined) {
      node = { link: undefined, isDialing: false, awaited: undefined, failures: 0, retryAtMs: 0 };
      this.#dialed.set(address, node);
    }
    const isDue = node.failures === 0 || node.retryAtMs <= this.#clock.monotonicMs();
    if (node.link === undefined && !node.isDialing && isDue) void this.#dial(address, node);
    return node;
  }

  async #dial(address: string, node: Dialed): Promise<void> {
    const { signal } = this.#closing;
    if (signal.aborted) return;
    const stopWaiting = (): void => {
      node.awaited?.cancel();
      node.awaited = undefined;
      this.#events.changed?.();
    };
    node.isDialing = true;
    // Requests do not wait for a node that has failed before.
    if (node.failures === 0) node.awaited = this.#clock.after(dialWaitMs, stopWaiting);
    const opening = this.#failover.openOther(address, this.#ownerFor(node), signal);
    const link = await opening.catch(() => undefined);
    node.isDialing = false;
    if (link?.isOpen === true && !signal.aborted && !this.#cannotServe(link)) {
      node.link = link;
      node.failures = 0;
      node.own = undefined;
      node.leaderlessSinceMs = undefined;
      this.links.add(link);
      this.#events.connected?.(link);
    } else {
      void link?.close();
      this.#fail(node);
    }
    if (!signal.aborted) stopWaiting();
  }

  #ownerFor(node: Dialed): LinkOwner {
    return {
      push: (items) => node.link && this.#events.push?.(node.link, items),
      answered: () => this.#events.answered?.(),
      refused: (code) => {
        if (!nodeLocalErrors.has(code) && code !== "SHUTTINGDOWN") return;
        void node.link?.askTime();
        void this.#failover.link?.askTime();
      },
      beat: () => {
        if (node.link === undefined) return;
        if (this.#cannotServe(node.link))
          node.link.leave("the node cannot serve, and another one can");
        else void this.#checkLeaders(node, node.link);
      },
      lost: (reason) => {
        const { link } = node;
        if (link === undefined) return;
        node.link = undefined;
        this.links.delete(link);
        this.#fail(node);
        this.#events.changed?.();
        this.#events.lost(link, reason);
        // The heartbeat may have a new placement number.
        void this.#failover.link?.askTime();
      },
    };
  }

  /**
   * Leases keep a partition on a node that no longer leads it. That node may be cut off from the
   * new leader and still be ready for other partitions. Its workers would then wait for ever.
   */
  async #checkLeaders(node: Dialed, link: RespLink): Promise<void> {
    const forwarded = (this.#events.partitionsOn?.(link) ?? []).filter((partition) => {
      const leader = this.#table[partition]?.leader;
      return leader !== undefined && !link.spellings.includes(leader);
    });
    const version = link.heartbeat?.placement;
    if (forwarded.length > 0 && (node.own === undefined || node.own.version !== version)) {
      const table = tableIn(await link.ask(["TRUBA.PLACEMENT"]));
      if (table === undefined) return;
      node.own = { version, table };
    }
    const nowMs = this.#clock.monotonicMs();
    const isLeaderless = forwarded.some((at) => node.own?.table[at]?.leader === undefined);
    node.leaderlessSinceMs = isLeaderless ? (node.leaderlessSinceMs ?? nowMs) : undefined;
    if (nowMs - (node.leaderlessSinceMs ?? nowMs) >= leaderlessMaxMs)
      link.leave("the node cannot reach a leader that another one can");
  }

  #cannotServe({ heartbeat }: RespLink): boolean {
    return heartbeat?.ready === false && this.#failover.link?.heartbeat?.ready === true;
  }

  #fail(node: Dialed): void {
    node.retryAtMs = this.#clock.monotonicMs() + this.#backoff.delayMs(++node.failures);
  }

  #quit(link: RespLink): Promise<void> {
    this.links.delete(link);
    // QUIT lets the node distinguish a graceful close from a crash.
    void link.ask(["QUIT"]);
    return link.close();
  }
}

/** `undefined` if the reply is missing, is an error, or is not a table. */
function tableIn(reply: RespReply | undefined): PartitionNodes[] | undefined {
  try {
    const { nodes, partitions } = responseIn(reply ?? null) as PlacementTable;
    if (nodes.length === 0 || nodes.length !== partitions) return undefined;
    return nodes.map((replicas) => ({
      leader: replicas.find(({ role }) => role === "leader")?.address,
      all: replicas.map(({ address }) => address),
    }));
  } catch {
    return undefined;
  }
}
