/** A verb's usage line and argument help, for COMMAND DOCS, help and docs/commands.md. */
import type { FieldType } from "../protocol/field.ts";
import type { VerbField } from "../protocol/verb-facts.ts";
import type { ArgumentFacts } from "./command.ts";

/** Placeholders behind a word. For other types it is the name of the type. */
const values: Partial<Record<FieldType, string>> = {
  kinds: "kind,kind",
  bytes: "data",
  int64: "number",
};

function usageOf(field: VerbField): string {
  const { word, type, nullable = false, choices = [] } = field;
  if (type === "payloads") return "count payload [payload ...]";
  if (word === undefined) return type === "leases" ? "task lease [task lease ...]" : field.name;
  if (type === "flag") return `[${word}]`;
  if (type === "choice") return `[${choices.map((choice) => `${word} ${choice}`).join(" | ")}]`;
  return `[${word} ${values[type] ?? type}${nullable ? "-or-none" : ""}]`;
}

/** A command's `usage`, without the trailing `[REQUEST id]`. */
export function usageLine(fields: readonly VerbField[]): string {
  return fields.map(usageOf).join(" ");
}

/** One for each field. */
export function argumentFacts(fields: readonly VerbField[]): readonly ArgumentFacts[] {
  return fields.map((field) => ({
    usage: usageOf(field),
    help: field.nullable === true ? `${field.help}; NONE takes it away` : field.help,
  }));
}
