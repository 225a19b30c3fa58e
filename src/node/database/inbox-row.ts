/**
 * Converts a push to an inbox row, and a row to an operation. The SQL function `push` writes the
 * same format (postgres/inbox-schema.ts).
 *
 *     verb             target          payload
 *     queue.push       QUEUE           the task's payload
 *     queue.pushkey    QUEUE           the same, for a task with a key
 *     queue.pushmany   QUEUE           for each task: u32 bytes (little-endian), then the bytes
 *     queue.push4      QUEUE           as queue.push, with any option of feature level 4
 *     queue.pushmany4  QUEUE           as queue.pushmany, likewise
 *     session.new      session KIND    the first record, if any
 *     workflow.start   workflow NAME   the input as JSON, if any
 *     workflow.timed   workflow NAME   the same, for a run with a delay, timeout or group
 *
 * The options are the other fields of the request, as JSON. The 64-bit priority is a string.
 * Version 0.5.0 would ignore newer options, but refuses a row whose verb it does not know.
 */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { featureLevels } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import type { Operation } from "../../machines/operation.ts";
import { detached } from "../../machines/owner.ts";
import { isTimed } from "../../machines/workflows/workflow-bodies.ts";
import { type PushFields, hasDedupRule, hasProfile, isLongKey } from "../../protocol/push-rules.ts";
import { checked } from "../../protocol/verbs/request-check.ts";
import type { AnyRequest, RequestOf } from "../../protocol/verbs/requests.ts";
import { operationOf } from "../requests/request-operation.ts";

const keyedVerb = "queue.pushkey";
const timedVerb = "workflow.timed";
const level4Verbs = { "queue.push": "queue.push4", "queue.pushmany": "queue.pushmany4" } as const;
const level4Options = {
  name: `a task's name, metadata, maxDeliveries, backoff or keep rules, a dedup rule, or a key or dedup id of more than ${limits.shortKeyMaxBytes} bytes,`,
  level: featureLevels.taskProfiles,
};
/** The options that need a newer verb. */
const newerOptions = new Map<string, { name: string; level: number }>([
  [keyedVerb, { name: "key", level: featureLevels.taskKeys }],
  [timedVerb, { name: "a run's delay, timeout or group", level: featureLevels.timedRuns }],
  ...Object.values(level4Verbs).map((verb) => [verb, level4Options] as const),
]);
const lengthBytes = 4;
/** Retries are grouped by target, so prefixes keep kinds and workflows distinct from queues. */
const kindPrefix = "session ";
const workflowPrefix = "workflow ";

/** Throws TrubaError for a bad request, as the same request without a transaction would. */
export function inboxPushOf(asked: AnyRequest, id: string): InboxPush {
  operationFor(asked, id);
  const row = (target: string, options: object, payload: Uint8Array | undefined): InboxPush => ({
    id,
    verb: asked.verb,
    target,
    options: JSON.stringify(options, (name, value: unknown) =>
      name === "priority" ? String(value) : value,
    ),
    payload: payload && asBuffer(payload),
  });
  if (asked.verb === "queue.push") {
    const { queue, payload, ...options } = asked.request;
    const push = row(queue, options, payload);
    if (needsLevel4(options)) return { ...push, verb: level4Verbs[asked.verb] };
    return options.key === undefined ? push : { ...push, verb: keyedVerb };
  }
  if (asked.verb === "queue.pushmany") {
    const { queue, payloads, ...options } = asked.request;
    const push = row(queue, options, joined(payloads));
    return needsLevel4(options) ? { ...push, verb: level4Verbs[asked.verb] } : push;
  }
  if (asked.verb === "workflow.start") {
    const { workflow, input, ...options } = asked.request;
    const start = row(
      workflowPrefix + workflow,
      options,
      input === undefined ? input : Buffer.from(input),
    );
    return isTimed(options) || options.group !== undefined ? { ...start, verb: timedVerb } : start;
  }
  if (asked.verb !== "session.new") throw unknownVerb(asked.verb);
  const { kind, data, ...options } = asked.request;
  return row(kindPrefix + kind, options, data);
}

/**
 * Validates the row again, because any role with INSERT rights can write one. Throws TrubaError.
 */
export function operationOfPush(push: InboxPush): Operation {
  try {
    return operationFor(requestOf(push), push.id);
  } catch (cause) {
    if (cause instanceof TrubaError) throw cause;
    throw new TrubaError("BADVALUE", `the row is malformed: ${errorText(cause)}`, { cause });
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

export function neededLevel({ verb }: InboxPush): number {
  return newerOptions.get(verb)?.level ?? featureLevels.inbox;
}

/** Throws TrubaError NOTSUPPORTED if the push may not enter a log at this feature level. */
export function checkPushLevel(push: InboxPush, level: number): void {
  const feature = newerOptions.get(push.verb)?.name ?? "tx";
  const needed = neededLevel(push);
  if (level >= needed) return;
  const text = `${feature} needs feature level ${needed}, but the cluster is at level ${level}; upgrade all instances, then run "truba upgrade finish"`;
  throw new TrubaError("NOTSUPPORTED", text);
}

/** A default tag comes from the id, so that every node picks the same partition. */
function operationFor(asked: AnyRequest, id: string): Operation {
  return operationOf(asked, { owner: detached, tag: id.slice(0, 8) });
}

function requestOf({ verb, target, options, payload }: InboxPush): AnyRequest {
  const given: object = JSON.parse(options, (name, value: unknown) =>
    name === "priority" ? BigInt(String(value)) : value,
  ) as object;
  if (verb === "session.new") {
    const kind = target.replace(kindPrefix, "");
    return { verb, request: { afterMs: 0, ...given, kind, ...(payload && { data: payload }) } };
  }
  if (verb === "workflow.start" || verb === timedVerb) {
    if (verb !== timedVerb && (isTimed(given) || "group" in given))
      throw new Error(`a delay, timeout or group needs the verb ${timedVerb}`);
    const workflow = target.replace(workflowPrefix, "");
    return {
      verb: "workflow.start",
      request: { ...given, workflow, ...(payload && { input: payload.toString() }) },
    };
  }
  const plain = verb.startsWith("queue.pushmany") ? "queue.pushmany" : "queue.push";
  const newest = level4Verbs[plain];
  if (verb !== plain && verb !== keyedVerb && verb !== newest) throw unknownVerb(verb);
  if (payload === undefined) throw new Error("it has no payload");
  if ("key" in given && verb === plain) throw new Error(`a key needs the verb ${keyedVerb}`);
  const asked = checked<Extract<AnyRequest, { verb: typeof plain }>>(
    plain === "queue.push"
      ? { verb: plain, request: { ...given, queue: target, payload } }
      : { verb: plain, request: { ...given, queue: target, payloads: split(payload) } },
  );
  if (verb === newest || !needsLevel4(asked.request)) return asked;
  throw new Error(`${level4Options.name} needs the verb ${newest}`);
}

function needsLevel4(options: PushFields): boolean {
  return (
    hasProfile(options) ||
    hasDedupRule(options) ||
    isLongKey(options.key) ||
    isLongKey(options.dedup)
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
  const text = `verb is ${shown(verb)}; the inbox accepts queue.push, queue.pushkey, queue.pushmany, queue.push4, queue.pushmany4, session.new, workflow.start and workflow.timed`;
  return new TrubaError("NOTSUPPORTED", text);
}
