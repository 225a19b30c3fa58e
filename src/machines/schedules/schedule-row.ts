/**
 * A schedule as a row.
 *
 *     key    "NAME queue TARGET", "NAME kind TARGET" or "NAME workflow TARGET"
 *     body   u16 bytes of the JSON, JSON of the members listed below, payload
 *
 * A definition stands in the log in the form of the body, without the members of its progress.
 */
import type { ErrorCode } from "../../base/errors.ts";
import type { ScheduleInfo } from "../../protocol/schedule-verbs.ts";

/** `workflow` needs feature level 2. The JSON of other schedules lacks it, as at level 1. */
export type ScheduleName = Pick<ScheduleInfo, "schedule" | "queue" | "kind" | "workflow">;

export interface Definition
  extends ScheduleName, Pick<ScheduleInfo, "cron" | "timeZone" | "atMs" | "catchUp"> {
  /** In decimal digits, because JSON has no numbers of 64 bits. */
  readonly priority: string;
  /** Needs feature level 2. Without a group the JSON lacks this member, as at level 1. */
  readonly group?: string | undefined;
  readonly placeholder: string | null;
  readonly payload: Buffer;
}

/** As `nextAtMs`: a leader has yet to work out the next due time. */
export const unplanned = -1;
/** As `nextAtMs`: no due time is left. */
export const finished = 0;

export interface Schedule extends Definition {
  /** Number of the last operation that changed it. */
  readonly version: number;
  readonly paused: boolean;
  /** Log time at which it was resumed or got its timing. Due times count from here. */
  readonly sinceMs: number;
  readonly nextAtMs: number;
  readonly lastAtMs: number;
  readonly firings: number;
  /** Why the last attempt failed. Texts of errors change with versions, so none is stored. */
  readonly error: ErrorCode | null;
  /** After an error: the wall time of the next attempt. */
  readonly retryAtMs: number;
}

/** The digest depends on this order. */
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
];

export function keyOf(name: ScheduleName): Buffer {
  return Buffer.from(`${name.schedule} ${targetText(name)}`);
}

/** `queue reports` */
export function targetText({ queue, kind, workflow }: ScheduleName): string {
  if (workflow !== undefined) return `workflow ${workflow}`;
  return queue === null ? `kind ${kind}` : `queue ${queue}`;
}

/** `schedule "nightly" of queue "reports"` */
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

/** The payload of the firing for this due time. */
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
