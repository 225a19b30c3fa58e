/**
 * Stores checkpoints in PostgreSQL: one row per log, and the run files split into pieces.
 *
 * A database restore may run between any two statements. So reads check that the schema is
 * complete, writes fail if their primary key is missing, and tables are locked in the same order as
 * a restore locks them.
 */
import { limits } from "../base/limits.ts";
import type { PiecePlace, StoredCheckpoint, StoredCheckpoints } from "../log/stored-checkpoints.ts";
import type { Lane } from "./lane.ts";
import { quoted, unsynced } from "./schema.ts";
import { type PostgresSession, type Row, jsonOf } from "./session.ts";
import { incompleteTablesSql, refuseIncomplete } from "./schema-completeness.ts";

export class CheckpointTables implements StoredCheckpoints {
  readonly #side: Lane;
  readonly #name: string;
  readonly #schema: string;

  constructor(side: Lane, schema: string) {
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
    await this.#vacuum();
  }

  async commitCheckpoint(log: number, checkpoint: StoredCheckpoint): Promise<boolean> {
    const { position, mark, manifest, files } = checkpoint;
    const s = this.#schema;
    const [[stored] = []] = await this.#side.query(
      `CALL ${s}.commit_checkpoint($1, $2, $3, $4, $5, NULL)`,
      [log, position, mark, manifest, JSON.stringify(files)],
    );
    if (stored !== "t") return false;
    await this.#side.query(
      `DELETE FROM ${s}.entries USING ${unsynced} WHERE (log, position) = ($1, 0)
       AND EXISTS (SELECT FROM ${s}.checkpoints WHERE log = $1 AND position > 0)`,
      [log],
    );
    await this.#vacuum();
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

  /**
   * Reclaims the space of deleted rows for the next upload. Autovacuum runs once a minute at best,
   * and the tables would grow by everything written in between. It still handles large tables,
   * tables that the role does not own, and any failure here. Truncation is off because its lock
   * would block appends.
   */
  async #vacuum(): Promise<void> {
    const tables = ["runs", "entries"].map((table) => `${this.#schema}.${table}`);
    const work = async (session: PostgresSession): Promise<void> => {
      for (const table of tables) {
        const [[bytes] = []] = await session.query("SELECT pg_total_relation_size($1)", [table]);
        if (Number(bytes) <= limits.storeVacuumMaxBytes)
          await session.query(`VACUUM (SKIP_LOCKED, TRUNCATE false) ${table}`);
      }
    };
    await this.#side.run(work).catch(() => {});
  }
}
