/**
 * An error reply is one line, so its details travel inside the text. Released clients parse these
 * formats, which therefore cannot change.
 */
import type { GroupRefusal } from "../channel.ts";
import type { Rejection } from "../documents.ts";

export function withRetryAfter(text: string, retryAfterMs: number | undefined): string {
  return retryAfterMs === undefined ? text : `${text}; retry after ${retryAfterMs} ms`;
}

export function readRetryAfter(line: string): { text: string; retryAfterMs?: number } {
  const [, text = line, ms] = /^(.*); retry after (\d+) ms$/s.exec(line) ?? [];
  return ms === undefined ? { text } : { text, retryAfterMs: Number(ms) };
}

/** The text of EXECABORT: which operation kept the group from being applied. */
export function groupRefusalLine({ code, index, text }: GroupRefusal): string {
  return `${code} ${index} ${text}`;
}

export function readGroupRefusal(line: string): GroupRefusal | undefined {
  const parts = /^([A-Z]+) (\d+) (.*)$/s.exec(line);
  if (parts === null) return undefined;
  const [, code = "", index, text = ""] = parts;
  return { index: Number(index), code, text };
}

/** The text of PATCHFAILED: which operation of the patch failed. */
export function rejectionLine({ operation, op, reason, path }: Rejection, text: string): string {
  return `${operation} ${op} ${reason} ${JSON.stringify(path)} ${text}`;
}

/** `parseJson` decides which error a malformed path causes. */
export function readRejection(
  line: string,
  parseJson: (text: string) => unknown,
): Rejection | undefined {
  const parts = /^(\d+) (\w+) ([\w-]+) ("(?:[^"\\]|\\.)*") (.*)$/s.exec(line);
  if (parts === null) return undefined;
  const [, index, op = "", reason = "", quoted = "", text = ""] = parts;
  const path = parseJson(quoted) as string;
  return { kind: "rejected", operation: Number(index), op, path, reason, text };
}
