/** The rows of the table of verbs that are shell commands, and the names of their flags. */
import { list, text } from "../../protocol/field.ts";
import { defineVerbs, type VerbFacts, type VerbField } from "../../protocol/verb-facts.ts";
import { verbs } from "../../protocol/verbs.ts";

export interface ShellVerb extends VerbFacts {
  /** As in the table: `queue.push`. */
  readonly name: string;
}

/** The table has no such row, because the node answers it as Redis' SCAN. */
const recordList = defineVerbs(
  { group: "records", since: "0.1.0" },
  {
    "record.list": {
      kind: "read",
      help: "Lists the keys of records, in order.",
      request: { pattern: text("only matching keys; * is any text, ? any byte").optional() },
      response: { keys: list(text("key of a record")) },
    },
  },
);

/** How the help of a verb or field begins if it is of no use in a shell. */
const internal = /^(in MULTI|in a group|for workers):/i;

/**
 * What a connection holds goes back when it ends, which is at the end of the command. So the shell
 * always sends this flag.
 */
export const detached = "detached";

export const shellVerbs: readonly ShellVerb[] = Object.entries<VerbFacts>({
  ...verbs,
  ...recordList,
})
  .filter(([, { help }]) => !internal.test(help))
  .map(([name, facts]) => ({ ...facts, name }));

/** The fields that a user can give. */
export function offeredFields({ fields }: ShellVerb): readonly VerbField[] {
  return fields.filter(({ name, help }) => name !== detached && !internal.test(help));
}

/** The field that may come from a file or from standard input. */
export function dataField({ fields }: ShellVerb): VerbField | undefined {
  return fields.find(({ type }) => type === "bytes" || type === "json" || type === "payloads");
}

/** Whether it answers with one page of a list, and takes a cursor for the next. */
export function isPaged({ request, response }: ShellVerb): boolean {
  return "after" in request && "count" in request && Object.keys(response).length === 1;
}

/** Fields whose own names would read badly. */
const renamed: Readonly<Partial<Record<string, string>>> = {
  implementation: "type",
  dedupMs: "dedup-window",
};

/** `--max-deliveries` for `maxDeliveries`, `--delay` for `delayMs`; `QUEUE` for an argument. */
export function labelOf({ name, word }: VerbField): string {
  const kebab = name.replace(/Ms$/, "").replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return word === undefined ? kebab.toUpperCase() : `--${renamed[name] ?? kebab}`;
}

/** Help from the table, with the words of its group as flags: `With --wait it waits`. */
export function withFlagNames(help: string, verb: ShellVerb): string {
  const related = shellVerbs.filter(({ group }) => group === verb.group);
  const fields = [verb, ...related].flatMap((each) => each.fields);
  return help.replace(/ In MULTI:.*/, "").replace(/\b[A-Z]{2,}\b/g, (word) => {
    const field = fields.find((each) => each.word === word);
    return field === undefined ? word : labelOf(field);
  });
}
