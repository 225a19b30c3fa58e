/**
 * Formats replies for people: Warehouse's wording for records, name-value pairs for one item, and a
 * table for several. Payloads are shown as text if they are valid UTF-8, otherwise in hexadecimal.
 * Numbers are shown as they must be typed.
 */
import { isUtf8 } from "node:buffer";
import { durationText } from "../../base/time/duration.ts";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { QueueHealth, TaskFailure } from "../../protocol/results/queue-results.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { DryRun } from "../../protocol/retry-preview.ts";
import { runStates } from "../../protocol/verbs/workflow-fields.ts";
import { heartbeatText, placeText } from "../commands/node-commands.ts";
import { cellText, momentText, pairsText, tableText, type Column } from "../output.ts";
import { failureText } from "./failure-text.ts";
import { healthPairs } from "./health-pairs.ts";
import { fieldsOf, type ReplyFields } from "./reply-fields.ts";
import { dryRunText } from "./retry-text.ts";
import { itemListText } from "./map-text.ts";
import {
  itemText,
  replDialect,
  truncateCell,
  runAnswerText,
  runDetailsText,
  runEventsText,
  runListText,
  runResultText,
} from "./run-text.ts";
import { type TypedRequest, runOf } from "./typed-line.ts";

export interface PrintedAnswer {
  /** The output without its final line break. A Buffer if it must reach a pipe unchanged. */
  readonly text: string | Buffer;
  /** A missing record also counts as success. */
  readonly succeeded: boolean;
}

export interface Screen {
  /** On a terminal, control characters are escaped. */
  readonly isTerminal: boolean;
  readonly hasColors: boolean;
  /** Tables omit empty columns and truncate long cells, and durations look like `1m30s`. */
  readonly isCompact?: boolean;
}

export function errorAnswer(text: string): PrintedAnswer {
  return { text: `Error: ${cellText(text)}`, succeeded: false };
}

/** Formats the node's reply to a request. */
export function answerOf(request: TypedRequest, reply: RespReply, screen: Screen): PrintedAnswer {
  if (reply instanceof RespError) return errorAnswer(reply.text === "" ? reply.code : reply.text);
  if (request.verb === "WHERE") return { text: placeText(reply), succeeded: true };
  if (request.verb === "HEARTBEAT") return { text: heartbeatText(reply), succeeded: true };
  if (request.verb === "workflow.dryrun") {
    const dryRun = responseIn(reply) as DryRun;
    const advice =
      dryRun.plan && `\nTo go back as listed, retry with PLAN ${cellText(dryRun.plan)}`;
    return { text: dryRunText(dryRun, runOf(request)) + (advice ?? ""), succeeded: true };
  }
  if (request.verb === "workflow.item")
    return {
      text: itemText(responseIn(reply) as never, replDialect(runOf(request))),
      succeeded: true,
    };
  const runText = runTexts[request.verb];
  if (runText !== undefined) return { text: runText(responseIn(reply) as never), succeeded: true };
  const fields = fieldsOf(reply);
  const name = request.verb.replace("record.", "").toUpperCase();
  if (name === "GET") return valueAnswer(fields, screen);
  if (name === "SET" || name === "DELETE") return recordAnswer(fields);
  if (isNumber(reply)) return { text: plainText(reply), succeeded: true };
  return { text: verbText(fields, screen), succeeded: true };
}

const runTexts: Readonly<Partial<Record<string, (response: never) => string>>> = {
  "workflow.get": runDetailsText,
  "workflow.events": runEventsText,
  "workflow.items": itemListText,
  "workflow.list": runListText,
  "workflow.result": runResultText,
  "workflow.ask": runAnswerText,
  "workflow.answer": runAnswerText,
};

/** Formats any reply as one line. */
export function plainText(reply: RespReply): string {
  if (Buffer.isBuffer(reply)) return bytesText(reply);
  if (reply === null) return "-";
  if (typeof reply === "boolean") return reply ? "yes" : "no";
  if (Array.isArray(reply)) return reply.length === 0 ? "-" : reply.map(plainText).join(", ");
  if (reply instanceof RespError) return `${reply.code} ${reply.text}`;
  if (typeof reply === "object") return "-";
  return String(reply);
}

const recordTexts: ReadonlyMap<string, string> = new Map([
  ["created", "Created"],
  ["updated", "Updated"],
  ["deleted", "Deleted"],
]);

/** Formats a record write as `Created (2 replicas)`. Warehouse uses the plural even for 1. */
function recordAnswer(fields: ReplyFields): PrintedAnswer {
  const status = plainText(fields.get("status") ?? null);
  if (status === "exists" || status === "conflict")
    return errorAnswer(
      `the record exists with version ${plainText(fields.get("version") ?? null)}`,
    );
  if (status === "notfound") return errorAnswer("the record does not exist");
  const done = recordTexts.get(status);
  if (done === undefined) return { text: "Not found", succeeded: true };
  return { text: `${done} (${plainText(fields.get("copies") ?? null)} replicas)`, succeeded: true };
}

/** Returns the stored value. A terminal gets control characters escaped, except tab and newline. */
export function valueAnswer(fields: ReplyFields, screen: Screen): PrintedAnswer {
  const value = fields.get("value") ?? null;
  if (!Buffer.isBuffer(value)) return { text: "Not found", succeeded: true };
  if (!screen.isTerminal) return { text: value, succeeded: true };
  const lines = bytesText(value).split("\n");
  const safe = lines.map((line) => line.split("\t").map(cellText).join("\t"));
  return { text: safe.join("\n"), succeeded: true };
}

/** Formats any response: name-value pairs for single values, and tables for lists. */
export function verbText(fields: ReplyFields, screen: Screen): string {
  const [first] = fields;
  if (first === undefined) return "Done";
  const [name, value] = first;
  if (fields.size > 1) return detailsAndTables(fields, screen);
  if (!Array.isArray(value)) return detailsText(fields, screen);
  if (value.length === 0) return `No ${name}`;
  const rows = value.map(fieldsOf);
  // A session's records are a nested list, which does not fit into a table row.
  if (rows.some((row) => row.has("records")))
    return rows.map((row) => detailsAndTables(row, screen)).join("\n\n");
  return listText(rows.map(withDeadLetters), listColumns[name], screen);
}

/** Single values as pairs, followed by a table for each list, and by the failures in full. */
function detailsAndTables(fields: ReplyFields, screen: Screen): string {
  const parts: string[] = [];
  const single = [...fields].filter(([name, value]) => !isList(value) && name !== "lastStack");
  if (single.length > 0) parts.push(detailsText(new Map(single), screen));
  for (const [name, value] of fields) {
    if (name === "lastStack") parts.push(failureText("last error:", undefined, plainText(value)));
    if (!isList(value)) continue;
    if (name === "failures") parts.push(...value.map(deliveryFailureText));
    else parts.push(listText(value.map(fieldsOf), listColumns[name], screen));
  }
  return parts.join("\n\n");
}

function deliveryFailureText(failure: RespReply): string {
  const { delivery, atMs, reason, stack } = responseIn(failure) as TaskFailure;
  return failureText(`delivery ${delivery} failed at ${momentText(atMs)}:`, reason, stack);
}

/** As in the console, a queue's dead tasks include those that it sent to its dead-letter queue. */
function withDeadLetters(row: ReplyFields): ReplyFields {
  if (!row.has("deadLetters")) return row;
  return new Map(row).set("dead", Number(row.get("dead")) + Number(row.get("deadLetters")));
}

/** Whether the value is a list of maps, which is shown as a table. */
function isList(value: RespReply): value is RespReply[] {
  return Array.isArray(value) && value.some((item) => item instanceof Map);
}

/** The columns of each list (default: all). `queue stats` shows a queue's other fields. */
const listColumns: Readonly<Partial<Record<string, readonly string[]>>> = {
  queues: [
    "queue",
    "implementation",
    "order",
    "paused",
    "waiting",
    "delayed",
    "leased",
    "dead",
    "payloadBytes",
  ],
  schedules: [
    "schedule",
    "queue",
    "kind",
    "workflow",
    "state",
    "cron",
    "everyMs",
    "timeZone",
    "nextAtMs",
    "skipped",
    "unfinished",
    "error",
  ],
  workflows: ["workflow", "version", "keepMs", ...runStates],
  transactions: ["position", "source", "id", "final", "verdict", "operations"],
};

/** The fields that may be truncated. Names and ids never are, since other commands need them. */
const longFields = new Set([
  "payload",
  "metadata",
  "result",
  "progress",
  "failures",
  "reason",
  "lastError",
]);

/** The columns that a narrow terminal can do without. */
const minorFields = new Set([
  "priority",
  "deliveries",
  "atMs",
  "pushedAtMs",
  "startedAtMs",
  "createdAtMs",
  "expiresAtMs",
  "endedAtMs",
  "traceparent",
  "backoffMs",
  "backoffMaxMs",
  "metadata",
  "keepDone",
  "keepDoneForMs",
  "keepDoneCount",
  "keepDead",
  "keepDeadForMs",
  "keepDeadCount",
  "last",
  "alone",
  "losses",
  "awaitsOnDead",
  "implementation",
  "order",
  "payloadBytes",
  "recordsCount",
  "bytes",
  "repeats",
  "timeZone",
  "unfinished",
  "keepMs",
]);

function listText(
  rows: readonly ReplyFields[],
  chosen: readonly string[] | undefined,
  screen: Screen,
): string {
  // The lease's end time makes its duration redundant.
  const all = new Set(rows.flatMap((row) => [...row.keys()]));
  if (all.has("leaseEndsAtMs")) all.delete("leaseMs");
  // It would widen every row of tasks. `queue task` shows it.
  for (const name of ["uid", "idempotencyKey"]) all.delete(name);
  const cell = (row: ReplyFields, name: string): string => {
    const value = row.get(name) ?? null;
    if (screen.isCompact !== true || !longFields.has(name)) return fieldText(name, value, screen);
    // A cell has space for only the last of several failures.
    return truncateCell(fieldText(name, Array.isArray(value) ? value.slice(-1) : value, screen));
  };
  const names = (chosen ?? [...all]).filter(
    (name) => screen.isCompact !== true || rows.some((row) => cell(row, name) !== "-"),
  );
  const columns = names.map((name) => ({
    title: titleOf(name),
    align: rows.every((row) => isNumber(row.get(name))) && !isMoment(name) ? "right" : "left",
    mayTruncate: screen.isCompact === true && longFields.has(name),
    mayOmit: screen.isCompact === true && minorFields.has(name),
  })) satisfies Column[];
  const cells = rows.map((row) => names.map((name) => cell(row, name)));
  const table = tableText(columns, cells).trimEnd();
  if (!screen.hasColors) return table;
  const headEnd = table.indexOf("\n");
  return `${bold(table.slice(0, headEnd))}${table.slice(headEnd)}`;
}

function detailsText(fields: ReplyFields, screen: Screen): string {
  const pairs = [...fields].flatMap(([name, value]): [string, string][] => {
    if (name === "health") return healthPairs(responseIn(value) as QueueHealth);
    if (name !== "records" || !Array.isArray(value))
      return [[titleOf(name), fieldText(name, value, screen)]];
    return value.map((record, at) => [`record ${at + 1}`, plainText(record)]);
  });
  return pairsText(pairs).trimEnd();
}

/** `leaseEndsAtMs` → `lease ends at`, `maxPayloadBytes` → `max payload bytes`. */
function titleOf(name: string): string {
  return name
    .replace(/Ms$/, "")
    .replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
    .trim();
}

function fieldText(name: string, value: RespReply, screen: Screen): string {
  if (name === "failures" && Array.isArray(value))
    return value.map((each) => plainText(fieldsOf(each).get("reason") ?? null)).join("; ");
  if (!isNumber(value) || !name.endsWith("Ms")) return plainText(value);
  if (isMoment(name)) return momentText(Number(value));
  return screen.isCompact === true ? durationText(Number(value)) : `${Number(value) / 1_000} s`;
}

function isNumber(value: RespReply | undefined): boolean {
  return typeof value === "number" || typeof value === "bigint";
}

/** Whether the field is a timestamp, in milliseconds since 1970, rather than a duration. */
function isMoment(name: string): boolean {
  return name === "atMs" || name.endsWith("AtMs");
}

function bytesText(bytes: Buffer): string {
  return isUtf8(bytes) ? bytes.toString("utf8") : `0x${bytes.toString("hex")}`;
}

export function bold(text: string): string {
  return `\u001b[1m${text}\u001b[0m`;
}
