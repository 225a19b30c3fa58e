/** Counts and lists a queue's tasks by the states of jobs. */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { FoundTask } from "../client/queues/seen-task.ts";
import type { StoredTask, Tasks } from "./job-store.ts";
import type { JobState, JobType } from "./option-types.ts";

type Listed = FoundTask<unknown, unknown>;

const taskStates: Partial<Record<JobType, StoredTask["state"]>> = {
  active: "leased",
  completed: "done",
  delayed: "delayed",
  failed: "dead",
  prioritized: "waiting",
  wait: "waiting",
  waiting: "waiting",
};
const jobStates = {
  leased: "active",
  done: "completed",
  delayed: "delayed",
  dead: "failed",
} as const;
const allTypes: readonly JobType[] = [
  ...Object.values(jobStates),
  "prioritized",
  "waiting",
  "waiting-children",
];
const callsInFlight = 256;

/** No type means all of them. */
export function typesOf(given: JobType | readonly JobType[] | undefined): readonly JobType[] {
  const types = [given ?? []].flat();
  return types.length === 0 ? allTypes : [...new Set(types)];
}

export function stateOf({ state, priority }: Pick<StoredTask, "state" | "priority">): JobState {
  if (state !== "waiting") return jobStates[state];
  return priority === 0 ? "waiting" : "prioritized";
}

export async function countJobs(tasks: Tasks): Promise<Partial<Record<JobType, number>>> {
  const [stats, plain] = await Promise.all([tasks.stats(), tasks.count({ priority: 0 })]);
  // Jobs may move between the two reads. The sum is still that of one moment.
  const waiting = Math.min(plain.waiting, stats.waiting);
  return {
    active: stats.leased,
    completed: stats.done ?? 0,
    delayed: stats.delayed,
    failed: stats.dead,
    prioritized: stats.waiting - waiting,
    wait: waiting,
    waiting,
  };
}

/**
 * The first `count` tasks that `accepts` takes, without their values. The node lists by number, so
 * they get BullMQ's order only if all are wanted, or if one page holds them all.
 */
export async function listJobs(
  tasks: Tasks,
  type: JobType,
  { count, asc, accepts }: { count: number; asc: boolean; accepts?: (task: Listed) => boolean },
): Promise<Listed[]> {
  const state = taskStates[type];
  if (state === undefined) return [];
  const wanted = type === "wait" ? "waiting" : type;
  const found = new Map<number, Listed>();
  const search = { state, count: limits.listMaxCount, previewBytes: 0, newest: !asc };
  for (let after = 0; found.size <= Math.max(count, search.count);) {
    const page = await tasks.peek({ ...search, after });
    for (const task of page)
      if (stateOf(task) === wanted && accepts?.(task) !== false) found.set(task.task, task);
    after = page.at(-1)?.task ?? 0;
    if (after === 0 || (found.size === 0 && state === "waiting" && (await lacks(tasks, wanted))))
      break;
  }
  const listed = [...found.values()];
  if (count === Infinity || listed.length <= search.count) sortJobs(listed, asc);
  return listed.slice(0, count);
}

/**
 * Like `slice(start, stop)` of a list with `total` jobs. Of a long list it reads only that range,
 * which the node selects by number.
 */
export async function listRange(
  tasks: Tasks,
  type: JobType,
  { start, stop, asc, total }: { start: number; stop: number; asc: boolean; total: number },
): Promise<Listed[]> {
  const from = start < 0 ? Math.max(0, total + start) : start;
  const to = stop < 0 ? total + stop : Math.min(stop, total);
  const count = to - from;
  if (count <= 0) return [];
  if (count === total || total <= limits.listMaxCount) {
    const all = await readByNumber(tasks, type, { offset: 0, count: Infinity, asc });
    return sortJobs(all, asc).slice(start, stop);
  }
  if (start >= 0) return readByNumber(tasks, type, { offset: from, count, asc });
  // Counting from the same end keeps the range in place while the other end changes.
  return (await readByNumber(tasks, type, { offset: total - to, count, asc: !asc })).toReversed();
}

async function readByNumber(
  tasks: Tasks,
  type: JobType,
  { offset, count, asc }: { offset: number; count: number; asc: boolean },
): Promise<Listed[]> {
  const state = must(taskStates[type]);
  const only = state === "waiting" && { hasPriority: type === "prioritized" };
  const search = { state, ...only, previewBytes: 0, newest: !asc };
  const listed: Listed[] = [];
  for (let from = { offset, after: 0 }; ; from = { offset: 0, after: must(listed.at(-1)).task }) {
    const wanted = Math.min(count - listed.length, limits.listMaxCount);
    const page = await tasks.peek({ ...search, ...from, count: wanted });
    if (listed.push(...page) === count || page.length < wanted) return listed;
  }
}

/** Like `Promise.all` over `map`, with a bounded number of calls at a time. */
export async function forEach<Item, T>(
  listed: Item[],
  call: (item: Item) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < listed.length; at += callsInFlight)
    results.push(...(await Promise.all(listed.slice(at, at + callsInFlight).map(call))));
  return results;
}

/** When the job has ended, or else last started, or else was added. */
export function lastChangeMs({ endedAtMs, startedAtMs, pushedAtMs }: Listed): number {
  return endedAtMs ?? startedAtMs ?? pushedAtMs;
}

/** Waiting and prioritized jobs share one list. The third read shows whether jobs have moved. */
async function lacks(tasks: Tasks, type: JobType): Promise<boolean> {
  const reads = [{ priority: 0 }, {}, { priority: 0 }].map((only) => tasks.count(only));
  const counts = (await Promise.all(reads)).map(({ waiting }) => waiting);
  return type === "waiting" ? counts[0] === 0 : new Set(counts).size === 1;
}

function sortJobs(listed: Listed[], asc: boolean): Listed[] {
  return listed.sort((a, b) => (rankOf(a) - rankOf(b) || a.task - b.task) * (asc ? 1 : -1));
}

function rankOf(task: Listed): number {
  if (task.state === "waiting") return Number(task.priority);
  return task.state === "delayed" ? task.dueAtMs : lastChangeMs(task);
}
