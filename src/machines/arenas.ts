/**
 * The buffers of one `OperationWriter`. V8 starts a full garbage collection for about every 64 MiB
 * of new buffers, so with large payloads it pays to use them again.
 */
const minBytes = 262_144;
/** Enough for one batch that is applied while the next is written and a third gathers. */
const keptMaxCount = 3;

export class Arenas {
  #current: Buffer | undefined;
  /** Arenas that may still hold unapplied batches, oldest first. */
  #full: Buffer[] = [];
  #spare: Buffer[] = [];

  /** An arena of at least `bytes` bytes, which follows the current one. */
  next(bytes: number): Buffer {
    if (this.#current !== undefined) this.#full.push(this.#current);
    if (this.#full.length > keptMaxCount) this.#full.shift();
    this.#current = this.#spare.pop();
    if (this.#current === undefined || this.#current.length < bytes)
      this.#current = Buffer.allocUnsafeSlow(Math.max(minBytes, bytes * 2));
    return this.#current;
  }

  /** Nobody reads the batches before `oldest` any more; without it, any of the batches taken. */
  releaseBefore(oldest: Buffer | undefined): void {
    if (this.#full.length === 0) return;
    const isAll = oldest === undefined || oldest.buffer === this.#current?.buffer;
    const count = isAll
      ? this.#full.length
      : this.#full.findIndex(({ buffer }) => buffer === oldest.buffer);
    if (count > 0) this.#spare.push(...this.#full.splice(0, count));
  }

  /** Leaves all but the current arena to the garbage collector. */
  clear(): void {
    if (this.#full.length > 0) this.#full = [];
    if (this.#spare.length > 0) this.#spare = [];
  }
}
