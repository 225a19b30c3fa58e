/**
 * Lists of references for background work, which may hold a million of them. As objects they would
 * need four times the memory, and leave as much garbage. A reference takes a slot of six words:
 *
 *     0  the previous slot of its list     1  partition, and the high bits of the position
 *     2  the low bits of the position      3  offset     4  length     5  checksum
 */
import type { NodeReference } from "./reference.ts";

const slotWords = 6;
const chunkSlots = 1_024;
const noSlot = 0;

export class ReferenceLists<Key> {
  /** The number of references in all lists. */
  count = 0;
  readonly #chunks: Uint32Array[] = [];
  /** The newest slot of each list. */
  readonly #lists = new Map<Key, number>();
  /** The list of slots that can be used again. */
  #free = noSlot;
  #slotsCount = 0;

  get listsCount(): number {
    return this.#lists.size;
  }

  keys(): Iterable<Key> {
    return this.#lists.keys();
  }

  add(key: Key, { partition, position, offset, length, checksum }: NodeReference): void {
    const slot = this.#free === noSlot ? ++this.#slotsCount : this.#free;
    const words = this.#chunkOf(slot);
    const at = startOf(slot);
    this.#free = words[at] as number;
    words[at] = this.#lists.get(key) ?? noSlot;
    words[at + 1] = partition * 2 ** 16 + Math.floor(position / 2 ** 32);
    words[at + 2] = position;
    words[at + 3] = offset;
    words[at + 4] = length;
    words[at + 5] = checksum;
    this.#lists.set(key, slot);
    this.count++;
  }

  /** Removes a list, and returns its references in the order in which they were added. */
  take(key: Key): NodeReference[] {
    return this.remove(key).map((slot) => this.at(slot));
  }

  /** Like {@link take}, but returns their slots, which stay readable until the next `add`. */
  remove(key: Key): number[] {
    const slots: number[] = [];
    for (let slot = this.#lists.get(key) ?? noSlot; slot !== noSlot;) {
      const words = this.#chunkOf(slot);
      const at = startOf(slot);
      slots.push(slot);
      const previous = words[at] as number;
      words[at] = this.#free;
      this.#free = slot;
      slot = previous;
    }
    this.#lists.delete(key);
    this.count -= slots.length;
    return slots.toReversed();
  }

  at(slot: number): NodeReference {
    const words = this.#chunkOf(slot);
    const at = startOf(slot);
    const high = words[at + 1] as number;
    return {
      partition: high >>> 16,
      position: (high & 0xffff) * 2 ** 32 + (words[at + 2] as number),
      offset: words[at + 3] as number,
      length: words[at + 4] as number,
      checksum: words[at + 5] as number,
    };
  }

  #chunkOf(slot: number): Uint32Array {
    const index = Math.floor(slot / chunkSlots);
    return (this.#chunks[index] ??= new Uint32Array(chunkSlots * slotWords));
  }
}

function startOf(slot: number): number {
  return (slot % chunkSlots) * slotWords;
}
