/** Reads of schedules. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { partitionOfSlot } from "../../placement/slots.ts";
import { parseInt64 } from "../../protocol/int64.ts";
import type { AnyRequest, RequestOf, ResponseOf, VerbOf } from "../../protocol/requests.ts";
import type { ScheduleInfo } from "../../protocol/schedule-verbs.ts";
import { errorOf } from "../outcome.ts";
import { checkRequest } from "../request-check.ts";
import { nextStep } from "./due-times.ts";
import { checkedName, scheduleSlot } from "./schedule-operation.ts";
import { type Schedule, finished, keyOf, unplanned } from "./schedule-row.ts";
import type { ScheduleTable } from "./schedule-table.ts";
import { noSchedule } from "./schedules.ts";

type ReadVerb = VerbOf<"schedule", "read">;
type ScheduleRead = Extract<AnyRequest, { verb: ReadVerb }>;

/** Throws TrubaError for a bad request. */
export function slotOfScheduleRead(asked: ScheduleRead): number | "all" {
  checkRequest(asked);
  return asked.verb === "schedule.list" ? "all" : scheduleSlot(checkedName(asked.request));
}

/** `tables`: of all partitions, in order. Throws TrubaError NOSCHEDULE, or for a bad request. */
export function readSchedules(
  asked: ScheduleRead,
  tables: readonly ScheduleTable[],
): ResponseOf<ReadVerb> {
  checkRequest(asked);
  if (asked.verb === "schedule.list") return { schedules: list(asked.request, tables) };
  const name = checkedName(asked.request);
  const table = must(tables[partitionOfSlot(scheduleSlot(name), tables.length)]);
  const found = table.get(keyOf(name));
  if (found === undefined) throw errorOf(noSchedule(keyOf(name)));
  return {
    ...infoOf(found),
    priority: must(parseInt64(found.priority)),
    ...present({ group: found.group }),
    placeholder: found.placeholder,
    payload: Buffer.from(found.payload),
  };
}

function list(
  request: RequestOf<"schedule.list">,
  tables: readonly ScheduleTable[],
): ScheduleInfo[] {
  const { queue = null, kind = null, after = "", count = 100 } = request;
  if (queue !== null && kind !== null)
    throw new TrubaError("BADVALUE", "a list takes at most one of queue and kind");
  const target = (queue ?? kind) === null ? "" : keyOf({ schedule: "", queue, kind }).toString();
  const found: { key: string; name: string; table: ScheduleTable }[] = [];
  for (const table of tables)
    table.eachKey((key) => {
      const name = key.slice(0, key.indexOf(" "));
      if (name > after && key.endsWith(target)) found.push({ key, name, table });
    });
  found.sort((a, b) => (a.key < b.key ? -1 : 1));
  // Targets may share a name. A page has all schedules of its last name, or `after` would skip
  // some.
  const last = found[count - 1]?.name;
  return found
    .filter(({ name }, index) => index < count || name === last)
    .map(({ key, table }) => infoOf(must(table.get(Buffer.from(key)))));
}

function infoOf(row: Schedule): ScheduleInfo {
  const { schedule, queue, kind, cron, timeZone, atMs, catchUp, lastAtMs, firings, error } = row;
  let next = row.paused ? finished : row.nextAtMs;
  // A read right after `create` may come before the leader's first step.
  if (next === unplanned) next = nextStep(row, row.sinceMs).nextAtMs;
  const state = row.paused ? "paused" : next === finished ? "done" : "active";
  const progress = { nextAtMs: Math.max(next, 0), lastAtMs, firings, error };
  return { schedule, queue, kind, state, cron, timeZone, atMs, catchUp, ...progress };
}
