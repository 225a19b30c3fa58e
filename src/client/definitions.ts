/**
 * Definitions of queues, session kinds and records: plain values shared by producers, consumers and
 * a node's configuration. Types come from any Standard Schema (https://standardschema.dev), such as
 * zod, valibot or arktype.
 */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { TrubaError } from "../base/errors.ts";
import type { Recorded } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import { present, without } from "../base/present.ts";
import { isBytes } from "../base/realm.ts";
import { refuseSurplus } from "../base/surplus-arguments.ts";
import { slotOf } from "../slots/slots.ts";
import type { QueueSettings } from "../protocol/results/queue-results.ts";
import type { QueuePolicies } from "../protocol/verbs/requests.ts";
import { policyDefaults } from "../protocol/verbs/queue-policies.ts";
import { namedBy, noPayload, type WithSchedules } from "./named-settings.ts";
import type { Declaration } from "./declarations.ts";
import { type Duration, optionalMs } from "./duration.ts";
import { nameGiven, type NamesOf, optionsOf } from "./options.ts";
import { policiesOf, policyOptionNames } from "./queues/queue-policies.ts";
import type { QueueOptions } from "./queues/queue-settings.ts";
import { priorityFields } from "./queues/priority-fields.ts";
import { schedulePayload } from "./schedule-settings.ts";
import { acceptAll, SchemaValues } from "./schema-values.ts";
import {
  byteValues,
  type InOf,
  type ParsedValue,
  type RawIn,
  rawRecords,
  rawValues,
  type SchemaOrNone,
  textValues,
  type ValueCodec,
} from "./values.ts";
import { counterparts, taskCounterparts } from "./counterparts.ts";

/** The type that is read with a schema, or `Raw` without one: an object or array. */
export type OutOf<S extends SchemaOrNone, Raw = ParsedValue> = "~standard" extends keyof S
  ? StandardSchemaV1.InferOutput<NonNullable<S>>
  : Raw;

/**
 * A schema that gives JSON values a type and checks nothing. Readers get that type as JSON delivers
 * it, so a Date is a string.
 * @example const emailQueue = queue("emails", { schema: json<{ to: string }>() });
 */
export function json<T = unknown>(): StandardSchemaV1<T, unknown extends T ? T : Recorded<T>> {
  refuseSurplus("json", 0, arguments);
  return ownSchema(acceptAll<unknown extends T ? T : Recorded<T>>);
}

/**
 * A schema for text, which is stored as UTF-8 and not as JSON.
 * @example const lines = queue("lines", { schema: text() });
 */
export function text(): StandardSchemaV1<string, string> {
  refuseSurplus("text", 0, arguments);
  return ownSchema(acceptText, textVendor);
}

/**
 * A schema whose readers get the stored bytes. Values are written as they are without a schema.
 * @example const images = queue("images", { schema: bytes() });
 */
export function bytes(): StandardSchemaV1<RawIn, Uint8Array> {
  refuseSurplus("bytes", 0, arguments);
  return ownSchema(acceptBytes, bytesVendor);
}

/** A name, unlike a function, is also known to another copy of the library. */
const [textVendor, bytesVendor] = ["truba text", "truba bytes"];

function ownSchema<In, Out>(
  validate: (value: unknown) => StandardSchemaV1.Result<Out>,
  vendor = "truba",
): StandardSchemaV1<In, Out> {
  return { "~standard": { version: 1, vendor, validate } };
}

/** These two run only for workflows and documents, whose values are always JSON. */
function acceptText(value: unknown): StandardSchemaV1.Result<string> {
  return typeof value === "string" ? { value } : { issues: [{ message: "it must be text" }] };
}

function acceptBytes(value: unknown): StandardSchemaV1.Result<Uint8Array> {
  const message = "bytes() is for queues, records and sessions; here a value must be JSON";
  return isBytes(value) ? { value } : { issues: [{ message }] };
}

const queueNames: NamesOf<QueueOptions & WithSchedules<never>> = {
  [counterparts]: taskCounterparts,
  result: true,
  schema: true,
  schedules: true,
  ...without(policyOptionNames, "onDead"),
};

/** A queue, defined by {@link queue}. Its `result` schema turns a `ResultInput` into a `Result`. */
export interface QueueDefinition<In, Out = In, Result = unknown, ResultInput = unknown> {
  readonly name: string;
  readonly settings: QueueSettings;
  readonly values: ValueCodec<In, Out>;
  readonly results?: ValueCodec<ResultInput, Result>;
  /** @internal Absent if it names no setting and no schedules. */
  readonly named?: Declaration | undefined;
}

/**
 * Defines a queue. Its name has 1 to 255 printable ASCII characters.
 *
 * Throws TrubaError BADVALUE for an invalid duration, or if no dead-letter name can be derived.
 * @example
 * const emailQueue = queue("emails", { schema: z.object({ to: z.email() }), lease: "1m" });
 * await db.queue(emailQueue).create();
 */
export function queue<S extends SchemaOrNone = undefined, R extends SchemaOrNone = undefined>(
  name: string,
  options?: QueueOptions<S, R> & WithSchedules<InOf<S>>,
): QueueDefinition<InOf<S>, OutOf<S>, OutOf<R, unknown>, InOf<R, unknown>> {
  refuseSurplus("queue", 2, arguments);
  const of = `queue "${nameGiven(name, "the name of a queue")}"`;
  const given = optionsOf<QueueOptions<S, R> & WithSchedules<unknown>>(options, queueNames, of);
  const { schedules, ...settingOptions } = given;
  const values = codecOf(given.schema, of);
  const policies = namedPolicies(name, settingOptions);
  const settings = queueSettings(name, settingOptions, policies);
  const payloadOf = (value: unknown) =>
    value === undefined && given.schema === undefined
      ? noPayload
      : schedulePayload(values, value as InOf<S>);
  const declared = { ...policies, ...(hasResults(settingOptions) && { results: true }) };
  const named = namedBy({ type: "queue", name }, declared, { schedules, payloadOf });
  const defined = { name, settings, values, ...present({ named }) };
  if (given.result === undefined) return defined;
  return { ...defined, results: codecOf<R, unknown>(given.result, `a result of ${of}`) };
}

/**
 * Settings of a session kind, for {@link session}. `create`, `handle`, `new` and `start` apply
 * those that are named. A setting that is left out stays as it is.
 */
export interface SessionOptions<S extends SchemaOrNone = undefined> {
  /** The schema of a session's records. Default: objects and arrays, unchecked. */
  readonly record?: S;
  /**
   * A unique number, 0 to 4,294,967,295. Sessions store it instead of the name, so the kind can be
   * renamed. Default: derived from the name.
   */
  readonly number?: number | undefined;
  /** The default delay before a stored session is handled again. Default 5 s. */
  readonly delay?: Duration | undefined;
  /** The maximum random jitter added to `delay`. Default 1 s. */
  readonly spread?: Duration | undefined;
  /** The number of deliveries after which a session is dead; 0 = unlimited. Default 20. */
  readonly repeats?: number | undefined;
  /** The maximum total size of a session's records, in bytes (SESSIONTOOLONG). Default 1 MiB. */
  readonly maxBytes?: number | undefined;
  /**
   * How long a session's owner may go without a write or heartbeat before it loses the session.
   * Default 30 s.
   */
  readonly silence?: Duration | undefined;
}

const sessionNames: NamesOf<SessionOptions & WithSchedules<never>> = {
  record: true,
  number: true,
  delay: true,
  spread: true,
  repeats: true,
  maxBytes: true,
  silence: true,
  schedules: true,
};

/** The settings in a kind's definition; `undefined` = the default. */
export interface SessionSettings {
  readonly number?: number;
  readonly delayMs?: number;
  readonly spreadMs?: number;
  readonly maxRepeats?: number;
  readonly maxBytes?: number;
  readonly silenceMs?: number;
}

/** A session kind, defined by {@link session}. */
export interface SessionDefinition<In, Out = In> {
  readonly kind: string;
  readonly settings: SessionSettings;
  readonly values: ValueCodec<In, Out>;
  /** @internal Absent if it names no setting and no schedules. */
  readonly named?: Declaration | undefined;
}

/**
 * Defines a session kind.
 *
 * Throws TrubaError BADVALUE for an invalid duration.
 * @example
 * const checkout = session("checkout", { record: json<{ step: string }>(), silence: "15s" });
 * await db.sessions(checkout).create();
 */
export function session<S extends SchemaOrNone = undefined>(
  kind: string,
  options?: SessionOptions<S> & WithSchedules<InOf<S>>,
): SessionDefinition<InOf<S>, OutOf<S>> {
  refuseSurplus("session", 2, arguments);
  const name = `session kind "${nameGiven(kind, "the kind of a session")}"`;
  const given = optionsOf<SessionOptions<S> & WithSchedules<unknown>>(options, sessionNames, name);
  const { number, delay, spread, repeats, maxBytes, silence } = given;
  const settings = present({
    number,
    delayMs: optionalMs(delay, `delay of ${name}`),
    spreadMs: optionalMs(spread, `spread of ${name}`),
    maxRepeats: repeats,
    maxBytes,
    silenceMs: optionalMs(silence, `silence of ${name}`),
  });
  const values = codecOf(given.record, name, rawRecords);
  const payloadOf = (value: unknown) =>
    value === undefined ? noPayload : schedulePayload(values, value as InOf<S>);
  const named = namedBy({ type: "kind", name: kind }, without(settings, "number"), {
    schedules: given.schedules,
    payloadOf,
  });
  return { kind, settings, values, ...present({ named }) };
}

/** Records of one type, defined by {@link records}. */
export interface RecordDefinition<In, Out = In> {
  readonly values: ValueCodec<In, Out>;
}

/**
 * Defines records: values under keys of 1 to 512 bytes.
 * @example const stock = db.records(records({ schema: z.int().min(0) }));
 */
export function records<S extends SchemaOrNone = undefined>(options?: {
  readonly schema?: S;
}): RecordDefinition<InOf<S>, OutOf<S>> {
  refuseSurplus("records", 1, arguments);
  return { values: codecOf(optionsOf(options, { schema: true }, "records").schema, "a record") };
}

/** The definition, or `make(name)`. Anything else, such as undefined, is TrubaError BADVALUE. */
export function definitionOf<Definition extends { readonly values: unknown }>(
  given: Definition | string,
  make: (name: string) => Definition,
): Definition {
  const isDefinition = typeof given === "object" && given !== null && "values" in given;
  return isDefinition ? given : make(given);
}

function codecOf<S extends SchemaOrNone, Raw = RawIn>(
  schema: S | undefined,
  name: string,
  raw: ValueCodec<never, unknown> = rawValues,
): ValueCodec<InOf<S, Raw>, OutOf<S>> {
  const vendor = schema?.["~standard"].vendor;
  const own = vendor === textVendor ? textValues : vendor === bytesVendor ? byteValues : undefined;
  const values = schema === undefined ? raw : (own ?? new SchemaValues(schema, name));
  return values as ValueCodec<InOf<S, Raw>, OutOf<S>>;
}

type NamedOptions = QueueOptions<SchemaOrNone, SchemaOrNone>;

/** Settings that belong together are named together, so that a new one replaces the old one. */
function namedPolicies(name: string, options: NamedOptions): QueuePolicies {
  const { deadLetter, priorities: _, order: __, ...policies } = options;
  return {
    ...(policies.rate !== undefined && { ratePeriodMs: policyDefaults.ratePeriodMs }),
    ...(deadLetter ? { keepDeadMs: null, keepDeadCount: null } : {}),
    ...(policies.keepDead ? { deadLetter: null } : {}),
    ...policiesOf(policies, name),
    ...(policies.keep === null && hasResults(options) && { keepMs: limits.keepDefaultMs }),
    ...present({ deadLetter: deadLetter === true ? deadLetterOf(name) : deadLetter }),
  };
}

function hasResults({ result, keepValues }: NamedOptions): boolean {
  return result !== undefined || keepValues === true;
}

/** The settings of a new queue. */
function queueSettings(
  name: string,
  options: NamedOptions,
  policies: QueuePolicies,
): QueueSettings {
  const { priorities, order } = options;
  const set = Object.entries(policies).filter(([, value]) => value !== null && value !== false);
  return {
    implementation: "fifo",
    ...priorityFields(present({ priorities, order }), name),
    ...(hasResults(options) && { keepMs: limits.keepDefaultMs }),
    ...Object.fromEntries(set),
  };
}

/** Derives a dead-letter queue name that hashes to the same slot as the queue. */
function deadLetterOf(name: string): string {
  const encoder = new TextEncoder();
  const slot = slotOf(encoder.encode(name));
  for (const candidate of [`{${name}}.dead`, `${name}.dead`])
    if (slotOf(encoder.encode(candidate)) === slot) return candidate;
  throw new TrubaError(
    "BADVALUE",
    `cannot derive a dead-letter name for queue "${name}" because of its braces; set deadLetter to a queue with the same {tag}`,
  );
}
