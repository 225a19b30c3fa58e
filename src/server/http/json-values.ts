/** Verbs carry JSON as text. Routes with `jsonAsValues` accept and return the values instead. */
import { TrubaError } from "../../base/errors.ts";
import { copiedJson } from "../../patch/json-value.ts";
import { Field, type FieldFacts, type Fields } from "../../protocol/verbs/field.ts";

/** The fields as such a route has them: those of type `json` are any value, at any depth. */
export function jsonValueFields(fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, { facts }]) => [name, new Field(asValue(facts))]),
  );
}

function asValue(field: FieldFacts): FieldFacts {
  const { type, members, item, example = "{}" } = field;
  if (members !== undefined) return { ...field, members: jsonValueFields(members) };
  if (item !== undefined) return { ...field, item: asValue(item) };
  if (type !== "json") return field;
  // Here `null` is a value, and does not mean "not given".
  return { ...field, type: "object", nullable: true, example: JSON.parse(example as string) };
}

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
  return converted(fields, response, (json) => JSON.parse(json as string));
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
