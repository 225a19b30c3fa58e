/** This node's connections as owners of leases and sessions, and the partitions holding these. */
import { assert, must } from "../base/assert.ts";
import { type Owner, isDetached } from "../machines/owner.ts";
import { disconnected } from "../partition/own-operations.ts";
import type { Partition } from "../partition/partition.ts";

export class Owners {
  readonly #self: Omit<Owner, "connection">;
  readonly #partitions: readonly Partition[];
  #connections = 0;
  /** Connection → partitions on which it may hold something. */
  readonly #held = new Map<number, Set<number>>();
  readonly #cutOffListeners = new Map<Owner, () => void>();

  /** The items of `partitions` may be replaced. */
  constructor(self: Omit<Owner, "connection">, partitions: readonly Partition[]) {
    this.#self = self;
    this.#partitions = partitions;
  }

  /** `onCutOff` must tell the client, and give back all that it holds. */
  open(onCutOff?: () => void): Owner {
    const owner = { ...this.#self, connection: ++this.#connections };
    if (onCutOff !== undefined) this.#cutOffListeners.set(owner, onCutOff);
    return owner;
  }

  mayHold(owner: Owner, partition: number): void {
    if (isDetached(owner)) return;
    const held = this.#held.get(owner.connection);
    if (held === undefined) this.#held.set(owner.connection, new Set([partition]));
    else held.add(partition);
  }

  /** All that the owner holds goes back; it may take more. */
  giveBack(owner: Owner): void {
    for (const partition of this.#held.get(owner.connection) ?? [])
      must(this.#partitions[partition]).propose(disconnected(owner));
  }

  close(owner: Owner): void {
    assert(!isDetached(owner), "a detached owner has no connection to close");
    this.giveBack(owner);
    this.#cutOffListeners.delete(owner);
    this.#held.delete(owner.connection);
  }

  /** See `PartitionParts.onCutOff`. */
  cutOff(partition: number, isDone: boolean): void {
    const { stack } = must(this.#partitions[partition]);
    for (const [owner, tell] of this.#cutOffListeners) {
      const mayHold = this.#held.get(owner.connection)?.has(partition) === true;
      if (mayHold && (isDone || stack.heldBy(owner) > 0)) tell();
    }
  }
}
