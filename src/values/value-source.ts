/** The interface between one partition and the storage of its referenced values. */
import type { Reference } from "./reference.ts";

export interface ValueDamage {
  /** The file, the offset and the fault. */
  readonly damage: string;
  /** Whether the value may be readable later, unlike one that has a wrong checksum. */
  readonly mayPass: boolean;
}

/** Receives verified bytes, which are valid during the call only. Must not throw. */
export type ValueSink = (result: Buffer | ValueDamage) => void;

export interface ValueSource {
  /**
   * A row has gained or lost the reference, also by a load or a rollback. Throws TrubaError
   * DATADAMAGED if no file holds its entry.
   */
  count(reference: Reference, change: 1 | -1): void;
  /** A checkpoint has taken the rows that are counted now. */
  frozen(): void;
  /** That checkpoint is durable. Must be called before the log is trimmed to it. */
  checkpointed(): void;
  /** Offers a new value to the cache, which copies it. */
  offer(reference: Reference, bytes: Buffer): void;
  /** The cached bytes. They are valid until the state changes or the turn ends. */
  cached(reference: Reference): Buffer | undefined;
  /**
   * Calls `sink` once, in a later turn. A row must have had the reference
   * in the current turn; the value then stays readable whatever happens to that row.
   */
  read(reference: Reference, sink: ValueSink): void;
  /** Reads a value into the cache, unless it is cached or being read. */
  maybeReadAhead(reference: Reference): boolean;
  /** Whether the node has so many bytes to read that it should hand out no more work. */
  readonly isBacklogged: boolean;
}
