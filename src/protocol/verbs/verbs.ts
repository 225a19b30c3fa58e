/**
 * The verb table. It is the source of the request and response types, RESP commands, HTTP routes
 * and schemas, the client's encoding, the REPL and docs/reference/commands.md.
 */
import { definitionVerbs } from "./definition-verbs.ts";
import { documentVerbs } from "./document-verbs.ts";
import type { FieldType, Fields } from "./field.ts";
import { queueVerbs } from "./queue-verbs.ts";
import { recordVerbs } from "./record-verbs.ts";
import { scheduleVerbs } from "./schedule-verbs.ts";
import { sessionVerbs } from "./session-verbs.ts";
import { namedFields } from "./verb-facts.ts";
import { workflowVerbs } from "./workflow-verbs.ts";

/** The verbs that the server parses from the table. Record verbs use the Redis parsers instead. */
const parsed: typeof queueVerbs &
  typeof sessionVerbs &
  typeof workflowVerbs &
  typeof scheduleVerbs &
  typeof definitionVerbs = {
  ...queueVerbs,
  ...sessionVerbs,
  ...workflowVerbs,
  ...scheduleVerbs,
  ...definitionVerbs,
};

export type TableVerb = keyof typeof parsed;
export const tableVerbs = Object.keys(parsed) as readonly TableVerb[];

/** Documents have no partition: their requests run on the node that receives them. */
const partitioned: typeof recordVerbs & typeof parsed = { ...recordVerbs, ...parsed };

export type PartitionVerb = keyof typeof partitioned;
export const partitionVerbs = Object.keys(partitioned) as readonly PartitionVerb[];

export const verbs: typeof partitioned & typeof documentVerbs = {
  ...partitioned,
  ...documentVerbs,
};

export const verbNames = Object.keys(verbs) as readonly (keyof typeof verbs)[];

/** Returns the names of response fields of this type or a list of it. Clients decode by name. */
export function responseNames(type: FieldType): ReadonlySet<string> {
  const namesIn = (fields: Fields = {}): string[] =>
    namedFields(fields).flatMap((field) => {
      const element = field.item ?? field;
      return element.type === type ? field.name : namesIn(element.members);
    });
  return new Set(partitionVerbs.flatMap((verb) => namesIn(verbs[verb].response)));
}
