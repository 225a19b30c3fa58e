/**
 * The arguments of `db.queue`, `group.queue` and their siblings: a definition, or the name and
 * options from which to make one. All functions throw TrubaError BADVALUE.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { isIteration } from "../base/surplus-arguments.ts";
import {
  definitionOf,
  queue,
  type QueueDefinition,
  type RecordDefinition,
  records,
  session,
  type SessionDefinition,
} from "./definitions.ts";
import { anyJson, type DocumentValues, schemaValues } from "./documents/document-values.ts";
import { nameGiven } from "./options.ts";
import { workflow, type WorkflowDefinition, workflowGiven } from "./workflows/definition.ts";

type Given = readonly unknown[];

/** How many arguments these methods accept. */
export const handleCounts = { queue: 2, sessions: 2, workflows: 2, document: 2 };

export function queueOf(given: Given): QueueDefinition<unknown> {
  const options = optionsIn(given, "queue");
  return definitionOf(given[0] as string, (name) => queue(name, options));
}

export function sessionOf(given: Given): SessionDefinition<unknown> {
  const options = optionsIn(given, "session");
  return definitionOf(given[0] as string, (kind) => session(kind, options));
}

export function workflowOf(given: Given): WorkflowDefinition {
  const options = optionsIn(given, "workflow");
  const name = given[0] as string;
  return options === undefined ? workflowGiven(name) : workflow(name, options);
}

export function recordsOf(given: object | undefined): RecordDefinition<never, unknown> {
  return "values" in Object(given) ? (given as RecordDefinition<never, unknown>) : records(given);
}

export function documentOf(given: Given): {
  name: string;
  values: DocumentValues<unknown, unknown>;
} {
  const name = nameGiven(given[0], "the name of a document");
  const schema = secondOf(given);
  if (schema === undefined) return { name, values: anyJson };
  if ("~standard" in Object(schema))
    return { name, values: schemaValues(schema as StandardSchemaV1, name) };
  const text = `the schema of document "${name}" is ${shown(schema)}; pass a Standard Schema itself, as in db.document(name, json())`;
  throw new TrubaError("BADVALUE", text);
}

/** The function `define` checks the options. */
function optionsIn(given: Given, define: string): object | undefined {
  const options = secondOf(given) as object | undefined;
  if (options === undefined || Object(given[0]) !== given[0]) return options;
  const text = `options cannot be added to a definition; pass them to ${define}(name, options), where it is defined`;
  throw new TrubaError("BADVALUE", text);
}

function secondOf(given: Given): unknown {
  return isIteration(given) ? undefined : (given[1] ?? undefined);
}
