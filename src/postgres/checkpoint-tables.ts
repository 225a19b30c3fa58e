/** The checkpoints in PostgreSQL: one row for each log, and the pieces of their runs. */
import type { PiecePlace, StoredCheckpoint, StoredCheckpoints } from "../log/stored-checkpoints.ts";
import type { Lane } from "./lane.ts";
import { quoted, unsynced } from "./schema.ts";
import { bytesOf, jsonOf } from "./session.ts";

export class CheckpointTables implements StoredCheckpoints {
  readonly #side: Lane;
  readonly #schema: string;

  constructor(side: Lane, schema: string) {
    this.#side = side;
    this.#schema = quoted(schema);
  }

  async checkpoint(log: number): Promise<StoredCheckpoint | undefined> {
    const [row] = await this.#side.query(
      `SELECT position, mark, encode(manifest, 'hex'), files FROM ${this.#schema}.checkpoints
       WHERE log = $1 AND position > 0`,
      [log],
    );
    if (row === undefined) return undefined;
    const [position, mark, manifest, files] = row;
    return {
      position: Number(position),
      mark: Number(mark),
      manifest: bytesOf(manifest),
      files: jsonOf(files) as StoredCheckpoint["files"],
    };
  }

  async readPiece({ log, key, offset }: PiecePlace): Promise<Buffer | undefined> {
    const [row] = await this.#side.query(
      `SELECT encode(piece, 'hex') FROM ${this.#schema}.runs WHERE (log, key, start) = ($1, $2, $3)`,
      [log, key, offset],
    );
    return row && bytesOf(row[0]);
  }

  async writePiece({ log, key, offset }: PiecePlace, bytes: Buffer): Promise<void> {
    await this.#side.query(
      `INSERT INTO ${this.#schema}.runs SELECT $1, $2, $3, $4 FROM ${unsynced} ON CONFLICT DO NOTHING`,
      [log, key, offset, bytes],
    );
  }

  async commitCheckpoint(log: number, checkpoint: StoredCheckpoint): Promise<boolean> {
    const { position, mark, manifest, files } = checkpoint;
    const [[stored] = []] = await this.#side.query(
      `CALL ${this.#schema}.commit_checkpoint($1, $2, $3, $4, $5, NULL)`,
      [log, position, mark, manifest, JSON.stringify(files)],
    );
    return stored === "t";
  }
}
