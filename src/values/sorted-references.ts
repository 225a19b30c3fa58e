/**
 * Sorts the references of a state, whose rows come in any order. Each scan of the rows collects
 * only a window of the lowest positions. A window holds a fixed share of the references, so its
 * memory is a small part of that of their rows, which the memory limit bounds.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { ReferenceLists } from "./reference-lists.ts";
import { type NodeReference, isSameReference } from "./reference.ts";

/** Visits all references. Every call must find the same ones. */
export type ReferenceScan = (visit: (reference: NodeReference) => void) => Promise<void> | void;

/** Buckets are sorted one at a time, so that no sort blocks the event loop for long. */
const bucketEntries = 64;
/** The memory of a bucket itself, in references. */
const bucketWeight = 4;

/**
 * Yields windows with the distinct references above the position `after`, in ascending order. The
 * references of one entry are in one window. Each window must be read whole before the next.
 */
export async function* sortedReferences(
  scan: ReferenceScan,
  after = 0,
): AsyncGenerator<Iterable<NodeReference>, void, void> {
  const window = new Window();
  for (let from = after + 1; from < Infinity; from = window.end) {
    await window.fill(scan, from);
    yield window.drain();
  }
}

class Window {
  /** The first position that is left to the next window. */
  end = Infinity;
  readonly #buckets = new ReferenceLists<number>();
  /** The number of all references, as far as the first scan has come. */
  #totalCount = 0;

  async fill(scan: ReferenceScan, from: number): Promise<void> {
    let count = 0;
    this.end = Infinity;
    await scan((reference) => {
      this.#totalCount = Math.max(this.#totalCount, ++count);
      if (reference.position < from || reference.position >= this.end) return;
      this.#buckets.add(Math.floor(reference.position / bucketEntries), reference);
      if (this.#weight > this.#maxWeight) this.#shrink();
    });
  }

  *drain(): Generator<NodeReference> {
    for (const id of this.#ids) yield* inOrder(this.#buckets, id);
  }

  get #ids(): Float64Array {
    return Float64Array.from(this.#buckets.keys()).sort();
  }

  get #weight(): number {
    return this.#buckets.count + bucketWeight * this.#buckets.listsCount;
  }

  get #maxWeight(): number {
    const share = Math.max(limits.valueWindowRatio * this.#totalCount, limits.valueWindowMinCount);
    return Math.min(share, limits.valueWindowCount);
  }

  #shrink(): void {
    for (const id of this.#ids.subarray(1).toReversed()) {
      if (this.#weight <= (7 / 8) * this.#maxWeight) return;
      this.#buckets.remove(id);
      this.end = id * bucketEntries;
    }
  }
}

/**
 * Removes a bucket. It sorts one number for each reference, and makes each object only when it is
 * needed: a bucket of full entries would otherwise fill the heap's old generation.
 */
function* inOrder(buckets: ReferenceLists<number>, id: number): Generator<NodeReference> {
  const slots = buckets.remove(id);
  const count = slots.length;
  const keys = new Float64Array(count).map((_, index) => {
    const { position, offset } = buckets.at(must(slots[index]));
    return ((position % bucketEntries) * 2 ** 24 + offset) * count + index;
  });
  // In a split, several partitions may refer to one value, and each needs its own copy.
  let same: NodeReference[] = [];
  for (const key of keys.sort()) {
    const reference = buckets.at(must(slots[key % count]));
    if (same[0] === undefined || !isSameReference(same[0], reference)) same = [reference];
    else if (same.some(({ partition }) => partition === reference.partition)) continue;
    else same.push(reference);
    yield reference;
  }
}
