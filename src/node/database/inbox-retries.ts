/**
 * Decides which rejected inbox rows to retry. Every attempt is written to the log, so each target
 * gets one probe per second, however many rows it has. Each accepted row allows two more retries.
 */
import type { Clock } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type {
  InboxRead,
  InboxRow,
  InboxSettlement,
  RefusedRows,
} from "../../log/database/inbox.ts";
import { replacedName } from "./inbox-row.ts";

/** The maximum number of targets probed per summary. Targets take turns. */
const probesMaxCount = 100;
/** A large probe delays its target's next probe, by about a minute per megabyte. */
const probeBytesPerMs = 16;

export class InboxRetries {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** For each target with rejected rows, the time at which its next probe is due. */
  #probeAtMs = new Map<string, number>();
  /** The number of rows that the next read requests for each target. */
  readonly #due = new Map<string, number>();
  /** The rows that are being retried, by their numbers. */
  readonly #trying = new Map<number, Pick<InboxRow, "target" | "options">>();

  constructor({ clock, logger }: { clock: Clock; logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  get isDue(): boolean {
    return this.#due.size > 0;
  }

  /** Called with each summary. Logs a warning for each target that newly has rejected rows. */
  probe(refused: readonly RefusedRows[]): void {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#probeAtMs;
    const newTargets = refused.filter(({ target }) => !before.has(target));
    for (const { target, count, error } of newTargets.slice(0, probesMaxCount)) {
      const text = `a committed push to ${target} was rejected; it stays in the inbox and will be retried: ${error}`;
      this.#logger.warn({ target, count }, text);
    }
    this.#probeAtMs = new Map(refused.map(({ target }) => [target, before.get(target) ?? 0]));
    // Rows that another node has claimed are never settled here.
    for (const [number, { target }] of this.#trying)
      if (!this.#probeAtMs.has(target)) this.#trying.delete(number);
    const due = [...this.#probeAtMs].filter(([, atMs]) => atMs <= nowMs);
    for (const [target] of due.sort(([, a], [, b]) => a - b).slice(0, probesMaxCount)) {
      this.#due.set(target, this.#due.get(target) ?? 1);
      this.#probeAtMs.set(target, nowMs);
    }
  }

  take(): InboxRead["retries"] {
    const retries = [...this.#due];
    this.#due.clear();
    return retries;
  }

  read(rows: readonly InboxRow[]): void {
    const nowMs = this.#clock.monotonicMs();
    for (const { number, target, options, payload, wasRefused } of rows) {
      if (!wasRefused) continue;
      this.#trying.set(number, { target, options });
      this.#probeAtMs.set(target, nowMs + (payload?.length ?? 0) / probeBytesPerMs);
    }
  }

  settled({ numbers, errors }: InboxSettlement): void {
    if (this.#trying.size === 0) return;
    for (const [number] of errors) this.#trying.delete(number);
    for (const number of numbers) {
      const row = this.#trying.get(number);
      if (row === undefined) continue;
      const { target } = row;
      this.#maybeWarnOfReplacement(row);
      this.#trying.delete(number);
      this.#due.set(target, Math.min((this.#due.get(target) ?? 0) + 2, limits.inboxReadMaxCount));
    }
  }

  /** A task does not store when its push was committed, so the queue cannot tell which is newer. */
  #maybeWarnOfReplacement(row: Pick<InboxRow, "target" | "options">): void {
    const replaced = replacedName(row);
    if (replaced === undefined) return;
    const text = `a rejected push to ${row.target} with the ${replaced} has now been accepted, and may have replaced a newer task; if you have pushed one since, push it again`;
    this.#logger.warn({ target: row.target }, text);
  }
}
