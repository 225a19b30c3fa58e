/** Where a node's referenced values are: in its own files, or in the database that has its log. */
import type { NodeReference, ReferenceSpan } from "./reference.ts";
import type { ReadPurpose, ValueDamage, ValueSink } from "./value-source.ts";

/** `bytes` is what the storage has returned, and is valid during the call only. */
export type Visit = (
  reference: NodeReference,
  bytes: Buffer,
  damage: ValueDamage | undefined,
) => void;

/** The values whose last read has failed, and that do not count as damaged yet. */
export interface UnreadableValues {
  readonly count: number;
  /** The error of one of them. */
  readonly cause: string;
}

export interface LoadedCheckpoint {
  /** 0 if the partition has none. */
  readonly position: number;
  /** 1 if it came from a peer. */
  readonly installed: 0 | 1;
}

/** The values of one checkpoint. They stay readable until they are released. */
export interface PinnedValues {
  /**
   * Visits each reference once, in any order. References must ascend, also from call to call, so
   * that earlier values can be released. Rejects with TrubaError STOPPED.
   */
  read(references: readonly NodeReference[], visit: Visit): Promise<void>;
  /** Idempotent. */
  release(): void;
}

/** A partition has one state at a time, which lasts from {@link open} to {@link close}. */
export interface ValueStorage {
  /** Called before the rows of the checkpoint are counted. */
  open(partition: number, checkpoint: LoadedCheckpoint): void;
  /** The state is about to be replaced or removed. Its reads in progress still end. */
  close(partition: number): void;
  /** See `ValueSource.count`. */
  count(partition: number, position: number, changedBytes: number): void;
  /** Absent if {@link count} does not distinguish files. Throws like it. */
  crossesFiles?(partition: number, span: ReferenceSpan): boolean;
  /** No row has the reference any more. */
  forget(reference: NodeReference): void;
  /** A checkpoint has taken the rows that are counted now. */
  frozen(partition: number): void;
  /** Must resolve before that checkpoint is written. Rejects with a system error. */
  prepareCheckpoint(): Promise<void>;
  /** That checkpoint is durable. Must be called before the log is trimmed to it. */
  checkpointed(partition: number, position: number): void;
  /** See `ValueSource.read`. It waits during an {@link outage}. */
  read(reference: NodeReference, sink: ValueSink, purpose: ReadPurpose): void;
  /** Pins the values of the durable checkpoint, which is at `position`. */
  pin(partition: number, position: number): PinnedValues;
  /** Set if reads have been failing for longer than a query should wait. */
  readonly outage?: string | undefined;
  /** How long reads have been failing although the log is available. */
  readonly failingAloneMs?: number;
  /** The number of live values whose last read has found damage. */
  readonly damagedCount: number;
  readonly unreadable: UnreadableValues;
  /** Called every second. */
  tick(): void;
}
