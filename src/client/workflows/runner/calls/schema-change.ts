/**
 * Keeps a schema's output the same in every replay. A schema may fill in a random default, or
 * accept a value only today. So the history stores how its first output differed from the JSON.
 */
import { isDate } from "../../../../base/realm.ts";
import type { SchemaChange } from "../../../../protocol/workflow-history.ts";
import { isPlain, type Members, own } from "../../../output-comparison.ts";
import { parsed, type WorkflowValue } from "../../definition.ts";

export type Schema = Pick<WorkflowValue, "hasSchema" | "check">;

/** Parts that nest deeper, as a cycle does, are not stored. */
const depthMax = 64;

/**
 * Applies the schema to a new value. `undefined` means that its output equals the value. Rejects
 * with TrubaError BADVALUE.
 */
export async function changeBySchema(
  schema: Schema,
  json: unknown,
  maxBytes: number,
): Promise<SchemaChange | undefined> {
  if (!schema.hasSchema) return undefined;
  const change = changeOf(json, await schema.check(copyOf(json)), 0);
  return Buffer.byteLength(JSON.stringify(change ?? 0)) > maxBytes ? { computed: true } : change;
}

/**
 * Rebuilds the first output. Today's schema supplies only the parts that could not be stored, and
 * members that it has gained since. Its refusal counts only if such a part is needed.
 */
export async function acceptedOutput(
  schema: Schema,
  json: unknown,
  change: SchemaChange | undefined,
): Promise<unknown> {
  if (!schema.hasSchema && change === undefined) return json;
  let current: unknown;
  let refusal: { readonly error: unknown } | undefined;
  try {
    current = await schema.check(copyOf(json));
  } catch (error) {
    refusal = { error };
  }
  const rebuild = (given: unknown, how: SchemaChange | undefined, today: unknown): unknown => {
    const part = (name: string, changes: Members): unknown =>
      rebuild(own(given, name), own(changes, name) as SchemaChange | undefined, own(today, name));
    if (how === undefined) {
      if (Array.isArray(given)) return rebuild(given, { length: given.length, items: {} }, today);
      return isPlain(given) ? rebuild(given, { members: {} }, today) : given;
    }
    if ("items" in how)
      return Array.from({ length: how.length }, (_, at) => part(String(at), how.items));
    if ("members" in how) {
      const names = new Set(how.names ?? Object.keys(given as Members));
      const added = isPlain(today)
        ? Object.entries(today).filter(([name]) => !names.has(name))
        : [];
      return Object.fromEntries([
        ...[...names].map((name) => [name, part(name, how.members)] as const),
        ...added,
      ]);
    }
    if ("date" in how) return new Date(how.date);
    if (!("computed" in how)) return how.value;
    if (refusal !== undefined) throw refusal.error;
    return today;
  };
  return rebuild(json, change, current);
}

function changeOf(json: unknown, output: unknown, depth: number): SchemaChange | undefined {
  if (json === output) return undefined;
  if (isDate(output) && !Number.isNaN(output.getTime())) return { date: output.getTime() };
  if (isStorable(output)) return { value: output };
  if (depth === depthMax || !(Array.isArray(output) || isPlain(output))) return { computed: true };
  const names = Object.keys(output);
  const changed = names.flatMap((name) => {
    const change = changeOf(own(json, name), own(output, name), depth + 1);
    return change === undefined ? [] : [[name, change] as const];
  });
  const parts = Object.fromEntries(changed);
  if (Array.isArray(output)) {
    const isSame = Array.isArray(json) && json.length === output.length && changed.length === 0;
    return isSame ? undefined : { length: output.length, items: parts };
  }
  if (!isPlain(json) || JSON.stringify(Object.keys(json)) !== JSON.stringify(names))
    return { names, members: parts };
  return changed.length === 0 ? undefined : { members: parts };
}

/** A schema may change its argument in place. */
function copyOf(json: unknown): unknown {
  return parsed(JSON.stringify(json));
}

function isStorable(value: unknown): boolean {
  return (
    value === null ||
    Number.isFinite(value) ||
    ["undefined", "string", "boolean"].includes(typeof value)
  );
}
