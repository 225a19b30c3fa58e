/**
 * A job scheduler is a schedule with `overlap: "coalesce"`. BullMQ adds a scheduler's next job when
 * the last one begins, so in both at most one job has not begun. Here that *due job* exists only
 * from its due time on. The metadata has the scheduler's id and repeat options.
 */
import { hasCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { present, without } from "../base/present.ts";
import { sha256Hex } from "../base/sha256.ts";
import type { SeenTask } from "../client/queues/seen-task.ts";
import type { ScheduleOptions, SeenSchedule } from "../client/schedules.ts";
import type { ScheduleInfo } from "../protocol/results/schedule-results.ts";
import { forEach, listJobs } from "./job-lists.ts";
import { optionsText, storedOptions, taskOptionsOf } from "./job-options.ts";
import type { Tasks } from "./job-store.ts";
import { notSupported } from "./refusals.ts";
import type { JobSchedulerJson, JobsOptions, RepeatOptions } from "./option-types.ts";

type Schedule = SeenSchedule<unknown>;
type Candidate = Partial<Pick<SeenTask<unknown>, "metadata" | "deliveries" | "losses">> & {
  readonly state: string;
};

const hashLength = 24;

/** Resolves with the fields of the next job. If that is not due yet, its id names no stored job. */
export async function upsertScheduler(
  tasks: Tasks,
  id: string,
  given: {
    repeat: RepeatOptions;
    timing: ScheduleOptions;
    name: string;
    value: string;
    opts: JobsOptions;
  },
): Promise<{ id: string; delay: number; opts: JobsOptions; repeatJobKey: string }> {
  if (given.opts.deduplication)
    throw notSupported("deduplication in a job scheduler", "let its job add a deduplicated one");
  // BullMQ ignores these two, which may come from `defaultJobOptions`.
  const { jobId: _, delay: __, ...template } = given.opts;
  const opts = { ...template, repeat: without(given.repeat, "immediately") };
  await tasks.schedules.create(scheduleNameOf(id), given.value, {
    ...taskOptionsOf(given.name, template),
    ...given.timing,
    metadata: optionsText({ ...opts, repeatJobKey: id }),
    overlap: "coalesce",
    // BullMQ exempts these jobs from `maxStalledCount`, as long as their scheduler exists.
    maxLosses: limits.deliveriesMaxCount,
  });
  const { initialTask, nextAtMs = 0 } = (await read(tasks, scheduleNameOf(id))) ?? {};
  if (initialTask !== undefined)
    return { id: String(initialTask), delay: 0, opts, repeatJobKey: id };
  const delay = Math.max(0, nextAtMs - Date.now());
  return { id: `repeat:${id}:${nextAtMs}`, delay, opts, repeatJobKey: id };
}

export async function getScheduler(
  tasks: Tasks,
  id: string,
): Promise<JobSchedulerJson | undefined> {
  const schedule = await read(tasks, scheduleNameOf(id));
  return schedule && schedulerOf(schedule);
}

/** All schedules of the queue, also native ones, in the order of their next jobs. */
export async function listSchedules(tasks: Tasks): Promise<ScheduleInfo[]> {
  const all: ScheduleInfo[] = [];
  for (;;) {
    const after = all.at(-1)?.schedule;
    const page = await tasks.schedules.list({ count: limits.listMaxCount, ...present({ after }) });
    all.push(...page);
    if (page.length < limits.listMaxCount) return all.sort((a, b) => nextMs(a) - nextMs(b));
  }
}

export async function getSchedules(
  tasks: Tasks,
  { start, end, asc }: { start: number; end: number | string; asc: boolean },
): Promise<Schedule[]> {
  const all = await listSchedules(tasks);
  const wanted = (asc ? all : all.toReversed()).slice(start, +end + 1 || Infinity);
  const found = await forEach(wanted, ({ schedule }) => read(tasks, schedule));
  return found.filter((schedule) => schedule !== undefined);
}

export async function removeScheduler(tasks: Tasks, id: string): Promise<boolean> {
  const schedule = await read(tasks, scheduleNameOf(id));
  if (schedule === undefined || !(await tasks.schedules.delete(schedule.schedule))) return false;
  if (schedule.unfinished !== undefined && (await wouldBeDelayed(tasks, schedule)))
    await tasks.cancel(Number(schedule.unfinished), { state: "waiting" });
  return true;
}

/** After a purge of a queue without schedulers: another client may have added one just before it. */
export async function restoreFirstJobs(tasks: Tasks): Promise<void> {
  for (const { schedule } of await listSchedules(tasks)) {
    const first = (await read(tasks, schedule))?.initialTask;
    if (first === undefined || (await tasks.task(first))?.state !== "cancelled") continue;
    await tasks.schedules.run(schedule).catch((error: unknown) => {
      if (!hasCode(error, "EXISTS") && !hasCode(error, "NOSCHEDULE")) throw error;
    });
  }
}

/** Recognizes the due jobs of these schedules, which only their scheduler may remove. */
export function dueJobTest(schedules: readonly ScheduleInfo[]): (task: Candidate) => boolean {
  const names = new Set(schedules.map(({ schedule }) => schedule));
  return ({ state, deliveries, losses, metadata }) => {
    if (state !== "waiting" || deliveries || losses) return false;
    const { repeatJobKey, "truba:moves": moves } = storedOptions(metadata);
    return repeatJobKey !== undefined && !moves && names.has(scheduleNameOf(repeatJobKey));
  };
}

/** The schedule that has pushed a task with this metadata, if it still exists. */
export async function scheduleOf(tasks: Tasks, metadata?: string): Promise<Schedule | undefined> {
  const { repeatJobKey } = storedOptions(metadata);
  return repeatJobKey === undefined ? undefined : read(tasks, scheduleNameOf(repeatJobKey));
}

/**
 * BullMQ removes a due job with its scheduler only while it counts as delayed. That ends with an
 * upsert, or when a worker asks for work, as the idle workers of a paused queue do.
 */
async function wouldBeDelayed(tasks: Tasks, schedule: Schedule): Promise<boolean> {
  if (Number(schedule.unfinished) === schedule.initialTask) return false;
  if ((await tasks.stats()).paused) return false;
  const running = await listJobs(tasks, "active", { count: Infinity, asc: false });
  return running.every(({ startedAtMs = 0 }) => startedAtMs < schedule.lastAtMs);
}

function read(tasks: Tasks, name: string): Promise<Schedule | undefined> {
  return tasks.schedules.get(name).catch((error: unknown) => {
    if (!hasCode(error, "NOSCHEDULE")) throw error;
    return undefined;
  });
}

export function schedulerOf(schedule: Schedule): JobSchedulerJson {
  const { repeat, repeatJobKey, attempts, ...others } = storedOptions(schedule.metadata);
  const { cron, timeZone, everyMs, value } = schedule;
  const opts = { ...(attempts && { attempts }), ...others };
  const details = present({
    next: nextMs(schedule),
    iterationCount: schedule.firings + Number(schedule.unfinished === undefined),
    pattern: cron === null ? undefined : (repeat?.pattern ?? cron),
    tz: repeat === undefined ? (timeZone ?? undefined) : repeat.tz,
    every: everyMs,
    offset: everyMs === undefined ? 0 : schedule.nextAtMs % everyMs,
    template: unlessEmpty(present({ data: unlessEmpty(value), opts: unlessEmpty(opts) })),
  });
  return { key: repeatJobKey ?? schedule.schedule, name: schedule.name ?? "", ...details };
}

function nextMs({ unfinished, lastAtMs, nextAtMs }: ScheduleInfo): number {
  return unfinished === undefined ? nextAtMs : lastAtMs;
}

function unlessEmpty<T>(value: T): T | undefined {
  return JSON.stringify(value) === "{}" ? undefined : value;
}

/** An id may be any text. One that is not a valid name keeps its beginning, and gets a hash. */
function scheduleNameOf(id: string): string {
  const plain = id.replaceAll(/[^!-~]|[{}]/g, "_");
  if (plain === id && id !== "" && id.length <= limits.tagMaxBytes) return id;
  const hash = sha256Hex(id).slice(0, hashLength);
  return `${plain.slice(0, limits.tagMaxBytes - hashLength - 1)}~${hash}`;
}
