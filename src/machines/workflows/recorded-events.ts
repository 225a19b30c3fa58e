/** Reads a history during apply. Any client may write a turn, so a record may hold anything. */
import { limits } from "../../base/limits.ts";
import { parseJson } from "../../patch/json-text.ts";
import {
  type CallName,
  type HistoryEvent,
  callOfKey,
  callTypes,
  decodeHistory,
  isNote,
  keyOfCall,
  labelOfCall,
} from "../../protocol/workflow-history.ts";

/** `undefined` unless all records are well formed. */
export function recordedEvents(
  records: readonly Buffer[],
  isForGraph: boolean,
): readonly HistoryEvent[] | undefined {
  try {
    // Replicas of version 0.6.0 cannot read compact events.
    if (!isForGraph && records.some((record) => /^\s*\[/.test(String(record)))) return undefined;
    const { events } = decodeHistory(records);
    // The parser limits the depth, so that a signal's value can be encoded on every replica.
    for (const [place, event] of events.entries())
      if ("signal" in event) parseJson(String(records[place + 1]), "a record");
    return events.every(isWellFormed) && events.every(isForGraph ? fitsGraph : isOfLevel3)
      ? events
      : undefined;
  } catch {
    return undefined;
  }
}

/** `step:charge#2` */
export function qualifiedLabel(call: CallName): string {
  return `${call.type}:${labelOfCall(call)}`;
}

/** The keys of the calls that an event is about. */
export function keysIn(event: HistoryEvent): readonly string[] {
  if ("type" in event) return [keyOfCall(event)];
  if (event.event === "started") return [event.call];
  return event.event === "stop" ? event.dropped : [];
}

/** Checks the fields that every planner reads. May throw instead of returning false. */
function isWellFormed(event: HistoryEvent): boolean {
  if (event.event === "rewind")
    return !("type" in event) && [event.place, ...event.skips].every(Number.isInteger);
  if (!("type" in event))
    return (
      Array.isArray(keysIn(event)) &&
      keysIn(event).every(
        (key) => typeof key === "string" && callTypes.includes(callOfKey(key).type),
      )
    );
  const { type, name, occurrence, atMs } = event;
  const { child, task } = event.event === "begun" ? event : {};
  const names: unknown[] = "signal" in event ? [event.signal] : [];
  if (child !== undefined) names.push(child.workflow, child.id);
  if (task !== undefined) names.push(task.queue, task.call);
  return (
    callTypes.includes(type) &&
    typeof name === "string" &&
    [occurrence, atMs].every(Number.isFinite) &&
    names.every(
      (each) => typeof each === "string" && Buffer.byteLength(each) <= limits.receiptMaxBytes,
    )
  );
}

/** Replicas of version 0.6.0 cannot read later notes, and all replicas must agree. */
function isOfLevel3(event: HistoryEvent): boolean {
  if (keysIn(event).some((key) => /^(item|question|answer) /.test(key))) return false;
  return !isNote(event) || ["values", "started", "stop"].includes(event.event);
}

/** Checks the further fields that `call-graph.ts` reads. May throw instead of returning false. */
function fitsGraph(event: HistoryEvent, place: number): boolean {
  const arePlaces = (list: readonly number[]): boolean =>
    list.every((at) => Number.isInteger(at) && at >= 0 && at < place);
  if ("type" in event)
    return (
      ["begun", "attempt", "ignored", "timeout", "error", "done"].includes(event.event) &&
      (event.cause === undefined || Number.isInteger(event.cause)) &&
      (event.event !== "error" || typeof event.error.message === "string")
    );
  if (event.event === "failed") return arePlaces(event.skips);
  if (event.event === "rewind" || event.event === "renew")
    return (
      [...event.renews, ...(event.lostUndos ?? [])].every((key) => typeof key === "string") &&
      (event.event === "renew" || (arePlaces(event.skips) && arePlaces(event.keeps ?? [])))
    );
  if (event.event !== "reuse") return true;
  return (
    arePlaces(event.places) && event.places.every((_, at) => Number.isInteger(event.causes[at]))
  );
}
