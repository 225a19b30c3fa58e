/** The answer of a session's handler over HTTP. Anything that is not well-formed is refused. */
import { isUtf8 } from "node:buffer";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { type Answer, answerOf, Unstored } from "../client/sessions/next-operation.ts";
import type { Reply } from "./endpoint.ts";
import { encodingProblem } from "./failed-reply.ts";
import { base64Bytes } from "./webhook.ts";

const forms =
  '{"append": …}, {"replace": …}, {"delete": true}, {"sleep": "1d"} or {"store": "30s"}';

/** Throws an Error whose text is kept as the session's last error. */
export function readNextStep(reply: Reply): Answer<Buffer> {
  const { body } = reply;
  if (body.length > limits.handlerAnswerMaxBytes)
    throw new Unstored(`the answer is longer than ${limits.handlerAnswerMaxBytes} bytes`);
  const problem = encodingProblem(reply) ?? (isUtf8(body) ? undefined : "the answer is not UTF-8");
  if (problem !== undefined) throw new Error(problem);
  // Trimming takes a byte-order mark off, too.
  const text = body.toString("utf8").trim();
  const members = membersOf(parsed(text));
  const hasBadDelete = members.some(([name, value]) => name === "delete" && value !== true);
  if (members.length === 0 || hasBadDelete)
    throw new Error(`the answer is ${text === "" ? "empty" : shown(text)}; it must be ${forms}`);
  const { write, ...rest } = answerOf<unknown>(Object.fromEntries(members));
  if (write === undefined) return rest;
  return { ...rest, write: { how: write.how, record: recordOf(write.how, write.record) } };
}

function recordOf(operation: string, value: unknown): Buffer {
  const [only, second] = typeof value === "string" ? [["text", value]] : membersOf(value);
  const [form, text] = second === undefined ? (only ?? []) : [];
  // UTF-8 has no bytes for half a surrogate pair.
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

/** Members that are null or false do not count: many languages write every field of a structure. */
function membersOf(value: unknown): [name: string, value: unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return [];
  return Object.entries(value).filter(([, member]) => member !== null && member !== false);
}
