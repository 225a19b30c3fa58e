/**
 * The table of verbs. The types of requests and responses come from it, and so do RESP commands,
 * HTTP routes with their schemas, the client's encoding, the REPL and docs/reference/commands.md.
 */
import { documentVerbs } from "./document-verbs.ts";
import type { FieldType, Fields } from "./field.ts";
import { queueVerbs } from "./queue-verbs.ts";
import { recordVerbs } from "./record-verbs.ts";
import { scheduleVerbs } from "./schedule-verbs.ts";
import { sessionVerbs } from "./session-verbs.ts";
import { namedFields } from "./verb-facts.ts";
import { workflowVerbs } from "./workflow-verbs.ts";

/** The server parses these by the table. Records share the parser of Redis' SET, GET and DEL. */
const parsed: typeof queueVerbs &
  typeof sessionVerbs &
  typeof workflowVerbs &
  typeof scheduleVerbs = {
  ...queueVerbs,
  ...sessionVerbs,
  ...workflowVerbs,
  ...scheduleVerbs,
};

export type TableVerb = keyof typeof parsed;
export const tableVerbs = Object.keys(parsed) as readonly TableVerb[];

/** The verbs of partitions: all but those of documents. */
export const verbs: typeof recordVerbs & typeof parsed = { ...recordVerbs, ...parsed };

export const verbNames = Object.keys(verbs) as readonly (keyof typeof verbs)[];

/** The verbs that the REPL reads by the table. */
export const wordVerbs: typeof parsed & typeof documentVerbs = { ...parsed, ...documentVerbs };

export type WordVerb = keyof typeof wordVerbs;
export const wordVerbNames = Object.keys(wordVerbs) as readonly WordVerb[];

/** Names of the response fields that have this type or list it. Clients decode by these names. */
export function responseNames(type: FieldType): ReadonlySet<string> {
  const namesIn = (fields: Fields = {}): string[] =>
    namedFields(fields).flatMap((field) => {
      const element = field.item ?? field;
      return element.type === type ? field.name : namesIn(element.members);
    });
  return new Set(verbNames.flatMap((verb) => namesIn(verbs[verb].response)));
}
