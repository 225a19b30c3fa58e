/**
 * The row layout of a schedule.
 *
 *     key    "NAME queue TARGET", "NAME kind TARGET" or "NAME workflow TARGET"
 *     body   u16 bytes of the JSON, JSON of the members listed below, payload
 *
 * In the log, a definition is encoded like the body, but without the members that track progress.
 */
import { checksum } from "../../base/checksum.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { type Profile, profileNames } from "../../protocol/push-rules.ts";
import type { ScheduleInfo } from "../../protocol/results/schedule-results.ts";

/** `workflow` needs feature level 2. Other schedules omit it, so their JSON matches level 1. */
export type ScheduleName = Pick<ScheduleInfo, "schedule" | "queue" | "kind" | "workflow">;

export interface Definition
  extends ScheduleName, Profile, Pick<ScheduleInfo, "cron" | "timeZone" | "atMs" | "catchUp"> {
  /** A decimal string, because JSON numbers cannot represent all 64-bit integers. */
  readonly priority: string;
  /** Needs feature level 2. Omitted if there is no group, so that the JSON matches level 1. */
  readonly group?: string | undefined;
  /** These need feature level 4, and are omitted in the same way. */
  readonly everyMs?: number | undefined;
  readonly overlap?: "skip" | "coalesce" | undefined;
  readonly fixedTimes?: true | undefined;
  readonly immediately?: true | undefined;
  readonly restart?: true | undefined;
  /** Needs feature level 5. */
  readonly aligned?: true | undefined;
  readonly placeholder: string | null;
  readonly payload: Buffer;
}

/** A value of `nextAtMs`: the leader has not yet computed the next due time. */
export const unplanned = -1;
/** A value of `nextAtMs`: the schedule has no further due times. */
export const finished = 0;

export type Schedule = Definition & Progress;

interface Progress {
  /** The number of the last operation that changed the schedule. */
  readonly version: number;
  readonly paused: boolean;
  /** The log time of the last resume or change of timing. Due times are computed from this time. */
  readonly sinceMs: number;
  readonly nextAtMs: number;
  readonly lastAtMs: number;
  readonly firings: number;
  /** The last attempt's error code. Its message is not stored, since it may differ by version. */
  readonly error: ErrorCode | null;
  /** After an error: the wall time of the next attempt. */
  readonly retryAtMs: number;
  /** From feature level 4 on: the number of the last firing's task, session or run. */
  readonly lastWork?: number | undefined;
  /** The task that the last create has pushed, or has left waiting. */
  readonly initialTask?: number | undefined;
  readonly skipped?: number | undefined;
  readonly lastSkippedAtMs?: number | undefined;
  /** From feature level 6 on: the log time since which its definition has not named it. */
  readonly retiredAtMs?: number | undefined;
}

/** The members of the stored JSON. The digest depends on their order. */
const members: (keyof Schedule)[] = [
  "schedule",
  "queue",
  "kind",
  "workflow",
  "cron",
  "timeZone",
  "atMs",
  "catchUp",
  "priority",
  "group",
  "placeholder",
  "version",
  "paused",
  "sinceMs",
  "nextAtMs",
  "lastAtMs",
  "firings",
  "error",
  "retryAtMs",
  "everyMs",
  "overlap",
  "fixedTimes",
  "immediately",
  "restart",
  "aligned",
  "initialTask",
  "lastWork",
  "skipped",
  "lastSkippedAtMs",
  ...profileNames,
  "retiredAtMs",
];

/** What a schedule keeps when its definition is replaced. */
export function progressOf(schedule: Schedule): Omit<Progress, "version" | "error" | "retryAtMs"> {
  const { paused, sinceMs, nextAtMs, lastAtMs, firings, lastWork, skipped, lastSkippedAtMs } =
    schedule;
  return { paused, sinceMs, nextAtMs, lastAtMs, firings, lastWork, skipped, lastSkippedAtMs };
}

/** Covers what `schedule.create` sets, so it stays the same while the schedule fires. */
export function checksumOf(schedule: Definition): number {
  const progress = ["version", "error", "retryAtMs", "initialTask", "retiredAtMs"] as const;
  const cleared = [...progress, ...Object.keys(progressOf(schedule as Schedule))];
  const blank = Object.fromEntries(cleared.map((name) => [name, undefined]));
  return checksum(encodeSchedule({ ...schedule, ...blank }));
}

export function keyOf(name: ScheduleName): Buffer {
  return Buffer.from(`${name.schedule} ${targetText(name)}`);
}

/** A row's key has at most 255 bytes, of which " queue " takes seven. */
export function keyProblem({ schedule, queue }: ScheduleName): string | undefined {
  const length = schedule.length + (queue?.length ?? 0);
  if (length <= 248) return undefined;
  return `the names of the schedule and its queue have ${length} characters together; the limit is 248`;
}

/** Formats the target, for example `queue reports`. */
export function targetText({ queue, kind, workflow }: ScheduleName): string {
  if (workflow !== undefined) return `workflow ${workflow}`;
  return queue === null ? `kind ${kind}` : `queue ${queue}`;
}

/** Formats a key for messages, for example `schedule "nightly" of queue "reports"`. */
export function keyText(key: Buffer): string {
  const [schedule, type, target] = key.toString().split(" ");
  return `schedule "${schedule}" of ${type} "${target}"`;
}

export function encodeSchedule(schedule: Definition | Schedule): Buffer {
  const json = Buffer.from(JSON.stringify(schedule, members));
  const bytes = Buffer.concat([Buffer.alloc(2), json, schedule.payload]);
  bytes.writeUInt16LE(json.length);
  return bytes;
}

/** The payload is a view of `bytes`. */
export function decodeSchedule(bytes: Buffer): Definition | Schedule {
  const end = 2 + bytes.readUInt16LE();
  const parsed = JSON.parse(bytes.toString("utf8", 2, end)) as Definition;
  return { ...parsed, payload: bytes.subarray(end) };
}

/** Returns the payload with its placeholder replaced by the due time. */
export function payloadAt(
  { payload, placeholder }: Pick<Definition, "payload" | "placeholder">,
  dueAtMs: number,
): Buffer {
  if (placeholder === null) return payload;
  const start = payload.indexOf(placeholder);
  const end = start + Buffer.byteLength(placeholder);
  const time = Buffer.from(new Date(dueAtMs).toISOString());
  return Buffer.concat([payload.subarray(0, start), time, payload.subarray(end)]);
}
