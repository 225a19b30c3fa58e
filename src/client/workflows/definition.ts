/** The definition of a workflow: a plain value that its starters and workers share. */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { refuseSurplus } from "../../base/surplus-arguments.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import type { WorkflowSettings } from "../../protocol/results/workflow-results.ts";
import { namedBy, type WithSchedules } from "../named-settings.ts";
import type { Declaration } from "../declarations.ts";
import { type Duration, optionalDelayMs, optionalMs } from "../duration.ts";
import { jsonText } from "../json-value.ts";
import { nameGiven, type NamesOf, optionsOf } from "../options.ts";
import { keepLimitsOf } from "../queues/queue-policies.ts";
import { sharedByFirings } from "../schedule-settings.ts";
import { SchemaValues } from "../schema-values.ts";
import { pooledBytes } from "../values.ts";
import { type OnExhausted, onExhaustedGiven } from "./on-exhausted.ts";

export type Schema = StandardSchemaV1 | undefined;
export type Schemas = Readonly<Record<string, StandardSchemaV1>> | undefined;

/** The schemas of a workflow's questions and their answers, by name. */
export type QuestionSchemas =
  | Readonly<Record<string, { readonly question?: Schema; readonly answer?: Schema }>>
  | undefined;

/** The types of one value: as it is written, and as it is read. */
export interface ValueTypes {
  readonly in: unknown;
  readonly out: unknown;
}

/**
 * The {@link ValueTypes} of a schema. Tests for a member because, without `strict`, `undefined`
 * matches any type.
 */
export type SchemaTypes<S> = "~standard" extends keyof S
  ? {
      readonly in: StandardSchemaV1.InferInput<Extract<S, StandardSchemaV1>>;
      readonly out: StandardSchemaV1.InferOutput<Extract<S, StandardSchemaV1>>;
    }
  : ValueTypes;

/** The types of a workflow's values. {@link workflow} infers them from its schemas. */
export interface WorkflowTypes {
  readonly input: ValueTypes;
  readonly result: ValueTypes;
  readonly signals: Readonly<Record<string, ValueTypes>>;
  readonly events?: ValueTypes;
  readonly questions?: AnyQuestions;
}

/** The types of the questions of a workflow that has no schemas for them. */
export type AnyQuestions = Readonly<
  Record<string, { readonly question: ValueTypes; readonly answer: ValueTypes }>
>;

/** The types of a workflow's questions and their answers, by name. */
export type QuestionTypes<Types> = Types extends { readonly questions: AnyQuestions }
  ? Types["questions"]
  : AnyQuestions;

type MemberTypes<Of, Name> = Name extends keyof Of ? SchemaTypes<Of[Name]> : ValueTypes;

/** The {@link WorkflowTypes} of a workflow that may also have schemas for questions. */
export type WithQuestions<Types, Questions> = Types &
  ([keyof Questions] extends [never]
    ? unknown
    : {
        questions: {
          [Name in keyof Questions & string]: {
            question: MemberTypes<Questions[Name], "question">;
            answer: MemberTypes<Questions[Name], "answer">;
          };
        };
      });

/** The {@link WorkflowTypes} of a workflow with these schemas. */
export type TypesOfSchemas<Input, Result, Signals, Events> = {
  input: SchemaTypes<Input>;
  result: SchemaTypes<Result>;
  signals: [keyof Signals] extends [never]
    ? WorkflowTypes["signals"]
    : { [Name in keyof Signals & string]: SchemaTypes<Signals[Name]> };
  events: SchemaTypes<Events>;
};

/** The types of the values that a workflow's steps emit. */
export type EventTypes<Types> = Types extends { readonly events: ValueTypes }
  ? Types["events"]
  : ValueTypes;

/**
 * Settings of a workflow, for {@link workflow}. A value without a schema is any JSON. `work` and
 * `start` apply the settings that are named. One that is left out stays as it is.
 */
export interface WorkflowOptions<
  Input extends Schema = undefined,
  Result extends Schema = undefined,
  Signals extends Schemas = undefined,
  Events extends Schema = undefined,
  Questions extends QuestionSchemas = undefined,
> {
  /** The schema of a run's input. */
  readonly input?: Input;
  /** The schema of a run's result. */
  readonly result?: Result;
  /** The schema of each signal, by name. If set, other signal names are rejected. */
  readonly signals?: Signals;
  /**
   * The schemas `{ question, answer }` of each question, by name. You may omit either schema. If
   * set, other question names are rejected.
   */
  readonly questions?: Questions;
  /** The schema of the values that steps emit. */
  readonly events?: Events;
  /**
   * Bytes of events that a run keeps, up to 16 MiB; the oldest are dropped first. Default 1 MiB.
   */
  readonly eventsBytes?: number | undefined;
  /**
   * What a step or task does after its last failed attempt. `"throw"` throws the error to the
   * workflow's code. `"fail"` fails the run, so that no `catch` reacts to an outage. A step or task
   * may override the option. Default `"throw"`.
   */
  readonly onExhausted?: OnExhausted | undefined;
  /**
   * The version of the workflow's code, from 1. A run keeps the version that it started with.
   * Default 1.
   */
  readonly version?: number | undefined;
  /** How long the id and result of a finished run are kept, at least 1 s. Default 1 day. */
  readonly keep?: Duration | undefined;
  /**
   * How many bytes are kept of the histories and events of finished runs. The oldest are dropped
   * first. Default 1 GiB, or 16 MiB in memory.
   *
   * With several partitions, each keeps this much, and they share the default.
   */
  readonly keepBytes?: number | undefined;
  /**
   * Removes failed runs after a time or beyond a count, as in `{ for: "7d" }`. Default `null`: they
   * stay.
   *
   * Like `remove`, it frees the id. It spares a run with unconsumed signals or with steps to undo,
   * and a child whose parent may still retry or cancel it.
   */
  readonly keepFailed?: KeepFailed | null | undefined;
  /**
   * The maximum size of a run's history in bytes, up to 14 MiB. A run that exceeds it fails before
   * its next call. A value above the default also raises the limit of 4,096 calls. Default 4 MiB.
   */
  readonly maxBytes?: number | undefined;
  /** How long a worker may go without a heartbeat before it loses its runs. Default 30 s. */
  readonly silence?: Duration | undefined;
}

/** Limits for the failed runs of a workflow. Those that failed first are removed. Give one or both. */
export interface KeepFailed {
  /** How long a run is kept after its last failure. Default: no limit. */
  readonly for?: Duration | undefined;
  /** How many failed runs each partition keeps. Default: no limit. */
  readonly count?: number | undefined;
}

type AnyOptions = WorkflowOptions<Schema, Schema, Schemas, Schema, QuestionSchemas> &
  WithSchedules<unknown>;

const workflowNames: NamesOf<AnyOptions> = {
  input: true,
  result: true,
  signals: true,
  questions: true,
  events: true,
  eventsBytes: true,
  onExhausted: true,
  version: true,
  keep: true,
  keepBytes: true,
  keepFailed: "nullable",
  maxBytes: true,
  silence: true,
  schedules: true,
};

/** One value of a workflow as JSON text. Methods reject with TrubaError BADVALUE. */
export class WorkflowValue {
  readonly #values: SchemaValues<unknown, unknown> | undefined;
  readonly #name: string;

  constructor(schema: Schema, name: string) {
    this.#values = schema && new SchemaValues(schema, name);
    this.#name = name;
  }

  /** @internal */
  get hasSchema(): boolean {
    return this.#values !== undefined;
  }

  /**
   * @internal For a value that a run reads: an input, a signal or a question. The run stores the
   * schema's first output, so it needs no defaults, and a repeated start has the same input.
   */
  async encode(value: unknown, isResult = false): Promise<string | undefined> {
    if (value === undefined) return this.check(value).then(() => value);
    const json = jsonText(value, this.#name, isResult);
    return this.#values?.givenText(json) ?? json;
  }

  /** @internal For a result or an answer, which may be read any number of times. */
  async encodeResult(value: unknown): Promise<string | undefined> {
    if (value === undefined) return this.encodeConstant(value, "anew at each read");
    return this.stableText(jsonText(value, this.#name, true));
  }

  /** @internal As {@link SchemaValues.stableText}. */
  stableText(json: string): string | Promise<string> {
    return this.#values?.stableText(json) ?? json;
  }

  /** @internal As {@link SchemaValues.constantText}. */
  async encodeConstant(value: unknown, why: string): Promise<string | undefined> {
    const json = value === undefined ? value : jsonText(value, this.#name);
    return this.#values === undefined ? json : this.#values.constantText(json, why);
  }

  /** @internal For the input of a schedule's runs. */
  async schedulePayload(value: unknown): Promise<Uint8Array> {
    return pooledBytes((await this.encodeConstant(value, sharedByFirings)) ?? "");
  }

  /** @internal The schema's output for a parsed value. */
  async check(value: unknown): Promise<unknown> {
    return this.checkNow(value);
  }

  /** @internal Like {@link check}, but returns a promise only if the schema is asynchronous. */
  checkNow(value: unknown): unknown {
    return this.#values === undefined ? value : this.#values.check(value);
  }
}

/** A workflow, defined by {@link workflow}. */
export interface WorkflowDefinition<Types extends WorkflowTypes = WorkflowTypes> {
  readonly name: string;
  readonly settings: Partial<WorkflowSettings>;
  readonly input: WorkflowValue;
  readonly result: WorkflowValue;
  readonly events: WorkflowValue;
  /** @internal Absent if it names no setting but its version, and no schedules. */
  readonly named: Declaration | undefined;
  /** @internal */
  readonly onExhausted: OnExhausted | undefined;
  /** @internal Throws TrubaError BADVALUE for a name that its schemas lack. */
  signal(name: string): WorkflowValue;
  /** @internal Likewise. */
  question(name: string): { readonly question: WorkflowValue; readonly answer: WorkflowValue };
  /** For the type checker only. */
  readonly types?: Types;
}

/**
 * Defines a workflow. It sends nothing: a worker or the first `start` creates it in the database.
 *
 * Throws TrubaError BADVALUE for an unknown option or an invalid duration.
 * @example const order = workflow("order", { input: z.object({ sku: z.string() }), keep: "7d" });
 */
export function workflow<
  Input extends Schema = undefined,
  Result extends Schema = undefined,
  Signals extends Schemas = undefined,
  Events extends Schema = undefined,
  Questions extends QuestionSchemas = undefined,
>(
  name: string,
  options?: WorkflowOptions<Input, Result, Signals, Events, Questions> &
    WithSchedules<SchemaTypes<Input>["in"]>,
): WorkflowDefinition<WithQuestions<TypesOfSchemas<Input, Result, Signals, Events>, Questions>> {
  refuseSurplus("workflow", 2, arguments);
  const of = `workflow "${nameGiven(name, "the name of a workflow")}"`;
  const given = optionsOf<AnyOptions>(options, workflowNames, of);
  const { signals, version = 1, keepFailed, keepBytes, maxBytes, eventsBytes } = given;
  const limited = present({
    keepMs: optionalMs(given.keep, `keep of ${of}`),
    keepBytes,
    maxBytes,
    silenceMs: optionalMs(given.silence, `silence of ${of}`),
    eventsBytes,
  });
  const { forMs, count } = keepFailed ? keepLimitsOf(keepFailed, "keepFailed", `of ${of}`) : {};
  const failed = { keepFailedMs: forMs ?? null, keepFailedCount: count ?? null };
  const input = new WorkflowValue(given.input, `the input of ${of}`);
  return {
    name,
    settings: { version, ...limited, ...present({ keepFailedMs: forMs, keepFailedCount: count }) },
    named: namedBy(
      { type: "workflow", name, version },
      { ...limited, ...(keepFailed !== undefined && failed) },
      { schedules: given.schedules, payloadOf: (value) => input.schedulePayload(value) },
    ),
    input,
    result: new WorkflowValue(given.result, `the result of ${of}`),
    events: new WorkflowValue(given.events, `an event of ${of}`),
    onExhausted: onExhaustedGiven(given.onExhausted, of),
    question: questionsGiven(given.questions, of),
    signal(signal) {
      const plain = signals && plainSignalName(Object.keys(signals), signal);
      if (signals === undefined || plain !== undefined)
        return new WorkflowValue(signals?.[plain ?? signal], `signal "${signal}" of ${of}`);
      const text = `${of} has no signal ${shown(signal)}; it has ${Object.keys(signals).join(", ")}`;
      throw new TrubaError("BADVALUE", text);
    },
  };
}

/** A sender may name a wait as `get` shows it, with its item and its number: `sign/bob/signed#2`. */
function plainSignalName(names: readonly string[], given: string): string | undefined {
  if (names.includes(given)) return given;
  const whole = given.replace(/#\d+$/, "");
  const isInItem = (name: string): boolean =>
    whole.endsWith(`/${name}`) && whole.slice(0, -name.length - 1).includes("/");
  return names.find((name) => name === whole || isInItem(name));
}

function questionsGiven(given: QuestionSchemas, of: string): WorkflowDefinition["question"] {
  const valuesOf = (name: string): ReturnType<WorkflowDefinition["question"]> => {
    const subject = `question "${name}" of ${of}`;
    if ("~standard" in Object(given?.[name]))
      throw new TrubaError("BADVALUE", `${subject} is a schema; it must be { question, answer }`);
    const schemas = optionsOf(given?.[name], { question: true, answer: true }, subject);
    return {
      question: new WorkflowValue(schemas.question, subject),
      answer: new WorkflowValue(schemas.answer, `the answer to ${subject}`),
    };
  };
  if (given === undefined) return valuesOf;
  const known = new Map(Object.keys(given).map((name) => [name, valuesOf(name)]));
  return (name) => {
    const values = known.get(name);
    if (values !== undefined) return values;
    const text = `${of} has no question ${shown(name)}; it has ${[...known.keys()].join(", ")}`;
    throw new TrubaError("BADVALUE", text);
  };
}

/** Passes a definition through. A name means plain JSON values and the stored version. */
export function workflowGiven<Types extends WorkflowTypes>(
  given: WorkflowDefinition<Types> | string,
): WorkflowDefinition<Types> {
  if (typeof given === "object" && given !== null && "signal" in given) return given;
  const { types: _, ...plain } = workflow(given);
  return { ...plain, settings: {} };
}

export function parsed(text: string | undefined): unknown {
  return text === undefined ? text : JSON.parse(text);
}

/** Options of `start` that also apply in an atomic group. */
export interface NewRunOptions {
  /**
   * The run's id, unique in its workflow. The id is free again once the run has ended and `keep`
   * has passed. Up to 64 bytes. Default: a generated id.
   */
  readonly id?: string | undefined;
  /**
   * How long the run waits before its code begins. Signals do not shorten the delay. Default: none.
   */
  readonly delay?: Duration | undefined;
  /**
   * Cancels the run if it is still open this long after its `delay` ends. A restart does not reset
   * the time. Default: none.
   */
  readonly timeout?: Duration | undefined;
  /** The runs of a group execute one at a time, in order. Default: none. */
  readonly group?: string | undefined;
}

export const newRunNames: NamesOf<NewRunOptions> = {
  id: true,
  delay: true,
  timeout: true,
  group: true,
};

/** The option of `signal` that starts the run if need be. */
export interface StartingOptions<Input> {
  /**
   * The input of a new run, or `null`. If the run is missing or finished, the signal starts it with
   * this input. A run that returns without consuming the signal restarts with this input too.
   */
  readonly start: Input;
}

export async function startRequest(
  { name, input, settings: { version } }: WorkflowDefinition,
  value: unknown,
  { id, delay, timeout, group }: NewRunOptions,
): Promise<RequestOf<"workflow.start">> {
  if (id !== undefined) nameGiven(id, "the id of a run");
  const delayMs = optionalDelayMs(delay, "delay") || undefined;
  const timeoutMs = optionalMs(timeout, "timeout");
  const given = present({
    id,
    version,
    delayMs,
    timeoutMs,
    group,
    input: await input.encode(value),
  });
  return { workflow: name, create: true, ...given };
}

export async function signalRequest(
  definition: WorkflowDefinition,
  { id, name, start }: { readonly id: string; readonly name: string; readonly start: unknown },
  value: unknown,
): Promise<RequestOf<"workflow.signal">> {
  const encoded = definition.signal(nameGiven(name, "the name of a signal")).encode(value);
  const [data, input] =
    start === undefined
      ? [await encoded]
      : await Promise.all([encoded, definition.input.encode(start)]);
  const request = { ...runRequest(definition, id), name, ...present({ data }) };
  if (start === undefined) return request;
  const { version } = definition.settings;
  return {
    ...request,
    create: true,
    ...present({ version, start: input }),
  };
}

export function runRequest({ name }: WorkflowDefinition, id: string): RequestOf<"workflow.get"> {
  return { workflow: name, id: nameGiven(id, "the id of a run") };
}

/** The value as an argument, which may be left out if it may be `undefined`. */
export type ValueArguments<Value, Options = never> = undefined extends Value
  ? [value?: Value, options?: Options]
  : [value: Value, options?: Options];
