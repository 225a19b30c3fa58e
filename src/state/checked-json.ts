/** A small file: one line of JSON, followed by one line with its checksum in hexadecimal. */
import { checksum } from "../base/checksum.ts";
import { errorText } from "../base/errors.ts";
import { damaged } from "./sorted-file-format.ts";

export function encodeCheckedJson(json: string): Buffer {
  const line = Buffer.from(json, "utf8");
  return Buffer.concat([line, endingOf(line)]);
}

/** Throws TrubaError DATADAMAGED unless the file is intact and holds an object. */
export function decodeCheckedJson(
  bytes: Buffer,
  path: string,
  noun: "manifest" | "catalog" | "state",
): Readonly<Record<string, unknown>> {
  const end = bytes.indexOf(0x0a);
  const line = bytes.subarray(0, Math.max(end, 0));
  if (end < 0 || !bytes.subarray(end).equals(endingOf(line)))
    throw damaged(path, `${noun} checksum mismatch`);
  let content: unknown;
  try {
    content = JSON.parse(line.toString("utf8"));
  } catch (error) {
    throw damaged(path, `the ${noun} is not JSON: ${errorText(error)}`, error);
  }
  if (!isObject(content)) throw damaged(path, `the ${noun} is not an object`);
  return content;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function endingOf(line: Uint8Array): Buffer {
  return Buffer.from(`\n${checksum(line).toString(16).padStart(8, "0")}\n`, "latin1");
}
