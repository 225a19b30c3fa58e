/**
 * An ordered, durable log of opaque batches: the interface between state machines and replication.
 * Positions are contiguous from 1; an engine's own entries read as empty batches.
 *
 * Every replica accepts batches and gives out the batches of all replicas. State machines,
 * exactly-once and checkpoints sit above this interface and are the same on every engine.
 */
import type { TrubaError } from "../base/errors.ts";

export type Position = number;

export interface LogEntry {
  readonly position: Position;
  /** Belongs to the reader; empty for an entry of the engine itself. */
  readonly batch: Buffer;
}

export interface LogStatus {
  /**
   * `leader` once {@link SharedLog.committed} has given an entry of the leader's own term, and so
   * all entries that earlier leaders committed. A state that has applied them is up to date. On a
   * database all replicas lead at once.
   */
  readonly role: "leader" | "follower" | "stopped";
  /** The engine's name for the leading replica, if known. */
  readonly leader: string | undefined;
  readonly term: number;
  /** The first readable position, and the log's last. When it is empty, `last` = `first` - 1. */
  readonly first: Position;
  readonly last: Position;
  /** The last position that is durable on a majority and ready for {@link SharedLog.committed}. */
  readonly committed: Position;
  /**
   * The token for a checkpoint of exactly the entries that {@link SharedLog.committed} has given.
   * It locates the checkpoint for {@link SharedLog.readFrom} and, on a peer,
   * {@link SharedLog.resetTo}. The bytes belong to the engine and must not be changed.
   */
  readonly token: Uint8Array;
}

export interface SharedLog {
  /**
   * Submits a non-empty batch to the replica that orders the log. The log owns the batch from now
   * on, and returns it by {@link committed}. Batches may be lost or reordered on the way: the
   * writer must notice gaps and resend. Returns an error if the batch was surely not taken:
   * TrubaError NOTLEADER, OVERLOADED, TOOLARGE or STOPPED.
   */
  append(batch: Buffer): TrubaError | undefined;
  /**
   * Makes {@link committed} go on after `position` (initially 0), which may lie below entries
   * already read. Called once the state holds everything up to it. `token` comes from the state's
   * checkpoint, if it has one.
   *
   * `installed`: the checkpoint came from a peer. If the log ends before it or conflicts with it,
   * the log begins anew after it. A conflict with the replica's own checkpoint throws TrubaError
   * DATADAMAGED.
   */
  readFrom(position: Position, token?: Uint8Array, installed?: boolean): void;
  /**
   * The next committed entries, in order, without gaps or repeats. Gives at least one if any is at
   * hand, and stops on reaching `maxBytes`; it may give fewer, or none while fetching. Given
   * entries count as applied: they are in the next checkpoint.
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
   * Releases the entries up to `upTo`: all were read, and a checkpoint of exactly these is durable.
   * They may reappear after a crash, and an engine may keep them for other replicas. Does nothing
   * if the log has stopped.
   */
  trim(upTo: Position): void;
  /**
   * Drops all entries and goes on after `position`, once a peer's checkpoint is durably installed.
   * `token` is that peer's. Uncommitted appends are lost. Resolves when durable; rejects with
   * TrubaError STOPPED or UNKNOWNOUTCOME.
   */
  resetTo(position: Position, token: Uint8Array): Promise<void>;
  status(): LogStatus;
  /** The term while {@link LogStatus} `role` is `leader`, else 0. Read after every batch. */
  readonly leadingTerm: number;
  /**
   * The term of the leader, here or elsewhere, that {@link append} reaches; 0 = none is known. When
   * it changes, uncommitted batches may be lost.
   */
  readonly reachedTerm: number;
  /** The log no longer reads a batch that {@link committed} has given, so its memory is free. */
  readonly dropsGivenBatches?: boolean;
  /** The engine's own words for a {@link reachedTerm} of 0, if it has no majorities. */
  readonly outage?: string;
  /**
   * Told of entries for {@link committed}, a new role, leader or term, or spuriously. One listener.
   */
  onChange(listener: () => void): void;
}
