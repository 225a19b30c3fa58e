/**
 * The checkpoints of a `LogDatabase`, one per log. Calls may reject like those of the database
 * itself.
 */
import type { Position } from "../shared-log.ts";

export interface StoredCheckpoint {
  readonly position: Position;
  readonly mark: number;
  readonly manifest: Buffer;
  /** The sorted files, in the manifest's order. Equal keys mean equal content. */
  readonly files: readonly { readonly key: string; readonly bytes: number }[];
}

export interface PiecePlace {
  readonly log: number;
  readonly key: string;
  readonly offset: number;
}

export interface StoredCheckpoints {
  checkpoint(log: number): Promise<StoredCheckpoint | undefined>;
  /** Resolves with `undefined` once a newer checkpoint has dropped the file. */
  readPiece(place: PiecePlace): Promise<Buffer | undefined>;
  writePiece(place: PiecePlace, bytes: Buffer): Promise<void>;
  /** Lists the pieces of all files of a log, including files that no checkpoint refers to. */
  pieces(log: number): Promise<readonly PiecePlace[]>;
  /** Deletes these files, except those that the log's current checkpoint refers to. */
  dropFiles(log: number, keys: readonly string[]): Promise<void>;
  /**
   * Atomically replaces the log's checkpoint, drops all other files, and deletes the entries below
   * the replaced checkpoint. Resolves with `false`, and changes nothing, unless the checkpoint is
   * newer, its entry is in the log, and its files are complete.
   *
   * It then deletes entry 0, so that new nodes start from the checkpoint and share its files.
   *
   * From the first call with `keepsValues` on, the entries count as trimmed but are kept.
   */
  commitCheckpoint(
    log: number,
    checkpoint: StoredCheckpoint,
    keepsValues?: boolean,
  ): Promise<boolean>;
}

export type CheckpointTarget = Pick<StoredCheckpoints, "writePiece" | "commitCheckpoint">;
