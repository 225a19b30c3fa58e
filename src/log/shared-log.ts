/**
 * An ordered, durable log of opaque batches: the interface between state machines and replication.
 * Positions are contiguous from 1; an engine's internal entries are read as empty batches.
 *
 * Every replica accepts batches and returns the batches of all replicas. State machines,
 * exactly-once delivery and checkpoints are built on this interface and are the same on every
 * engine.
 */
import type { TrubaError } from "../base/errors.ts";

export type Position = number;

export interface LogEntry {
  readonly position: Position;
  /** Owned by the reader. Empty for an engine's internal entry. */
  readonly batch: Buffer;
}

export interface LogStatus {
  /**
   * `leader` once {@link SharedLog.committed} has returned an entry of the leader's own term, and
   * therefore all entries that earlier leaders committed. A state that has applied them is up to
   * date. With a database as the log, all replicas are leaders at the same time.
   */
  readonly role: "leader" | "follower" | "stopped";
  /** The engine's name for the leading replica, if known. */
  readonly leader: string | undefined;
  readonly term: number;
  /** The first readable position and the last position. In an empty log, `last` = `first` - 1. */
  readonly first: Position;
  readonly last: Position;
  /** The last position that is durable on a majority and ready for {@link SharedLog.committed}. */
  readonly committed: Position;
  /**
   * The token for a checkpoint of exactly the entries that {@link SharedLog.committed} has
   * returned. It identifies the checkpoint to {@link SharedLog.readFrom} and, on a peer, to
   * {@link SharedLog.resetTo}. The engine owns the bytes; do not modify them.
   */
  readonly token: Uint8Array;
}

export interface SharedLog {
  /**
   * Submits a non-empty batch to the replica that orders the log. The log takes ownership of the
   * batch, and returns it through {@link committed}. Batches may be lost or reordered in transit,
   * so the writer must detect gaps and resend. Returns an error if the batch was definitely not
   * accepted: TrubaError NOTLEADER, OVERLOADED, TOOLARGE or STOPPED.
   */
  append(batch: Buffer): TrubaError | undefined;
  /**
   * Makes {@link committed} continue after `position` (initially 0), which may be below entries
   * already read. Call it once the state reflects all entries up to that position. `token` comes
   * from the state's checkpoint, if it has one.
   *
   * `installed` means that the checkpoint came from a peer. If the log ends before that checkpoint
   * or conflicts with it, the log restarts after it. A conflict with the replica's own checkpoint
   * throws TrubaError DATADAMAGED.
   */
  readFrom(position: Position, token?: Uint8Array, installed?: boolean): void;
  /**
   * Returns the next committed entries, in order, without gaps or duplicates. Returns at least one
   * if any is available, and stops on reaching `maxBytes`. It may return fewer, or none while
   * entries are being fetched. Returned entries count as applied: the next checkpoint includes
   * them.
   *
   * Works after the log has stopped, if its engine can still read. Throws TrubaError DATADAMAGED
   * for unreadable entries, including trimmed ones.
   */
  committed(maxBytes: number): readonly LogEntry[];
  /**
   * Resolves with a position that covers every write acknowledged before the call, by any replica.
   * Rejects with TrubaError NOQUORUM after a timeout, or STOPPED.
   */
  barrier(): Promise<Position>;
  /**
   * Releases the entries up to `upTo`. They must all have been read, and a checkpoint of exactly
   * these entries must be durable. They may reappear after a crash, and an engine may keep them for
   * other replicas. Does nothing if the log has stopped.
   */
  trim(upTo: Position): void;
  /**
   * Drops all entries and continues after `position`. Call it once a peer's checkpoint is durably
   * installed, with that peer's `token`. Uncommitted appends are lost. Resolves when the reset is
   * durable; rejects with TrubaError STOPPED or UNKNOWNOUTCOME.
   */
  resetTo(position: Position, token: Uint8Array): Promise<void>;
  status(): LogStatus;
  /**
   * The term while the {@link LogStatus} role is `leader`, else 0. It is read after every batch.
   */
  readonly leadingTerm: number;
  /**
   * The term of the local or remote leader that {@link append} sends to, or 0 if no leader is
   * known. When it changes, uncommitted batches may be lost.
   */
  readonly reachedTerm: number;
  /** Whether a batch's memory may be reused once {@link committed} has returned the batch. */
  readonly dropsGivenBatches?: boolean;
  /** Explains why {@link reachedTerm} is 0. Only for engines that do not rely on a majority. */
  readonly outage?: string;
  /** Whether the cause of {@link outage} is that the log was deleted from its database. */
  readonly isMissing?: boolean;
  /**
   * Sets the listener for new committed entries and for changes of role, leader or term. It may
   * also be called spuriously.
   */
  onChange(listener: () => void): void;
}
