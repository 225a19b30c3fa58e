/** Tracks this node's connections as owners of leases and sessions, and where they hold them. */
import { assert, must } from "../../base/assert.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { type Owner, isDetached, isReclaiming, ownerText } from "../../machines/owner.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import { broken, closed, disconnected, reserved, stopped } from "../../partition/own-operations.ts";
import type { Notice } from "../../protocol/notice.ts";
import type { QueueWorker } from "../../protocol/overview.ts";
import type { PartitionRoute } from "../routing/route.ts";

/** What identifies a connection to an operator. */
export interface ClientFacts {
  readonly via: QueueWorker["via"];
  readonly address?: string | undefined;
  readonly client?: string | undefined;
  readonly process?: string | undefined;
}

type OwnerFacts = ClientFacts & Record<"sinceMs" | "lateSinceMs", number | undefined>;

/** An owner's connection. */
export interface OwnerListener {
  /** The client reclaims its work after reconnecting. */
  readonly reclaims?: boolean;
  /** The connection ends only with the client's process, so that is a death. */
  readonly isOnThisMachine?: boolean;
  /** It calls {@link Owners.heardFrom}, so deliveries to it can stop while it is late. */
  readonly reportsRequests?: boolean;
  /** Whether {@link cutOff} leaves the work of other partitions alone. */
  readonly isInProcess?: boolean;
  /** Must notify the client, and close the owner, or give back or reclaim its work in this partition. */
  cutOff(partition: number, isDone: boolean): void;
  notice?(notice: Notice): void;
  describe?(): ClientFacts;
}

/** A connection that has missed a renewal, and gets no work. */
interface LateOwner {
  /** By the monotonic clock. */
  readonly sinceMs: number;
  /** Called when it may get work again. */
  readonly wakes: Set<() => void>;
  /** Set once it has sent a request. */
  timer?: Timer;
}

export class Owners {
  /** Set during shutdown, when a closed connection is not the holder's fault. */
  isStopping = false;
  readonly #self: Omit<Owner, "connection">;
  readonly #routes: readonly PartitionRoute[];
  readonly #clock: Clock;
  readonly #logTimeMs: () => number;
  #connections = 0;
  /** Maps each connection to the partitions on which it may hold work. */
  readonly #held = new Map<number, Set<number>>();
  /** The partitions on which any connection of this incarnation may hold work. */
  readonly #everHeld = new Set<number>();
  /** Keyed by connection. */
  readonly #listeners = new Map<number, OwnerListener>();
  /** By connection: the queue that it has last asked for tasks, and when it first asked any. */
  readonly #takers = new Map<number, { queue: string; sinceMs: number }>();
  /** The connections whose work is reserved when they close. */
  readonly #reconnecting = new Set<number>();
  readonly #late = new Map<number, LateOwner>();

  /**
   * A gateway cannot count the remaining work, so it keeps releasing while the batches are full.
   */
  readonly #releaseSink: OutcomeSink = {
    settle: (partition, outcome) => {
      const isFull = outcome.kind === "count" && outcome.count >= limits.sweepMaxRows;
      if (isFull) this.#everHeld.add(partition);
    },
  };

  constructor(
    self: Omit<Owner, "connection">,
    routes: readonly PartitionRoute[],
    clock: Clock,
    logTimeMs: () => number,
  ) {
    this.#clock = clock;
    this.#logTimeMs = logTimeMs;
    this.#self = self;
    this.#routes = routes;
  }

  /** Whether this node's clients hold work that they could settle. False once `signal` aborts. */
  async holdsAnyWork(signal: AbortSignal): Promise<boolean> {
    const counts = [...this.#everHeld].map((id) =>
      must(this.#routes[id])
        .query("held", this.#self.node, { isLocal: true, signal })
        .catch(() => 0),
    );
    return (await Promise.all(counts)).some((count) => count > 0);
  }

  open(listener?: OwnerListener): Owner {
    const number = ++this.#connections;
    const owner = { ...this.#self, connection: listener?.reclaims === true ? -number : number };
    if (listener !== undefined) this.#listeners.set(owner.connection, listener);
    return owner;
  }

  mayHold(owner: Owner, partition: number): void {
    if (isDetached(owner)) return;
    this.#everHeld.add(partition);
    const held = this.#held.get(owner.connection);
    if (held === undefined) this.#held.set(owner.connection, new Set([partition]));
    else held.add(partition);
  }

  /** Notes a pop or subscription, so that a worker can be listed while it is busy. */
  asksForTasks({ connection }: Owner, queue: string): void {
    const taker = this.#takers.get(connection);
    if (taker !== undefined) taker.queue = queue;
    else if (this.#listeners.has(connection))
      this.#takers.set(connection, { queue, sinceMs: this.#logTimeMs() });
  }

  /** The connections that may hold tasks of a queue; first those that last asked for it. */
  possibleHoldersOf(queue: string, partition: number): Owner[] {
    const rankOf = (connection: number) => (this.#takers.get(connection)?.queue === queue ? 0 : 1);
    const { node, incarnation } = this.#self;
    return [...this.#listeners.keys()]
      .filter((connection) => this.#held.get(connection)?.has(partition))
      .sort((a, b) => rankOf(a) - rankOf(b))
      .map((connection) => ({ node, incarnation, connection }));
  }

  describe({ connection }: Owner): OwnerFacts {
    const facts = this.#listeners.get(connection)?.describe?.() ?? { via: "detached" };
    const late = this.#late.get(connection);
    const lateSinceMs =
      late === undefined || late.timer !== undefined
        ? undefined
        : Math.floor(this.#logTimeMs() - (this.#clock.monotonicMs() - late.sinceMs));
    return { ...facts, sinceMs: this.#takers.get(connection)?.sinceMs, lateSinceMs };
  }

  /**
   * The owner has missed a renewal. It may be blocked, and would then let further work expire too,
   * or get its own again. Returns for how long it has not answered this, in ms.
   */
  noteLate({ connection }: Owner): number {
    const listener = this.#listeners.get(connection);
    if (listener?.reportsRequests !== true) return 0;
    const nowMs = this.#clock.monotonicMs();
    const known = this.#late.get(connection);
    if (known !== undefined && known.timer === undefined) return nowMs - known.sinceMs;
    known?.timer?.cancel();
    this.#late.set(connection, { sinceMs: nowMs, wakes: known?.wakes ?? new Set() });
    listener.notice?.({ type: "late" });
    return 0;
  }

  /** The owner's client has sent a request. */
  heardFrom({ connection }: Owner): void {
    const late = this.#late.size === 0 ? undefined : this.#late.get(connection);
    if (late === undefined) return;
    late.timer ??= this.#clock.after(limits.lateResultWaitMs, () => {
      this.#late.delete(connection);
      for (const wake of late.wakes) wake();
    });
  }

  /** If the owner is late, `wake` is called once it no longer is. */
  isLate({ connection }: Owner, wake: () => void): boolean {
    return this.#late.size > 0 && this.#late.get(connection)?.wakes.add(wake) !== undefined;
  }

  /** Like {@link describe}, by {@link ownerText}. `undefined` unless it is connected to this node. */
  describeHolder(text: string): OwnerFacts | undefined {
    const owner = { ...this.#self, connection: Number(text.split(":")[1]) };
    const isHere = ownerText(owner) === text && this.#listeners.has(owner.connection);
    return isHere ? this.describe(owner) : undefined;
  }

  /** Releases the owner's work in one partition, uncounted. The owner stays usable. */
  giveBack(owner: Owner, partition: number): void {
    this.#release(owner, partition, true);
  }

  /** The connection is about to end although its client is alive, and may reclaim its work. */
  expectReconnect(owner: Owner): void {
    if (isReclaiming(owner) && this.#listeners.has(owner.connection))
      this.#reconnecting.add(owner.connection);
  }

  /** Releases or reserves the owner's work. If `isOrderly`, the deliveries do not count. */
  close(owner: Owner, isOrderly: boolean): void {
    assert(!isDetached(owner), "a detached owner has no connection to close");
    for (const id of this.#held.get(owner.connection) ?? []) this.#release(owner, id, isOrderly);
    this.#reconnecting.delete(owner.connection);
    this.#listeners.delete(owner.connection);
    this.#held.delete(owner.connection);
    this.#takers.delete(owner.connection);
    this.#late.get(owner.connection)?.timer?.cancel();
    this.#late.delete(owner.connection);
  }

  /**
   * Releases one batch of this node's held work on each idle partition. Called while draining, when
   * the node proposes nothing automatically. The deliveries do not count
   * as attempts.
   */
  giveBackAll(): void {
    const { node } = this.#self;
    for (const route of this.#routes) {
      const { id, local } = route;
      if (!route.idle) continue;
      if (local ? !local.serves || local.stack.heldOn(node) === 0 : !this.#everHeld.delete(id))
        continue;
      route.open().write(stopped(node), undefined);
      route.enqueue(this.#releaseSink, id);
    }
  }

  deliverNotice(owner: Owner, notice: Notice): void {
    if (notice.type === "late") this.noteLate(owner);
    else this.#listeners.get(owner.connection)?.notice?.(notice);
  }

  /** See `PartitionParts.onCutOff`. */
  cutOff(partition: number, isDone: boolean): void {
    const { local, mayForward } = must(this.#routes[partition]);
    // A spread node stays ready, so its idle workers must be disconnected here as well.
    const stack = !mayForward && local?.hasState === true ? local.stack : undefined;
    for (const [connection, listener] of this.#listeners) {
      if (this.#held.get(connection)?.has(partition) !== true) continue;
      const owner = { ...this.#self, connection };
      if (!isDone && (stack?.heldBy(owner) === 0 || this.#isSpared(owner, partition))) continue;
      this.expectReconnect(owner);
      listener.cutOff(partition, isDone);
    }
  }

  /**
   * Closing the connection of a client that cannot reclaim would cost its work in the partitions
   * that still serve. So it stays open, and the client learns of a loss at its next write.
   */
  #isSpared(owner: Owner, partition: number): boolean {
    const { lacksLeader } = must(this.#routes[partition]);
    if (!lacksLeader || isReclaiming(owner)) return false;
    if (this.#listeners.get(owner.connection)?.isInProcess === true) return false;
    const used = [...must(this.#held.get(owner.connection))];
    return used.some((id) => !must(this.#routes[id]).lacksLeader);
  }

  #release(owner: Owner, partition: number, isOrderly: boolean): void {
    const route = must(this.#routes[partition]);
    if (this.#reconnecting.has(owner.connection)) route.propose(reserved(owner));
    else if (isOrderly || this.isStopping) route.propose(closed(owner));
    else if (this.#mayReturn(owner) && route.level >= maxLevel) route.propose(broken(owner));
    else route.propose(disconnected(owner));
  }

  /** Over a network, the end of a connection does not show whether its client has died. */
  #mayReturn(owner: Owner): boolean {
    return isReclaiming(owner) && this.#listeners.get(owner.connection)?.isOnThisMachine !== true;
  }
}
