/**
 * Sorts the references of a state, whose rows come in any order. Memory is bounded: each scan of
 * the rows collects only a window of the lowest positions.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { type NodeReference, isSameReference } from "./reference.ts";

/** Visits all references. Every call must find the same ones. */
export type ReferenceScan = (visit: (reference: NodeReference) => void) => Promise<void> | void;

/** Buckets are sorted one at a time, so that no sort blocks the event loop for long. */
const bucketEntries = 64;
/** A bucket is a list of plain numbers, which need a third of the memory of objects. */
const fieldsCount = 5;
/** The memory of a bucket itself, in references. */
const bucketWeight = 4;

/**
 * Yields windows with the distinct references above the position `after`, in ascending order. The
 * references of one entry are in one window.
 */
export async function* sortedReferences(
  scan: ReferenceScan,
  after = 0,
): AsyncGenerator<Iterable<NodeReference>, void, void> {
  for (let from = after + 1; from < Infinity;) {
    const window = new Window(from);
    await scan((reference) => window.add(reference));
    yield window.drain();
    from = window.end;
  }
}

class Window {
  /** The first position that is left to the next window. */
  end = Infinity;
  readonly #from: number;
  readonly #buckets = new Map<number, number[]>();
  #weight = 0;

  constructor(from: number) {
    this.#from = from;
  }

  add({ partition, position, offset, length, checksum }: NodeReference): void {
    if (position < this.#from || position >= this.end) return;
    const id = Math.floor(position / bucketEntries);
    let bucket = this.#buckets.get(id);
    if (bucket === undefined) {
      this.#buckets.set(id, (bucket = []));
      this.#weight += bucketWeight;
    }
    bucket.push(partition, position, offset, length, checksum);
    if (++this.#weight > limits.valueWindowCount) this.#shrink();
  }

  *drain(): Generator<NodeReference> {
    for (const id of this.#ids) yield* inOrder(this.#take(id));
  }

  get #ids(): Float64Array {
    return Float64Array.from(this.#buckets.keys()).sort();
  }

  #shrink(): void {
    for (const id of this.#ids.subarray(1).toReversed()) {
      if (this.#weight <= (7 / 8) * limits.valueWindowCount) return;
      this.#weight -= bucketWeight + this.#take(id).length / fieldsCount;
      this.end = id * bucketEntries;
    }
  }

  #take(id: number): number[] {
    const bucket = must(this.#buckets.get(id));
    this.#buckets.delete(id);
    return bucket;
  }
}

/** Sorts one number for each reference, which is several times as fast as comparing objects. */
function inOrder(bucket: readonly number[]): NodeReference[] {
  const field = (index: number, place: number) => bucket[index * fieldsCount + place] as number;
  const count = bucket.length / fieldsCount;
  const keys = new Float64Array(count).map(
    (_, index) => ((field(index, 1) % bucketEntries) * 2 ** 24 + field(index, 2)) * count + index,
  );
  const references: NodeReference[] = [];
  for (const key of keys.sort()) {
    const index = key % count;
    const reference = {
      partition: field(index, 0),
      position: field(index, 1),
      offset: field(index, 2),
      length: field(index, 3),
      checksum: field(index, 4),
    };
    if (!endsWith(references, reference)) references.push(reference);
  }
  return references;
}

/** In a split, several partitions may refer to one value, and each needs its own copy. */
function endsWith(sorted: readonly NodeReference[], reference: NodeReference): boolean {
  const last = sorted.findLast(
    (each) => each.partition === reference.partition || !isSameReference(each, reference),
  );
  return last !== undefined && isSameReference(last, reference);
}
