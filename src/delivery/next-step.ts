/** Parses the HTTP response of a session handler. Anything malformed is rejected. */
import { isUtf8 } from "node:buffer";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { type Answer, answerOf, Unstored } from "../client/sessions/next-operation.ts";
import type { Reply } from "./endpoint.ts";
import { encodingProblem } from "./failed-reply.ts";
import { base64Bytes } from "./webhook.ts";

const forms =
  '{"append": …}, {"replace": …}, {"delete": true}, {"sleep": "1d"} or {"store": "30s"}';

/** Throws an Error whose message is stored as the session's last error. */
export function readNextStep(reply: Reply): Answer<Buffer> {
  const { body } = reply;
  if (body.length > limits.handlerAnswerMaxBytes)
    throw new Unstored(`the response is longer than ${limits.handlerAnswerMaxBytes} bytes`);
  const problem =
    encodingProblem(reply) ?? (isUtf8(body) ? undefined : "the response is not UTF-8");
  if (problem !== undefined) throw new Error(problem);
  // `trim` also removes a byte-order mark.
  const text = body.toString("utf8").trim();
  const members = membersOf(parsed(text));
  const hasBadDelete = members.some(([name, value]) => name === "delete" && value !== true);
  if (members.length === 0 || hasBadDelete)
    throw new Error(`the response is ${text === "" ? "empty" : shown(text)}; it must be ${forms}`);
  const { write, ...rest } = answerOf<unknown>(Object.fromEntries(members));
  if (write === undefined) return rest;
  return { ...rest, write: { how: write.how, record: recordOf(write.how, write.record) } };
}

function recordOf(operation: string, value: unknown): Buffer {
  const [only, second] = typeof value === "string" ? [["text", value]] : membersOf(value);
  const [form, text] = second === undefined ? (only ?? []) : [];
  // A lone surrogate cannot be encoded in UTF-8.
  if (form === "text" && typeof text === "string" && !/\p{Cs}/u.test(text))
    return Buffer.from(text);
  const bytes = form === "base64" && typeof text === "string" ? base64Bytes(text) : undefined;
  if (bytes !== undefined) return bytes;
  throw new Error(
    `${operation} is ${shown(JSON.stringify(value))}; it must be Unicode text or {"base64": …}`,
  );
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Ignores members that are null or false, because many languages serialize every struct field. */
function membersOf(value: unknown): [name: string, value: unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return [];
  return Object.entries(value).filter(([, member]) => member !== null && member !== false);
}
