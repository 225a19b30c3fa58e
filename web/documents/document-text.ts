/** Formats values, operations and transactions as short texts. */
import type { Json } from "../../src/base/json.ts";
import { isArray } from "../../src/patch/canonical.ts";
import { isContainer } from "../../src/patch/container.ts";
import type { MemberStatus, PlacedTransaction } from "../../src/protocol/documents.ts";
import { counted, countText, timeText } from "../text.ts";
import type { Operation } from "./operations.ts";

export type TransactionId = Pick<PlacedTransaction, "source" | "id">;

export function transactionName({ source, id }: TransactionId): string {
  return `${source}:${id}`;
}

/** `a:7 at 12:30:05.120` */
export function transactionText(transaction: PlacedTransaction): string {
  const { stamp } = transaction;
  return transactionName(transaction) + (stamp === null ? "" : ` at ${timeText(stamp.ms)}`);
}

export function shortHash(hash: string): string {
  return hash.slice(0, 8);
}

export function pathText(path: string): string {
  return path || "the whole document";
}

export function memberKindText({ kind, cut }: MemberStatus): string {
  if (kind !== "evicted") return { self: "this node", plain: "plain peer", truba: "member" }[kind];
  return typeof cut === "number" ? `evicted above ${countText(cut)}` : "being evicted";
}

/** Formats a patch with one operation per line. */
export function patchText(operations: readonly Operation[]): string {
  if (operations.length === 0) return "[]";
  return `[\n${operations.map((operation) => `  ${JSON.stringify(operation)}`).join(",\n")}\n]`;
}

export function operationText({ op, path, from, value }: Operation): string {
  const source = op === "move" || op === "copy" ? `${from || '""'} → ` : "";
  return `${op} ${source}${path || '""'}${value === undefined ? "" : ` ${briefJson(value, 160)}`}`;
}

/** At most `maxLength` characters, of which the last may be an ellipsis. */
export function shortened(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength - 1)}…`;
}

/** Truncates a long text and says how many characters were omitted. */
export function excerpt(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  return `${text.slice(0, maxLength)}\n… and ${counted(text.length - maxLength, "more character")}`;
}

/** Formats a value as truncated JSON, without traversing the part that is not shown. */
export function briefJson(value: Json | undefined, maxLength: number): string {
  if (value === undefined) return "nothing";
  let text = "";
  const write = (part: Json): void => {
    if (!isContainer(part)) {
      text += JSON.stringify(typeof part === "string" ? part.slice(0, maxLength) : part);
      return;
    }
    text += isArray(part) ? "[" : "{";
    let separator = "";
    for (const key of isArray(part) ? part.keys() : Object.keys(part)) {
      if (text.length > maxLength) return;
      text += separator + (isArray(part) ? "" : `${JSON.stringify(key)}: `);
      separator = ", ";
      write(Reflect.get(part, key) as Json);
    }
    text += isArray(part) ? "]" : "}";
  };
  write(value);
  return shortened(text, maxLength);
}
