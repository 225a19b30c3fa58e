/**
 * One process's connection to a {@link SimulatedDatabase}, with every anomaly that `LogDatabase`
 * allows.
 */
import { type Clock, delay } from "../../src/base/time/clock.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import type { DatabaseInbox } from "../../src/log/database/inbox.ts";
import type {
  Exchange,
  ExchangeAnswer,
  LogDatabase,
  NodeRow,
  DatabaseCluster,
} from "../../src/log/database/log-database.ts";
import type { PiecePlace, StoredCheckpoint } from "../../src/log/database/stored-checkpoints.ts";
import type { StoredValueVisitor, StoredValues } from "../../src/log/database/stored-values.ts";
import type { NodeReference } from "../../src/values/reference.ts";
import type { SimulatedDatabase } from "./simulated-database.ts";

/** Shared by all connections; the run changes it. */
export interface DatabaseWeather {
  /** The maximum one-way latency of a call. */
  latencyMs: number;
  /**
   * The fraction of calls that fail. A failed call takes effect never, immediately, late or
   * partially.
   */
  failures: number;
  /** The maximum delay of a notification; 0 disables them. A tenth of them are lost. */
  newsMs: number;
  /** Whether every answered exchange has reached the standby. */
  isSynchronous: boolean;
}

interface DatabaseConnectionParts {
  readonly database: SimulatedDatabase;
  /** The global clock, since a call continues after its process has died. */
  readonly time: Clock;
  /** The process's clock, so responses wait while it is paused. */
  readonly clock: Clock;
  readonly random: Random;
  readonly weather: DatabaseWeather;
}

const lateMaxMs = 3_000;

export class DatabaseConnection implements LogDatabase {
  readonly name = "the simulated database";
  readonly checkpoints = this;
  readonly inbox: DatabaseInbox = {
    schema: "simulated",
    isUsable: true,
    page: (after) => this.#call(() => this.#database.inbox.page(after)),
    onNews: (listener) => this.#listen(this.#database.inbox.listeners, listener),
    summary: () => this.#call(() => this.#database.inbox.summary()),
  };
  readonly values: StoredValues = {
    isUsable: true,
    stream: (references, visit) => this.#streamValues(references, visit),
    read: (state, references) => this.#call(() => this.#database.readValues(state, references)),
    keptBytes: (log) => this.#call(() => this.#database.tables(log).kept?.bytes ?? 0),
    compact: (checkpoint, range) => this.#call(() => this.#database.compact(checkpoint, range)),
  };
  /** No call gets through. */
  isCut = false;
  /** When a heartbeat last reached the database, by the global clock. */
  heartbeatAtMs = Infinity;
  readonly #parts: DatabaseConnectionParts;
  readonly #database: SimulatedDatabase;
  /** This connection's entry in each of the database's listener sets. */
  readonly #subscriptions = new Map<Set<() => void>, () => void>();
  #isClosed = false;

  constructor(parts: DatabaseConnectionParts) {
    this.#parts = parts;
    this.#database = parts.database;
  }

  get notifies(): boolean {
    return this.#parts.weather.newsMs > 0;
  }

  open(
    founded: DatabaseCluster,
    check?: (found: DatabaseCluster | undefined, nodes: readonly NodeRow[]) => void,
  ): Promise<DatabaseCluster & { wallMs: number }> {
    const database = this.#database;
    const checkFound = (found: DatabaseCluster | undefined) => check?.(found, database.nodes());
    return this.#call(() => ({ ...database.found(founded, checkFound), wallMs: database.wallMs }));
  }

  async exchange(exchange: Exchange): Promise<ExchangeAnswer> {
    const { database, clock, random, weather } = this.#parts;
    const { server, heads, positions } = await this.#call((fails) => {
      const claimed = database.writeInbox(exchange);
      const appended = exchange.logs.map((request) => {
        const batches = request.batches.filter(() => !fails || chance(random, 0.7));
        return { request, head: database.append(exchange, { ...request, batches }) };
      });
      // A failed exchange models a cancelled wait: its entries are visible, but the standby lacks
      // them.
      if (weather.isSynchronous && !fails) database.replicate();
      return { server: database.server, heads: appended, positions: claimed };
    });
    // The read follows the commit, and a trim may have come between them.
    const isBehind = heads.some(({ request, head }) => head.last > request.cursor.position + 8);
    if (isBehind && weather.failures > 0 && chance(random, 0.2))
      await delay(clock, randomBelow(random, lateMaxMs));
    if (server !== database.server) throw broken();
    const logs = heads.map(({ request, head: { cursor, last } }) => ({
      cursor,
      last,
      entries: cursor === "found" ? database.read(request, last) : [],
    }));
    const inbox = exchange.inbox && database.inbox.read(exchange.inbox.read, positions);
    return { server: String(server), wallMs: database.wallMs, logs, inbox };
  }

  onNews(listener: () => void): void {
    this.#listen(this.#database.listeners, listener);
  }

  beat(node: number, facts: string): Promise<NodeRow[]> {
    return this.#call(() => {
      this.heartbeatAtMs = this.#parts.time.monotonicMs();
      return this.#database.beat(node, facts);
    });
  }

  addNote(id: number, facts: string): Promise<void> {
    return this.#call(() => this.#database.addNote(id, facts));
  }

  leave(node: number): Promise<void> {
    return this.#call(() => this.#database.leave(node));
  }

  checkpoint(log: number): Promise<StoredCheckpoint | undefined> {
    return this.#call(() => this.#database.tables(log).checkpoint);
  }

  readPiece({ log, key, offset }: PiecePlace): Promise<Buffer | undefined> {
    return this.#call(() => this.#database.tables(log).files.get(key)?.get(offset));
  }

  writePiece(place: PiecePlace, bytes: Buffer): Promise<void> {
    return this.#call(() => this.#database.writePiece(place, bytes));
  }

  pieces(log: number): Promise<PiecePlace[]> {
    return this.#call(() => this.#database.pieces(log));
  }

  dropFiles(log: number, keys: readonly string[]): Promise<void> {
    return this.#call(() => this.#database.dropFiles(log, keys));
  }

  commitCheckpoint(log: number, checkpoint: StoredCheckpoint, keeps?: boolean): Promise<boolean> {
    return this.#call(() => this.#database.commitCheckpoint(log, checkpoint, keeps));
  }

  close(): void {
    this.#isClosed = true;
    for (const [listeners, hear] of this.#subscriptions) listeners.delete(hear);
  }

  #listen(listeners: Set<() => void>, listener: () => void): void {
    const { clock, random, weather } = this.#parts;
    const hear = (): void => {
      if (this.notifies && chance(random, 0.9))
        clock.after(randomBelow(random, weather.newsMs), listener);
    };
    listeners.delete(this.#subscriptions.get(listeners) ?? hear);
    listeners.add(hear);
    this.#subscriptions.set(listeners, hear);
  }

  async #call<T>(effect: (fails: boolean) => T): Promise<T> {
    const { time, clock, random, weather } = this.#parts;
    const latency = (): number => (weather.latencyMs * (1 + randomBelow(random, 8))) / 8;
    const isOff = this.isCut || this.#isClosed;
    await delay(time, latency());
    if (isOff || chance(random, weather.failures)) {
      if (!isOff && chance(random, 0.7))
        time.after(chance(random, 0.6) ? 0 : randomBelow(random, lateMaxMs), () => effect(true));
      await delay(clock, latency());
      throw broken();
    }
    const result = effect(false);
    await delay(clock, latency());
    return result;
  }

  /** The connection may break between two values, and it reuses their memory. */
  async #streamValues(
    references: readonly NodeReference[],
    visit: StoredValueVisitor,
  ): Promise<void> {
    const { database, random, weather } = this.#parts;
    const values = await this.#call(() =>
      references.map((each) => database.readValue(each.partition, each)),
    );
    for (const [index, value] of values.entries()) {
      if (index > 0 && chance(random, weather.failures / values.length)) throw broken();
      if (value === undefined) continue;
      const bytes = Buffer.from(value);
      visit(index, bytes);
      bytes.fill(0);
    }
  }
}

function broken(): TrubaError {
  return new TrubaError("NOQUORUM", "the connection broke");
}
