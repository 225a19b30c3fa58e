/**
 * All logs of a node in a {@link LogDatabase}. One round trip, called an exchange, serves them all.
 *
 * An exchange appends the sealed batches, fetches the entries of other nodes, resolves barriers,
 * and checks that the database still has each log's last entry. Only one runs at a time, and new
 * operations accumulate meanwhile. Retrying a failed exchange is safe, because the state applies a
 * duplicated batch only once.
 */
import { must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { type Random, randomSafeInteger } from "../../base/random.ts";
import type { InboxAnswer, InboxRequest } from "./inbox.ts";
import {
  type Exchange,
  type ExchangeAnswer,
  type LogDatabase,
  MissingLogError,
  type DatabaseEntry,
} from "./log-database.ts";
import { DatabaseLog } from "./database-log.ts";

export interface DatabaseLogsParts {
  readonly database: LogDatabase;
  readonly partitions: number;
  readonly node: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** This node's estimate of log time. */
  now(): number;
  /** Receives the database's clock from each response. */
  onTime(wallMs: number): void;
  /** Receives each entry before its log does. `isOwn` means that this exchange appended it. */
  onEntry(log: number, entry: DatabaseEntry, isOwn: boolean): void;
  readonly inbox: {
    request(): InboxRequest | undefined;
    answered(request: InboxRequest, answer: InboxAnswer): void;
    /** Called when the database may have returned to an earlier state. */
    rewind(): void;
  };
  /** Requests a call of {@link DatabaseLogs.flush} soon. */
  wake(): void;
  /** Called with an error that the node cannot recover from. */
  onFatal(error: unknown): void;
}

export class DatabaseLogs {
  readonly logs: readonly DatabaseLog[];
  readonly #parts: DatabaseLogsParts;
  #isWanted = true;
  /** Whether an exchange, or the backoff after a failed one, is in progress. */
  #busy = false;
  #server: string | undefined;
  #trouble: string | undefined;
  #isMissing = false;
  #failures = 0;
  #poll: Timer | undefined;
  #stopped = false;

  constructor(parts: DatabaseLogsParts) {
    this.#parts = parts;
    const host = {
      want: () => this.want(),
      outage: () => this.#outage(),
      isMissing: () => this.#isMissing,
    };
    this.logs = Array.from({ length: parts.partitions }, (_, id) => new DatabaseLog(id, host));
    parts.database.onNews(host.want);
  }

  get busy(): boolean {
    return this.#busy;
  }

  /** The error of the last exchange; `undefined` if it succeeded. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Starts an exchange if one was requested and none is in progress. */
  flush(): void {
    if (this.#busy || !this.#isWanted || this.#stopped) return;
    const { database, node, random } = this.#parts;
    this.#isWanted = false;
    this.#busy = true;
    const logs = this.logs.filter(({ adrift }) => adrift === undefined);
    const maxBytes = Math.ceil(limits.databaseExchangeBytes / this.logs.length);
    const exchange: Exchange = {
      node,
      mark: randomSafeInteger(random),
      floorMs: this.#parts.now(),
      isBarrier: this.#trouble !== undefined || logs.some(({ hasBarriers }) => hasBarriers),
      logs: logs.map((log) => log.request(maxBytes)),
      inbox: this.#parts.inbox.request(),
    };
    database
      .exchange(exchange)
      .then(
        (answer) => this.#answered(exchange, answer),
        (error: unknown) => this.#failed(error),
      )
      .catch((error: unknown) => this.#parts.onFatal(error));
  }

  /**
   * Called every second. The exchange it requests detects a dead connection or a lost notification.
   */
  tick(): void {
    for (const log of this.logs) log.tick();
    this.want();
  }

  /** Stops all logs. An exchange in progress may or may not commit. */
  fail(error: Error): void {
    this.#stopped = true;
    this.#poll?.cancel();
    for (const log of this.logs) log.fail(error);
  }

  /** Requests an exchange. */
  want(): void {
    this.#isWanted = true;
    if (!this.#busy) this.#parts.wake();
  }

  #answered(exchange: Exchange, answer: ExchangeAnswer): void {
    if (this.#stopped) return;
    const { database, logger, clock } = this.#parts;
    if (this.#trouble !== undefined) logger.info({}, `${database.name} is available again`);
    this.#trouble = undefined;
    this.#isMissing = false;
    this.#failures = 0;
    // A new server may have lost batches that were not read back yet. A new term resends them.
    const isNewServer = answer.server !== this.#server;
    if (isNewServer) for (const log of this.logs) log.endTerm();
    this.#server = answer.server;
    this.#parts.onTime(answer.wallMs);
    for (const [index, request] of exchange.logs.entries()) {
      const part = must(answer.logs[index]);
      for (const entry of part.entries)
        this.#parts.onEntry(request.log, entry, entry.mark === exchange.mark);
      must(this.logs[request.log]).answered(request, part);
    }
    if (exchange.inbox !== undefined && answer.inbox !== undefined)
      this.#parts.inbox.answered(exchange.inbox, answer.inbox);
    if (isNewServer || answer.logs.some(({ cursor }) => cursor === "lost"))
      this.#parts.inbox.rewind();
    if (!database.notifies) {
      this.#poll ??= clock.after(limits.databasePollMs, () => {
        this.#poll = undefined;
        this.want();
      });
    }
    this.#busy = false;
    this.#parts.wake();
  }

  #failed(error: unknown): void {
    if (this.#stopped) return;
    if (error instanceof TrubaError && error.code === "DATADAMAGED") throw error;
    const { logger, clock } = this.#parts;
    const isNew = this.#trouble !== errorText(error);
    this.#trouble = errorText(error);
    this.#isMissing = error instanceof MissingLogError;
    if (isNew) logger.warn({}, `${this.#outage()}; retrying`);
    for (const log of this.logs) log.endTerm();
    clock.after(
      Math.min(this.#failures++ * limits.databasePollMs, limits.databaseRetryMaxMs),
      () => {
        this.#busy = false;
        this.want();
      },
    );
  }

  #outage(): string {
    const { name } = this.#parts.database;
    if (this.#trouble === undefined) return `this node is waiting for the log in ${name}`;
    return `${name} is unavailable: ${this.#trouble}`;
  }
}
