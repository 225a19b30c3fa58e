/** Restores a backup into PostgreSQL in one transaction, creating the schema if it is missing. */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import type { InboxPush } from "../log/database/inbox.ts";
import type { DatabaseCluster, DatabaseImport } from "../log/database/log-database.ts";
import type { PiecePlace, StoredCheckpoint } from "../log/database/stored-checkpoints.ts";
import type { StreamedValue } from "../values/value-block.ts";
import { inboxRightSql } from "./inbox-table.ts";
import { ensureSchema } from "./migration.ts";
import { type PostgresOptions, type Primary, connectPrimary } from "./primary.ts";
import { ownerRemedy, quoted } from "./schema.ts";
import { checkSchemaComplete } from "./schema-completeness.ts";
import type { Row } from "./session.ts";
import { valuesUsableSql } from "./value-schema.ts";
import { referenceArrays } from "./value-tables.ts";

export class PostgresImport implements DatabaseImport {
  readonly #options: PostgresOptions;
  readonly #schema: string;
  readonly #clock: Clock;
  /** The size of the pieces of each log. */
  readonly #keptBytes = new Map<number, number>();
  #primary: Primary | undefined;
  #onCommit = (): void => {};

  constructor(options: PostgresOptions, clock: Clock) {
    this.#options = options;
    this.#schema = quoted(options.schema);
    this.#clock = clock;
  }

  async begin({ clusterId, clusterName, partitions }: DatabaseCluster): Promise<void> {
    this.#primary = await connectPrimary(this.#options, this.#clock);
    await checkSchemaComplete(this.#primary.session, {
      schema: this.#options.schema,
      mayBeNew: true,
    });
    await this.#query("BEGIN; SET LOCAL synchronous_commit = on");
    await ensureSchema(this.#primary, this.#options.schema);
    const founded = await this.#query(
      `INSERT INTO ${this.#schema}.cluster VALUES (true, $1, $2, $3) ON CONFLICT DO NOTHING RETURNING id`,
      [clusterId, clusterName, partitions],
    );
    if (founded.length === 0) throw notEmpty(this.#options);
  }

  async writePiece({ log, key, offset }: PiecePlace, bytes: Buffer): Promise<void> {
    const text = `INSERT INTO ${this.#schema}.runs VALUES ($1, $2, $3, $4)`;
    await this.#query(text, [log, key, offset, bytes]);
  }

  /**
   * Also inserts an anchor entry. It is never applied; instances check their position against it.
   */
  async commitCheckpoint(log: number, checkpoint: StoredCheckpoint): Promise<boolean> {
    const { position, mark, manifest, files } = checkpoint;
    await this.#query(
      `WITH anchor AS (INSERT INTO ${this.#schema}.entries VALUES ($1, $2, $3, 0, ''))
       INSERT INTO ${this.#schema}.checkpoints VALUES ($1, $2, $3, $4, $5)`,
      [log, position, mark, manifest, JSON.stringify(files)],
    );
    if (this.#keptBytes.has(log))
      await this.#query(`INSERT INTO ${this.#schema}.entries VALUES ($1, -1, $2, $3, '')`, [
        log,
        position,
        this.#keptBytes.get(log),
      ]);
    return true;
  }

  async mustKeepValues(): Promise<void> {
    const [[isUsable] = []] = await this.#query(valuesUsableSql, [this.#schema]);
    if (isUsable === "t") return;
    const text = `the backup keeps large values in the log, but schema ${this.#options.schema} has no table pieces that the role may use; ${ownerRemedy}`;
    throw new TrubaError("BADCONFIG", text);
  }

  async addValues(values: readonly StreamedValue[]): Promise<void> {
    const references = values.map(({ reference }) => reference);
    for (const { partition, length } of references)
      this.#keptBytes.set(partition, (this.#keptBytes.get(partition) ?? 0) + length);
    await this.#query(
      `INSERT INTO ${this.#schema}.pieces
       SELECT log, at, start,
         substring($5::bytea FROM (sum(bytes) OVER (ORDER BY place))::int - bytes + 1 FOR bytes)
       FROM unnest($1::int[], $2::bigint[], $3::int[], $4::int[])
         WITH ORDINALITY given(log, at, start, bytes, place)`,
      [
        references.map(({ partition }) => partition),
        ...referenceArrays(references),
        Buffer.concat(values.map(({ bytes }) => bytes)),
      ],
    );
  }

  async addToInbox(rows: readonly InboxPush[]): Promise<void> {
    const [[mayInsert] = []] = await this.#query(`SELECT ${inboxRightSql("INSERT")}`, [
      this.#schema,
    ]);
    if (mayInsert !== "t") {
      const text = `the backup contains inbox rows, but schema ${this.#options.schema} has no inbox that the role may insert into; ${ownerRemedy}`;
      throw new TrubaError("BADCONFIG", text);
    }
    const columns = ["id", "verb", "target", "options", "payload"] as const;
    await this.#query(
      `INSERT INTO ${this.#schema}.inbox (${columns.join()})
       SELECT id, verb, target, options::json, payload
       FROM unnest($1::uuid[], $2::text[], $3::text[], $4::text[], $5::bytea[])
         WITH ORDINALITY given(${columns.join()}, place) ORDER BY place`,
      columns.map((column) => rows.map((row) => row[column])),
    );
  }

  /** `listener` is called just before the commit is sent. */
  onCommit(listener: () => void): void {
    this.#onCommit = listener;
  }

  async commit(): Promise<void> {
    this.#onCommit();
    await this.#query("COMMIT").catch((cause: unknown) => {
      const text = `the database did not confirm the commit: ${errorText(cause)}; run the restore again`;
      throw new TrubaError("UNKNOWNOUTCOME", text, { cause });
    });
  }

  /** Closes the connection, which rolls back the import unless it has committed. */
  close(): void {
    this.#primary?.session.end();
  }

  #query(text: string, values: unknown[] = []): Promise<Row[]> {
    return must(
      this.#primary,
      "begin must be called before any other step of an import",
    ).session.query(text, values);
  }
}

/** The id of the cluster in the schema, if any. Rejects with the errors of `connectPrimary`. */
export async function storedClusterId(
  options: PostgresOptions,
  clock: Clock,
): Promise<string | undefined> {
  const { session, facts } = await connectPrimary(options, clock);
  try {
    if (!facts.hasTables) return undefined;
    const [[id] = []] = await session.query(`SELECT id FROM ${quoted(options.schema)}.cluster`);
    return id ?? undefined;
  } finally {
    session.end();
  }
}

export function notEmpty({ schema, address }: PostgresOptions): TrubaError {
  const text = `schema ${schema} of ${address.text} already contains a cluster; drop the schema, or choose another with --log-schema`;
  return new TrubaError("BADCONFIG", text);
}
