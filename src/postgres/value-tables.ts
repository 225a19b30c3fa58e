/** Reads and compacts the values that stay in PostgreSQL. See value-schema.ts. */
import { must } from "../base/assert.ts";
import { errorText, systemErrorCode } from "../base/errors.ts";
import {
  type FoundValues,
  type LiveRange,
  type LogPoint,
  DatabaseReadError,
  type StoredValueVisitor,
  type StoredValues,
} from "../log/database/stored-values.ts";
import type { NodeReference, Reference } from "../values/reference.ts";
import type { Lane } from "./lane.ts";
import { incompleteTablesSql, refuseIncomplete } from "./schema-completeness.ts";
import { byIndex, quoted } from "./schema.ts";
import type { PostgresSession } from "./session.ts";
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

  async stream(references: readonly NodeReference[], visit: StoredValueVisitor): Promise<void> {
    const s = this.#schema;
    const logs = `{${references.map(({ partition }) => partition).join()}}`;
    const [positions, starts, lengths] = referenceArrays(references);
    // COPY accepts no parameters, so settings of the transaction carry them. With numbers in its
    // text, each COPY would displace a statement of the application from pg_stat_statements.
    const text = `SELECT ${byIndex},
        set_config('truba.logs', '${logs}', true), set_config('truba.positions', '${positions}', true),
        set_config('truba.starts', '${starts}', true), set_config('truba.lengths', '${lengths}', true);
      COPY (${lockPiecesSql(s)} SELECT place::int, ${storedValueSql(s, "w.log")} FROM unnest(
          current_setting('truba.logs')::int[], current_setting('truba.positions')::bigint[],
          current_setting('truba.starts')::int[], current_setting('truba.lengths')::int[]
        ) WITH ORDINALITY w(log, at, start, bytes, place)) TO STDOUT (FORMAT binary)`;
    await this.#runRead((session) =>
      session.copyOut(text, ([place, bytes]) => {
        if (bytes !== undefined) visit(must(place).readInt32BE() - 1, bytes);
      }),
    );
  }

  async read(
    { log, position, mark }: LogPoint,
    references: readonly Reference[],
  ): Promise<FoundValues> {
    const s = this.#schema;
    const rows = await this.#runRead((session) =>
      session.query(
        `${lockPiecesSql(s)} SELECT place, encode(${storedValueSql(s, "$1")}, 'base64'),
           ${incompleteTablesSql(this.#name)},
           EXISTS (SELECT FROM ${s}.entries WHERE (log, position, mark) = ($1, $2, $3)),
           (SELECT position FROM ${s}.checkpoints WHERE log = $1)
         FROM unnest($4::bigint[], $5::int[], $6::int[]) WITH ORDINALITY w(at, start, bytes, place)`,
        [log, position, mark, ...referenceArrays(references)],
      ),
    );
    const [, , incomplete, hasPoint, checkpoint] = must(rows[0]);
    // A restore in progress must not be mistaken for damage.
    refuseIncomplete(this.#name, incomplete);
    const values = references.map((): Buffer | undefined => undefined);
    for (const [place, text] of rows)
      if (typeof text === "string") values[Number(place) - 1] = Buffer.from(text, "base64");
    return { hasPoint: hasPoint === "t", checkpoint: Number(checkpoint), values };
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

  async #runRead<T>(read: (session: PostgresSession) => Promise<T>): Promise<T> {
    // A read error is returned, because a rejection would close the connection.
    const result = await this.#onEitherLane((session) =>
      read(session).catch((cause: unknown) => {
        if (!readErrorCodes.test(systemErrorCode(cause) ?? "")) throw cause;
        return new DatabaseReadError(errorText(cause), { cause });
      }),
    );
    if (result instanceof DatabaseReadError) throw result;
    return result;
  }

  /** A limit on connections may allow only the two that a node cannot work without. */
  #onEitherLane<T>(query: (session: PostgresSession) => Promise<T>): Promise<T> {
    if (this.#sharedReads-- > 0) return this.#lanes.side.run(query);
    return this.#lanes.reads.run(query).catch(() => {
      this.#sharedReads = sharedReadsCount;
      return this.#lanes.side.run(query);
    });
  }
}

/** A database restore locks pieces before entries, so a read names that table first. */
function lockPiecesSql(s: string): string {
  return `WITH locked AS (SELECT FROM ${s}.pieces)`;
}

/** The value that the row `w` refers to. The entry at which a backup was restored is empty. */
function storedValueSql(s: string, log: string): string {
  return `coalesce(
    (SELECT nullif(${valueInEntrySql}, '') FROM ${s}.entries e WHERE (e.log, position) = (${log}, at)),
    (SELECT piece FROM ${s}.pieces p WHERE (p.log, position, p.start) = (${log}, at, w.start)))`;
}

/** Positions, offsets and lengths, as SQL arrays. */
export function referenceArrays(references: readonly Reference[]): string[] {
  const fields = ["position", "offset", "length"] as const;
  return fields.map((field) => `{${references.map((each) => each[field]).join()}}`);
}
