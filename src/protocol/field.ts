/** The fields of requests and responses, as data. The table of verbs is written with them. */
import type { ErrorCode } from "../base/errors.ts";
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";

/** A signed whole number of 64 bits; a number where it is one of ±(2^53 - 1), else a bigint. */
export type Int64 = number | bigint;

/** Text that names something. The REPL completes these, and the first two decide the slot. */
type NameType = "queue" | "session" | "kind" | "workflow" | "document";

export type FieldType =
  | NameType
  | "text"
  /** JSON, as text. */
  | "json"
  | "bytes"
  | "int64"
  /** A whole number from 0 to 2^53 - 1. */
  | "count"
  /** Milliseconds. As a word it has its units (`1m30s`) or is a number of seconds. */
  | "duration"
  /** Milliseconds since 1970. As a word and in JSON it may also be RFC 3339. */
  | "moment"
  /** The word alone is `true`. */
  | "flag"
  | "choice"
  /** A list of names, joined by commas. */
  | "kinds"
  /** A list of pairs of task and lease. */
  | "leases"
  /** A list of byte strings, behind their number. */
  | "payloads"
  /** These two have no words, so they stand in responses only. */
  | "list"
  | "object";

interface Details {
  /** Bounds of a number, or of the length of a list. */
  readonly min?: number;
  readonly max?: number;
  /** The error for a wrong value. Default BADVALUE. */
  readonly code?: ErrorCode;
  /** For OpenAPI, whose sample requests include each option that has an example. */
  readonly example?: unknown;
  /** The word of a duration is a number of milliseconds, as with Redis' PX. */
  readonly inMs?: boolean;
}

export interface FieldFacts extends Details {
  readonly type: FieldType;
  readonly help: string;
  /** In capitals; stands before the value. A field without one is positional. */
  readonly word?: string;
  readonly optional?: boolean;
  /** As a word, `NONE` stands for `null`. */
  readonly nullable?: boolean;
  readonly choices?: readonly string[];
  readonly item?: FieldFacts;
  /** An `object` has `members`, or `item` for the values of a map, or `variants`, or is any JSON. */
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

  /** An option of a request, written behind `word`. */
  option(word: string, help = this.facts.help): Field<Value | undefined> {
    return this.with({ word, help }).optional();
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
export const duration = scalar<number>("duration");
export const moment = scalar<number>("moment");
export const flag = scalar<boolean>("flag");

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

export function object<F extends Fields>(members: F): Field<ValuesOf<F>> {
  return new Field({ type: "object", members, help: "" });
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

/** Options of verbs that list by name. */
export const page = {
  after: text("names behind this one").option("AFTER"),
  count: count("at most so many (100)", { min: 1, max: limits.listMaxCount }).option("COUNT"),
};

/** Options of verbs that hand out. */
export const taking = {
  count: count("at most so many (1)", { min: 1, max: limits.takeMaxCount, example: 1 }).option(
    "COUNT",
  ),
  waitMs: duration("how long to wait (0)", { max: limits.waitMaxMs }).option("WAIT"),
  detached: flag("what is taken outlives the connection, as always over HTTP").option("DETACHED"),
};
