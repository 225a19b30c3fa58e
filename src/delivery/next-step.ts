/** The answer of a session's handler. Anything but one well-formed operation is refused. */
import { isUtf8 } from "node:buffer";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { type Duration, durationMs } from "../client/duration.ts";
import { base64Bytes } from "./webhook.ts";

export type NextStep =
  | { readonly operation: "append" | "replace"; readonly record: Buffer }
  | { readonly operation: "delete" }
  | { readonly operation: "store"; readonly afterMs: number };

const forms = '{"append": …}, {"replace": …}, {"delete": true} or {"store": "30s"}';

/** Throws an Error whose text is kept as the session's last error. */
export function readNextStep(body: Buffer): NextStep {
  if (body.length > limits.handlerAnswerMaxBytes)
    throw new Error(`the answer is longer than ${limits.handlerAnswerMaxBytes} bytes`);
  if (!isUtf8(body)) throw new Error("the answer is not UTF-8");
  // Trimming takes a byte-order mark off, too.
  const text = body.toString("utf8").trim();
  const [operation, value] = onlyMember(parsed(text));
  if (operation === "append" || operation === "replace")
    return { operation, record: recordOf(operation, value) };
  if (operation === "delete" && value === true) return { operation };
  if (operation === "store" && (typeof value === "string" || typeof value === "number"))
    return { operation, afterMs: durationMs(value as Duration, "store") };
  throw new Error(`the answer is ${text === "" ? "empty" : shown(text)}; it must be ${forms}`);
}

function recordOf(operation: string, value: unknown): Buffer {
  const [form, text] = typeof value === "string" ? ["text", value] : onlyMember(value);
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

/** Members that are null do not count: many languages write every field of a structure. */
function onlyMember(value: unknown): readonly [name?: string, value?: unknown] {
  if (typeof value !== "object" || value === null) return [];
  const [first, second] = Object.entries(value).filter(([, member]) => member !== null);
  return first !== undefined && second === undefined ? first : [];
}
