/**
 * PostgreSQL as the {@link LogStore}. A node has two connections: one for exchanges and their news,
 * and one for beats and checkpoints, which therefore never delay a write.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { firstLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type {
  Exchange,
  ExchangeAnswer,
  LogStore,
  NodeRow,
  StoreCluster,
} from "../log/log-store.ts";
import { CheckpointTables } from "./checkpoint-tables.ts";
import { exchangeAnswer, exchangeArguments } from "./exchange-call.ts";
import { Lane } from "./lane.ts";
import { ensureSchema } from "./migration.ts";
import { type PostgresOptions, type Primary, connectPrimary } from "./primary.ts";
import { quoted, unsynced, wallMsSql } from "./schema.ts";
import type { PostgresSession } from "./session.ts";

/** Every beat sends an empty notification. They count as working for so long after one has come. */
const notifiedMs = 2_500;

export class PostgresStore implements LogStore {
  readonly name: string;
  readonly checkpoints: CheckpointTables;
  readonly #options: PostgresOptions;
  readonly #schema: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #main = new Lane(() => this.#connect(true));
  readonly #side = new Lane(() => this.#connect(false));
  #clusterId: string | undefined;
  #server: string | undefined;
  /** The payload of this node's own notifications. */
  #own = "";
  #notifiedAtMs = -Infinity;
  #listener: () => void = () => {};

  constructor(options: PostgresOptions, { clock, logger }: { clock: Clock; logger: Logger }) {
    this.name = `schema ${options.schema} of ${options.address.text}`;
    this.checkpoints = new CheckpointTables(this.#side, options.schema);
    this.#options = options;
    this.#schema = quoted(options.schema);
    this.#clock = clock;
    this.#logger = logger;
  }

  get notifies(): boolean {
    return this.#clock.monotonicMs() - this.#notifiedAtMs < notifiedMs;
  }

  /** Entry 0 is never applied. Its batch holds the level, so all first instances agree on it. */
  async open(founded: StoreCluster): Promise<StoreCluster & { wallMs: number }> {
    const s = this.#schema;
    await this.#side.query(
      `WITH founded AS (
         INSERT INTO ${s}.cluster VALUES (true, $1, $2, $3) ON CONFLICT DO NOTHING RETURNING partitions),
       logs AS (SELECT generate_series(0, partitions - 1) AS log FROM founded),
       begun AS (INSERT INTO ${s}.entries SELECT log, 0, 0, 0, $4::bytea FROM logs)
       INSERT INTO ${s}.checkpoints SELECT log, 0 FROM logs`,
      [
        founded.clusterId,
        founded.clusterName,
        founded.partitions,
        Buffer.of(founded.level ?? firstLevel),
      ],
    );
    const cluster = await this.#side.run((session) => this.#readCluster(session));
    this.#clusterId = cluster.clusterId;
    return cluster;
  }

  exchange(exchange: Exchange): Promise<ExchangeAnswer> {
    this.#own = String(exchange.node);
    return this.#main.run(async (session) => {
      const [row] = await session.query(
        `CALL ${this.#schema}.exchange($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, NULL, NULL)`,
        exchangeArguments(exchange),
      );
      // A cancelled wait for the standby succeeds, with nothing but a warning.
      if (session.warning !== undefined) throw new TrubaError("UNKNOWNOUTCOME", session.warning);
      const answer = exchangeAnswer(exchange, must(row));
      // The other connection may still lead to a deposed primary.
      if (answer.server !== (this.#server ?? answer.server)) this.#side.disconnect();
      this.#server = answer.server;
      return answer;
    });
  }

  onNews(listener: () => void): void {
    this.#listener = listener;
  }

  async beat(node: number, facts: string): Promise<NodeRow[]> {
    const nodes = `${this.#schema}.nodes`;
    const rows = await this.#side.query(
      `WITH written AS (
         INSERT INTO ${nodes} SELECT $1::bigint, ${wallMsSql}, $2 FROM ${unsynced}, pg_notify($3, '')
         ON CONFLICT (node) DO UPDATE SET beat = excluded.beat, facts = excluded.facts RETURNING beat),
       forgotten AS (
         DELETE FROM ${nodes} WHERE node IN (
           SELECT node FROM ${nodes} WHERE node <> $1 AND abs((TABLE written) - beat) > $4
           FOR UPDATE SKIP LOCKED))
       SELECT node, facts, abs((TABLE written) - beat) FROM ${nodes}`,
      [node, facts, this.#options.schema, limits.storeNodeKeptMs],
    );
    return rows.map(([id, text, age]) => ({
      node: Number(id),
      facts: text ?? "",
      ageMs: Number(age),
    }));
  }

  async leave(node: number): Promise<void> {
    const text = `DELETE FROM ${this.#schema}.nodes USING ${unsynced} WHERE node = $1`;
    await this.#side.query(text, [node]);
  }

  close(): void {
    this.#main.close();
    this.#side.close();
  }

  async #connect(listens: boolean): Promise<PostgresSession> {
    const primary = await connectPrimary(this.#options, this.#clock);
    const { session, facts } = primary;
    try {
      if (this.#clusterId === undefined) await this.#prepare(primary);
      else await this.#checkCluster(session, this.#clusterId);
      // Behind a pooler LISTEN succeeds, and the notifications go to other clients or to none.
      if (listens && facts.pid === session.announcedPid) await this.#listen(session);
      return session;
    } catch (error) {
      session.end();
      throw error;
    }
  }

  async #checkCluster(session: PostgresSession, known: string): Promise<void> {
    const { clusterId } = await this.#readCluster(session);
    if (clusterId === known) return;
    const text = `the cluster id at ${session.host} changed from ${known} to ${clusterId || "none"}; check the database address`;
    throw new TrubaError("BADCONFIG", text);
  }

  async #prepare(primary: Primary): Promise<void> {
    await ensureSchema(primary, this.#options.schema);
    if (primary.facts.settings["synchronous_standby_names"] !== "") return;
    this.#logger.warn(
      {},
      "the database names no synchronous standby: unless its storage is replicated, a failover can lose acknowledged writes",
    );
  }

  async #listen(session: PostgresSession): Promise<void> {
    session.onNotification((payload) => {
      this.#notifiedAtMs = this.#clock.monotonicMs();
      if (payload !== "" && payload !== this.#own) this.#listener();
    });
    await session.query(`LISTEN ${this.#schema}`);
  }

  async #readCluster(session: PostgresSession): Promise<StoreCluster & { wallMs: number }> {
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
