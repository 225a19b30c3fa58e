/** What a scenario has observed, and the only place that hides differences between two systems. */

import type { Job } from "bullmq";

export type Observation = readonly [label: string, value: unknown];

/** The fields that are compared wherever a job is observed. */
export const jobFields = `id name data opts queueName delay priority progress attemptsMade
  attemptsStarted stalledCounter timestamp processedOn finishedOn returnvalue failedReason
  stacktrace deduplicationId repeatJobKey queueQualifiedName prefix token processedBy`.split(/\s+/);

/** Copies a value as plain data. A property that is `undefined` counts as absent. */
export function snapshot(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(snapshot);
  if (value instanceof Error) return { error: value.message };
  if (value instanceof Date) return { date: value.toISOString() };
  const names = "updateProgress" in value ? jobFields : Object.keys(value);
  const entries = names.map((name) => [name, snapshot(Reflect.get(value, name))]);
  return Object.fromEntries(entries.filter(([, field]) => field !== undefined));
}

/** Removes what differs between any two runs, and the accepted differences. */
export function normalized(observed: readonly Observation[]): Observation[] {
  const ids = new Map<string, string>();
  const idOf = (id: string): string => ids.get(id) ?? (ids.set(id, `#${ids.size + 1}`), idOf(id));
  return observed.map(([label, value]) => {
    // Accepted: Truba has its own words for an invalid option.
    const how = ["throws", "rejects"].find((key) => key in Object(value));
    return [
      String(visit(label)),
      visit(label.startsWith("check of") ? (how ?? value) : value, label),
    ];
  });

  function visit(value: unknown, field = ""): unknown {
    if (Array.isArray(value)) {
      const items = value.map((item) => visit(item, field));
      // Accepted: the ids that `clean` returns have another order.
      return field.includes("clean") && items.every((item) => typeof item === "string")
        ? items.toSorted()
        : items;
    }
    if (typeof value === "object" && value !== null)
      return Object.fromEntries(
        Object.entries("attemptsMade" in value ? commonFields(value as Job) : value).map(
          ([key, at]) => [key, visit(at, key)],
        ),
      );
    // Each run has its own times and its own queue.
    if (typeof value === "number") return Math.abs(value - Date.now()) < 1_800_000 ? "now" : value;
    if (typeof value !== "string") return value;
    const text = value.replaceAll(/queue-[\da-f-]{36}/g, "QUEUE");

    // Accepted: generated ids are not consecutive.
    return text.replaceAll(/repeat:\w+:\d+|^[1-9]\d*$|(?<=\bjob |QUEUE:|\bid=)[1-9]\d*\b/gi, idOf);
  }
}

function commonFields(job: Partial<Job>): object {
  return {
    ...job,
    token: typeof job.token,
    // Accepted: BullMQ has several values for "none" in these three. Events have the exact result.
    delay: Math.max(0, job.delay ?? 0),
    returnvalue: job.returnvalue || null,
    stacktrace: (job.stacktrace ?? []).map(commonStack),
    ...(job.repeatJobKey !== undefined && { opts: templateOptions(job.opts ?? {}) }),
  };
}

/** Accepted: the options of a scheduler's job lack what differs between its jobs. */
function templateOptions(opts: Job["opts"]): unknown {
  const perJob = ["jobId", "delay", "timestamp", "prevMillis", "count", "offset"];
  return JSON.parse(JSON.stringify(opts), (key, value) =>
    perJob.includes(key) ? undefined : value,
  );
}

/** Accepted: stored stacks are shortened, and an earlier error or a stall has only its message. */
function commonStack(stack: string, at: number, all: string[]): string {
  const head = stack.replace(/\n\s+at [^]*/, " at …").replaceAll("\n", " ");
  const isWhole = at === all.length - 1 && !head.includes("job stalled");
  return isWhole ? head : head.replaceAll(/^\w+: | at …$/g, "");
}
