/** The interface between a partition's machines and its referenced values. */
import type { Reference, ReferenceSpan } from "./reference.ts";

export interface Unreadable {
  /** How long the value has been unreadable. */
  readonly forMs: number;
  /** An estimate of how many values are unreadable on this node. */
  readonly count: number;
}

/** A read has not returned the value. */
export interface ValueDamage {
  /** The file, the offset and the fault. */
  readonly damage: string;
  /** Whether the value may be readable later, unlike one that has a wrong checksum. */
  readonly mayPass: boolean;
  /** Set if the value does not count as damaged yet. Nothing may then be given up for it. */
  readonly unreadable?: Unreadable;
}

/** This node cannot read the value now, although it is not known to be damaged. */
export interface ValueOutage {
  readonly outage: string;
}

/** Receives verified bytes, which are valid during the call only. Must not throw. */
export type ValueSink = (result: Buffer | ValueDamage | ValueOutage) => void;

/**
 * A query can be repeated, so it fails while the database is unavailable. The others wait: the
 * outcome of the entry being applied, and a comparison in the next one. A delivery is the outcome
 * of a pop or take. It waits only while the log does too, because its lease would run out.
 */
export type ReadPurpose = "query" | "outcome" | "delivery" | "comparison";

export interface ValueSource {
  /**
   * A row has gained or lost the reference, also by a load or a rollback. Throws TrubaError
   * DATADAMAGED if no file holds its entry.
   */
  count(reference: Reference, change: 1 | -1): void;
  /** Counts the references of a loaded row at once, unless they lie in several files. */
  maybeCountSpan(span: ReferenceSpan): boolean;
  /** Offers a new value to the cache, which copies it. */
  offer(reference: Reference, bytes: Buffer): void;
  /** The cached bytes. They are valid until the state changes or the turn ends. */
  cached(reference: Reference): Buffer | undefined;
  /** Unlike {@link cached}, this does not count as a hit. */
  isCached(reference: Reference): boolean;
  /**
   * Calls `sink` once, in a later turn. A row must have had the reference
   * in the current turn; the value then stays readable whatever happens to that row.
   */
  read(reference: Reference, purpose: ReadPurpose, sink: ValueSink): void;
  /** Reads a value into the cache, unless it is cached or being read. */
  maybeReadAhead(reference: Reference): boolean;
}
