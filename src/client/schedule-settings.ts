/** The settings and the value of a schedule, as fields of a request. */
import { present } from "../base/present.ts";
import type { ScheduleInfo } from "../protocol/results/schedule-results.ts";
import type { Int64, RequestOf } from "../protocol/verbs/requests.ts";
import type { BackoffOptions } from "./backoff.ts";
import { type Duration, momentMs, optionalMs, type Time } from "./duration.ts";
import { jsonText } from "./json-value.ts";
import type { NamesOf } from "./options.ts";
import { type KeepRule, profileFields } from "./queues/queue-options.ts";
import { pooledBytes, type ValueCodec } from "./values.ts";

/** The settings of a schedule. One of `cron`, `every` and `at` is required. */
export interface ScheduleSettings {
  /** `[second] minute hour day month weekday`, or a name such as `@daily`. */
  readonly cron?: string | undefined;
  /** IANA time zone of `cron`. Default UTC. */
  readonly timeZone?: string | undefined;
  /**
   * Fires once for local times that daylight saving skips or repeats, unless `cron` matches every
   * hour. By default, only a pattern without `*` or a step in its time of day does so.
   */
  readonly fixedTimes?: boolean | undefined;
  /** An interval of at least 1 s. The first due time is one interval after the creation. */
  readonly every?: Duration | undefined;
  /** Makes the due times of `every` its multiples since 1970. */
  readonly aligned?: boolean | undefined;
  /** A single due time: a `Time`, RFC 3339, or milliseconds since 1970. */
  readonly at?: Time | string | number | undefined;
  /** Which missed due times fire: none, the latest one (default), or all. */
  readonly catchUp?: ScheduleInfo["catchUp"] | undefined;
  /**
   * `"skip"` does not fire while the last firing's task, session or run is unfinished, and
   * `"coalesce"` while its task has not begun. Default `"allow"`.
   */
  readonly overlap?: "allow" | "skip" | "coalesce" | undefined;
  /** Also fires now, if the schedule is new or its timing changes. */
  readonly immediately?: boolean | undefined;
  /** A placeholder in the value. Its first occurrence is replaced by the due time, in RFC 3339. */
  readonly placeholder?: string | undefined;
  /** The priority of the pushed tasks. Default 0. */
  readonly priority?: Int64 | undefined;
  /** The name of the pushed tasks. */
  readonly name?: string | undefined;
  /** Their metadata. */
  readonly metadata?: string | undefined;
  /** Whether they are kept once they are done, as in `push`. */
  readonly keepDone?: KeepRule | undefined;
  /** Whether they are kept once they are dead, as in `push`. */
  readonly keepDead?: KeepRule | undefined;
  /** Overrides the queue's `maxDeliveries` for these tasks. */
  readonly maxDeliveries?: number | undefined;
  /** Overrides the queue's `maxLosses` for these tasks. */
  readonly maxLosses?: number | undefined;
  /** Overrides the worker's `backoff` for these tasks. */
  readonly backoff?: BackoffOptions | undefined;
  /** The group of the tasks or runs, so that they run one at a time. */
  readonly group?: string | undefined;
}

export const scheduleNames: NamesOf<ScheduleSettings> = {
  cron: true,
  timeZone: true,
  every: true,
  aligned: true,
  at: true,
  overlap: true,
  fixedTimes: true,
  immediately: true,
  catchUp: true,
  placeholder: true,
  priority: true,
  name: true,
  metadata: true,
  keepDone: true,
  keepDead: true,
  maxDeliveries: true,
  maxLosses: true,
  backoff: true,
  group: true,
};

export const sharedByFirings = "of a schedule's value, which all its firings would share";

/** Throws TrubaError BADVALUE. */
export function scheduleFields(given: ScheduleSettings): Partial<RequestOf<"schedule.create">> {
  const { at, every, backoff: _, keepDone: _done, keepDead: _dead, ...settings } = given;
  return {
    ...present(settings),
    ...profileFields(given),
    ...(at === undefined ? {} : { atMs: momentMs(at, "at") }),
    ...present({ everyMs: optionalMs(every, "every") }),
  };
}

/** Rejects with TrubaError BADVALUE. */
export async function schedulePayload<In>(
  values: Pick<ValueCodec<In, unknown>, "encode" | "constantText">,
  value: In,
): Promise<Uint8Array> {
  if (values.constantText === undefined) return values.encode(value);
  const json = jsonText(value, "the value of the schedule");
  return pooledBytes((await values.constantText(json, sharedByFirings)) ?? json);
}
