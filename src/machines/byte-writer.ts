/** Where a layout (`layout.ts`) writes: into an operation, or into a buffer of its own. */

/** Numbers are little-endian. `OperationWriter` is one too. */
export interface ByteWriter {
  u8(value: number): void;
  u16(value: number): void;
  u32(value: number): void;
  f64(value: number): void;
  bytesOf(source: Buffer): void;
}

/** Most rows and outcomes are smaller. */
const initialBytes = 64;

export class BufferWriter implements ByteWriter {
  #buffer = Buffer.allocUnsafe(initialBytes);
  #at = 0;

  /** It may share a pool with other buffers, so copy it to keep it. */
  get written(): Buffer {
    return this.#buffer.subarray(0, this.#at);
  }

  u8(value: number): void {
    this.#withSpace(1)[this.#at++] = value;
  }

  u16(value: number): void {
    this.#at = this.#withSpace(2).writeUInt16LE(value, this.#at);
  }

  u32(value: number): void {
    this.#at = this.#withSpace(4).writeUInt32LE(value, this.#at);
  }

  f64(value: number): void {
    this.#at = this.#withSpace(8).writeDoubleLE(value, this.#at);
  }

  bytesOf(source: Buffer): void {
    this.#withSpace(source.length).set(source, this.#at);
    this.#at += source.length;
  }

  #withSpace(bytes: number): Buffer {
    if (this.#at + bytes > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(2 * (this.#at + bytes));
      this.#buffer.copy(larger, 0, 0, this.#at);
      this.#buffer = larger;
    }
    return this.#buffer;
  }
}
