/**
 * PostgreSQL as the {@link LogDatabase}. A node has two connections: one for exchanges and
 * notifications, and one for heartbeats and checkpoints, so that those never delay a write. It
 * opens a third when it first reads a value that is not cached, and another while it vacuums a
 * large table.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import {
  type Exchange,
  type ExchangeAnswer,
  type LogDatabase,
  MissingLogError,
  type NodeRow,
  type DatabaseCluster,
} from "../log/database/log-database.ts";
import { CheckpointTables } from "./checkpoint-tables.ts";
import { exchangeAnswer, exchangeCall } from "./exchange-call.ts";
import { inboxNotification } from "./inbox-schema.ts";
import { InboxTable } from "./inbox-table.ts";
import { Lane } from "./lane.ts";
import { checkFormat, ensureSchema, withPrivilegeErrors } from "./migration.ts";
import { receivesNotifications } from "./notification-probe.ts";
import {
  type PostgresOptions,
  type Primary,
  connectPrimary,
  isDirect,
  readFacts,
} from "./primary.ts";
import { ownerRemedy, quoted, unsynced, wallMsSql } from "./schema.ts";
import type { PostgresSession, Row } from "./session.ts";
import { checkSchemaComplete } from "./schema-completeness.ts";
import { Vacuum } from "./vacuum.ts";
import { ValueTables } from "./value-tables.ts";

/** Every heartbeat sends a notification. NOTIFY counts as working for this long after each one. */
const notifiedMs = 2_500;

export class PostgresDatabase implements LogDatabase {
  readonly name: string;
  readonly checkpoints: CheckpointTables;
  readonly values: ValueTables;
  readonly inbox: InboxTable;
  readonly #options: PostgresOptions;
  readonly #schema: string;
  readonly #clock: Clock;
  readonly #closed = new AbortController();
  readonly #logger: Logger;
  readonly #main = new Lane(() => this.#connect(true));
  readonly #side = new Lane(() => this.#connect(false));
  readonly #reads = new Lane(() => this.#connect(false));
  readonly #background = new Lane(() => this.#connect(false));
  #clusterId: string | undefined;
  #server: string | undefined;
  /** The payload of this node's own notifications. */
  #ownPayload = "";
  #notifiedAtMs = -Infinity;
  #listener: () => void = () => {};

  constructor(options: PostgresOptions, { clock, logger }: { clock: Clock; logger: Logger }) {
    this.name = `schema ${options.schema} of ${options.address.text}`;
    const lanes = { reads: this.#reads, side: this.#side, background: this.#background };
    const vacuum = new Vacuum(lanes, options.schema, clock);
    this.values = new ValueTables(lanes, options.schema, vacuum);
    this.checkpoints = new CheckpointTables(this.#side, options.schema, this.values, vacuum);
    this.inbox = new InboxTable(this.#side, options.schema);
    this.#options = options;
    this.#schema = quoted(options.schema);
    this.#clock = clock;
    this.#logger = logger;
  }

  get notifies(): boolean {
    return this.#clock.monotonicMs() - this.#notifiedAtMs < notifiedMs;
  }

  open(
    founded: DatabaseCluster,
    check: (found: DatabaseCluster | undefined, nodes: readonly NodeRow[]) => void = () => {},
  ): Promise<DatabaseCluster & { wallMs: number }> {
    const { schema } = this.#options;
    return this.#side.run(async (session) => {
      const primary = { session, facts: await readFacts(session, schema) };
      const found = await withPrivilegeErrors(primary, schema, () => this.#findCluster(primary));
      const nodes = `SELECT node, facts, abs(${wallMsSql} - beat) FROM ${this.#schema}.nodes`;
      const rows =
        found && (await withPrivilegeErrors(primary, schema, () => session.query(nodes)));
      check(found, rows?.map(nodeRowOf) ?? []);
      await ensureSchema(primary, schema);
      const cluster =
        found ??
        (await withPrivilegeErrors(primary, schema, () => this.#createCluster(session, founded)));
      this.#clusterId = cluster.clusterId;
      await this.inbox.detect(session);
      await this.values.detect(session);
      this.#warn(primary);
      return cluster;
    });
  }

  exchange(exchange: Exchange): Promise<ExchangeAnswer> {
    this.#ownPayload = String(exchange.node);
    return this.#main.run(async (session) => {
      const { version } = this.inbox;
      const [row] = await session.query(...exchangeCall(this.#schema, version, exchange));
      // If the wait for the standby is cancelled, the commit succeeds with only a warning.
      if (session.warning !== undefined) throw new TrubaError("UNKNOWNOUTCOME", session.warning);
      const answer = exchangeAnswer(exchange, must(row), version === 1 ? "hex" : "base64");
      // After a failover, the other connections may still point to the old primary.
      if (answer.server !== (this.#server ?? answer.server))
        for (const lane of [this.#side, this.#reads, this.#background]) lane.disconnect();
      this.#server = answer.server;
      return answer;
    });
  }

  onNews(listener: () => void): void {
    this.#listener = listener;
  }

  async beat(node: number, facts: string): Promise<NodeRow[]> {
    const nodes = `${this.#schema}.nodes`;
    const rows = await this.#queryOnAnyLane(
      `WITH written AS (
         INSERT INTO ${nodes} SELECT $1::bigint, ${wallMsSql}, $2 FROM ${unsynced}, pg_notify($3, '')
         ON CONFLICT (node) DO UPDATE SET beat = excluded.beat, facts = excluded.facts RETURNING beat),
       forgotten AS (
         DELETE FROM ${nodes} WHERE node IN (
           SELECT node FROM ${nodes} WHERE node <> $1 AND node >= 0 AND abs((TABLE written) - beat) > $4
           FOR UPDATE SKIP LOCKED))
       SELECT node, facts, abs((TABLE written) - beat) FROM ${nodes}`,
      [node, facts, this.#options.schema, limits.databaseNodeKeptMs],
    );
    return rows.map(nodeRowOf);
  }

  async addNote(id: number, facts: string): Promise<void> {
    const text = `INSERT INTO ${this.#schema}.nodes SELECT $1::bigint, 0, $2 FROM ${unsynced} ON CONFLICT DO NOTHING`;
    await this.#queryOnAnyLane(text, [id, facts]);
  }

  async leave(node: number): Promise<void> {
    const text = `DELETE FROM ${this.#schema}.nodes USING ${unsynced} WHERE node = $1`;
    await this.#side.query(text, [node]);
  }

  close(): void {
    this.#closed.abort();
    this.#main.close();
    this.#side.close();
    this.#reads.close();
    this.#background.close();
  }

  /**
   * Uses the main connection if the server refuses another, for example at its connection limit.
   * A node that works but has no heartbeat would count as dead, and lose its work to the others.
   */
  async #queryOnAnyLane(text: string, values: unknown[]): Promise<Row[]> {
    let isConnected = false;
    try {
      return await this.#side.run((session) => {
        isConnected = true;
        return session.query(text, values);
      });
    } catch (error) {
      if (isConnected || !this.#main.isConnected) throw error;
      return this.#main.query(text, values);
    }
  }

  async #connect(listens: boolean): Promise<PostgresSession> {
    const primary = await connectPrimary(this.#options, this.#clock, this.#closed.signal);
    const { session } = primary;
    try {
      if (this.#clusterId !== undefined) {
        await checkSchemaComplete(session, { schema: this.#options.schema, mayBeNew: false });
        await this.#checkCluster(session, this.#clusterId);
        await this.inbox.detect(session);
        await this.values.detect(session);
      }
      if (
        listens &&
        (isDirect(primary) || (await receivesNotifications(session, this.#side, this.#clock)))
      )
        await this.#listen(session);
      return session;
    } catch (error) {
      session.end();
      throw error;
    }
  }

  async #checkCluster(session: PostgresSession, known: string): Promise<void> {
    const { clusterId } = await this.#readCluster(session);
    if (clusterId === known) return;
    const text =
      clusterId === ""
        ? `the tables of schema ${this.#options.schema} were emptied; restore them, or restart with an empty data directory to begin a new log`
        : `the cluster id at ${session.host} changed from ${known} to ${clusterId}; check the database address`;
    throw new MissingLogError("BADCONFIG", text);
  }

  async #findCluster(
    primary: Primary,
  ): Promise<(DatabaseCluster & { wallMs: number }) | undefined> {
    await checkSchemaComplete(primary.session, { schema: this.#options.schema, mayBeNew: true });
    if (!primary.facts.hasTables) return undefined;
    await checkFormat(primary, this.#options.schema);
    const cluster = await this.#readCluster(primary.session);
    return cluster.clusterId === "" ? undefined : cluster;
  }

  /** Creates the cluster. Entry 0 is never applied; it records the initial feature level. */
  async #createCluster(
    session: PostgresSession,
    { clusterId, clusterName, partitions, level = firstLevel }: DatabaseCluster,
  ): Promise<DatabaseCluster & { wallMs: number }> {
    const s = this.#schema;
    await session.query(
      `WITH founded AS (
         INSERT INTO ${s}.cluster VALUES (true, $1, $2, $3) ON CONFLICT DO NOTHING RETURNING partitions),
       logs AS (SELECT generate_series(0, partitions - 1) AS log FROM founded),
       begun AS (INSERT INTO ${s}.entries SELECT log, 0, 0, 0, $4::bytea FROM logs)
       INSERT INTO ${s}.checkpoints SELECT log, 0 FROM logs`,
      [clusterId, clusterName, partitions, Buffer.of(level)],
    );
    return this.#readCluster(session);
  }

  #warn({ facts }: Primary): void {
    if (!this.inbox.isUsable) {
      const text = `role ${facts.role} lacks the privileges to create or use the inbox of ${this.name}, so pushes with the tx option will not work; ${ownerRemedy}`;
      this.#logger.warn({}, text);
    } else if (this.inbox.version < 3) {
      const text = `role ${facts.role} lacks the privileges to migrate ${this.name} or to use its new routines, so the pushes of long transactions can arrive out of order, and the SQL function push accepts no key; ${ownerRemedy}`;
      this.#logger.warn({}, text);
    }
    if (!this.values.isUsable) {
      const text = `role ${facts.role} lacks the privileges to create or use the table pieces of ${this.name}, so large values stay in memory; ${ownerRemedy}, then restart`;
      this.#logger.warn({}, text);
    }
    if (facts.settings["synchronous_standby_names"] !== "") return;
    this.#logger.warn(
      {},
      "the database has no synchronous standby; unless its storage is replicated, a failover can lose acknowledged writes",
    );
  }

  async #listen(session: PostgresSession): Promise<void> {
    session.onNotification((payload) => {
      this.#notifiedAtMs = this.#clock.monotonicMs();
      if (payload === inboxNotification) this.inbox.listener();
      else if (payload !== "" && payload !== this.#ownPayload) this.#listener();
    });
    await session.query(`LISTEN ${this.#schema}`);
  }

  async #readCluster(session: PostgresSession): Promise<DatabaseCluster & { wallMs: number }> {
    const [[id, name, partitions, wallMs, level] = []] = await session.query(
      `SELECT id, name, partitions, ${wallMsSql}::bigint, (
         SELECT get_byte(batch, 0) FROM ${this.#schema}.entries
         WHERE (log, position) = (0, 0) AND batch <> '')
       FROM ${this.#schema}.cluster`,
    );
    return {
      clusterId: id ?? "",
      clusterName: name ?? "",
      partitions: Number(partitions),
      level: Number(level ?? firstLevel),
      wallMs: Number(wallMs),
    };
  }
}

function nodeRowOf([id, facts, ageMs]: readonly (string | null | undefined)[]): NodeRow {
  return { node: Number(id), facts: facts ?? "", ageMs: Number(ageMs) };
}
