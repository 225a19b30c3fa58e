/**
 * Converts a push to an inbox row, and a row to an operation. The SQL function `push` writes the
 * same format (postgres/inbox-schema.ts).
 *
 *     verb             target          payload
 *     queue.push4      QUEUE           the task's payload
 *     queue.pushmany4  QUEUE           for each task: u32 bytes (little-endian), then the bytes
 *     session.new      session KIND    the first record, if any
 *     workflow.timed   workflow NAME   the input as JSON, if any
 *
 * The options are the other fields of the request, as JSON. The 64-bit priority is a string.
 * A node ignores an option that it does not know, but refuses an unknown verb. So a row with an
 * option that the previous release lacks needs a new verb.
 */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import { type Operation, levelOfOperation } from "../../machines/operation.ts";
import { detached } from "../../machines/owner.ts";
import { checkedStart } from "../../machines/workflows/workflow-operation.ts";
import { checked } from "../../protocol/verbs/request-check.ts";
import type { AnyRequest, RequestOf } from "../../protocol/verbs/requests.ts";
import { operationOf } from "../requests/request-operation.ts";
import { checkSharedSlots } from "../requests/shared-slots.ts";

/** The verb that a row gets for each request. Version 0.8.0 accepts every option only with these. */
const rowVerbs = {
  "queue.push": "queue.push4",
  "queue.pushmany": "queue.pushmany4",
  "session.new": "session.new",
  "workflow.start": "workflow.timed",
} as const;

type RequestVerb = keyof typeof rowVerbs;

/** The request of each verb that any release has stored in an inbox or a backup. */
const requestVerbs = new Map<string, RequestVerb>([
  ["queue.push", "queue.push"],
  ["queue.pushkey", "queue.push"],
  ["queue.push4", "queue.push"],
  ["queue.pushmany", "queue.pushmany"],
  ["queue.pushmany4", "queue.pushmany"],
  ["session.new", "session.new"],
  ["workflow.start", "workflow.start"],
  ["workflow.timed", "workflow.start"],
]);

const lengthBytes = 4;
/** A row bypasses admission, so it is checked against these. */
export interface LogFacts {
  readonly partitionsCount: number;
  /** The feature level. */
  readonly level: number;
}

/** Retries are grouped by target, so prefixes keep kinds and workflows distinct from queues. */
const kindPrefix = "session ";
const workflowPrefix = "workflow ";

/** Throws TrubaError for a bad request, as the same request without a transaction would. */
export function inboxPushOf(asked: AnyRequest, id: string, log: LogFacts): InboxPush {
  operationFor(asked, id, log);
  const row = (verb: RequestVerb, target: string, options: object, payload?: Uint8Array) => ({
    id,
    verb: rowVerbs[verb],
    target,
    options: JSON.stringify(options, (name, value: unknown) =>
      name === "priority" ? String(value) : value,
    ),
    payload: payload && asBuffer(payload),
  });
  if (asked.verb === "queue.push") {
    const { queue, payload, ...options } = asked.request;
    return row(asked.verb, queue, options, payload);
  }
  if (asked.verb === "queue.pushmany") {
    const { queue, payloads, ...options } = asked.request;
    return row(asked.verb, queue, options, joined(payloads));
  }
  if (asked.verb === "workflow.start") {
    const { workflow, input, ...options } = asked.request;
    const payload = input === undefined ? input : Buffer.from(input);
    return row(asked.verb, workflowPrefix + workflow, options, payload);
  }
  if (asked.verb !== "session.new") throw unknownVerb(asked.verb);
  const { kind, data, ...options } = asked.request;
  return row(asked.verb, kindPrefix + kind, options, data);
}

/**
 * Validates the row again, because any role with INSERT rights can write one. Throws TrubaError.
 */
export function operationOfPush(push: InboxPush, log: LogFacts): Operation {
  try {
    return operationFor(requestOf(push), push.id, log);
  } catch (cause) {
    if (cause instanceof TrubaError) throw cause;
    throw new TrubaError("BADVALUE", `the row is malformed: ${errorText(cause)}`, { cause });
  }
}

/** The run that a valid row starts in a group, unless that group is the run's tag. */
export function ownGroupStartOf(
  push: InboxPush,
): Record<"workflow" | "id" | "group", string> | undefined {
  if (requestVerbs.get(push.verb) !== "workflow.start") return undefined;
  try {
    const request = requestOf(push).request as RequestOf<"workflow.start">;
    const { workflow, id, group } = checkedStart(request, "");
    return id === undefined || group === undefined ? undefined : { workflow, id, group };
  } catch {
    // A malformed row starts no run.
    return undefined;
  }
}

/** Describes the key or dedup id whose task the push replaces, if it asks for that. */
export function replacedName({ options }: Pick<InboxPush, "options">): string | undefined {
  const { key, ifExists, dedup, dedupReplace } = Object(
    JSON.parse(options),
  ) as RequestOf<"queue.push">;
  if (ifExists === "replace") return `key ${JSON.stringify(key)}`;
  return dedupReplace === true ? `dedup id ${JSON.stringify(dedup)}` : undefined;
}

/** A default tag comes from the id, so that every node picks the same partition. */
function operationFor(asked: AnyRequest, id: string, log: LogFacts): Operation {
  const operation = operationOf(asked, { owner: detached, tag: id.slice(0, 8) });
  checkSharedSlots(asked, log.partitionsCount);
  if (levelOfOperation(operation) <= log.level) return operation;
  const text = `with tx, this ${asked.verb} needs the upgrade to be finished; upgrade all instances, and then run "truba upgrade finish"`;
  throw new TrubaError("NOTSUPPORTED", text);
}

function requestOf({ verb: stored, target, options, payload }: InboxPush): AnyRequest {
  const verb = requestVerbs.get(stored);
  if (verb === undefined) throw unknownVerb(stored);
  const given: object = JSON.parse(options, (name, value: unknown) =>
    name === "priority" ? BigInt(String(value)) : value,
  ) as object;
  if (verb === "session.new") {
    const kind = target.replace(kindPrefix, "");
    return { verb, request: { afterMs: 0, ...given, kind, ...(payload && { data: payload }) } };
  }
  if (verb === "workflow.start") {
    const workflow = target.replace(workflowPrefix, "");
    return { verb, request: { ...given, workflow, ...(payload && { input: payload.toString() }) } };
  }
  if (payload === undefined) throw new Error("it has no payload");
  return checked<Extract<AnyRequest, { verb: typeof verb }>>(
    verb === "queue.push"
      ? { verb, request: { ...given, queue: target, payload } }
      : { verb, request: { ...given, queue: target, payloads: split(payload) } },
  );
}

function joined(payloads: readonly Uint8Array[]): Buffer {
  const bytes = payloads.reduce((sum, { length }) => sum + lengthBytes + length, 0);
  const all = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const payload of payloads) {
    all.set(payload, all.writeUInt32LE(payload.length, at));
    at += lengthBytes + payload.length;
  }
  return all;
}

function split(all: Buffer): Buffer[] {
  const payloads: Buffer[] = [];
  for (let at = 0; at < all.length;) {
    const start = at + lengthBytes;
    at = start + all.readUInt32LE(at);
    if (at > all.length) throw new Error("a payload is cut short");
    payloads.push(all.subarray(start, at));
  }
  return payloads;
}

function unknownVerb(verb: string): TrubaError {
  const text = `verb is ${shown(verb)}; the inbox accepts ${[...requestVerbs.keys()].join(", ")}`;
  return new TrubaError("NOTSUPPORTED", text);
}
