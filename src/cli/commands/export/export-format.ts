/**
 * The lines of an export (docs/operations/export.md). A line has a `type`, and the fields with which
 * a verb shows such an item. So a new field of a verb is exported without a change here.
 */
import { isUtf8 } from "node:buffer";
import { asBuffer } from "../../../base/bytes.ts";
import { TrubaError } from "../../../base/errors.ts";
import type { Json } from "../../../base/json.ts";
import { shown, escaped, unescapedInJson } from "../../../base/shown-value.ts";
import { parseJson } from "../../../patch/json-text.ts";
import { isObject } from "../../../state/checked-json.ts";
import { counted } from "../../output.ts";

export const lineTypes = [
  "queue",
  "task",
  "schedule",
  "record",
  "document",
  "kind",
  "session",
  "workflow",
  "run",
] as const;

export type LineType = (typeof lineTypes)[number];

export type Line<Type = LineType> = { readonly type: Type } & Readonly<Record<string, unknown>>;

/** An item, or a line of {@link markText}. */
export type AnyLine = Line | Line<"export">;

/** Bytes, in the most readable form that gives exactly them back. */
type ShownBytes = { json: Json } | { text: string } | { base64: string };

export const exportFormat = 1;

/**
 * The first and the last line, by which an import notices a missing end. They differ only in `at`,
 * so that a filter keeps or drops both.
 */
export function markText(at: "begin" | "end"): string {
  return `${JSON.stringify({ type: "export", format: exportFormat, at })}\n`;
}

export function lineText(line: Line): string {
  const text = JSON.stringify(line, (_, value: unknown) =>
    typeof value === "bigint" ? String(value) : value,
  );
  return `${text.replace(unescapedInJson, escaped)}\n`;
}

export function shownBytes(value: Uint8Array | string): ShownBytes {
  const bytes = typeof value === "string" ? Buffer.from(value) : asBuffer(value);
  const text = isUtf8(bytes) ? bytes.toString() : undefined;
  if (text === undefined || /[^\P{Cc}\t\n\r]/u.test(text))
    return { base64: bytes.toString("base64") };
  // A failed parse is slow, so most texts are ruled out by their first character.
  if (!/^([[{"\d-]|true$|false$|null$)/.test(text)) return { text };
  try {
    const json = parseJson(text, "the value");
    return JSON.stringify(json) === text ? { json } : { text };
  } catch {
    return { text };
  }
}

/** Reverses {@link shownBytes}. Throws TrubaError BADVALUE. */
export function bytesIn(value: unknown, name: string): Buffer {
  const members: [string, unknown][] = Object.entries(isObject(value) ? value : {});
  const [form, content] = (members.length === 1 && members[0]) || [];
  if (form === "json") return Buffer.from(JSON.stringify(content));
  if (form === "text" && typeof content === "string") return Buffer.from(content);
  if (form === "base64" && typeof content === "string") {
    const bytes = Buffer.from(content, "base64");
    if (bytes.toString("base64") === content) return bytes;
    throw badLine(`${name}.base64 is ${shown(content)}; it must be base64`);
  }
  const wanted = 'an object with one member: "json", "text" or "base64"';
  throw badLine(`${name} is ${shown(value)}; it must be ${wanted}`);
}

export function badLine(text: string): TrubaError {
  return new TrubaError("BADVALUE", text);
}

/** Counts lines by their type. */
export class LineCounts {
  total = 0;
  readonly #counts = new Map<LineType, number>();

  add(type: LineType): void {
    this.total++;
    this.#counts.set(type, (this.#counts.get(type) ?? 0) + 1);
  }

  has(type: LineType): boolean {
    return this.#counts.has(type);
  }

  /** Such as `2 queues, 5 tasks`. */
  get text(): string {
    const parts = lineTypes.flatMap((type) => {
      const count = this.#counts.get(type);
      return count === undefined ? [] : counted(count, type === "kind" ? "session kind" : type);
    });
    return parts.join(", ") || "nothing";
  }
}
