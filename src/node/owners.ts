/** Tracks this node's connections as owners of leases and sessions, and where they hold them. */
import { assert, must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { type Owner, isDetached, noRun } from "../machines/owner.ts";
import type { OutcomeSink } from "../partition/answer.ts";
import { closed, disconnected, restarted, stopped } from "../partition/own-operations.ts";
import type { Notice } from "../protocol/notice.ts";
import type { Route } from "./routing/route.ts";

/** An owner's connection. */
export interface OwnerListener {
  /** Must notify the client and release everything that it holds. */
  cutOff(): void;
  notice?(notice: Notice): void;
}

export class Owners {
  /** Set during shutdown, when a closed connection is not the holder's fault. */
  isStopping = false;
  readonly #self: Omit<Owner, "connection">;
  readonly #routes: readonly Route[];
  #connections = 0;
  /** Maps each connection to the partitions on which it may hold work. */
  readonly #held = new Map<number, Set<number>>();
  /** The partitions on which any connection of this run may hold work. */
  readonly #everHeld = new Set<number>();
  /** Keyed by connection. */
  readonly #listeners = new Map<number, OwnerListener>();

  /**
   * A gateway cannot count the remaining work, so it keeps releasing while the batches are full.
   */
  readonly #releaseSink: OutcomeSink = {
    settle: (partition, outcome) => {
      const isFull = outcome.kind === "count" && outcome.count >= limits.sweepMaxRows;
      if (isFull) this.#everHeld.add(partition);
    },
  };

  constructor(self: Omit<Owner, "connection">, routes: readonly Route[]) {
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
    const owner = { ...this.#self, connection: ++this.#connections };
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

  /**
   * Releases the owner's work; the owner stays usable. If `isOrderly`, the deliveries do not count.
   */
  giveBack(owner: Owner, isOrderly = false): void {
    for (const id of this.#held.get(owner.connection) ?? []) {
      const route = must(this.#routes[id]);
      const isUncounted = (isOrderly || this.isStopping) && route.level >= 2;
      route.propose(isUncounted ? closed(owner) : disconnected(owner));
    }
  }

  close(owner: Owner, isOrderly: boolean): void {
    assert(!isDetached(owner), "a detached owner has no connection to close");
    this.giveBack(owner, isOrderly);
    this.#listeners.delete(owner.connection);
    this.#held.delete(owner.connection);
  }

  /**
   * Releases one batch of this node's held work on each idle partition. Called while draining, when
   * the node proposes nothing automatically. From feature level 2 on, the deliveries do not count
   * as attempts.
   */
  giveBackAll(): void {
    const { node } = this.#self;
    for (const route of this.#routes) {
      const { id, local } = route;
      if (!route.idle) continue;
      if (local ? !local.serves || local.stack.heldOn(node) === 0 : !this.#everHeld.delete(id))
        continue;
      route.open().write(route.level >= 2 ? stopped(node) : restarted(node, noRun), undefined);
      route.enqueue(this.#releaseSink, id);
    }
  }

  deliverNotice(owner: Owner, notice: Notice): void {
    this.#listeners.get(owner.connection)?.notice?.(notice);
  }

  /** See `PartitionParts.onCutOff`. */
  cutOff(partition: number, isDone: boolean): void {
    const { local, mayForward } = must(this.#routes[partition]);
    // A spread node stays ready, so its idle workers must be disconnected here as well.
    const stack = !mayForward && local?.isAbsent === false ? local.stack : undefined;
    for (const [connection, listener] of this.#listeners) {
      if (this.#held.get(connection)?.has(partition) !== true) continue;
      if (isDone || stack?.heldBy({ ...this.#self, connection }) !== 0) listener.cutOff();
    }
  }
}
