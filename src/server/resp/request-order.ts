/**
 * Keeps one connection's requests in order across partitions, as Redis does. A read waits for the
 * replies to earlier writes, then runs on the current state. That suffices if those writes are all
 * on the read's partition, which applies and replies in order.
 *
 * But partitions apply one after another. In `SET a`, `GET b`, `SET b`, the GET may wait for a's
 * partition until `SET b` is applied. So a write to such a read's slot is held until it has run.
 */
import { partitionOfSlot } from "../../slots/slots.ts";

/** The slot of a read, or `all` for several. */
export type ReadScope = number | "all";

export class RequestOrder {
  readonly #partitions: number;
  /** The partition of all writes sent since the reply queue was last empty. */
  #writesOn: number | "several" = "several";
  /** By partition: 1 if the connection has ever written to it. */
  readonly #written: Uint8Array;
  readonly #waiting = new Map<ReadScope, number>();

  /** `partitions`: the number of partitions. */
  constructor(partitions: number) {
    this.#partitions = partitions;
    this.#written = new Uint8Array(partitions);
  }

  /** The partitions that WAIT counts. */
  get writtenPartitions(): number[] {
    return [...this.#written.keys()].filter((partition) => this.#written[partition] === 1);
  }

  /** Notes a write for {@link writtenPartitions}, if it does not go through {@link write}. */
  noteWritten(scope: ReadScope): void {
    if (scope === "all") this.#written.fill(1);
    else this.#written[partitionOfSlot(scope, this.#partitions)] = 1;
  }

  /** Records a write to a slot. `waiting`: the number of replies already pending. */
  write(slot: number, waiting: number): void {
    const partition = partitionOfSlot(slot, this.#partitions);
    this.#written[partition] = 1;
    if (waiting === 0) this.#writesOn = partition;
    else if (this.#writesOn !== partition) this.#writesOn = "several";
  }

  /** Records a request whose partitions are unknown. */
  writeAnywhere(): void {
    this.#writesOn = "several";
  }

  /** Records a queued read. Returns whether {@link readDone} must be called when it runs. */
  readWaits(scope: ReadScope, mayBeLate: boolean): boolean {
    // A barrier or a read from disk can complete even after writes that were sent later.
    if (mayBeLate) this.writeAnywhere();
    if (scope !== "all" && partitionOfSlot(scope, this.#partitions) === this.#writesOn)
      return false;
    this.blockWrites(scope);
    return true;
  }

  /** Holds writes to `scope` for another queued request. Call {@link readDone} once it begins. */
  blockWrites(scope: ReadScope): void {
    this.#waiting.set(scope, (this.#waiting.get(scope) ?? 0) + 1);
  }

  readDone(scope: ReadScope): void {
    const left = (this.#waiting.get(scope) ?? 0) - 1;
    if (left > 0) this.#waiting.set(scope, left);
    else this.#waiting.delete(scope);
  }

  /** Whether a write to `scope` must be held, because a waiting read must not see it. */
  blocksWrite(scope: ReadScope): boolean {
    if (this.#waiting.size === 0) return false;
    return scope === "all" || this.#waiting.has(scope) || this.#waiting.has("all");
  }
}
