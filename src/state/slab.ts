/**
 * Row memory outside the JavaScript heap. Rows add no work for the garbage collector, and a row
 * needs only its bytes instead of an object, a string and a map entry.
 *
 * A chunk holds as many blocks of one size class as fit into 64 KiB; a larger block is its own
 * chunk. Freed blocks are reused, and empty chunks are released. Addresses count 8-byte words and
 * fit in 32 bits (32 GiB per slab); 0 is the null address.
 *
 *     address = chunk number × 8192 + offset in the chunk / 8
 */
import { assert, must } from "../base/assert.ts";
import { viewOf } from "../base/bytes.ts";

const chunkBytes = 65_536;
const wordsPerChunk = chunkBytes / 8;
const smallMaxBytes = 8_192;
const chunksMaxCount = 0x1_0000_0000 / wordsPerChunk;

/**
 * Size classes: steps of 8 bytes up to 256, then 16 classes per doubling, and 32 from 8 KiB.
 * Rounding up therefore wastes at most 6%, and 3% from 8 KiB.
 */
const classBytes: readonly number[] = makeClasses();
const classOfWords = makeClassTable();
const largeClass = 255;
const draining = -2;

function makeClasses(): number[] {
  const sizes: number[] = [];
  for (let size = 24; size <= 256; size += 8) sizes.push(size);
  for (let base = 256; base < chunkBytes; base *= 2) {
    const steps = base < smallMaxBytes ? 16 : 32;
    for (let step = 1; step <= steps; step++) sizes.push(base + (base / steps) * step);
  }
  return sizes;
}

function makeClassTable(): Uint8Array {
  const table = new Uint8Array(wordsPerChunk + 1);
  let next = 0;
  for (let words = 0; words < table.length; words++) {
    while (must(classBytes[next]) < words * 8) next++;
    table[words] = next;
  }
  return table;
}

/**
 * All chunks for small blocks have the same size, so the system allocator can reuse their memory.
 */
function chunkBytesOf(sizeClass: number): number {
  const size = must(classBytes[sizeClass]);
  return size <= smallMaxBytes ? chunkBytes : chunkBytes - (chunkBytes % size);
}

/** Allocates blocks of bytes, identified by address. New blocks are not zeroed. */
export class Slab {
  /** Each chunk's memory; empty if released. Chunk 0 is unused, so that no block has address 0. */
  readonly #chunks: Buffer[] = [Buffer.alloc(0)];
  readonly #words: Int32Array[] = [new Int32Array(0)];
  readonly #views: DataView[] = [new DataView(new ArrayBuffer(0))];
  /**
   * Per chunk: size class, live blocks, head of its free list (byte offset, -1 if empty), first
   * unused byte, and index in `#available` (-1 if not listed, or `draining`).
   */
  readonly #class: number[] = [largeClass];
  readonly #live: number[] = [0];
  readonly #free: number[] = [-1];
  readonly #fresh: number[] = [0];
  readonly #place: number[] = [-1];
  /** Per size class: the chunks that have free blocks. */
  readonly #available: number[][] = classBytes.map(() => []);
  readonly #emptyNumbers: number[] = [];
  #chunkMemoryBytes = 0;
  #touchedBytes = 0;

  /**
   * Like {@link memoryBytes}, without the ends of chunks that no block has used yet. Counting those
   * would let a few rows of new sizes use up the reserve of a small memory limit.
   */
  get touchedBytes(): number {
    return this.#touchedBytes;
  }

  /** The bytes allocated from the system. */
  get memoryBytes(): number {
    return this.#chunkMemoryBytes;
  }

  /** How much of the 32 GiB of addresses is in use. A chunk of any size takes 64 KiB of them. */
  get addressedBytes(): number {
    return (this.#chunks.length - this.#emptyNumbers.length) * chunkBytes;
  }

  /**
   * Marks as draining the highest-numbered chunks of each size class whose blocks fit into the
   * other chunks, and returns their total size. They get no new blocks until {@link endDraining}.
   * Chunks with adjacent numbers tend to be adjacent in memory, so the system allocator regains
   * ranges that can hold large values.
   */
  beginDraining(): number {
    let bytes = 0;
    for (const [sizeClass, available] of this.#available.entries()) {
      const capacity = Math.floor(chunkBytes / must(classBytes[sizeClass]));
      const live = available.reduce((sum, chunk) => sum + must(this.#live[chunk]), 0);
      const sparse = available.sort((a, b) => a - b).splice(Math.ceil(live / capacity));
      for (const [place, chunk] of available.entries()) this.#place[chunk] = place;
      for (const chunk of sparse) this.#place[chunk] = draining;
      bytes += sparse.length * chunkBytesOf(sizeClass);
    }
    return bytes;
  }

  isDraining(address: number): boolean {
    return this.#place[address >>> 13] === draining;
  }

  endDraining(): void {
    for (const [chunk, place] of this.#place.entries()) {
      if (place !== draining) continue;
      if (this.#live[chunk] === 0) this.#release(chunk);
      else this.#place[chunk] = must(this.#available[must(this.#class[chunk])]).push(chunk) - 1;
    }
  }

  /** The buffer that contains a block. Valid until the block is freed. */
  buffer(address: number): Buffer {
    return this.#chunks[address >>> 13] as Buffer;
  }

  /** The same memory as {@link buffer}, as 32-bit words. */
  words(address: number): Int32Array {
    return this.#words[address >>> 13] as Int32Array;
  }

  /** The same memory as {@link buffer}, for reading numbers at any offset. */
  view(address: number): DataView {
    return this.#views[address >>> 13] as DataView;
  }

  /** The block's byte offset in its {@link buffer}. */
  offset(address: number): number {
    return (address & (wordsPerChunk - 1)) << 3;
  }

  /** Allocates a block of at least `bytes` bytes, aligned to 8 bytes. */
  allocate(bytes: number): number {
    if (bytes > chunkBytes) return this.#allocateLarge(bytes);
    const sizeClass = must(classOfWords[(bytes + 7) >>> 3]);
    const available = must(this.#available[sizeClass]);
    const chunk =
      available.length > 0 ? must(available[available.length - 1]) : this.#addChunk(sizeClass);
    const size = must(classBytes[sizeClass]);
    this.#live[chunk] = must(this.#live[chunk]) + 1;
    let offset = must(this.#free[chunk]);
    if (offset >= 0) {
      this.#free[chunk] = must(must(this.#words[chunk])[offset >> 2]);
    } else {
      offset = must(this.#fresh[chunk]);
      // The last block takes the remainder of its chunk along.
      const end = offset + 2 * size > chunkBytes ? must(this.#chunks[chunk]).length : offset + size;
      this.#fresh[chunk] = end;
      this.#touchedBytes += end - offset;
    }
    if (must(this.#free[chunk]) < 0 && must(this.#fresh[chunk]) + size > chunkBytes)
      this.#removeFromAvailable(chunk, available);
    return chunk * wordsPerChunk + (offset >>> 3);
  }

  /** Copies the first `bytes` bytes of a block, rounded up to a multiple of 8, into a new block. */
  duplicate(address: number, bytes: number): number {
    const copy = this.allocate(bytes);
    const start = this.offset(address);
    this.buffer(address).copy(
      this.buffer(copy),
      this.offset(copy),
      start,
      start + ((bytes + 7) & ~7),
    );
    return copy;
  }

  /** Frees a block. Its address must not be used again. */
  free(address: number): void {
    const chunk = address >>> 13;
    const sizeClass = must(this.#class[chunk]);
    const live = must(this.#live[chunk]) - 1;
    assert(live >= 0, "a block was freed twice");
    this.#live[chunk] = live;
    if (sizeClass === largeClass) {
      this.#release(chunk);
      return;
    }
    const available = must(this.#available[sizeClass]);
    if (live === 0 && available.length > 1) {
      if (must(this.#place[chunk]) >= 0) this.#removeFromAvailable(chunk, available);
      this.#release(chunk);
      return;
    }
    const offset = this.offset(address);
    must(this.#words[chunk])[offset >> 2] = must(this.#free[chunk]);
    this.#free[chunk] = offset;
    if (this.#place[chunk] === -1) {
      this.#place[chunk] = available.length;
      available.push(chunk);
    }
  }

  #allocateLarge(bytes: number): number {
    const chunk = this.#takeNumber(largeClass, Math.ceil(bytes / 64) * 64);
    const { length } = must(this.#chunks[chunk]);
    this.#live[chunk] = 1;
    this.#fresh[chunk] = length;
    this.#touchedBytes += length;
    return chunk * wordsPerChunk;
  }

  #addChunk(sizeClass: number): number {
    const chunk = this.#takeNumber(sizeClass, chunkBytesOf(sizeClass));
    const available = must(this.#available[sizeClass]);
    this.#place[chunk] = available.length;
    available.push(chunk);
    return chunk;
  }

  #takeNumber(sizeClass: number, bytes: number): number {
    const chunk = this.#emptyNumbers.pop() ?? this.#chunks.length;
    assert(chunk < chunksMaxCount, "a slab cannot hold more than 32 GiB");
    const buffer = Buffer.allocUnsafeSlow(bytes);
    this.#chunks[chunk] = buffer;
    this.#words[chunk] = new Int32Array(buffer.buffer, 0, bytes >>> 2);
    this.#views[chunk] = viewOf(buffer);
    this.#class[chunk] = sizeClass;
    this.#live[chunk] = 0;
    this.#free[chunk] = -1;
    this.#fresh[chunk] = 0;
    this.#place[chunk] = -1;
    this.#chunkMemoryBytes += bytes;
    return chunk;
  }

  #removeFromAvailable(chunk: number, available: number[]): void {
    const place = must(this.#place[chunk]);
    const last = must(available.pop());
    if (last !== chunk) {
      available[place] = last;
      this.#place[last] = place;
    }
    this.#place[chunk] = -1;
  }

  #release(chunk: number): void {
    this.#touchedBytes -= must(this.#fresh[chunk]);
    this.#chunkMemoryBytes -= must(this.#chunks[chunk]).length;
    this.#chunks[chunk] = must(this.#chunks[0]);
    this.#words[chunk] = must(this.#words[0]);
    this.#views[chunk] = must(this.#views[0]);
    this.#place[chunk] = -1;
    this.#emptyNumbers.push(chunk);
  }
}
