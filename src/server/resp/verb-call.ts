/**
 * Parses a call into a request by the table of verbs (protocol/verbs/verbs.ts): positional fields,
 * then options in any order. It only turns words into values, which protocol/verbs/request-check.ts
 * checks.
 */
import { assert } from "../../base/assert.ts";
import { type ErrorCode, TrubaError } from "../../base/errors.ts";
import { isDryRunOption } from "../../protocol/dry-run-option.ts";
import { unknownOptionText } from "../../protocol/matched-texts.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import type { VerbField } from "../../protocol/verbs/verb-facts.ts";
import { type Call, bytesOf, integerOf, isWord, quoted, textOf } from "./call.ts";
import {
  RepeatedText,
  beginsWithDigit,
  countOf,
  int64Of,
  millisecondsOf,
  utf8Of,
} from "./verb-fields.ts";

/** A request under construction: `RequestOf` of the parser's verb, once it is parsed. */
export type ParsedRequest = Record<string, unknown>;

interface Plan {
  readonly field: VerbField;
  /** The field's name in error messages. */
  readonly label: string;
  readonly least: number;
  readonly choices: readonly string[];
  /** The error code for an invalid value. */
  readonly code: ErrorCode;
  readonly repeated: RepeatedText;
}

/** The argument parser for one verb; created once and reused. */
export class VerbParser {
  readonly #name: string;
  readonly #positionals: readonly Plan[];
  readonly #options: readonly Plan[];
  readonly #optionsByLength: Plan[][] = [];

  /** `name`: the command's name, for error messages. */
  constructor(name: string, fields: readonly VerbField[]) {
    this.#name = name;
    this.#positionals = fields.filter(({ word }) => word === undefined).map(planOf);
    this.#options = fields.filter(({ word }) => word !== undefined).map(planOf);
    for (const plan of this.#options) (this.#optionsByLength[plan.label.length] ??= []).push(plan);
  }

  /** Parses from argument 1. Payloads share the call's buffer. Throws TrubaError ERR, BADVALUE. */
  parse(call: Call): ParsedRequest {
    const request: ParsedRequest = {};
    const positionals = this.#positionals;
    let at = 1;
    for (let i = 0; i < positionals.length; i++) {
      const plan = positionals[i] as Plan;
      if (at >= call.count)
        throw new TrubaError("ERR", `${this.#name} requires the argument ${plan.label}`);
      if (plan.field.optional === true && this.#optionAt(call, at) !== undefined) continue;
      if (plan.field.type === "leases") at = this.#leases(call, at, request);
      else if (plan.field.type === "payloads") at = this.#payloads(call, at, request, plan);
      else request[plan.field.name] = valueOf(plan, call, at++);
    }
    while (at < call.count) at = this.#option(call, at, request);
    return request;
  }

  /** Whether {@link parse} would read argument `index` as a value. It checks no value. */
  isValueAt(call: Call, index: number): boolean {
    let at = 1;
    for (const plan of this.#positionals) {
      if (at > index) return true;
      if (plan.field.optional !== true || this.#optionAt(call, at) === undefined)
        at = endOfValue(plan, call, at);
    }
    while (at < index) {
      const plan = this.#optionAt(call, at);
      if (plan === undefined) return false;
      at = endOfValue(plan, call, at + 1);
    }
    return at > index;
  }

  /** Reads an option and its value; returns the next index. */
  #option(call: Call, at: number, request: ParsedRequest): number {
    const plan = this.#optionAt(call, at);
    // The worker of version 0.8.0 sends it to continue the undos of a child, which needs no force.
    if (plan === undefined && this.#name === "WORKFLOW.RETRY" && isWord(call, at, "FORCE"))
      return at + 1;
    if (plan === undefined) throw this.#unknown(call, at);
    const { name, type } = plan.field;
    if (request[name] !== undefined)
      throw new TrubaError("ERR", `${this.#name} has ${plan.label} twice`);
    if (type === "flag") {
      request[name] = true;
      return at + 1;
    }
    if (at + 1 >= call.count)
      throw new TrubaError("ERR", `${plan.label} of ${this.#name} requires a value`);
    if (type === "payloads") return this.#payloads(call, at + 1, request, plan);
    request[name] = valueOf(plan, call, at + 1);
    return at + 2;
  }

  #optionAt(call: Call, at: number): Plan | undefined {
    for (const plan of this.#optionsByLength[call.end(at) - call.start(at)] ?? [])
      if (isWord(call, at, plan.label)) return plan;
    return undefined;
  }

  #unknown(call: Call, at: number): TrubaError {
    const words = this.#options.map(({ label }) => label).join(", ");
    const known = words === "" ? "it has none" : `it has ${words}`;
    const isDryRun = this.#name === "WORKFLOW.RETRY" && isDryRunOption(textOf(call, at));
    const hint = isDryRun ? "send WORKFLOW.DRYRUN with the same arguments" : known;
    return new TrubaError("ERR", `${unknownOptionText(this.#name, quoted(call, at))}; ${hint}`);
  }

  /** Reads a count followed by that many payloads. Returns the next index. */
  #payloads(call: Call, at: number, request: ParsedRequest, { field }: Plan): number {
    const count = countOf(call, at, {
      least: field.min ?? 0,
      label: `the number of ${field.name}`,
    });
    const first = at + 1;
    if (first + count > call.count)
      throw new TrubaError(
        "ERR",
        `${this.#name} declares ${count} ${field.name} but has ${call.count - first}`,
      );
    const payloads: Buffer[] = [];
    for (let i = 0; i < count; i++) payloads.push(bytesOf(call, first + i));
    request[field.name] = payloads;
    return first + count;
  }

  /** Reads one or more task and lease pairs. Returns the next index. */
  #leases(call: Call, first: number, request: ParsedRequest): number {
    const leases: { task: number; lease: number }[] = [];
    let at = first;
    do {
      const task = countOf(call, at, { least: 1, label: "task" });
      if (at + 1 >= call.count)
        throw new TrubaError("ERR", `task ${task} of ${this.#name} must be followed by its lease`);
      leases.push({ task, lease: countOf(call, at + 1, { least: 1, label: "lease" }) });
      at += 2;
    } while (at < call.count && beginsWithDigit(call, at));
    request["leases"] = leases;
    return at;
  }
}

/** Returns an optional numeric field. */
export function numberIn(parsed: ParsedRequest, name: string): number | undefined {
  const value = parsed[name];
  return typeof value === "number" ? value : undefined;
}

/** Returns a required text field. */
export function textIn(parsed: ParsedRequest, name: string): string {
  const value = parsed[name];
  assert(typeof value === "string", "a required text field must be present");
  return value;
}

function planOf(field: VerbField): Plan {
  const { name, word, choices = [], code = "BADVALUE" } = field;
  return { field, label: word ?? name, least: 0, choices, code, repeated: new RepeatedText() };
}

/** The index after the field's value, which begins at `first`. */
function endOfValue({ field: { type } }: Plan, call: Call, first: number): number {
  if (type === "flag") return first;
  if (type === "payloads") return first + 1 + Math.max(0, integerOf(call, first) ?? 0);
  if (type !== "leases") return first + 1;
  let at = first + 2;
  while (at < call.count && beginsWithDigit(call, at)) at += 2;
  return at;
}

function valueOf(plan: Plan, call: Call, index: number): unknown {
  const { field, label } = plan;
  if (field.nullable === true && isWord(call, index, "NONE")) return null;
  switch (field.type) {
    case "bytes":
      return bytesOf(call, index);
    case "queue":
    case "session":
    case "kind":
    case "workflow":
    case "document":
      return plan.repeated.of(call, index);
    case "kinds":
      return plan.repeated.of(call, index).split(",");
    case "text":
    case "json":
      return utf8Of(call, index, label);
    case "int64":
      return int64Of(call, index, label);
    case "count":
      return countOf(call, index, plan);
    case "duration":
      return millisecondsOf(call, index, label);
    case "moment":
      return timeMsOf(textOf(call, index), label);
    case "choice":
      return choiceOf(call, index, plan);
    case "switch":
      return choiceOf(call, index, plan) === "yes";
    case "flag":
    case "leases":
    case "payloads":
    case "number":
    case "list":
    case "object":
      throw new Error(`${field.type} is not a single value`);
    default:
      return field.type satisfies never;
  }
}

/** One of the field's choices, in any case. */
function choiceOf(call: Call, index: number, { choices, label, code }: Plan): string {
  const found = choices.find((choice) => isWord(call, index, choice.toUpperCase()));
  if (found !== undefined) return found;
  throw new TrubaError(
    code,
    `${label} is ${quoted(call, index)}; it must be one of ${choices.join(", ")}`,
  );
}
