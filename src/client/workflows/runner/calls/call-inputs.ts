/**
 * Encodes the input of a child, task or atomic group when the code makes the call, since the code
 * may change the object afterwards. An invalid input is reported only when the call starts.
 */
import { isBytes } from "../../../../base/realm.ts";
import type { AnyRequest, RequestOf } from "../../../../protocol/verbs/requests.ts";
import { type HistoryEvent, keyOfCall } from "../../../../protocol/workflow-history.ts";
import { Group } from "../../../group.ts";
import type { SessionKeeper } from "../../../sessions/session-keeper.ts";
import type { Ask, AtomicAsk, ChildAsk, TaskAsk } from "./asks.ts";
import { startRequest } from "../../definition.ts";

export type InputAsk = ChildAsk | TaskAsk | AtomicAsk;

export function hasInput<Call extends Pick<Ask, "type">>(
  call: Call,
): call is Call & Pick<InputAsk, "type"> {
  return call.type === "child" || call.type === "task" || call.type === "atomic";
}

/** The keys of the calls whose inputs a replay no longer needs. By default all events apply. */
export function callsWithSentInput(
  events: readonly HistoryEvent[],
  applied: ReadonlyMap<number, number> | undefined,
  hasRewind = events.some(({ event }) => event === "rewind"),
): Set<string> {
  const keys = new Set<string>();
  for (const [place, event] of events.entries()) {
    if (!("type" in event) || !hasInput(event) || applied?.has(place) === false) continue;
    // A child that a retry with `from` replaces is started a second time.
    const mayStartAgain = hasRewind && event.type === "child" && event.event === "begun";
    if (event.event === "attempt" || mayStartAgain) keys.delete(keyOfCall(event));
    else keys.add(keyOfCall(event));
  }
  return keys;
}

export function encodeInput(call: InputAsk, keeper: SessionKeeper): void {
  if (call.type === "child") startOfChild(call).catch(ignore);
  else if (call.type === "task") payloadOfTask(call).catch(ignore);
  else requestsOfAtomic(call, keeper).catch(ignore);
}

/** The request lacks the child's id. */
export function startOfChild(call: ChildAsk): Promise<RequestOf<"workflow.start">> {
  return (call.encoded ??= startRequest(call.definition, call.input, {}));
}

export function payloadOfTask(call: TaskAsk): Promise<Uint8Array> {
  return (call.encoded ??= encodePayload(call));
}

export function requestsOfAtomic(call: AtomicAsk, keeper: SessionKeeper): Promise<AnyRequest[]> {
  return (call.encoded ??= recordAtomic(call, keeper));
}

async function encodePayload({ definition, value }: TaskAsk): Promise<Uint8Array> {
  const payload = definition.values.encode(value);
  return payload === value && isBytes(payload) ? new Uint8Array(payload) : payload;
}

async function recordAtomic({ record }: AtomicAsk, keeper: SessionKeeper): Promise<AnyRequest[]> {
  const group = new Group(keeper);
  Group.record(group, record);
  return Group.requestsOf(group);
}

function ignore(): void {}
