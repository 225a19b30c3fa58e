/** Turns a line into the requests that create its item, and checks them as a node would. */
import type { Json } from "../../../base/json.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { suggestion } from "../../../base/suggestion.ts";
import { detached } from "../../../machines/owner.ts";
import { checkedRules } from "../../../machines/queues/queue-settings-check.ts";
import type { QueueRules } from "../../../machines/queues/rows/queue-rules.ts";
import { recordKey } from "../../../machines/records/record-request.ts";
import { parseSessionId } from "../../../machines/sessions/session-id.ts";
import { operationOf } from "../../../node/requests/request-operation.ts";
import { parseJson } from "../../../patch/json-text.ts";
import { checkedCount, tooLarge } from "../../../protocol/checked-count.ts";
import { checkDocumentName } from "../../../protocol/text-formats.ts";
import { peekedTask } from "../../../protocol/verbs/queue-fields.ts";
import type { AnyRequest, RequestOf, Verb } from "../../../protocol/verbs/requests.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import { isObject } from "../../../state/checked-json.ts";
import { type AnyLine, type Line, badLine, bytesIn, exportFormat } from "./export-format.ts";

export type Item =
  | { type: "queue"; create: RequestOf<"queue.create">; rules: QueueRules; isPaused: boolean }
  | TaskItem
  | { type: "schedule"; create: RequestOf<"schedule.create">; isPaused: boolean }
  | { type: "record"; key: Buffer; value: Buffer; expiresAtMs: number }
  | { type: "document"; document: string; value: Json }
  | { type: "kind"; create: RequestOf<"session.createkind">; isClosed: boolean }
  | SessionItem
  | { type: "workflow"; define: RequestOf<"workflow.define"> }
  | { type: "export"; isEnd: boolean }
  | { type: "skipped"; reason: "run" | "damaged" | "expired" };

export interface TaskItem {
  readonly type: "task";
  readonly push: RequestOf<"queue.push">;
  readonly end: "dead" | "done" | undefined;
  readonly inDeadLetter: boolean;
  readonly awaitsOnDead: boolean;
  readonly reason: string | undefined;
  readonly result: Buffer | undefined;
}

export interface SessionItem {
  readonly type: "session";
  readonly open: RequestOf<"session.new">;
  readonly records: readonly Buffer[];
  readonly end: Pick<RequestOf<"session.turn">, "next" | "afterMs" | "reason">;
}

const fieldsOfList = (list: { facts: { item?: { members?: object } } }) => list.facts.item?.members;

/** A misspelt field must not pass for one that an import does not restore. */
const knownFields = {
  queue: verbs["queue.stats"].response,
  task: { ...peekedTask.facts.members, queue: true, inDeadLetter: true },
  schedule: verbs["schedule.get"].response,
  record: { key: true, value: true, expiresAtMs: true },
  document: { document: true, value: true },
  kind: fieldsOfList(verbs["session.kinds"].response.kinds),
  session: verbs["session.get"].response,
  workflow: fieldsOfList(verbs["workflow.definitions"].response.workflows),
};

/** Throws TrubaError. */
export function itemOf(line: AnyLine, nowMs: number): Item {
  if (line.type === "export") {
    if (line["format"] === exportFormat) return { type: line.type, isEnd: line["at"] === "end" };
    throw badLine(`format is ${shown(line["format"])}; this version reads format ${exportFormat}`);
  }
  const { type } = line;
  if (type === "run") return { type: "skipped", reason: "run" };
  if (line["damaged"] !== undefined) return { type: "skipped", reason: "damaged" };
  const known = knownFields[type] ?? {};
  for (const name in line)
    if (name !== "type" && !Object.hasOwn(known, name))
      throw badLine(`a ${type} has no field ${shown(name)}${suggestion(name, Object.keys(known))}`);
  switch (type) {
    case "queue": {
      const create = requestOf("queue.create", line);
      return { type, create, rules: checkedRules(create), isPaused: line["paused"] === true };
    }
    case "task":
      return taskOf(line, nowMs);
    case "schedule":
      return scheduleOf(line, nowMs);
    case "record":
      return recordOf(line, nowMs);
    case "document": {
      const { document } = line;
      if (typeof document !== "string")
        throw badLine(`document is ${shown(document)}; it must be text`);
      checkDocumentName(document);
      return { type, document, value: parseJson(String(bytesIn(line["value"], "value")), "value") };
    }
    case "kind": {
      const create = requestOf("session.createkind", line, { alter: true });
      return { type, create, isClosed: line["closed"] === true };
    }
    case "session":
      return sessionOf(line, nowMs);
    case "workflow":
      return { type, define: requestOf("workflow.define", line, { alter: true }) };
    default:
      return type satisfies never;
  }
}

function taskOf(line: Line, nowMs: number): Item {
  const state = stateOf(line, ["waiting", "delayed", "leased", "dead", "done"]);
  const end = state === "dead" || state === "done" ? state : undefined;
  const atMs = state === "delayed" ? timeOf(line, "dueAtMs") : 0;
  const expiresAtMs = (end === undefined && timeOf(line, "expiresAtMs")) || Infinity;
  if (expiresAtMs <= Math.max(nowMs, atMs)) return { type: "skipped", reason: "expired" };
  const push = requestOf("queue.push", line, {
    payload: bytesIn(line["payload"], "payload"),
    atMs: atMs || undefined,
    expiryMs: expiresAtMs < Infinity ? expiresAtMs - nowMs : undefined,
    // It was to replace the leased task with its key.
    ifExists: line["waitsFor"] === undefined ? undefined : "replace",
  });
  const failure: unknown = Array.isArray(line["failures"]) ? line["failures"].at(-1) : undefined;
  const reason = isObject(failure) ? textOrNone(failure["reason"]) : undefined;
  const result = line["result"] === undefined ? undefined : valueOf(line, "result");
  const [inDeadLetter, awaitsOnDead] = [
    line["inDeadLetter"] === true,
    line["awaitsOnDead"] === true,
  ];
  return { type: "task", push, end, inDeadLetter, awaitsOnDead, reason, result };
}

function scheduleOf(line: Line, nowMs: number): Item {
  const state = stateOf(line, ["active", "paused", "done"]);
  const payload = line["payload"] === undefined ? undefined : bytesIn(line["payload"], "payload");
  // A schedule shows its defaults, but only some of its forms accept them.
  const priority = line["priority"] === 0 ? undefined : line["priority"];
  const create = requestOf("schedule.create", line, { payload, priority });
  // Either would fire at its creation.
  if (state === "done" || (state === "paused" && (create.atMs ?? Infinity) <= nowMs))
    return { type: "skipped", reason: "expired" };
  return { type: "schedule", create, isPaused: state === "paused" };
}

function recordOf(line: Line, nowMs: number): Item {
  const key =
    typeof line["key"] === "string" ? Buffer.from(line["key"]) : bytesIn(line["key"], "key");
  recordKey(key);
  const [value, expiresAtMs] = [valueOf(line, "value"), timeOf(line, "expiresAtMs")];
  if (expiresAtMs !== 0 && expiresAtMs <= nowMs) return { type: "skipped", reason: "expired" };
  return { type: "record", key, value, expiresAtMs };
}

function sessionOf(line: Line, nowMs: number): Item {
  const state = stateOf(line, ["active", "stored", "dead"]);
  const { session, records: own = [], signals = [] } = line;
  if (!Array.isArray(own) || !Array.isArray(signals))
    throw badLine("records and signals must be lists");
  const tag = typeof session === "string" ? parseSessionId(session).tag.toString() : undefined;
  const open = requestOf("session.new", line, { tag, detached: true });
  // The signals of an active session become its records when its delivery ends.
  const signalled = signals.map((signal: unknown) => isObject(signal) && signal["record"]);
  const records = [...(own as unknown[]), ...signalled].map((record) =>
    valueOf({ type: "session", record }, "record"),
  );
  const afterMs = state === "stored" ? timeOf(line, "dueAtMs") - nowMs : 0;
  const end: SessionItem["end"] =
    state === "dead"
      ? { next: "dead", reason: textOrNone(line["lastError"]) ?? "it was dead in the export" }
      : { next: "sleep", afterMs: Math.min(Math.max(0, afterMs), limits.delayMaxMs) };
  return { type: "session", open, records, end };
}

/** Takes the fields of the verb from `changes`, or else from the line. */
function requestOf<V extends Verb>(
  verb: V,
  line: Line,
  changes: Readonly<Record<string, unknown>> = {},
): RequestOf<V> {
  const request: Record<string, unknown> = {};
  for (const { name, type } of verbs[verb].fields) {
    const value = name in changes ? changes[name] : line[name];
    const isLong = type === "int64" && typeof value === "string" && /^-?\d+$/.test(value);
    if (value !== undefined && value !== null) request[name] = isLong ? BigInt(value) : value;
  }
  operationOf({ verb, request } as AnyRequest, { owner: detached, tag: "import" });
  return request;
}

function stateOf<const State extends string>(line: Line, states: readonly State[]): State {
  const state = states.find((each) => each === (line["state"] ?? states[0]));
  if (state !== undefined) return state;
  throw badLine(`state is ${shown(line["state"])}; it must be one of ${states.join(", ")}`);
}

/** 0 if the line has none. */
function timeOf(line: Line, name: string): number {
  return checkedCount(name, line[name] ?? 0, 0, Number.MAX_SAFE_INTEGER);
}

function valueOf(line: Line, name: string): Buffer {
  const bytes = bytesIn(line[name], name);
  if (bytes.length > limits.valueMaxBytes) throw tooLarge(name, bytes.length);
  return bytes;
}

function textOrNone(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}
