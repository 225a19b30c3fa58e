/** The attributes of spans, by OpenTelemetry's semantic conventions for messaging. */
import { TrubaError } from "../base/errors.ts";
import { isError } from "../base/realm.ts";
import type { AnyRequest, Verb } from "../protocol/verbs/requests.ts";

export interface SpanFacts {
  readonly operation: string;
  /** Absent if none of the conventions' types applies, as for a step. */
  readonly type?: "send" | "process" | "settle" | undefined;
  /** The queue, the kind, the workflow or the step. */
  readonly destination?: string | undefined;
  /** The task, the session or the run. */
  readonly id?: string | number | undefined;
  /** The number of messages, if the operation is a batch. */
  readonly count?: number | undefined;
  readonly taskName?: string | undefined;
  readonly attempt?: number;
}

const operationTypes: Partial<Record<Verb, SpanFacts["type"]>> = {
  "queue.push": "send",
  "queue.pushmany": "send",
  "session.new": "send",
  "session.signal": "send",
  "workflow.start": "send",
  "workflow.signal": "send",
  "workflow.ask": "send",
  "session.store": "settle",
  "session.delete": "settle",
};

export function attributesOf(facts: SpanFacts): object {
  return {
    "messaging.system": "truba",
    "messaging.operation.name": facts.operation,
    "messaging.operation.type": facts.type,
    "messaging.destination.name": facts.destination,
    "messaging.message.id": facts.id?.toString(),
    "messaging.batch.message_count": facts.count,
    "truba.task.name": facts.taskName,
    "truba.attempt": facts.attempt,
  };
}

export function factsOf(verb: Verb, request: object): SpanFacts {
  const {
    queue,
    kind,
    workflow,
    session,
    id,
    name,
    next = "hold",
  } = request as Partial<Record<string, string>>;
  return {
    operation: verb.slice(verb.indexOf(".") + 1),
    type: verb === "session.turn" && next !== "hold" ? "settle" : operationTypes[verb],
    destination: queue ?? kind ?? workflow,
    id: session ?? id,
    count: (request as { payloads?: readonly unknown[] }).payloads?.length,
    taskName: queue === undefined ? undefined : name,
  };
}

/** A group that sends messages is a batch, with the attributes that all of them share. */
export function factsOfGroup(operation: string, requests: readonly AnyRequest[]): SpanFacts {
  const sent = requests
    .map(({ verb, request }) => factsOf(verb, request))
    .filter(({ type }) => type === "send");
  const [first] = sent;
  if (first === undefined) return { operation };
  const shared = (fact: "destination" | "taskName"): string | undefined =>
    sent.every((each) => each[fact] === first[fact]) ? first[fact] : undefined;
  return {
    operation,
    type: "send",
    count: sent.reduce((sum, { count = 1 }) => sum + count, 0),
    destination: shared("destination"),
    taskName: shared("taskName"),
  };
}

/** The attribute that names the one task, session or run of a response. */
export function createdAttributes(response: object): object {
  const { task, session, id } = response as { task?: number; session?: string; id?: string };
  return { "messaging.message.id": (task ?? session ?? id)?.toString() };
}

export function errorAttributes(error: unknown): object {
  return { "error.type": errorTypeOf(error) };
}

function errorTypeOf(error: unknown): string {
  if (error instanceof TrubaError) return error.code;
  if (!isError(error)) return "_OTHER";
  // A subclass that sets no name inherits "Error".
  return (error.name === "Error" && error.constructor.name) || error.name;
}
