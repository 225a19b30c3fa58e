/** Loads one page of a queue's tasks. The node limits each response, so that may take many. */
import { limits } from "../src/base/limits.ts";
import type { RequestOf } from "../src/protocol/verbs/requests.ts";
import { wholeNumberOf } from "./address.ts";
import { hasCode } from "./http.ts";
import { rowsPerPage } from "./parts/table.tsx";
import { previewBytes } from "./values.ts";
import { type Answer, call } from "./verbs.ts";

export type ListedTask = Answer<"queue.peek">["tasks"][number];

export interface TaskQuery {
  readonly queue: string;
  readonly state: NonNullable<RequestOf<"queue.peek">["state"]>;
  readonly after: number | undefined;
  readonly match?: string;
}

export interface TaskPage {
  readonly tasks: readonly ListedTask[];
  /** The `after` of the following page. */
  readonly next: number | undefined;
}

/** Waiting tasks are in delivery order, and others oldest first. */
export async function loadInOrder(query: TaskQuery, signal: AbortSignal): Promise<TaskPage> {
  const { tasks } = await call(
    "queue.peek",
    { ...query, count: rowsPerPage, previewBytes, holders: true },
    signal,
  );
  const last = tasks.at(-1)?.task;
  // The node limits the size of a response, so a page can be short without being the last.
  const probe = { ...query, after: last, count: 1, previewBytes };
  const hasNext = last !== undefined && (await call("queue.peek", probe, signal)).tasks.length > 0;
  return { tasks, next: hasNext ? last : undefined };
}

/** `onSlice` receives the page so far after each response. */
export async function loadNewest(
  query: TaskQuery,
  signal: AbortSignal,
  onSlice?: (page: TaskPage) => void,
): Promise<TaskPage> {
  let page: TaskPage = { tasks: [], next: query.after };
  do {
    const slice = { after: page.next, count: rowsPerPage - page.tasks.length };
    const { tasks, next } = await call(
      "queue.peek",
      { ...query, ...slice, newest: true, previewBytes, holders: true },
      signal,
    );
    page = { tasks: [...page.tasks, ...tasks], next };
    onSlice?.(page);
  } while (page.next !== undefined && page.tasks.length < rowsPerPage);
  return page;
}

/** Returns a function that estimates from its cursor how far a search is, from 0 to 1. */
export async function loadProgress(
  { queue, state }: TaskQuery,
  signal: AbortSignal,
): Promise<(next: number | undefined) => number> {
  const [lowest = 0, highest = 0] = await Promise.all(
    [false, true].map(async (newest) => {
      const { tasks } = await call(
        "queue.peek",
        { queue, state, newest, count: 1, previewBytes },
        signal,
      );
      return tasks[0]?.task;
    }),
  );
  return (next = lowest) => (highest - next) / Math.max(1, highest - lowest);
}

/** A text that is too long for a search may still be a key. */
export function isSearchable({ match = "" }: TaskQuery): boolean {
  return new TextEncoder().encode(match).length <= limits.taskMatchMaxBytes;
}

export interface NamedTask {
  readonly by: "number" | "key";
  readonly task: number;
  readonly state: string;
}

/** The tasks with this number or key. It also finds a task of which only the end is kept. */
export async function loadNamed(
  { queue, match = "" }: TaskQuery,
  signal: AbortSignal,
): Promise<NamedTask[]> {
  const number = wholeNumberOf(match);
  const find = (by: NamedTask["by"], target: { task: number } | { key: string }) =>
    call("queue.task", { queue, ...target }, signal).then(
      ({ task, state }) => [{ by, task, state }],
      // A text may be too long for a key.
      (error: unknown) => (hasCode(error, "NOTASK", "BADVALUE") ? [] : Promise.reject(error)),
    );
  return [
    ...(number ? await find("number", { task: number }) : []),
    ...(await find("key", { key: match })),
  ];
}
