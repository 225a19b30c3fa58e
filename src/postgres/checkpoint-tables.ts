/**
 * Stores checkpoints in PostgreSQL: one row per log, and the sorted files split into pieces.
 *
 * A database restore may run between any two statements. So reads check that the schema is
 * complete, writes fail if their primary key is missing, and tables are locked in the same order as
 * a restore locks them.
 */
import type {
  PiecePlace,
  StoredCheckpoint,
  StoredCheckpoints,
} from "../log/database/stored-checkpoints.ts";
import type { Lane } from "./lane.ts";
import { quoted, unsynced } from "./schema.ts";
import { type Row, jsonOf } from "./session.ts";
import { incompleteTablesSql, refuseIncomplete } from "./schema-completeness.ts";
import type { Vacuum } from "./vacuum.ts";
import type { ValueTables } from "./value-tables.ts";

export class CheckpointTables implements StoredCheckpoints {
  readonly #side: Lane;
  readonly #name: string;
  readonly #schema: string;
  readonly #vacuum: Vacuum;
  readonly #values: ValueTables;

  constructor(side: Lane, schema: string, values: ValueTables, vacuum: Vacuum) {
    this.#vacuum = vacuum;
    this.#values = values;
    this.#side = side;
    this.#name = schema;
    this.#schema = quoted(schema);
  }

  async checkpoint(log: number): Promise<StoredCheckpoint | undefined> {
    const [position, mark, manifest, files] = await this.#readRow(
      `SELECT position, mark, encode(manifest, 'base64'), files FROM ${this.#schema}.checkpoints
       WHERE log = $1 AND position > 0`,
      [log],
    );
    if (position === null) return undefined;
    return {
      position: Number(position),
      mark: Number(mark),
      manifest: Buffer.from(manifest ?? "", "base64"),
      files: jsonOf(files) as StoredCheckpoint["files"],
    };
  }

  async readPiece({ log, key, offset }: PiecePlace): Promise<Buffer | undefined> {
    const [piece] = await this.#readRow(
      `SELECT encode(piece, 'base64') FROM ${this.#schema}.runs
       WHERE (log, key, start) = ($1, $2, $3)`,
      [log, key, offset],
    );
    return typeof piece === "string" ? Buffer.from(piece, "base64") : undefined;
  }

  async writePiece({ log, key, offset }: PiecePlace, bytes: Buffer): Promise<void> {
    await this.#side.query(
      `INSERT INTO ${this.#schema}.runs SELECT $1, $2, $3, $4 FROM ${unsynced}
       ON CONFLICT (log, key, start) DO NOTHING`,
      [log, key, offset, bytes],
    );
  }

  async pieces(log: number): Promise<PiecePlace[]> {
    const text = `SELECT key, start FROM ${this.#schema}.runs WHERE log = $1`;
    const rows = await this.#side.query(text, [log]);
    return rows.map(([key, start]) => ({ log, key: key ?? "", offset: Number(start) }));
  }

  /** The row lock serializes this with `commit_checkpoint`, which may be about to use the files. */
  async dropFiles(log: number, keys: readonly string[]): Promise<void> {
    await this.#side.query(
      `DELETE FROM ${this.#schema}.runs USING ${unsynced}, (
         SELECT files FROM ${this.#schema}.checkpoints WHERE log = $1 FOR UPDATE) stored
       WHERE log = $1 AND key = ANY ($2)
         AND key NOT IN (SELECT f.key FROM json_to_recordset(stored.files) f(key text))`,
      [log, keys],
    );
    await this.#vacuum.run(["runs"]);
  }

  async commitCheckpoint(
    log: number,
    checkpoint: StoredCheckpoint,
    keepsValues = false,
  ): Promise<boolean> {
    const { position, mark, manifest, files } = checkpoint;
    const s = this.#schema;
    // The first procedure would delete the values, so without the second the call must fail.
    const call =
      keepsValues || this.#values.isUsable
        ? `commit_checkpoint_2($1, $2, $3, $4, $5, ${keepsValues}, NULL)`
        : "commit_checkpoint($1, $2, $3, $4, $5, NULL)";
    const [[stored] = []] = await this.#side.query(`CALL ${s}.${call}`, [
      log,
      position,
      mark,
      manifest,
      JSON.stringify(files),
    ]);
    if (stored !== "t") return false;
    await this.#side.query(
      `DELETE FROM ${s}.entries USING ${unsynced} WHERE (log, position) = ($1, 0)
       AND EXISTS (SELECT FROM ${s}.checkpoints WHERE log = $1 AND position > 0)`,
      [log],
    );
    // Kept entries are vacuumed when they have been compacted.
    await this.#vacuum.run(keepsValues ? ["runs"] : ["runs", "entries"]);
    return true;
  }

  /** Runs a query and checks the schema with it. All columns are NULL if no row is found. */
  async #readRow(query: string, values: unknown[]): Promise<Row> {
    const [[incomplete, ...row] = []] = await this.#side.query(
      `SELECT * FROM (SELECT ${incompleteTablesSql(this.#name)}) i LEFT JOIN (${query}) q ON true`,
      values,
    );
    refuseIncomplete(this.#name, incomplete);
    return row;
  }
}
