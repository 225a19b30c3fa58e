/** The checkpoints of a `LogStore`, one for each log. Calls may reject as the store's do. */
import type { Position } from "./shared-log.ts";

export interface StoredCheckpoint {
  readonly position: Position;
  readonly mark: number;
  readonly manifest: Buffer;
  /** The runs, in the manifest's order. Equal keys mean equal content. */
  readonly files: readonly { readonly key: string; readonly bytes: number }[];
}

export interface PiecePlace {
  readonly log: number;
  readonly key: string;
  readonly offset: number;
}

export interface StoredCheckpoints {
  checkpoint(log: number): Promise<StoredCheckpoint | undefined>;
  /** `undefined` once a newer checkpoint has dropped the file. */
  readPiece(place: PiecePlace): Promise<Buffer | undefined>;
  writePiece(place: PiecePlace, bytes: Buffer): Promise<void>;
  /** The pieces of all files of a log, also of those that no checkpoint names. */
  pieces(log: number): Promise<readonly PiecePlace[]>;
  /** Drops these files, except those that the log's checkpoint names at that moment. */
  dropFiles(log: number, keys: readonly string[]): Promise<void>;
  /**
   * In one step: replaces the log's checkpoint, drops all other files, and deletes the entries
   * below the replaced checkpoint. Resolves with `false`, and changes nothing, unless the
   * checkpoint is newer, its entry is in the log, and its files are whole.
   *
   * It then deletes entry 0, so that new nodes start from the checkpoint and share its files.
   */
  commitCheckpoint(log: number, checkpoint: StoredCheckpoint): Promise<boolean>;
}

export type CheckpointTarget = Pick<StoredCheckpoints, "writePiece" | "commitCheckpoint">;
