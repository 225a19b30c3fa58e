/**
 * The last hour of work in each queue of one replica. It is not replicated state, and no timer
 * samples it: a queue gets a row when it first changes in an interval, so an idle queue costs
 * nothing. All queues share one bounded ring of rows, oldest first, with a u32 for each column.
 *
 * A row has the sizes at the start of its interval, which have not changed since the queue's
 * previous row. The rows of a queue form a chain, so those of a deleted queue are never read.
 */
import { limits } from "../../../base/limits.ts";
import type { QueueActivity } from "../../../protocol/overview.ts";
import type { Percentiles } from "../../../protocol/results/queue-results.ts";
import type { Moment } from "../../machine.ts";
import type { MachineContext } from "../../notices.ts";
import type { QueueState } from "../queue.ts";
import { waiting } from "../rows/delivery-row.ts";
import { type Counter, type Timing, timings } from "./counters.ts";
import { DurationSample, type WeightedPercentiles, mergedPercentiles } from "./percentiles.ts";

const { activityIntervalMs: intervalMs, activityIntervalsCount: keptCount } = limits;

const columns = {
  interval: 0,
  /** How many rows earlier the queue's previous row is. */
  distance: 1,
  backlog: 2,
  unfinished: 3,
  // In the order of `counters`.
  added: 4,
  done: 5,
  failed: 6,
  dead: 7,
  /** Each timing has three columns: the number of durations, and their p50 and p95 in ms. */
  timings: 8,
} as const;
const width = 14;
const cellMax = 2 ** 32 - 1;

/** A queue's work from `startMs` until now. */
export interface Period extends Record<"added" | "done" | "failed", number> {
  readonly startMs: number;
  /** See `QueueState.unfinishedCount`. */
  unfinishedAtStart: number;
}

export class ActivityRing {
  readonly #moment: Moment;
  readonly #context: Pick<MachineContext, "shareOf">;
  #cells = new Uint32Array(16 * width);
  /** Rows are numbered as they are added. The ring holds those from `#first` to before `#next`. */
  #first = 0;
  #next = 0;
  /** The end of the current interval, and its first row that is still in the ring. */
  #endMs = 0;
  #firstCurrent = 0;
  /** Earlier intervals are incomplete. */
  #knownFrom = 0;
  /** The durations of the current interval, by row. Their percentiles are stored when it ends. */
  readonly #samples = new Map<number, readonly [DurationSample, DurationSample]>();

  constructor(moment: Moment, context: Pick<MachineContext, "shareOf">) {
    this.#moment = moment;
    this.#context = context;
  }

  get bytes(): number {
    return this.#cells.byteLength;
  }

  /** The work before a checkpoint is unknown. */
  loaded(): void {
    this.#knownFrom = Math.ceil(this.#moment.timestamp / intervalMs);
  }

  /** Call this before the queue's number of tasks in any state changes. */
  touch(queue: QueueState): void {
    if (this.#moment.timestamp >= this.#endMs) this.#beginInterval();
    if (queue.activityRow < this.#firstCurrent) this.#addRow(queue);
  }

  count(queue: QueueState, what: Counter, count: number): void {
    this.touch(queue);
    const at = this.#startOf(queue.activityRow) + columns.added + what;
    this.#cells[at] = (this.#cells[at] as number) + count;
  }

  time(queue: QueueState, what: Timing, ms: number): void {
    this.touch(queue);
    const samples = this.#samples.getOrInsertComputed(queue.activityRow, newSamples);
    samples[what].add(Math.min(ms, cellMax));
  }

  /** The period begins with the first known interval that starts at or after `sinceMs`. */
  period(queue: QueueState, sinceMs: number): Period {
    const start = Math.max(Math.ceil(sinceMs / intervalMs), this.#knownFrom);
    const unfinishedAtStart = queue.unfinishedCount;
    const period = { startMs: start * intervalMs, unfinishedAtStart, added: 0, done: 0, failed: 0 };
    // A search calls this for every late queue, so it builds no list, and names each column.
    const cells = this.#cells;
    for (let row = queue.activityRow; row >= this.#first;) {
      const at = this.#startOf(row);
      if ((cells[at + columns.interval] as number) < start) break;
      period.unfinishedAtStart = cells[at + columns.unfinished] as number;
      period.added += cells[at + columns.added] as number;
      period.done += cells[at + columns.done] as number;
      period.failed += cells[at + columns.failed] as number;
      row -= cells[at + columns.distance] as number;
    }
    return period;
  }

  /** Covers the intervals that end after `sinceMs`, the current one included. */
  recent(queue: QueueState, sinceMs: number) {
    const rows = this.#rowsOf(queue, intervalOf(sinceMs));
    const sum = (column: number): number =>
      rows.reduce((total, row) => total + this.#get(row, column), 0);
    const { added, done, failed, dead } = columns;
    const counts = { added: sum(added), done: sum(done), failed: sum(failed), dead: sum(dead) };
    const merged = (what: Timing): Percentiles | undefined =>
      mergedPercentiles(rows.flatMap((row) => this.#percentiles(row, what) ?? []));
    return { counts, wait: merged(timings.wait), run: merged(timings.run) };
  }

  /** The queue's complete intervals that end after `sinceMs`, and by `nowMs`. */
  read(queue: QueueState, { sinceMs, nowMs }: { sinceMs: number; nowMs: number }): QueueActivity {
    const end = intervalOf(nowMs);
    const wanted = intervalOf(Math.max(sinceMs, queue.row.createdAtMs));
    const start = Math.max(wanted, end - keptCount, this.#knownFrom);
    const filled = <Value>(value: Value) =>
      Array.from({ length: Math.max(0, end - start) }, () => value);
    const gaps = () => ({ p50Ms: filled<number | null>(null), p95Ms: filled<number | null>(null) });
    const backlog = filled(queue.count(waiting));
    const tasks = { added: filled(0), done: filled(0), failed: filled(0), backlog };
    const times = { wait: gaps(), run: gaps() };
    for (const row of this.#rowsOf(queue, start)) {
      const at = this.#get(row, columns.interval) - start;
      backlog.fill(this.#get(row, columns.backlog), 0, at);
      if (at >= backlog.length) continue;
      for (const what of ["added", "done", "failed"] as const)
        tasks[what][at] = this.#get(row, columns[what]);
      for (const what of ["wait", "run"] as const) {
        const { p50Ms = null, p95Ms = null } = this.#percentiles(row, timings[what]) ?? {};
        times[what].p50Ms[at] = p50Ms;
        times[what].p95Ms[at] = p95Ms;
      }
    }
    const timesMs = backlog.map((_, at) => (start + at + 1) * intervalMs);
    return { timesMs, intervalMs, tasks, ...times };
  }

  /** The queue's rows from an interval on, newest first. */
  #rowsOf(queue: QueueState, interval: number): number[] {
    const rows: number[] = [];
    let row = queue.activityRow;
    while (row >= this.#first && this.#get(row, columns.interval) >= interval) {
      rows.push(row);
      row -= this.#get(row, columns.distance);
    }
    return rows;
  }

  #percentiles(row: number, what: Timing): WeightedPercentiles | undefined {
    if (row >= this.#firstCurrent) return this.#samples.get(row)?.[what].percentiles();
    const get = (offset: number): number => this.#get(row, columns.timings + 3 * what + offset);
    return get(0) === 0 ? undefined : { count: get(0), p50Ms: get(1), p95Ms: get(2) };
  }

  #beginInterval(): void {
    for (const [row, samples] of this.#samples)
      for (const what of [timings.wait, timings.run]) {
        const { count = 0, p50Ms = 0, p95Ms = 0 } = samples[what].percentiles() ?? {};
        this.#cells.set([count, p50Ms, p95Ms], this.#startOf(row) + columns.timings + 3 * what);
      }
    this.#samples.clear();
    this.#endMs = (intervalOf(this.#moment.timestamp) + 1) * intervalMs;
    this.#firstCurrent = this.#next;
  }

  #addRow(queue: QueueState): void {
    const interval = this.#endMs / intervalMs - 1;
    const capacity = this.#cells.length / width;
    if (this.#next - this.#first === capacity) {
      const oldest = this.#get(this.#first, columns.interval);
      const maxRows = this.#context.shareOf(limits.queueActivityMaxRows);
      if (oldest >= interval - keptCount && capacity < maxRows) this.#grow();
      else {
        this.#knownFrom = Math.max(this.#knownFrom, oldest + 1);
        this.#samples.delete(this.#first);
        this.#firstCurrent = Math.max(this.#firstCurrent, ++this.#first);
      }
    }
    const distance = Math.min(this.#next - queue.activityRow, cellMax);
    queue.activityRow = this.#next++;
    const start = this.#startOf(queue.activityRow);
    this.#cells.fill(0, start, start + width);
    this.#cells.set([interval, distance, queue.count(waiting), queue.unfinishedCount], start);
  }

  /** A row's new place is its old place in one of the two halves, so both get a copy. */
  #grow(): void {
    const old = this.#cells;
    this.#cells = new Uint32Array(2 * old.length);
    this.#cells.set(old);
    this.#cells.set(old, old.length);
  }

  #startOf(row: number): number {
    return (row * width) % this.#cells.length;
  }

  #get(row: number, column: number): number {
    return this.#cells[this.#startOf(row) + column] as number;
  }
}

function intervalOf(ms: number): number {
  return Math.floor(ms / intervalMs);
}

function newSamples(): [DurationSample, DurationSample] {
  return [new DurationSample(), new DurationSample()];
}
