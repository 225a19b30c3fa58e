/**
 * Counts and reports this node's operations that a database failover has dropped from one log. It
 * remembers the node's recent entries. Those that do not reappear in the new log are lost.
 */
import { Fifo } from "../../base/fifo.ts";
import type { Logger } from "../../base/logger.ts";
import type { DatabaseEntry } from "../../log/database/log-database.ts";
import type { DatabaseLog } from "../../log/database/database-log.ts";
import { readBatchHeader } from "../../partition/batch.ts";

const rememberedMaxCount = 16_384;

interface Written {
  readonly position: number;
  readonly mark: number;
  readonly operations: number;
}

export class LostWrites {
  /** The number of times that the log has lost entries from any node. */
  losses = 0;
  /**
   * The number of lost operations. A lower bound: entries below the checkpoint cannot be compared.
   */
  operations = 0;
  readonly #log: DatabaseLog;
  readonly #logger: Logger;
  readonly #written = new Fifo<Written>();
  /** The entries not yet found again, by position. Set only while the log is being reread. */
  #missing: Map<number, Written> | undefined;

  constructor(log: DatabaseLog, logger: Logger) {
    this.#log = log;
    this.#logger = logger;
  }

  fetched({ position, mark, batch }: DatabaseEntry, isOwn: boolean): void {
    const isFound = this.#missing?.get(position)?.mark === mark && this.#missing.delete(position);
    if (!isOwn && !isFound) return;
    const { writer, count } = readBatchHeader(batch);
    if (writer > 0) this.#written.push({ position, mark, operations: count });
    if (this.#written.length > rememberedMaxCount) this.#written.shift();
  }

  /** Called when the log has lost its place in the database and will be reread after `position`. */
  restartsAt(position: number): void {
    if (this.#log.adrift === "lost") this.#missing ??= new Map();
    for (let each = this.#written.shift(); each !== undefined; each = this.#written.shift())
      this.#missing?.set(each.position, each);
    for (const at of this.#missing?.keys() ?? []) if (at <= position) this.#missing?.delete(at);
  }

  /** Reports a loss once the log has been read to its end. */
  maybeReport(): void {
    if (this.#missing === undefined || this.#log.leadingTerm === 0) return;
    const operations = [...this.#missing.values()].reduce((sum, each) => sum + each.operations, 0);
    this.#missing = undefined;
    this.losses++;
    this.operations += operations;
    const own = operations > 0 ? `, including at least ${operations} made through this node` : "";
    this.#logger.error(
      { partition: this.#log.id, operations },
      `the database has lost acknowledged writes in a failover or restore${own}; the node has reloaded its state from the database`,
    );
  }
}
