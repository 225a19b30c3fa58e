/** Schedule reads: `schedule.get` and `schedule.list`. */
import { must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { profileIn } from "../../protocol/push-rules.ts";
import { parseInt64 } from "../../protocol/int64.ts";
import { oneOfText } from "../../protocol/matched-texts.ts";
import type { AnyRequest, RequestOf, ResponseOf, VerbOf } from "../../protocol/verbs/requests.ts";
import type { ScheduleInfo } from "../../protocol/results/schedule-results.ts";
import { errorOf } from "../outcome.ts";
import { nextStep } from "./due-times.ts";
import { checkedName, targetsCount } from "./schedule-operation.ts";
import { type Schedule, finished, keyOf, unplanned } from "./schedule-row.ts";
import { type ScheduleMachine, noSchedule } from "./schedules.ts";

type ReadVerb = VerbOf<"schedule", "read">;
type ScheduleRead = Extract<AnyRequest, { verb: ReadVerb }>;

/** Throws TrubaError NOSCHEDULE, or for a bad request. */
export function readSchedules(asked: ScheduleRead, machine: ScheduleMachine): ResponseOf<ReadVerb> {
  if (asked.verb === "schedule.list") return { schedules: list(asked.request, machine) };
  const name = checkedName(asked.request);
  const found = machine.table.get(keyOf(name));
  if (found === undefined) throw errorOf(noSchedule(keyOf(name)));
  return {
    ...infoOf(found, machine),
    priority: must(parseInt64(found.priority)),
    ...present({ group: found.group }),
    placeholder: found.placeholder,
    payload: Buffer.from(found.payload),
    ...profileIn(found),
    ...present({
      fixedTimes: found.fixedTimes,
      aligned: found.aligned,
      initialTask: found.initialTask,
    }),
  };
}

/** Merges the pages of all partitions into one page of `schedule.list`. */
export function mergeSchedules(
  request: RequestOf<"schedule.list">,
  schedules: readonly ScheduleInfo[],
): ScheduleInfo[] {
  const byKey = new Map(schedules.map((info) => [keyOf(info).toString(), info]));
  return firstKeys([...byKey.keys()].sort(), request).map((key) => must(byKey.get(key)));
}

function list(request: RequestOf<"schedule.list">, machine: ScheduleMachine): ScheduleInfo[] {
  const { table } = machine;
  const { queue = null, kind = null, workflow } = request;
  if (targetsCount(request) > 1)
    throw new TrubaError(
      "BADVALUE",
      oneOfText("list", "takes at most", ["queue", "kind", "workflow"]),
    );
  const name = { schedule: "", queue, kind, ...present({ workflow }) };
  const target = targetsCount(request) === 0 ? "" : keyOf(name).toString();
  const keys = target === "" ? table.keys : table.keys.filter((key) => key.endsWith(target));
  return firstKeys(keys, request).map((key) => infoOf(must(table.get(Buffer.from(key))), machine));
}

/**
 * Returns one page of keys. Schedules with different targets may share a name. The page includes
 * all schedules with its last name, because paging by `after` would otherwise skip some.
 */
function firstKeys(
  sorted: readonly string[],
  { after = "", count = 100 }: RequestOf<"schedule.list">,
): string[] {
  const upTo = (name: string): number => prefixLength(sorted, (key) => nameIn(key) <= name);
  const start = upTo(after);
  const last = sorted[start + count - 1];
  return sorted.slice(start, last === undefined ? undefined : upTo(nameIn(last)));
}

function nameIn(key: string): string {
  return key.slice(0, key.indexOf(" "));
}

function infoOf(row: Schedule, machine: ScheduleMachine): ScheduleInfo {
  const { schedule, queue, kind, cron, timeZone, atMs, catchUp, lastAtMs, firings, error } = row;
  let next = row.paused ? finished : row.nextAtMs;
  // A read right after `create` may arrive before the leader has planned the first step.
  if (next === unplanned) next = nextStep(row, row.sinceMs).nextAtMs;
  const state = row.paused ? "paused" : next === finished ? "done" : "active";
  const progress = { nextAtMs: Math.max(next, 0), lastAtMs, firings, error };
  const name = { schedule, queue, kind, ...present({ workflow: row.workflow }) };
  const { everyMs, overlap, skipped = 0, lastSkippedAtMs } = row;
  const skips = overlap && {
    overlap,
    skipped,
    lastSkippedAtMs,
    unfinished: machine.unfinishedOf(row),
  };
  const optional = present({ everyMs, ...skips });
  return { ...name, state, cron, timeZone, atMs, catchUp, ...progress, ...optional };
}
