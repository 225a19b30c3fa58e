/**
 * Collects a request that arrives in pieces. The buffer doubles as it fills, so each byte is copied
 * a bounded number of times and memory is proportional to the bytes received.
 */

const emptyBuffer = Buffer.alloc(0);

/** The initial buffer size. */
const minBytes = 256;

export class ChunkCollector {
  /** Only the first `length` bytes are valid. */
  buffer: Buffer = emptyBuffer;
  length = 0;
  /** The total bytes copied. Tests check that this is linear in the bytes added. */
  workBytes = 0;

  /** The size of the allocated buffer. */
  get heldBytes(): number {
    return this.buffer.length;
  }

  add(source: Buffer, start: number, end: number): void {
    const needed = this.length + end - start;
    if (needed > this.buffer.length) {
      // Avoid Node's buffer pool: a small pooled buffer would keep the whole pool alive.
      const larger = Buffer.allocUnsafeSlow(Math.max(minBytes, needed, this.length * 2));
      this.buffer.copy(larger, 0, 0, this.length);
      this.workBytes += this.length;
      this.buffer = larger;
    }
    source.copy(this.buffer, this.length, start, end);
    this.workBytes += end - start;
    this.length = needed;
  }

  /** Releases the buffer without reusing it, so a caller may keep it. */
  clear(): void {
    this.buffer = emptyBuffer;
    this.length = 0;
  }
}
