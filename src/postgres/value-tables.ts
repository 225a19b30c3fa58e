/** Reads and compacts the values that stay in PostgreSQL. See value-schema.ts. */
import { must } from "../base/assert.ts";
import { errorText, systemErrorCode } from "../base/errors.ts";
import {
  type FoundValues,
  type LiveRange,
  type LogPoint,
  DatabaseReadError,
  type StoredValues,
} from "../log/database/stored-values.ts";
import type { Reference } from "../values/reference.ts";
import type { Lane } from "./lane.ts";
import { incompleteTablesSql, refuseIncomplete } from "./schema-completeness.ts";
import { quoted } from "./schema.ts";
import type { PostgresSession, Row } from "./session.ts";
import type { Vacuum } from "./vacuum.ts";
import { valueInEntrySql, valuesUsableSql } from "./value-schema.ts";

/** After its own connection has failed, this many reads share that of the heartbeats. */
const sharedReadsCount = 100;

/** The SQLSTATE classes of system errors, such as EIO, and of corrupt pages. */
const readErrorCodes = /^(58|XX)...$/;

export class ValueTables implements StoredValues {
  isUsable = false;
  readonly #lanes: Readonly<Record<"reads" | "side", Lane>>;
  readonly #name: string;
  readonly #schema: string;
  readonly #vacuum: Vacuum;
  #sharedReads = 0;

  constructor(lanes: Record<"reads" | "side", Lane>, schema: string, vacuum: Vacuum) {
    this.#vacuum = vacuum;
    this.#lanes = lanes;
    this.#name = schema;
    this.#schema = quoted(schema);
  }

  /** Called for each new connection: a restore may have brought back an older schema. */
  async detect(session: PostgresSession): Promise<void> {
    const [[isUsable] = []] = await session.query(valuesUsableSql, [this.#schema]);
    this.isUsable = isUsable === "t";
  }

  async read(state: LogPoint, references: readonly Reference[]): Promise<FoundValues> {
    const found = await this.#read(state, references, "NULL");
    if (!found.values.includes(undefined)) return found;
    // A restore in progress must not be mistaken for damage. That check would slow every read.
    return this.#read(state, references, incompleteTablesSql(this.#name));
  }

  async keptBytes(log: number): Promise<number> {
    const text = `SELECT stamp FROM ${this.#schema}.entries WHERE (log, position) = ($1, -1)`;
    const [[bytes] = []] = await this.#lanes.side.query(text, [log]);
    return Number(bytes ?? 0);
  }

  async compact(checkpoint: LogPoint, range: LiveRange): Promise<number | undefined> {
    const { log, position, mark } = checkpoint;
    const [[reached] = []] = await this.#lanes.side.query(
      `CALL ${this.#schema}.reclaim($1, $2, $3, $4, $5, $6, $7, $8, NULL)`,
      [log, position, mark, range.after, range.upTo, ...referenceArrays(range.references)],
    );
    if (typeof reached === "string") return Number(reached);
    await this.#vacuum.run(["entries", "pieces"]);
    return undefined;
  }

  async #read(
    { log, position, mark }: LogPoint,
    references: readonly Reference[],
    incompleteSql: string,
  ): Promise<FoundValues> {
    const s = this.#schema;
    // A database restore locks pieces before entries, so this query names it first.
    // The entry at which a backup was restored is empty.
    // Each value is a row: sorting and joining them would double the work at both ends.
    const rows = await this.#query(
      `WITH locked AS (SELECT FROM ${s}.pieces)
       SELECT place, encode(coalesce(
           (SELECT nullif(${valueInEntrySql}, '') FROM ${s}.entries e WHERE (log, position) = ($1, at)),
           (SELECT piece FROM ${s}.pieces p WHERE (log, position, p.start) = ($1, at, w.start))), 'base64'),
         (SELECT ${incompleteSql}),
         EXISTS (SELECT FROM ${s}.entries WHERE (log, position, mark) = ($1, $2, $3)),
         (SELECT position FROM ${s}.checkpoints WHERE log = $1)
       FROM unnest($4::bigint[], $5::int[], $6::int[]) WITH ORDINALITY w(at, start, bytes, place)`,
      [log, position, mark, ...referenceArrays(references)],
    );
    if (rows instanceof DatabaseReadError) throw rows;
    const [, , incomplete, hasPoint, checkpoint] = must(rows[0]);
    refuseIncomplete(this.#name, incomplete);
    const values = references.map((): Buffer | undefined => undefined);
    for (const [place, text] of rows)
      if (typeof text === "string") values[Number(place) - 1] = Buffer.from(text, "base64");
    return { hasPoint: hasPoint === "t", checkpoint: Number(checkpoint), values };
  }

  /** A limit on connections may allow only the two that earlier versions needed. */
  #query(text: string, values: unknown[]): Promise<Row[] | DatabaseReadError> {
    // A read error is returned, because a rejection would close the connection.
    const query = (session: PostgresSession) =>
      session.query(text, values).catch((cause: unknown) => {
        if (!readErrorCodes.test(systemErrorCode(cause) ?? "")) throw cause;
        return new DatabaseReadError(errorText(cause), { cause });
      });
    if (this.#sharedReads-- > 0) return this.#lanes.side.run(query);
    return this.#lanes.reads.run(query).catch(() => {
      this.#sharedReads = sharedReadsCount;
      return this.#lanes.side.run(query);
    });
  }
}

/** Positions, offsets and lengths, as SQL arrays. */
export function referenceArrays(references: readonly Reference[]): string[] {
  const fields = ["position", "offset", "length"] as const;
  return fields.map((field) => `{${references.map((each) => each[field]).join()}}`);
}
