/** This node's connections as owners of leases and sessions, and the partitions holding these. */
import { assert, must } from "../base/assert.ts";
import { type Owner, isDetached, noRun } from "../machines/owner.ts";
import { closed, disconnected, restarted, stopped } from "../partition/own-operations.ts";
import type { Partition } from "../partition/partition.ts";
import type { Notice } from "../protocol/notice.ts";

/** An owner's connection. */
export interface OwnerListener {
  /** Must tell the client, and give back all that it holds. */
  cutOff(): void;
  notice?(notice: Notice): void;
}

export class Owners {
  /** The node is about to stop, so no holder is at fault when its connection ends. */
  isStopping = false;
  readonly #self: Omit<Owner, "connection">;
  readonly #partitions: readonly Partition[];
  #connections = 0;
  /** Connection → partitions on which it may hold something. */
  readonly #held = new Map<number, Set<number>>();
  /** By connection. */
  readonly #listeners = new Map<number, OwnerListener>();

  /** The items of `partitions` may be replaced. */
  constructor(self: Omit<Owner, "connection">, partitions: readonly Partition[]) {
    this.#self = self;
    this.#partitions = partitions;
  }

  /** Whether a connection of this node holds a task or a session. */
  get holdAny(): boolean {
    return this.#partitions.some(({ stack }) => stack.heldOn(this.#self.node) > 0);
  }

  open(listener?: OwnerListener): Owner {
    const owner = { ...this.#self, connection: ++this.#connections };
    if (listener !== undefined) this.#listeners.set(owner.connection, listener);
    return owner;
  }

  mayHold(owner: Owner, partition: number): void {
    if (isDetached(owner)) return;
    const held = this.#held.get(owner.connection);
    if (held === undefined) this.#held.set(owner.connection, new Set([partition]));
    else held.add(partition);
  }

  /** All that the owner holds goes back; it may take more. `isOrderly`: it goes back uncounted. */
  giveBack(owner: Owner, isOrderly = false): void {
    for (const id of this.#held.get(owner.connection) ?? []) {
      const partition = must(this.#partitions[id]);
      const isUncounted = (isOrderly || this.isStopping) && partition.level >= 2;
      partition.propose(isUncounted ? closed(owner) : disconnected(owner));
    }
  }

  close(owner: Owner, isOrderly: boolean): void {
    assert(!isDetached(owner), "a detached owner has no connection to close");
    this.giveBack(owner, isOrderly);
    this.#listeners.delete(owner.connection);
    this.#held.delete(owner.connection);
  }

  /**
   * For a draining node, which proposes nothing by itself: gives back a slice of all its holdings
   * on each idle partition. From feature level 2 on, the deliveries do not count.
   */
  giveBackAll(): void {
    const { node } = this.#self;
    for (const partition of this.#partitions) {
      if (!partition.idle || !partition.serves || partition.stack.heldOn(node) === 0) continue;
      const operation = partition.level >= 2 ? stopped(node) : restarted(node, noRun);
      partition.open().write(operation, undefined);
      partition.enqueue(undefined, 0);
    }
  }

  tell(owner: Owner, notice: Notice): void {
    this.#listeners.get(owner.connection)?.notice?.(notice);
  }

  /** See `PartitionParts.onCutOff`. */
  cutOff(partition: number, isDone: boolean): void {
    const { stack } = must(this.#partitions[partition]);
    for (const [connection, listener] of this.#listeners) {
      if (this.#held.get(connection)?.has(partition) !== true) continue;
      if (isDone || stack.heldBy({ ...this.#self, connection }) > 0) listener.cutOff();
    }
  }
}
