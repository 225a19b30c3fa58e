/**
 * The buffers of one `OperationWriter`. V8 starts a full garbage collection after about every 64
 * MiB of new buffers, so reusing them pays off with large payloads.
 */
const minBytes = 262_144;
/** Enough for three batches: one being applied, one being written and one being collected. */
const keptMaxCount = 3;

export class Arenas {
  #current: Buffer | undefined;
  /** Arenas that may still hold unapplied batches, oldest first. */
  #full: Buffer[] = [];
  #spare: Buffer[] = [];

  /** Replaces the current arena with one of at least `bytes` bytes, and returns it. */
  next(bytes: number): Buffer {
    if (this.#current !== undefined) this.#full.push(this.#current);
    if (this.#full.length > keptMaxCount) this.#full.shift();
    this.#current = this.#spare.pop();
    if (this.#current === undefined || this.#current.length < bytes)
      this.#current = Buffer.allocUnsafeSlow(Math.max(minBytes, bytes * 2));
    return this.#current;
  }

  /** Allows reuse of the arenas before that of batch `oldest`, or of all full ones by default. */
  releaseBefore(oldest: Buffer | undefined): void {
    if (this.#full.length === 0) return;
    const isAll = oldest === undefined || oldest.buffer === this.#current?.buffer;
    const count = isAll
      ? this.#full.length
      : this.#full.findIndex(({ buffer }) => buffer === oldest.buffer);
    if (count > 0) this.#spare.push(...this.#full.splice(0, count));
  }

  /** Releases all arenas except the current one to the garbage collector. */
  clear(): void {
    if (this.#full.length > 0) this.#full = [];
    if (this.#spare.length > 0) this.#spare = [];
  }
}
