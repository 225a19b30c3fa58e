/**
 * The last hour of work in each queue of one replica. It is not replicated state, and no timer
 * samples it: a queue gets a row when it first changes in an interval, so an idle queue costs
 * nothing. All queues share one bounded ring of rows, oldest first.
 *
 *     row   u32 interval   u32 queue number   u32 backlog   u32 added   u32 done   u32 failed
 *
 * A row has the backlog at the start of its interval, which has not changed since the queue's
 * previous row. A queue's number is never reused, so the rows of a deleted queue are never read.
 */
import { limits } from "../../base/limits.ts";
import type { QueueActivity } from "../../protocol/overview.ts";
import type { Moment } from "../machine.ts";
import { waiting } from "./rows/delivery-row.ts";
import type { QueueState } from "./queue.ts";

const { activityIntervalMs: intervalMs, activityIntervalsCount: keptCount } = limits;

const columns = { interval: 0, queue: 1, backlog: 2, added: 3, done: 4, failed: 5 } as const;
const width = 6;

export class ActivityRing {
  readonly #moment: Moment;
  #cells = new Uint32Array(16 * width);
  /** Rows are numbered as they are added. The ring holds those from `#first` to before `#next`. */
  #first = 0;
  #next = 0;
  /** The end of the current interval, and its first row that is still in the ring. */
  #endMs = 0;
  #firstCurrent = 0;
  /** Earlier intervals are incomplete. */
  #knownFrom = 0;
  /** What the open group has counted. */
  #undo: [row: number, column: number, count: number][] | undefined;

  constructor(moment: Moment) {
    this.#moment = moment;
  }

  get bytes(): number {
    return this.#cells.byteLength;
  }

  /** The work before a checkpoint is unknown. */
  loaded(): void {
    this.#knownFrom = Math.ceil(this.#moment.timestamp / intervalMs);
  }

  /** Call this before the queue's number of waiting tasks changes. */
  touch(queue: QueueState): void {
    const { timestamp } = this.#moment;
    if (timestamp >= this.#endMs) {
      this.#endMs = (intervalOf(timestamp) + 1) * intervalMs;
      this.#firstCurrent = this.#next;
    }
    if (queue.activityRow < this.#firstCurrent) this.#addRow(queue);
  }

  count(queue: QueueState, what: "added" | "done" | "failed", count = 1): void {
    this.touch(queue);
    this.#add(queue.activityRow, columns[what], count);
    this.#undo?.push([queue.activityRow, columns[what], count]);
  }

  beginAtomic(): void {
    this.#undo = [];
  }

  commitAtomic(): void {
    this.#undo = undefined;
  }

  rollBackAtomic(): void {
    for (const [row, column, count] of this.#undo ?? [])
      if (row >= this.#first) this.#add(row, column, -count);
    this.#undo = undefined;
  }

  /** The queue's complete intervals that end after `sinceMs`, and by `nowMs`. */
  read(queue: QueueState, { sinceMs, nowMs }: { sinceMs: number; nowMs: number }): QueueActivity {
    const end = intervalOf(nowMs);
    const wanted = intervalOf(Math.max(sinceMs, queue.row.createdAtMs));
    const start = Math.max(wanted, end - keptCount, this.#knownFrom);
    const zeros = () => Array.from({ length: Math.max(0, end - start) }, () => 0);
    const backlog = zeros().fill(queue.count(waiting));
    const tasks = { added: zeros(), done: zeros(), failed: zeros(), backlog };
    for (let row = queue.activityRow; row >= this.#first; row--) {
      if (this.#get(row, columns.queue) !== queue.number >>> 0) continue;
      const at = this.#get(row, columns.interval) - start;
      if (at < 0) break;
      backlog.fill(this.#get(row, columns.backlog), 0, at);
      if (at >= backlog.length) continue;
      for (const what of ["added", "done", "failed"] as const)
        tasks[what][at] = this.#get(row, columns[what]);
    }
    return { timesMs: backlog.map((_, at) => (start + at + 1) * intervalMs), intervalMs, tasks };
  }

  #addRow(queue: QueueState): void {
    const interval = this.#endMs / intervalMs - 1;
    const capacity = this.#cells.length / width;
    if (this.#next - this.#first === capacity) {
      const oldest = this.#get(this.#first, columns.interval);
      if (oldest >= interval - keptCount && capacity < limits.queueActivityMaxRows) this.#grow();
      else {
        this.#knownFrom = Math.max(this.#knownFrom, oldest + 1);
        this.#firstCurrent = Math.max(this.#firstCurrent, ++this.#first);
      }
    }
    queue.activityRow = this.#next++;
    const row = [interval, queue.number, queue.count(waiting), 0, 0, 0];
    this.#cells.set(row, this.#startOf(queue.activityRow));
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

  #add(row: number, column: number, count: number): void {
    const at = this.#startOf(row) + column;
    this.#cells[at] = (this.#cells[at] as number) + count;
  }
}

function intervalOf(ms: number): number {
  return Math.floor(ms / intervalMs);
}
