/** The REPL's syntax, derived from the table of verbs: names, usage lines and word positions. */
import type { FieldType } from "../../protocol/verbs/field.ts";
import type { Verb } from "../../protocol/verbs/requests.ts";
import type { VerbFacts, VerbField } from "../../protocol/verbs/verb-facts.ts";
import { verbNames, verbs } from "../../protocol/verbs/verbs.ts";

/** Verbs for atomic groups and workflow workers, which the REPL does not offer. */
const leftOut = ["record.check", "workflow.turn", "workflow.receipt"] as const;

export type TypedVerb = Exclude<Verb, (typeof leftOut)[number]>;
export const typedVerbNames = verbNames.filter(
  (verb) => !leftOut.some((other) => other === verb),
) as readonly TypedVerb[];

export function factsOf(verb: TypedVerb): VerbFacts {
  return verbs[verb];
}

/** `queue.push` or `queue push`, ignoring case; `undefined` if there is no such verb. */
export function findVerb(name: string): TypedVerb | undefined {
  const wanted = name.toLowerCase().replace(" ", ".");
  return typedVerbNames.find((verb) => verb === wanted);
}

/** `queue push`: a verb as people type it. */
export function typedName(verb: TypedVerb): string {
  return verb.replace(".", " ");
}

/** The first words of typed names: `record`, `queue`, `session`, `doc`. */
export const verbPrefixes: readonly string[] = [
  ...new Set(typedVerbNames.map((verb) => verb.slice(0, verb.indexOf(".")))),
];

/** The positional fields, in order. */
export function positionalFields(facts: VerbFacts): readonly VerbField[] {
  return facts.fields.filter((field) => field.word === undefined);
}

/** The field of an option word, ignoring case. */
export function wordField(facts: VerbFacts, word: string): VerbField | undefined {
  return facts.fields.find((field) => field.word === word.toUpperCase());
}

/** Whether the verb's outcome is remembered under a request id, which makes retries safe. */
export function takesRequestId(facts: VerbFacts): boolean {
  return facts.kind === "write" || facts.kind === "admin";
}

/** Whether the verb may have changed data even if no reply arrives. */
export function mayChangeData(facts: VerbFacts): boolean {
  return takesRequestId(facts) || facts.kind === "change";
}

/** Placeholders in usage lines. Other types use the name of the type. */
const placeholders: Partial<Record<FieldType, string>> = {
  kinds: "kind[,kind...]",
  int64: "number",
  count: "number",
  flag: "",
  leases: "task lease [task lease ...]",
  payloads: "count payload [payload ...]",
};

/** `queue push queue payload [PRIORITY number] …` */
export function usageOf(verb: TypedVerb): string {
  const facts = factsOf(verb);
  const fields = facts.fields.map((field) =>
    field.word === undefined ? placeholderOf(field) : `[${wordUsage(field)}]`,
  );
  return [typedName(verb), ...fields].join(" ");
}

/** `PRIORITY number`, `IFABSENT`, `TYPE fifo|priority|range`, `MAXSIZE number|NONE`. */
export function wordUsage(field: VerbField): string {
  const type = field.inMs === true ? "milliseconds" : field.type;
  const value = field.choices?.join("|") ?? placeholders[field.type] ?? type;
  const orNone = field.nullable === true ? "|NONE" : "";
  return `${field.word ?? ""} ${value}${orNone}`.trimEnd();
}

/** A positional field's placeholder: its name, unless its type has a list syntax. */
export function placeholderOf(field: VerbField): string {
  if (field.optional === true) return `[${field.name}]`;
  return (field.item && placeholders[field.type]) ?? field.name;
}
