/** Describes request and response fields as data. The verb table is built from these. */
import type { ErrorCode } from "../../base/errors.ts";
import type { Json } from "../../base/json.ts";
import { limits } from "../../base/limits.ts";

/** A signed 64-bit integer: a number within ±(2^53 - 1), otherwise a bigint. */
export type Int64 = number | bigint;

/** The most seconds in a command argument: above every duration limit, and still exact in ms. */
export const secondsMax = 9_999_999_999;

/** Text that names something. The REPL completes these. */
type NameType = "queue" | "session" | "kind" | "workflow" | "document";

export type FieldType =
  | NameType
  | "text"
  /** JSON, as text. */
  | "json"
  | "bytes"
  | "int64"
  /** An integer from 0 to 2^53 - 1. */
  | "count"
  /** Milliseconds. As a command argument it has units (`1m30s`) or is a number of seconds. */
  | "duration"
  /** Milliseconds since 1970. As a command argument and in JSON it may also be RFC 3339. */
  | "moment"
  /** An option without a value; its keyword alone means `true`. */
  | "flag"
  /** A setting that is on or off. As a command argument it is `yes` or `no`. */
  | "switch"
  | "choice"
  /** A list of names, joined by commas. */
  | "kinds"
  /** A list of pairs of task and lease. */
  | "leases"
  /** A list of byte strings, preceded by their count. */
  | "payloads"
  /** These three have no command syntax, so no verb has them in its request. */
  | "number"
  | "list"
  | "object";

/** Throws a TrubaError that names `field` if the text is invalid. */
export type TextFormat = (field: string, text: string) => void;

interface Details {
  /** Bounds of a number, or of a length. Bytes are at most `limits.valueMaxBytes` by default. */
  readonly min?: number;
  readonly max?: number;
  /** The error for a wrong value. Default BADVALUE. */
  readonly code?: ErrorCode;
  /** The error for too many bytes. Default TOOLARGE. */
  readonly sizeCode?: ErrorCode;
  readonly format?: TextFormat | undefined;
  /** For OpenAPI, whose sample requests include each option that has an example. */
  readonly example?: unknown;
  /** As a command argument, this duration is a number of milliseconds, like Redis' PX. */
  readonly inMs?: boolean;
}

export interface FieldFacts extends Details {
  readonly type: FieldType;
  readonly help: string;
  /** The upper-case keyword that precedes the value. A field without one is positional. */
  readonly word?: string;
  readonly optional?: boolean;
  /** As a command argument, `NONE` stands for `null`. */
  readonly nullable?: boolean;
  /** An optional condition or selector. `null` is refused, since the request would do more. */
  readonly isGuard?: boolean;
  readonly choices?: readonly string[];
  readonly item?: FieldFacts;
  /** An `object` has `members`, a map's `item`, or `variants`. With none of them it is any JSON. */
  readonly members?: Fields;
  readonly variants?: readonly FieldFacts[];
}

export class Field<Value = unknown> {
  /** For the type checker only. */
  declare readonly value: Value;
  readonly facts: FieldFacts;

  constructor(facts: FieldFacts) {
    this.facts = facts;
  }

  /** Makes this field a request option with the keyword `word`. */
  option(word: string, help = this.facts.help): Field<Value | undefined> {
    return this.with({ word, help }).optional();
  }

  /** Like {@link option}, for a condition or selector: see {@link FieldFacts.isGuard}. */
  guard(word: string, help = this.facts.help): Field<Value | undefined> {
    return this.with({ isGuard: true }).option(word, help);
  }

  optional(): Field<Value | undefined> {
    return this.with({ optional: true });
  }

  orNull(): Field<Value | null> {
    return this.with({ nullable: true });
  }

  with(facts: Partial<FieldFacts>): Field<Value> {
    return new Field({ ...this.facts, ...facts });
  }
}

export type Fields = Readonly<Record<string, Field>>;

/** The object that these fields describe. */
export type ValuesOf<F extends Fields> = Flat<
  { [N in keyof F as undefined extends F[N]["value"] ? never : N]: F[N]["value"] } & {
    [N in keyof F as undefined extends F[N]["value"] ? N : never]?: Exclude<
      F[N]["value"],
      undefined
    >;
  }
>;

type Flat<Value> = { readonly [Name in keyof Value]: Value[Name] } & {};

function scalar<Value>(type: FieldType) {
  return (help: string, details?: Details): Field<Value> => new Field({ type, help, ...details });
}

export const text = scalar<string>("text");
export const json = scalar<string>("json");
export const bytes = scalar<Uint8Array>("bytes");
export const int64 = scalar<Int64>("int64");
export const count = scalar<number>("count");
/** A measurement, which may be negative or have a fraction. */
export const number = scalar<number>("number");
export const duration = scalar<number>("duration");
export const moment = scalar<number>("moment");
export const flag = scalar<boolean>("flag");

export function onOff(help: string): Field<boolean> {
  return new Field({ type: "switch", choices: ["yes", "no"], help });
}

export function name(type: NameType, help: string, details?: Details): Field<string> {
  return new Field({ type, help, ...details });
}

export function choice<const Word extends string>(
  choices: readonly Word[],
  help: string,
  details?: Details,
): Field<Word> {
  return new Field({ type: "choice", choices, help, ...details });
}

export function list<Item>(item: Field<Item>, help = ""): Field<readonly Item[]> {
  return new Field({ type: "list", item: item.facts, help });
}

export function object<F extends Fields>(members: F, help = ""): Field<ValuesOf<F>> {
  return new Field({ type: "object", members, help });
}

/** An object with arbitrary member names. */
export function map<Item>(item: Field<Item>, help: string): Field<Readonly<Record<string, Item>>> {
  return new Field({ type: "object", item: item.facts, help });
}

export function either<A, B>(a: Field<A>, b: Field<B>, help: string): Field<A | B> {
  return new Field({ type: "object", variants: [a.facts, b.facts], help });
}

/** Any JSON value, as opposed to the text of {@link json}. */
export const anyJson = scalar<Json>("object");

export function isAnyJson({ type, members, item, variants }: FieldFacts): boolean {
  return type === "object" && (members ?? item ?? variants) === undefined;
}

export function withoutFields(fields: Fields, ...names: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([each]) => !names.includes(each)));
}

/** Options of verbs that list by name. */
export const page = {
  after: text("only names after this one").option("AFTER"),
  count: count("maximum number of results (100)", { min: 1, max: limits.listMaxCount }).option(
    "COUNT",
  ),
};

/** Options of verbs that deliver tasks or sessions. */
export const taking = {
  count: count("maximum number of items (1)", {
    min: 1,
    max: limits.takeMaxCount,
    example: 1,
  }).option("COUNT"),
  waitMs: duration("how long to wait (0)", { max: limits.waitMaxMs }).option("WAIT"),
  detached: flag("keep the items after the connection closes, as HTTP always does").option(
    "DETACHED",
  ),
};
