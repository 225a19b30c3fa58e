/**
 * An open-addressing hash index: key hash → row address. Two 32-bit words per slot, linear probing,
 * backward-shift deletion.
 *
 * Growth must not move a million rows at once, so the index consists of parts, one per hash prefix
 * (extendible hashing). A full part is split, and two nearly empty ones are joined. A directory
 * maps prefixes to parts.
 *
 * The next bits give a hash's home slot in its part, so slots are in hash order except for short
 * displacements. A scan goes upwards with a hash as its cursor. The cursor survives resizing, and a
 * row that is present throughout is visited exactly once.
 *
 * A slot number is 16 bits of directory index, then 16 bits of position in the part.
 */
import { assert, must } from "../base/assert.ts";

const slotsMinBits = 4;
/** A full part of this size (log2) is split, which bounds the rows that one insertion moves. */
const partDefaultBits = 12;
/** The largest part size (log2), reached only if no split can separate the part's rows. */
const slotsMaxBits = 16;
const directoryMaxBits = 16;
/** Two minimum-size parts are joined if together they hold at most this many rows. */
const joinedMaxCount = 5;
/** More rows than this do not have the same 32-bit hash by chance. */
const equalHashesMaxCount = 16;
/** Nor does a full part that cannot be split hold this many times its share of the rows. */
const skewMaxFactor = 4;

class Part {
  /** The length in bits of the prefix that all hashes in this part share. */
  readonly depth: number;
  /** Slot i: word 2i = hash, word 2i + 1 = address (0 = empty). */
  slots: Uint32Array;
  bits: number;
  count = 0;

  constructor(depth: number, bits: number) {
    assert(bits <= slotsMaxBits, "too many rows have the same hash");
    this.depth = depth;
    this.bits = bits;
    this.slots = new Uint32Array(2 ** bits * 2);
  }

  get isFull(): boolean {
    return (this.count + 1) * 10 > 7 << this.bits;
  }

  /** Whether some row differs from `hash` in the bits that the directory can use. */
  isSeparableFrom(hash: number): boolean {
    const { slots } = this;
    for (let at = 0; at < slots.length; at += 2)
      if (slots[at + 1] !== 0 && Math.clz32((slots[at] as number) ^ hash) < directoryMaxBits)
        return true;
    return false;
  }

  home(hash: number): number {
    return (hash << this.depth) >>> (32 - this.bits);
  }

  /** Returns how many other rows have the same hash. */
  place(hash: number, address: number): number {
    const { slots } = this;
    const mask = (slots.length >>> 1) - 1;
    let at = this.home(hash);
    let equal = 0;
    for (; slots[at * 2 + 1] !== 0; at = (at + 1) & mask) if (slots[at * 2] === hash) equal++;
    slots[at * 2] = hash;
    slots[at * 2 + 1] = address;
    this.count++;
    return equal;
  }

  /** Calls `visit` for every row, in no particular order. */
  each(visit: (hash: number, address: number) => void): void {
    const { slots } = this;
    for (let at = 0; at < slots.length; at += 2)
      if (slots[at + 1] !== 0) visit(slots[at] as number, slots[at + 1] as number);
  }
}

export class RowIndex {
  /**
   * Set once the hashes collide far more than chance allows. Until then, a lookup probes one part
   * of ordinary size and finds few equal hashes. The owner should change its hash function.
   */
  isFlooded = false;
  /**
   * The directory, indexed by a hash's first `#depth` bits. A part with a shorter prefix occupies
   * several adjacent entries.
   */
  #parts: Part[] = [new Part(0, slotsMinBits)];
  #depth = 0;
  #count = 0;
  #memoryBytes = must(this.#parts[0]).slots.byteLength;
  readonly #partBits: number;

  constructor(partBits = partDefaultBits) {
    this.#partBits = partBits;
  }

  get count(): number {
    return this.#count;
  }

  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  /** Returns the first slot that holds this hash, or -1 if there is none. */
  find(hash: number): number {
    const index = this.#indexOf(hash);
    const { slots, depth, bits } = this.#parts[index] as Part;
    const mask = (slots.length >>> 1) - 1;
    for (let at = (hash << depth) >>> (32 - bits); ; at = (at + 1) & mask) {
      if (slots[at * 2 + 1] === 0) return -1;
      if (slots[at * 2] === hash) return ((index << slotsMaxBits) | at) >>> 0;
    }
  }

  /** Returns the next slot after `slot` that holds the same hash, or -1 if there is none. */
  next(hash: number, slot: number): number {
    const { slots } = this.#parts[slot >>> slotsMaxBits] as Part;
    const mask = (slots.length >>> 1) - 1;
    for (let at = (slot + 1) & mask; ; at = (at + 1) & mask) {
      if (slots[at * 2 + 1] === 0) return -1;
      if (slots[at * 2] === hash) return (slot - (slot & 0xffff) + at) >>> 0;
    }
  }

  /** Returns the slot that holds this hash and address, or -1 if there is none. */
  slotOf(hash: number, address: number): number {
    let slot = this.find(hash);
    while (slot >= 0 && this.addressAt(slot) !== address) slot = this.next(hash, slot);
    return slot;
  }

  addressAt(slot: number): number {
    const { slots } = this.#parts[slot >>> slotsMaxBits] as Part;
    return slots[(slot & 0xffff) * 2 + 1] as number;
  }

  replaceAt(slot: number, address: number): void {
    const { slots } = this.#parts[slot >>> slotsMaxBits] as Part;
    slots[(slot & 0xffff) * 2 + 1] = address;
  }

  insert(hash: number, address: number): void {
    let part = this.#parts[this.#indexOf(hash)] as Part;
    // A split may leave all rows in one half, for example if they arrive in the order of a scan.
    while (part.isFull) {
      this.#grow(part, hash);
      part = this.#parts[this.#indexOf(hash)] as Part;
    }
    if (part.place(hash, address) >= equalHashesMaxCount) this.isFlooded = true;
    this.#count++;
  }

  removeAt(slot: number): void {
    const part = this.#parts[slot >>> slotsMaxBits] as Part;
    const { slots } = part;
    const mask = (slots.length >>> 1) - 1;
    let hole = slot & 0xffff;
    for (let at = (hole + 1) & mask; slots[at * 2 + 1] !== 0; at = (at + 1) & mask) {
      const home = part.home(slots[at * 2] as number);
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      slots[hole * 2] = slots[at * 2] as number;
      slots[hole * 2 + 1] = slots[at * 2 + 1] as number;
      hole = at;
    }
    slots[hole * 2 + 1] = 0;
    part.count--;
    this.#count--;
    if (part.bits > slotsMinBits) {
      if (part.count * 8 < slots.length >>> 1) this.#resize(part, part.bits - 1);
    } else if (part.depth > 0) this.#maybeJoin(slot >>> slotsMaxBits);
  }

  /**
   * Visits the rows with a hash of at least `fromHash`, in order of home slot, until at least
   * `count` are visited. Returns the hash to continue from, or 0 at the end.
   */
  scan(fromHash: number, count: number, visit: (address: number) => void): number {
    let visited = 0;
    for (let next = fromHash; next < 2 ** 32;) {
      const part = this.#parts[this.#indexOf(next)] as Part;
      const { slots } = part;
      const size = slots.length >>> 1;
      /** The number of hash values that share one home slot. */
      const step = 2 ** (32 - part.depth - part.bits);
      let home = part.home(next);
      next -= next % step;
      for (; home < size; home++) {
        for (let at = home; slots[at * 2 + 1] !== 0; at = (at + 1) & (size - 1)) {
          const hash = slots[at * 2] as number;
          if (part.home(hash) !== home || hash < fromHash) continue;
          visit(slots[at * 2 + 1] as number);
          visited++;
        }
        next += step;
        if (visited >= count && next < 2 ** 32) return next;
      }
    }
    return 0;
  }

  /** Calls `visit` for every address, in no particular order. */
  each(visit: (address: number) => void): void {
    for (const part of new Set(this.#parts)) part.each((_hash, address) => visit(address));
  }

  #indexOf(hash: number): number {
    // Shift in two steps, because a shift by 32 has no effect.
    return (hash >>> 1) >>> (31 - this.#depth);
  }

  #grow(part: Part, hash: number): void {
    if (part.bits < this.#partBits) this.#resize(part, part.bits + 1);
    else if (part.isSeparableFrom(hash)) this.#split(part, hash);
    else {
      if (part.count * 2 ** directoryMaxBits > skewMaxFactor * this.#count) this.isFlooded = true;
      this.#resize(part, part.bits + 1);
    }
  }

  #resize(part: Part, bits: number): void {
    const next = new Part(part.depth, bits);
    part.each((hash, address) => next.place(hash, address));
    this.#memoryBytes += next.slots.byteLength - part.slots.byteLength;
    part.slots = next.slots;
    part.bits = bits;
  }

  /** Splits the part that contains `hash` in two, by the next bit of the hashes. */
  #split(part: Part, hash: number): void {
    if (part.depth === this.#depth) {
      this.#parts = this.#parts.flatMap((each) => [each, each]);
      this.#depth++;
    }
    const shift = 31 - part.depth;
    let ones = 0;
    part.each((each) => (ones += (each >>> shift) & 1));
    // Leave space for the row that is about to be inserted. A half with all the rows stays full.
    const low = new Part(part.depth + 1, Math.min(part.bits, bitsFor(part.count - ones + 1)));
    const high = new Part(part.depth + 1, Math.min(part.bits, bitsFor(ones + 1)));
    part.each((each, address) => (((each >>> shift) & 1) === 0 ? low : high).place(each, address));
    this.#memoryBytes += low.slots.byteLength + high.slots.byteLength - part.slots.byteLength;
    const half = 2 ** (this.#depth - low.depth);
    const first = this.#firstOf(this.#indexOf(hash), part);
    this.#enter(low, first, half);
    this.#enter(high, first + half, half);
  }

  /** Joins the part at `index` with its neighbour, repeatedly, while both are nearly empty. */
  #maybeJoin(index: number): void {
    for (;;) {
      const part = must(this.#parts[index]);
      if (part.depth === 0) break;
      const places = 2 ** (this.#depth - part.depth);
      const first = this.#firstOf(index, part);
      const other = must(this.#parts[first ^ places]);
      if (other.depth !== part.depth || other.bits > slotsMinBits) return;
      if (part.count + other.count > joinedMaxCount) return;
      const joined = new Part(part.depth - 1, slotsMinBits);
      for (const each of [part, other]) each.each((hash, address) => joined.place(hash, address));
      this.#memoryBytes -= part.slots.byteLength;
      this.#enter(joined, Math.min(first, first ^ places), 2 * places);
    }
    this.#parts.length = 1;
    this.#depth = 0;
  }

  #enter(part: Part, first: number, places: number): void {
    for (let index = first; index < first + places; index++) this.#parts[index] = part;
  }

  /** The first directory entry of the part found at `index`. */
  #firstOf(index: number, part: Part): number {
    return index - (index % 2 ** (this.#depth - part.depth));
  }
}

/** The size (log2) of the smallest part that `count` rows fill to at most 70%. */
function bitsFor(count: number): number {
  return Math.max(slotsMinBits, Math.ceil(Math.log2((count * 10) / 7)));
}
