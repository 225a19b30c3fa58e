/**
 * RESP3 replies as responses. Maps become objects, errors become TrubaError, and bulk strings
 * become text unless the field holds bytes.
 */
import { type ErrorCode, errorTable, TrubaError } from "../../base/errors.ts";
import { isBytes } from "../../base/realm.ts";
import { deliveredProfileNames } from "../../protocol/push-rules.ts";
import { uidBeside } from "../../protocol/task-uid.ts";
import { documentJsonFields, documentListFields } from "../../protocol/verbs/document-fields.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { responseNames } from "../../protocol/verbs/verbs.ts";
import {
  readRetryAfter,
  readGroupRefusal,
  readRejection,
} from "../../protocol/resp/error-details.ts";
import { withLibraryAdvice } from "../library-advice.ts";

/** Fields of responses that are bytes, or arrays of them. */
const bytesFields = responseNames("bytes");

/** Throws TrubaError: the reply's error, or BADANSWER if the reply is not a map. */
export function responseIn(reply: RespReply): object {
  if (reply instanceof RespError) throw errorIn(reply);
  if (reply instanceof Map) return objectOf(reply);
  throw badAnswer("a map", reply);
}

/** Decodes a response or an event of a document: see protocol/verbs/document-fields.ts. */
export function documentResponseIn(reply: RespReply): object {
  return withParsedJson(responseIn(reply));
}

/** The items that a subscription pushed. Throws TrubaError BADANSWER. */
export function itemsIn(reply: RespReply | undefined): object[] {
  if (!Array.isArray(reply)) throw badAnswer("an array", reply);
  let previous: Record<string, unknown> = {};
  return reply.map((item) =>
    Array.isArray(item) ? (previous = compactTaskIn(item, previous)) : responseIn(item),
  );
}

/** See COMPACT of QUEUE.SUBSCRIBE. */
function compactTaskIn(
  fields: readonly RespReply[],
  previous: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const [task, lease, priority, deliveries, pushedAtMs, leaseEndsAtMs, payload, leaseMs, more] =
    fields;
  if (!isBytes(payload)) throw badAnswer("a payload", payload);
  const delivered: Record<string, unknown> = {
    task,
    lease,
    priority,
    deliveries,
    pushedAtMs,
    leaseEndsAtMs,
    payload,
    leaseMs,
  };
  if (typeof previous["uid"] === "string")
    delivered["uid"] = uidBeside(previous["uid"], pushedAtMs as number, task as number);
  if (more === undefined) return delivered;
  if (!(more instanceof Map)) throw badAnswer("a map", more);
  for (const [key, value] of more) {
    const field = nameOf(key);
    if (field !== "alike") delivered[field] = valueOf(value, false);
    else
      for (const name of deliveredProfileNames)
        if (name in previous) delivered[name] = previous[name];
  }
  return delivered;
}

/** Decodes a bulk string or a simple string. */
export function textIn(reply: RespReply | undefined): string {
  if (typeof reply === "string") return reply;
  if (isBytes(reply)) return reply.toString("utf8");
  throw badAnswer("text", reply);
}

/** Converts an error reply to a TrubaError. */
export function errorIn(reply: RespError): TrubaError {
  if (reply.code === "EXECABORT") return atomicError(reply.text);
  if (reply.code === "PATCHFAILED") return patchError(reply.text);
  const { text, ...options } = readRetryAfter(reply.text);
  return new TrubaError(codeOf(reply.code), withLibraryAdvice(reply.code, text), options);
}

/** Codes outside the error table are Redis' codes for malformed requests. */
export function codeOf(wire: string): ErrorCode {
  if (Object.hasOwn(errorTable, wire)) return wire as ErrorCode;
  return wire === "NOPROTO" ? "NOTSUPPORTED" : "ERR";
}

function atomicError(line: string): TrubaError {
  const cause = readGroupRefusal(line);
  if (cause === undefined) return new TrubaError("EXECABORT", line);
  const { index, code, text } = cause;
  const message = `operation ${index} was refused, nothing was applied: ${code} ${text}`;
  return new TrubaError("EXECABORT", message, { cause });
}

function patchError(line: string): TrubaError {
  const cause = readRejection(line, jsonIn);
  if (cause === undefined) return new TrubaError("PATCHFAILED", line);
  return new TrubaError("PATCHFAILED", cause.text, { cause });
}

function withParsedJson(response: object): object {
  const fields = response as Record<string, unknown>;
  for (const [name, value] of Object.entries(fields)) {
    if (documentJsonFields.has(name)) fields[name] = jsonIn(value);
    else if (documentListFields.has(name) && Array.isArray(value))
      fields[name] = value.map(withParsedJson);
  }
  return fields;
}

function jsonIn(text: unknown): unknown {
  try {
    return JSON.parse(String(text)) as unknown;
  } catch {
    throw badAnswer("JSON", text);
  }
}

function objectOf(map: Map<RespReply, RespReply>): object {
  const object: Record<string, unknown> = {};
  for (const [key, value] of map) {
    const name = nameOf(key);
    object[name] = valueOf(value, bytesFields.has(name));
  }
  return object;
}

function valueOf(value: RespReply, keepsBytes: boolean): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (isBytes(value)) return keepsBytes ? value : value.toString("utf8");
  if (Array.isArray(value)) return value.map((each) => valueOf(each, keepsBytes));
  if (value instanceof Map) return objectOf(value);
  if (value instanceof RespError) throw errorIn(value);
  throw badAnswer("a value", value);
}

function nameOf(key: RespReply): string {
  return key instanceof Buffer ? key.toString("latin1") : textIn(key);
}

export function badAnswer(wanted: string, got: unknown): TrubaError {
  const kind = got === null ? "null" : typeof got === "object" ? got?.constructor.name : typeof got;
  return new TrubaError("BADANSWER", `expected ${wanted} from the node, got ${kind}`);
}

/** Parses the reply to SCAN. Throws TrubaError BADANSWER. */
export function scanReply(reply: RespReply): { cursor: number; keys: Buffer[] } {
  const [cursor, keys] = Array.isArray(reply) ? reply : [];
  if (cursor === undefined || !Array.isArray(keys) || !keys.every((key) => Buffer.isBuffer(key)))
    throw badAnswer("a page of keys", reply);
  return { cursor: Number(textIn(cursor)), keys };
}
