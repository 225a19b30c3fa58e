/** The operation that a session handler returns, in the library and over HTTP. */
import { TrubaError } from "../../base/errors.ts";
import { temporalTypeOf } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { delayMsOf, type Duration } from "../duration.ts";

type Write<In> = { readonly append: In } | { readonly replace: In };
type End = { readonly delete: true } | { readonly sleep: Duration } | { readonly store: Duration };

/**
 * A handler's next step. After `append` or `replace` alone, the handler is called again with the
 * updated records. `delete`, `sleep` and `store` end the delivery; combined with a record, both
 * apply atomically.
 */
export type NextOperation<In> = Write<In> | End | (Write<In> & End);

/** A validated operation. At least one of its two parts is set. */
export interface Answer<In> {
  readonly write?: { readonly how: "append" | "replace"; readonly record: In };
  readonly end?:
    | { readonly how: "delete" }
    | { readonly how: "sleep" | "store"; readonly afterMs: number };
}

/** A handler finished its step, but `cause` prevented storing the record. */
export class Unstored extends Error {
  constructor(cause: unknown) {
    super("its result cannot be stored", { cause });
  }
}

const writes = ["append", "replace"] as const;
const ends = ["delete", "sleep", "store"] as const;
const names: readonly string[] = [...writes, ...ends];

/**
 * Validates a handler's result. Ignores members that are `undefined`, and a `delete`, `sleep` or
 * `store` that is `null` or `false`. Throws TrubaError BADVALUE.
 */
export function answerOf<In>(given: object): Answer<In> {
  const members: Readonly<Record<string, unknown>> = { ...given };
  for (const [name, value] of Object.entries(members)) {
    if (value === undefined || names.includes(name)) continue;
    throw refused(`has ${shown(name)}${suggestion(name, names)}`);
  }
  const write = onlyOne(writes.filter((name) => members[name] !== undefined));
  const end = onlyOne(ends.filter((name) => (members[name] ?? false) !== false));
  if (write === undefined && end === undefined) throw refused("has no operation");
  const written = write && { write: { how: write, record: members[write] as In } };
  if (end === undefined) return { ...written };
  const value = members[end];
  const isTimed =
    typeof value === "string" || typeof value === "number" || temporalTypeOf(value) !== undefined;
  if (end === "delete" ? !value : !isTimed) throw refused(`has ${end}: ${shown(value)}`);
  if (end === "delete") return { ...written, end: { how: end } };
  return { ...written, end: { how: end, afterMs: delayMsOf(value as Duration, end) } };
}

function onlyOne<Name extends string>(found: readonly Name[]): Name | undefined {
  if (found.length > 1) throw refused(`has both ${found[0]} and ${found[1]}`);
  return found[0];
}

function refused(what: string): TrubaError {
  const forms = "append or replace, one of delete, sleep and store, or one of each";
  return new TrubaError("BADVALUE", `the handler's answer ${what}; it may have ${forms}`);
}
