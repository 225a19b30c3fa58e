/** Encodes requests as RESP commands, following the verb table. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { secondsMax } from "../../protocol/verbs/field.ts";
import type { AnyRequest, Lease } from "../../protocol/verbs/requests.ts";
import type { VerbField } from "../../protocol/verbs/verb-facts.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { fixedWord, type RequestBuffer } from "./request-buffer.ts";

interface FieldPlan {
  readonly field: VerbField;
  readonly word: Buffer | undefined;
}

interface VerbPlan {
  readonly name: Buffer;
  readonly positionals: readonly FieldPlan[];
  readonly options: ReadonlyMap<string, FieldPlan>;
}

const plans: Readonly<Record<string, VerbPlan>> = Object.fromEntries(
  Object.entries(verbs).map(([verb, { fields }]) => [verb, planOf(verb, fields)]),
);

const requestWord = fixedWord("REQUEST");
const none = "NONE";

function planOf(verb: string, fields: readonly VerbField[]): VerbPlan {
  const positionals: FieldPlan[] = [];
  const options = new Map<string, FieldPlan>();
  for (const field of fields)
    if (field.word === undefined) positionals.push({ field, word: undefined });
    else options.set(field.name, { field, word: fixedWord(field.word) });
  return { name: fixedWord(verb.toUpperCase()), positionals, options };
}

/** Writes one request; `requestId` goes last. */
export function writeRequest(
  out: RequestBuffer,
  asked: AnyRequest,
  requestId: string | undefined,
): void {
  const request: Readonly<Record<string, unknown>> = asked.request;
  const { name, positionals, options } = must(plans[asked.verb]);
  let words = requestId === undefined ? 1 : 3;
  const given = positionals.filter(({ field }) => !isOmitted(field, request[field.name]));
  // A push has few of its many options, and looking for an absent one is slow.
  for (const each in request) {
    const option = options.get(each);
    if (option !== undefined && !isOmitted(option.field, request[each])) given.push(option);
  }
  for (const { field, word } of given) words += wordsOf(field, word, request[field.name]);
  out.begin(words);
  out.fixed(name);
  for (const { field, word } of given) {
    const value = request[field.name];
    if (word !== undefined) out.fixed(word);
    if (field.type === "leases") writeLeases(out, value as readonly Lease[]);
    else if (field.type === "payloads") writePayloads(out, value as readonly Uint8Array[]);
    else if (field.type !== "flag") writeValue(out, field, value);
  }
  if (requestId === undefined) return;
  out.fixed(requestWord);
  out.text(requestId);
}

function isOmitted(field: VerbField, value: unknown): boolean {
  return value === undefined || (value === false && field.type !== "switch");
}

function wordsOf(field: VerbField, word: Buffer | undefined, value: unknown): number {
  const own = word === undefined ? 0 : 1;
  if (field.type === "flag") return own;
  if (field.type === "leases") return own + (value as readonly Lease[]).length * 2;
  if (field.type === "payloads") return own + 1 + (value as readonly Uint8Array[]).length;
  return own + 1;
}

function writeValue(out: RequestBuffer, field: VerbField, value: unknown): void {
  if (field.nullable === true && typeof value === "string" && value.toUpperCase() === none)
    throw new TrubaError(
      "BADVALUE",
      `${field.name} is "${value}", which a command reads as null; choose another name`,
    );
  if (value === null) out.text(none);
  else if (field.type === "bytes") out.raw(value as Uint8Array);
  else if (field.type === "duration" && field.inMs !== true) out.text(secondsText(value as number));
  else if (field.type === "switch") out.text(value === true ? "yes" : "no");
  else if (field.type === "kinds") out.text((value as readonly string[]).join(","));
  else out.text((value as string | number | bigint).toString());
}

function writeLeases(out: RequestBuffer, leases: readonly Lease[]): void {
  for (const { task, lease } of leases) {
    out.text(String(task));
    out.text(String(lease));
  }
}

function writePayloads(out: RequestBuffer, payloads: readonly Uint8Array[]): void {
  out.text(String(payloads.length));
  for (const payload of payloads) out.raw(payload);
}

/** Formats milliseconds as seconds with up to three decimals, never in exponent notation. */
export function secondsText(ms: number): string {
  const whole = Math.floor(ms / 1_000);
  if (whole > secondsMax) return String(secondsMax);
  const rest = ms - whole * 1_000;
  return rest === 0 ? String(whole) : `${whole}.${String(rest).padStart(3, "0")}`;
}
