/**
 * A retry matches the calls that the code makes with their past by name. This file finds a match
 * that may be wrong, so that the run fails before a call acts with the outcome, the idempotency key
 * or the UUID of another. The node refuses the cases that it can see in the history.
 */
import { callOfKey, keyOfCall } from "../../../../protocol/workflow-history.ts";
import { callText } from "../calls/asks.ts";
import type { Call } from "../calls/call-tree.ts";
import type { Replay } from "../replay/replay.ts";
import { fitsKeptEvent } from "./kept-events.ts";
import type { RetriedCalls } from "./retried-calls.ts";

/** The message of the run's error, if this new call may be mistaken for another. */
export function mixUpOf(call: Call, replay: Replay, retried: RetriedCalls): string | undefined {
  if (mayBeAnotherCall(call, replay, retried))
    return `a retry has matched ${call.type} "${call.name}" by its name, but the code now makes a second call of that name, so one may have got the other's outcome or key; go back with from after a dry run, or cancel the run, which undoes its finished steps; name such calls by their items`;
  if (getsAnotherUuid(call, replay, retried))
    return `after the retry, ctx.uuid() before ${callText(call)} gives another UUID than the first time; check whether a failed call has acted with its former UUID, deploy code that uses the step's key or makes the UUID inside the step, and retry the run`;
  return undefined;
}

function mayBeAnotherCall(call: Call, replay: Replay, retried: RetriedCalls): boolean {
  const { type, name, occurrence, key } = call;
  const { past } = retried;
  const isSecond = occurrence === 2 && hasOwnName(call);
  if (isSecond && wasMatchedByName(keyOfCall({ type, name, occurrence: 1 }), replay, retried))
    return true;
  // The node refuses `only` for such a call, unless it has no record.
  return past.isOnly && past.sharesName(key) && retried.hasOtherCause(call);
}

/** Whether the code has made this call after the retry, so that only its name has identified it. */
function wasMatchedByName(key: string, { calls }: Replay, retried: RetriedCalls): boolean {
  const { isOnly, byKey } = retried.past;
  const former = byKey.get(key);
  const call = calls.open.get(key);
  if (former?.kept === undefined)
    return isOnly && call !== undefined && retried.hasOtherCause(call);
  // A wait that was still open at the retry has neither an outcome nor a key for another call.
  const isWait = ["waitFor", "question"].includes(callOfKey(key).type);
  if (isWait && (former.endedAt ?? Infinity) > former.kept.place) return false;
  const cause = call?.cause ?? former.cause ?? -1;
  return retried.givenAt(cause) > former.kept.place && (isOnly || cause !== former.kept.cause);
}

/** After `only`, a call that is kept or in doubt must get the UUIDs that it had before. */
function getsAnotherUuid(call: Call, { order, values }: Replay, { past }: RetriedCalls): boolean {
  if (!past.isOnly || call.type === "item" || !values.hasUuidsAfter(call.cause)) return false;
  const former = past.byKey.get(call.key);
  const [kept] = order.keptOf(call.key);
  // A finished call that is repeated may get a new UUID, but not that of another call.
  const isTaken = call.cause < past.rewindPlace && values.wereUsedAfter(call.cause);
  // A call after a sleep may use a UUID from before it.
  const needsFormerUuid = hasOwnName(call)
    ? kept !== undefined || former?.isInDoubt === true || isTaken
    : call.type === "sleep" && kept !== undefined && fitsKeptEvent(call, order, kept);
  return needsFormerUuid && !values.areShared(former?.cause ?? call.cause, call.cause);
}

function hasOwnName({ type }: Call): boolean {
  return type !== "sleep" && type !== "scope" && type !== "undo";
}
