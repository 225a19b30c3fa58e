/** The referenced values of one state of a partition: the node's cache in front of its storage. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import {
  type Reference,
  type ReferenceSpan,
  inPartition,
  isSameReference,
  referenceKey,
} from "./reference.ts";
import type { ValueCache } from "./value-cache.ts";
import type {
  ReadPurpose,
  ValueDamage,
  ValueOutage,
  ValueSink,
  ValueSource,
} from "./value-source.ts";
import type { LoadedCheckpoint, PinnedValues, ValueStorage } from "./value-storage.ts";

/** Shared by the partitions of a node. */
export interface ValueParts {
  readonly clock: Clock;
  readonly cache: ValueCache;
  readonly storage: ValueStorage;
  readonly counters: Record<"hits" | "misses" | "readBytes" | "waitedMs" | "pendingBytes", number>;
}

interface Reader {
  readonly purpose: ReadPurpose;
  readonly sink: ValueSink;
}

export class PartitionValues implements ValueSource {
  /** The total length of the values that rows refer to. */
  liveBytes = 0;
  readonly #partition: number;
  readonly #parts: ValueParts;
  /** Those who wait for each value that is being read. */
  readonly #readers = new Map<string, Reader[]>();
  /** The last reference that a row has lost. If the value only moves, another row gains it next. */
  #lost: Reference | undefined;
  #isClosed = false;

  constructor(partition: number, parts: ValueParts) {
    this.#partition = partition;
    this.#parts = parts;
  }

  /** Whether the node has so many bytes to read that it should hand out no more work. */
  get isBacklogged(): boolean {
    return this.#parts.counters.pendingBytes >= limits.valuePendingMaxBytes;
  }

  // ValueSource

  count(reference: Reference, change: 1 | -1): void {
    this.#parts.storage.count(this.#partition, reference.position, change * reference.length);
    this.liveBytes += change * reference.length;
    if (change < 0) {
      this.forgetLost();
      this.#lost = reference;
    } else if (this.#lost !== undefined && isSameReference(this.#lost, reference))
      this.#lost = undefined;
  }

  maybeCountSpan(span: ReferenceSpan): boolean {
    const { storage } = this.#parts;
    if (storage.crossesFiles?.(this.#partition, span) === true) return false;
    storage.count(this.#partition, span.first, span.bytes);
    this.liveBytes += span.bytes;
    return true;
  }

  offer(reference: Reference, bytes: Buffer): void {
    this.#parts.cache.put(this.#partition, reference, bytes);
  }

  cached(reference: Reference): Buffer | undefined {
    if (this.#isClosed) return undefined;
    const bytes = this.#parts.cache.get(this.#partition, reference);
    if (bytes !== undefined) this.#parts.counters.hits++;
    return bytes;
  }

  isCached(reference: Reference): boolean {
    return this.#parts.cache.get(this.#partition, reference) !== undefined;
  }

  read(reference: Reference, purpose: ReadPurpose, sink: ValueSink): void {
    const { clock, counters } = this.#parts;
    counters.misses++;
    if (this.#isClosed) return clock.soon(() => sink({ outage: replacedText(this.#partition) }));
    const readers = this.#readers.get(referenceKey(reference)) ?? this.#begin(reference, purpose);
    readers.push({ purpose, sink });
  }

  maybeReadAhead(reference: Reference): boolean {
    if (this.#isClosed || this.#readers.has(referenceKey(reference))) return false;
    if (this.isCached(reference)) return false;
    this.#begin(reference, "query");
    return true;
  }

  // These are documented at ValueStorage.

  open(checkpoint: LoadedCheckpoint): void {
    this.#parts.storage.open(this.#partition, checkpoint);
  }

  close(): void {
    if (this.#isClosed) return;
    this.forgetLost();
    this.#isClosed = true;
    this.liveBytes = 0;
    // A database that has lost entries gives their positions to other values.
    this.#parts.cache.deleteAll(this.#partition);
    this.#parts.storage.close(this.#partition);
  }

  frozen(): void {
    if (!this.#isClosed) this.#parts.storage.frozen(this.#partition);
  }

  prepareCheckpoint(): Promise<void> {
    return this.#parts.storage.prepareCheckpoint();
  }

  checkpointed(position: number): void {
    if (!this.#isClosed) this.#parts.storage.checkpointed(this.#partition, position);
  }

  pin(position: number): PinnedValues {
    const pinned = this.#parts.storage.pin(this.#partition, position);
    const read: PinnedValues["read"] = async (references, visit) => {
      if (this.#isClosed) throw new TrubaError("STOPPED", replacedText(this.#partition));
      await pinned.read(references, visit);
    };
    return { read, release: () => pinned.release() };
  }

  /** Keeps the cache of a short queue small, and ends the report of a damaged value. */
  forgetLost(): void {
    const lost = this.#lost;
    if (lost === undefined) return;
    this.#lost = undefined;
    this.#parts.cache.delete(this.#partition, lost);
    this.#parts.storage.forget(inPartition(this.#partition, lost));
  }

  failReads(purpose: ReadPurpose, result: ValueDamage | ValueOutage): void {
    for (const readers of this.#readers.values())
      for (const reader of readers.splice(0)) {
        if (reader.purpose === purpose) reader.sink(result);
        else readers.push(reader);
      }
  }

  #begin(reference: Reference, purpose: ReadPurpose): Reader[] {
    const { clock, storage, counters } = this.#parts;
    const key = referenceKey(reference);
    const startedMs = clock.monotonicMs();
    const done: ValueSink = (result) => {
      const readers = must(this.#readers.get(key));
      this.#readers.delete(key);
      counters.pendingBytes -= reference.length;
      counters.waitedMs += readers.length * (clock.monotonicMs() - startedMs);
      if (Buffer.isBuffer(result)) {
        counters.readBytes += result.length;
        if (!this.#isClosed) this.offer(reference, result);
      }
      for (const { sink } of readers) sink(result);
    };
    storage.read(inPartition(this.#partition, reference), done, purpose);
    counters.pendingBytes += reference.length;
    return must(this.#readers.set(key, []).get(key));
  }
}

export function replacedText(partition: number): string {
  return `this node's state of partition ${partition} is being replaced or removed`;
}
