/**
 * Searches the tasks of a queue in order of their numbers. There is no index of their contents, so
 * one call does a bounded amount of work, and returns a cursor.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { withoutFrames } from "../../protocol/stack.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import type { Value } from "../../values/reference.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";
import { nameIn } from "./rows/task-profile.ts";
import { SearchedTasks } from "./searched-tasks.ts";

type Search = RequestOf<"queue.peek">;

/** The cost of each kind of work, in bytes that could be searched in the same time. */
const costs = { task: 256, foundTask: 4_096, parsedByte: 4 };

export interface FoundTasks {
  readonly numbers: number[];
  /** The last task that was examined. It is absent once all of them have been. */
  readonly next?: number;
  /** Those of `numbers` that match only if one of these values does, which are not read yet. */
  readonly undecided: ReadonlyMap<number, readonly Buffer[]>;
}

export function searchTasks(
  tables: QueueTables,
  queue: QueueState,
  search: Search & { readonly count: number },
): FoundTasks {
  const { match, newest = false, count, state = match === undefined ? "waiting" : "any" } = search;
  const { offset = 0, hasPriority } = search;
  if (offset > 0 && match !== undefined)
    throw new TrubaError("BADVALUE", "offset cannot be combined with match; use after instead");
  if (hasPriority !== undefined && state !== "waiting")
    throw new TrubaError("BADVALUE", `state is "${state}"; hasPriority needs the state "waiting"`);
  const searched = new SearchedTasks(tables, queue, { ...search, state });
  const filter = match === undefined ? undefined : new TaskFilter(tables, queue, match);
  const numbers: number[] = [];
  const undecided = new Map<number, readonly Buffer[]>();
  let last = search.after || (newest ? Infinity : 0);
  if (offset > 0 || hasPriority) last = searched.skip(last, newest, offset);
  let cost = 0;
  for (;;) {
    const number = searched.following(last, newest);
    if (number === 0 || number === Infinity) return { numbers, undecided };
    const isSpent = cost + (filter?.cost ?? 0) >= limits.taskSearchMaxBytes;
    if (isSpent || numbers.length - undecided.size === count)
      return { numbers, next: last, undecided };
    last = number;
    cost += costs.task * (1 + queue.bundles.size);
    if (hasPriority && searched.excludes(number)) continue;
    if (filter?.matches(number) === false) {
      if (filter.unread.length === 0) continue;
      undecided.set(
        number,
        filter.unread.map((value) => tables.context.answers.copy(value, "task", number)),
      );
    }
    numbers.push(number);
    cost += costs.foundTask + costs.parsedByte * tables.notes.bytesOf(number);
  }
}

/** Looks for a text in the name, payload, key, group, result and failures of tasks. */
class TaskFilter {
  /** The work so far. */
  cost = 0;
  /** The last task's values that are not in memory, and so were not searched. */
  unread: Value[] = [];
  readonly #tables: QueueTables;
  readonly #queue: QueueState;
  readonly #text: string;
  readonly #bytes: Buffer;

  constructor(tables: QueueTables, queue: QueueState, text: string) {
    this.#tables = tables;
    this.#queue = queue;
    this.#text = text;
    this.#bytes = Buffer.from(text);
  }

  matches(number: number): boolean {
    const { tasks, done, events } = this.#tables;
    if (this.unread.length > 0) this.unread = [];
    const live = tasks.find(number);
    const bundled = live === 0 ? this.#queue.bundledTask(number) : undefined;
    if (bundled !== undefined)
      return this.#has(nameIn(bundled.profile)) || this.#has(bundled.payload);
    const rows = live === 0 ? done.rows : tasks;
    const task = live || rows.find(number);
    return (
      this.#has(rows.nameOf(task)) ||
      this.#has(rows.payload(task)) ||
      this.#has(rows.keyOf(task)) ||
      rows.groupOf(task)?.includes(this.#text) === true ||
      this.#hasFailure(number) ||
      (live === 0 && this.#hasResult(events.endOf(rows.queueOf(task), number)?.result))
    );
  }

  #has(value: Value | undefined): boolean {
    if (value === undefined) return false;
    this.cost += costs.task + value.length;
    const bytes = this.#tables.context.answers.view(value);
    if (bytes === undefined) this.unread.push(value);
    return bytes?.includes(this.#bytes) === true;
  }

  #hasResult(result: Value | undefined): boolean {
    this.cost += 2 * costs.task;
    return this.#has(result);
  }

  /** Skips the frames of a stack, or else an order's number would match a line's. */
  #hasFailure(number: number): boolean {
    const text = this.#text;
    const failures = this.#tables.notes.of(number)?.failures ?? [];
    for (const { reason, stack = "" } of failures)
      this.cost += 2 * costs.task + costs.parsedByte * reason.length + stack.length;
    return failures.some(
      ({ reason, stack = "" }) =>
        reason.includes(text) || (stack.includes(text) && withoutFrames(stack).includes(text)),
    );
  }
}
