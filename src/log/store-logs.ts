/**
 * All logs of a node in a {@link LogStore}, and the one round trip that serves them.
 *
 * An exchange appends the sealed batches, fetches the entries of other nodes, answers barriers, and
 * checks that the store still has each log's last entry. One is under way at a time; meanwhile
 * operations gather. A failed exchange is repeated, for the state applies a doubled batch once.
 */
import { must } from "../base/assert.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { type Random, randomSafeInteger } from "../base/random.ts";
import type { InboxAnswer, InboxRequest } from "./inbox.ts";
import type { Exchange, ExchangeAnswer, LogStore, StoreEntry } from "./log-store.ts";
import { StoreLog } from "./store-log.ts";

export interface StoreLogsParts {
  readonly store: LogStore;
  readonly partitions: number;
  readonly node: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Log time as this node knows it. */
  now(): number;
  /** Told the store's clock with each answer. */
  onTime(wallMs: number): void;
  /** Sees each entry before its log does. `isOwn`: this very exchange has appended it. */
  onEntry(log: number, entry: StoreEntry, isOwn: boolean): void;
  readonly inbox: {
    request(): InboxRequest | undefined;
    answered(request: InboxRequest, answer: InboxAnswer): void;
  };
  /** Asks for a call of {@link StoreLogs.flush} soon. */
  wake(): void;
  /** The node cannot go on. */
  onFatal(error: unknown): void;
}

export class StoreLogs {
  readonly logs: readonly StoreLog[];
  readonly #parts: StoreLogsParts;
  #isWanted = true;
  /** An exchange, or the pause after a failed one, is under way. */
  #busy = false;
  #server: string | undefined;
  #trouble: string | undefined;
  #failures = 0;
  #poll: Timer | undefined;
  #stopped = false;

  constructor(parts: StoreLogsParts) {
    this.#parts = parts;
    const host = { want: () => this.want(), outage: () => this.#outage() };
    this.logs = Array.from({ length: parts.partitions }, (_, id) => new StoreLog(id, host));
    parts.store.onNews(host.want);
  }

  get busy(): boolean {
    return this.#busy;
  }

  /** The error of the last exchange; `undefined` if it succeeded. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Begins an exchange, if there is a reason for one and none is under way. */
  flush(): void {
    if (this.#busy || !this.#isWanted || this.#stopped) return;
    const { store, node, random } = this.#parts;
    this.#isWanted = false;
    this.#busy = true;
    const logs = this.logs.filter(({ adrift }) => adrift === undefined);
    const maxBytes = Math.ceil(limits.storeExchangeBytes / this.logs.length);
    const exchange: Exchange = {
      node,
      mark: randomSafeInteger(random),
      floorMs: this.#parts.now(),
      isBarrier: this.#trouble !== undefined || logs.some(({ hasBarriers }) => hasBarriers),
      logs: logs.map((log) => log.request(maxBytes)),
      inbox: this.#parts.inbox.request(),
    };
    store
      .exchange(exchange)
      .then(
        (answer) => this.#answered(exchange, answer),
        (error: unknown) => this.#failed(error),
      )
      .catch((error: unknown) => this.#parts.onFatal(error));
  }

  /** Called every second. Its exchange finds a dead connection, and entries that came untold. */
  look(): void {
    for (const log of this.logs) log.look();
    this.want();
  }

  /** An exchange under way may or may not commit. */
  fail(error: Error): void {
    this.#stopped = true;
    this.#poll?.cancel();
    for (const log of this.logs) log.fail(error);
  }

  /** Asks for an exchange. */
  want(): void {
    this.#isWanted = true;
    if (!this.#busy) this.#parts.wake();
  }

  #answered(exchange: Exchange, answer: ExchangeAnswer): void {
    if (this.#stopped) return;
    const { store, logger, clock } = this.#parts;
    if (this.#trouble !== undefined) logger.info({}, `${store.name} answers again`);
    this.#trouble = undefined;
    this.#failures = 0;
    // Batches that were appended and not read back may be gone: a new term sends them again.
    if (answer.server !== this.#server) for (const log of this.logs) log.endTerm();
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
    if (!store.notifies) {
      this.#poll ??= clock.after(limits.storePollMs, () => {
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
    if (isNew) logger.warn({}, `${this.#outage()}; trying again`);
    for (const log of this.logs) log.endTerm();
    clock.after(Math.min(this.#failures++ * limits.storePollMs, limits.storeRetryMaxMs), () => {
      this.#busy = false;
      this.want();
    });
  }

  #outage(): string {
    const { name } = this.#parts.store;
    if (this.#trouble === undefined) return `this node waits for the log in ${name}`;
    return `${name} is unavailable: ${this.#trouble}`;
  }
}
