/** A verb's request over HTTP, where textual bytes may be given in the field `text` instead. */
import { TrubaError } from "../../base/errors.ts";
import { Field, type Fields, list, text } from "../../protocol/verbs/field.ts";
import type { AnyRequest, Verb } from "../../protocol/verbs/requests.ts";
import type { VerbField } from "../../protocol/verbs/verb-facts.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import type { Values } from "./wire.ts";

/** The fields of the request, with `text` or `texts` as the alternative to its bytes. */
export function jsonFieldsOf(verb: Verb): Fields {
  const { request } = verbs[verb];
  const field = bytesFieldOf(verb);
  if (field === undefined) return request;
  // Sample requests show the text, and must not have both.
  const inBase64 = new Field(field).with({ example: undefined }).optional();
  const asText = text(`the same as text, instead of ${field.name}; it is stored as UTF-8`, {
    // The payload of a workflow's schedule must be JSON.
    example: verb === "schedule.create" ? '{"report":"daily"}' : "hello",
  });
  const texts = list(asText).with({ example: ["hello"] });
  const alternative =
    field.type === "payloads" ? { texts: texts.optional() } : { text: asText.optional() };
  return { ...request, [field.name]: inBase64, ...alternative };
}

/** Builds a request from the values of {@link jsonFieldsOf}. Throws TrubaError BADVALUE. */
export function requestOf<V extends Verb>(
  verb: V,
  values: Values,
): Extract<AnyRequest, { verb: V }> {
  const request: Record<string, unknown> = {};
  for (const { name } of verbs[verb].fields)
    if (values[name] !== undefined) request[name] = values[name];
  const { name, type, optional = false } = bytesFieldOf(verb) ?? {};
  const textName = type === "payloads" ? "texts" : "text";
  const given = values[textName] as string | readonly string[] | undefined;
  if (name !== undefined && given !== undefined) {
    if (name in request)
      throw new TrubaError("BADVALUE", `${name} and ${textName} are both given; use only one`);
    request[name] = typeof given === "string" ? bytesOfText(given) : given.map(bytesOfText);
  }
  if (name !== undefined && !optional && !(name in request))
    throw new TrubaError(
      "BADVALUE",
      `${name} is missing; give it as base64, or give plain text in the field ${textName}`,
    );
  return { verb, request } as unknown as Extract<AnyRequest, { verb: V }>;
}

/** The request's bytes field, which `text` (or `texts`, for a list) may replace. */
function bytesFieldOf(verb: Verb): VerbField | undefined {
  return verbs[verb].fields.find(({ type }) => type === "bytes" || type === "payloads");
}

/** JSON can express lone surrogates, which UTF-8 cannot. */
function bytesOfText(given: string): Buffer {
  const bytes = Buffer.from(given, "utf8");
  if (bytes.toString("utf8") === given) return bytes;
  throw new TrubaError("BADVALUE", "text contains a lone surrogate, which UTF-8 cannot encode");
}
