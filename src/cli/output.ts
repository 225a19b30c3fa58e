/**
 * Command output. Results go to standard output, as tables for people or JSON for programs.
 * Progress goes to standard error, if that is a terminal.
 */
import { once } from "node:events";
import { isBytes } from "../base/realm.ts";

/** A destination for text, such as `process.stdout` or `process.stderr`. */
export interface TextSink {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
}

/** A table column. A plain string is the title of a left-aligned column. */
export type Column = string | ColumnFacts;

interface ColumnFacts {
  readonly title: string;
  readonly align?: "left" | "right";
  /** How the column gives way in a narrow terminal. By default it does not. */
  readonly mayTruncate?: boolean;
  readonly mayOmit?: boolean;
}

/**
 * Columns are omitted before a cell is truncated below the first width. None gets below the second.
 */
const comfortableWidth = 24;
const leastWidth = 10;
const gap = "  ";

/** Columns aligned to the right. */
export function numberColumns(...titles: string[]): Column[] {
  return titles.map((title) => ({ title, align: "right" }));
}

/** Writes to standard output, and waits if the reader applies backpressure. */
export async function print(text: string | Buffer): Promise<void> {
  if (text !== "" && !process.stdout.write(text)) await once(process.stdout, "drain");
}

/**
 * Titled columns, two spaces apart, fitted to the terminal as far as they allow. Control characters
 * are escaped, since cells are untrusted.
 */
export function tableText(
  titles: readonly Column[],
  rows: readonly (readonly (string | number | bigint)[])[],
  maxWidth = process.stdout.columns || Infinity,
): string {
  const columns = titles.map((title, at) => {
    const facts = typeof title === "string" ? { title } : title;
    const cells = [facts.title, ...rows.map((row) => cellText(row[at] ?? ""))];
    return { ...facts, cells, width: cells.reduce((most, cell) => Math.max(most, width(cell)), 0) };
  });
  const shown = fitted(columns, maxWidth);
  const line = (at: number): string =>
    shown
      .map((column) => padded(column.cells[at] ?? "", column))
      .join(gap)
      .trimEnd();
  return Array.from({ length: 1 + rows.length }, (_, at) => `${line(at)}\n`).join("");
}

type SizedColumn = ColumnFacts & { readonly width: number };

/** Omits columns from the right, and then narrows the widest ones. */
function fitted<Sized extends SizedColumn>(
  all: readonly Sized[],
  maxWidth: number,
): readonly Sized[] {
  if (maxWidth === Infinity) return all;
  const columns = [...all];
  const capped = (cap: number): Sized[] =>
    columns.map((each) => (each.mayTruncate && each.width > cap ? { ...each, width: cap } : each));
  const fits = (cap: number): boolean =>
    capped(cap).reduce((sum, each) => sum + each.width + gap.length, -gap.length) <= maxWidth;
  for (let at = columns.length - 1; at >= 0 && !fits(comfortableWidth); at--)
    if (columns[at]?.mayOmit === true) columns.splice(at, 1);
  let cap = Math.max(maxWidth, leastWidth);
  while (cap > leastWidth && !fits(cap)) cap--;
  return capped(cap);
}

function padded(text: string, column: SizedColumn): string {
  const spare = column.width - width(text);
  if (spare < 0)
    return `${Array.from(text)
      .slice(0, column.width - 1)
      .join("")}…`;
  return column.align === "right" ? " ".repeat(spare) + text : text + " ".repeat(spare);
}

/** Names and values, one pair per line, the values aligned. */
export function pairsText(pairs: readonly (readonly [string, string | number | bigint])[]): string {
  const widest = pairs.reduce((most, [name]) => Math.max(most, width(name)), 0);
  return pairs
    .map(([name, value]) => `${name}${" ".repeat(widest - width(name))}  ${cellText(value)}\n`)
    .join("");
}

/** One line of JSON. Bigints become decimal strings, and bytes become base64. */
export function jsonLine(value: unknown): string {
  return `${JSON.stringify(value, jsonValue)}\n`;
}

function jsonValue(this: unknown, key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set) return [...value];
  if (isBytes(value)) return base64(value);
  // A Buffer's `toJSON` runs before this replacer.
  const original: unknown = Object(this)[key];
  return isBytes(original) ? base64(original) : value;
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64");
}

/** Formats a value on one line, with control characters escaped for a terminal. */
export function cellText(value: string | number | bigint): string {
  if (typeof value === "number") return value.toLocaleString("en-US", { maximumFractionDigits: 3 });
  if (typeof value === "bigint") return value.toLocaleString("en-US");
  return value.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) => {
    const code = character.codePointAt(0) ?? 0;
    return `\\u${code.toString(16).padStart(4, "0")}`;
  });
}

/** `1 task`, `2 tasks`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${cellText(count)} ${count === 1 ? noun : plural}`;
}

/** Formats a timestamp as `2026-11-21 06:35:49.123Z`, or `-` for 0. */
export function momentText(ms: number): string {
  if (ms === 0) return "-";
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().replace("T", " ");
}

/** The display width, counting each character as one terminal column. */
function width(text: string): number {
  return Array.from(text).length;
}

const progressEveryMs = 100;

/** A progress line on standard error, redrawn in place. Prints only to a terminal. */
export class ProgressLine {
  readonly #sink: TextSink;
  readonly #label: string;
  readonly #nowMs: () => number;
  #shownMs = -Infinity;
  #lineLength = 0;

  constructor(label: string, sink: TextSink, nowMs: () => number = () => performance.now()) {
    this.#label = label;
    this.#sink = sink;
    this.#nowMs = nowMs;
  }

  /** `total` 0 means unknown. Cheap to call: draws at most ten times a second. */
  update(done: number, total: number): void {
    if (this.#sink.isTTY !== true) return;
    const now = this.#nowMs();
    if (now - this.#shownMs < progressEveryMs) return;
    this.#shownMs = now;
    this.#draw(`${this.#label} ${total > 0 ? bar(done, total) : done.toLocaleString("en-US")}`);
  }

  /** Removes the line. */
  finish(): void {
    if (this.#lineLength > 0) this.#draw("");
  }

  #draw(text: string): void {
    const line = Array.from(text)
      .slice(0, Math.max(10, (this.#sink.columns ?? 80) - 1))
      .join("");
    this.#sink.write(
      `\r${line}${" ".repeat(Math.max(0, this.#lineLength - width(line)))}\r${line}`,
    );
    this.#lineLength = width(line);
  }
}

function bar(done: number, total: number): string {
  const part = Math.min(1, Math.max(0, done / total));
  const full = Math.round(part * 24);
  const percent = `${Math.floor(part * 100)} %`.padStart(5);
  return `[${"█".repeat(full)}${"░".repeat(24 - full)}] ${percent}`;
}
