/**
 * Converts between JSON and the request vocabulary. Bytes are base64, and 64-bit numbers beyond
 * 2^53 - 1 are decimal strings. A request may give textual bytes in the field `text` instead.
 */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { canonicalInt64, int64Max, int64Min } from "../../protocol/int64.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import type { AnyRequest, Verb } from "../../protocol/requests.ts";
import type { VerbField } from "../../protocol/verb-facts.ts";
import { verbs } from "../../protocol/verbs.ts";

/** The request's bytes field, which `text` (or `texts`, for a list) may replace. */
export function textFieldOf(verb: Verb): VerbField | undefined {
  return verbs[verb].fields.find(({ type }) => type === "bytes" || type === "payloads");
}

/** Builds a request from JSON that has passed the verb's schema. Throws TrubaError BADVALUE. */
export function fromWire<V extends AnyRequest["verb"]>(
  verb: V,
  fields: Readonly<Record<string, unknown>>,
): Extract<AnyRequest, { verb: V }> {
  const request: Record<string, unknown> = {};
  for (const field of verbs[verb].fields) {
    const value = fields[field.name];
    if (value !== undefined) request[field.name] = valueFrom(field, value);
  }
  const { name, type, optional = false } = textFieldOf(verb) ?? {};
  const textName = type === "payloads" ? "texts" : "text";
  const text = fields[textName] as string | readonly string[] | undefined;
  if (name !== undefined && text !== undefined) {
    if (name in request)
      throw new TrubaError("BADVALUE", `${name} and ${textName} are both given; use only one`);
    request[name] = typeof text === "string" ? bytesOfText(text) : text.map(bytesOfText);
  }
  if (name !== undefined && !optional && !(name in request))
    throw new TrubaError(
      "BADVALUE",
      `${name} is missing; give it as base64, or give plain text in the field ${textName}`,
    );
  return { verb, request } as unknown as Extract<AnyRequest, { verb: V }>;
}

function valueFrom({ name, type }: VerbField, value: unknown): unknown {
  if (type === "moment") return timeMsOf(String(value), name);
  if (type === "payloads")
    return (value as readonly string[]).map((each, i) => bytesFrom(`${name}[${i}]`, each, "texts"));
  if (typeof value !== "string") return value;
  if (type === "bytes") return bytesFrom(name, value);
  return type === "int64" ? int64From(name, value) : value;
}

/** Converts a response to its JSON representation. */
export function toWire(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return asBuffer(value).toString("base64");
  if (Array.isArray(value)) return value.map(toWire);
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, toWire(each)]));
}

/** Strict, because Node's decoder silently drops invalid characters. */
function bytesFrom(name: string, text: string, textName = "text"): Buffer {
  const bytes = Buffer.from(text, "base64");
  if (text.length % 4 === 0 && bytes.toString("base64") === text) return bytes;
  throw new TrubaError(
    "BADVALUE",
    `${name} (${text.length} characters) is not base64 (RFC 4648 §4, with padding); give plain text in the field ${textName}`,
  );
}

/** JSON can express lone surrogates, which UTF-8 cannot. */
function bytesOfText(text: string): Buffer {
  const bytes = Buffer.from(text, "utf8");
  if (bytes.toString("utf8") === text) return bytes;
  throw new TrubaError("BADVALUE", "text contains a lone surrogate, which UTF-8 cannot encode");
}

function int64From(name: string, text: string): number | bigint {
  const value = BigInt(text);
  if (value < int64Min || value > int64Max)
    throw new TrubaError("BADVALUE", `${name} is ${text}; it must be ${int64Min} to ${int64Max}`);
  return canonicalInt64(value);
}
