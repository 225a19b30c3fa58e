/** Verbs carry JSON as text. Routes with `jsonAsValues` accept and return the values instead. */
import { TrubaError } from "../../base/errors.ts";
import { copiedJson } from "../../patch/json-value.ts";
import type { FieldFacts, Fields } from "../../protocol/field.ts";

/** Throws TrubaError BADJSON or TOOLARGE. */
export function withJsonTexts(fields: Fields, request: object): Record<string, unknown> {
  return converted(fields, request, (value, name) => {
    try {
      // Unchecked, a deep value would overflow the stack, and 1e999 would become null.
      return JSON.stringify(copiedJson(value, name));
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "BADPATCH") throw error;
      throw new TrubaError("BADJSON", `${name} contains a number that is too large for a double`);
    }
  });
}

export function withJsonValues(fields: Fields, response: object): object {
  return converted(fields, response, (text) => JSON.parse(text as string));
}

/** A copy in which every field of type `json` is converted, at any depth. */
function converted(
  fields: Fields,
  object: object,
  convert: (value: unknown, name: string) => unknown,
): Record<string, unknown> {
  const valueOf = (field: FieldFacts | undefined, value: unknown, name: string): unknown => {
    if (field === undefined || value === undefined) return value;
    if (field.type === "json") return convert(value, name);
    if (field.members !== undefined) return converted(field.members, value as object, convert);
    return Array.isArray(value) ? value.map((item) => valueOf(field.item, item, name)) : value;
  };
  return Object.fromEntries(
    Object.entries(object).map(([name, value]) => [
      name,
      valueOf(fields[name]?.facts, value, name),
    ]),
  );
}
