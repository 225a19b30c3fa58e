/**
 * A row of the verb table (`verbs.ts`).
 *
 * As a command, a request is `VERB field … [WORD field] … [REQUEST id]`. Positional fields come
 * first, in the order of the row. Options follow in any order.
 */
import { assert } from "../../base/assert.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { maxLevel } from "../../base/feature-level.ts";
import { Field, type FieldFacts, type Fields, type ValuesOf } from "./field.ts";

export interface VerbField extends FieldFacts {
  readonly name: string;
}

/**
 * What a request does to the amount of data. A node that is low on disk space or memory decides by
 * this which requests to reject (`machines/growth.ts`).
 *
 * - `none`: a read or a check.
 * - `drains`: removes data or helps to, and does not grow with a client's payload.
 * - `settles`: as `drains`, and ends a delivery.
 * - `configures`: changes settings or members, which are limited in number.
 * - `informs`: adds a payload to work that is in progress.
 * - `advances`: as `informs`, and completes a step of that work.
 * - `adds`: adds new data.
 */
export type Effect = "none" | "drains" | "settles" | "configures" | "informs" | "advances" | "adds";

/** How clients and nodes handle a verb. No trait has a default, so none can be forgotten. */
export interface Traits {
  /**
   * The request field that decides the partition (`slots/request-slot.ts`). With `all`, the
   * verb concerns every partition. Documents are in `none`.
   */
  readonly partition:
    | "key"
    | "queue"
    | "session"
    | "tag"
    | "id"
    | "schedule"
    | "slot"
    | "all"
    | "none";
  readonly effect: Effect;
  /** Whether the node may delay its response for the request's `waitMs`. */
  readonly waits: boolean;
  /** Whether a call of the library gets an OpenTelemetry span. */
  readonly traced: boolean;
  /** Set if the previous release lacks the verb, so that it waits for this version's level. */
  readonly level?: typeof maxLevel;
}

interface VerbRow {
  /**
   * - `write`: one operation of the log; accepts a request id and is allowed in a group.
   * - `admin`: as `write`, but not in a group.
   * - `take`: makes the connection the holder of tasks or sessions; has no request id.
   * - `read`: changes nothing.
   * - `change`: writes a document; not allowed in a group. Its request id, if any, is a field.
   */
  readonly kind: "write" | "admin" | "take" | "read" | "change";
  readonly traits: Traits;
  /** Default: the role `read` for reads, `write` for all others. */
  readonly role?: "admin";
  /** The version that introduced the verb. Default: the version of its group. */
  readonly since?: string;
  readonly help: string;
  readonly request: Fields;
  /** A single field describes a response whose type is declared elsewhere. */
  readonly response: Fields | Field;
  /** Error codes in addition to those of its fields and those that any request may get. */
  readonly errors?: readonly ErrorCode[];
}

export interface Derived {
  readonly group:
    | "records"
    | "queues"
    | "sessions"
    | "workflows"
    | "schedules"
    | "definitions"
    | "documents";
  readonly since: string;
  /** The request's fields, in order. */
  readonly fields: readonly VerbField[];
  /** A human-readable description of the response. */
  readonly answer: string;
  /** Includes the error codes of its fields. */
  readonly errors: readonly ErrorCode[];
}

export type VerbFacts = VerbRow & Derived;

/** The types of the request and the response of each verb. */
export type TypesOf<Table extends Record<keyof Table, VerbRow>> = {
  [V in keyof Table]: {
    request: TypeOf<Table[V]["request"]>;
    response: TypeOf<Table[V]["response"]>;
  };
};

type TypeOf<Part> = keyof Part extends never
  ? Readonly<Record<string, never>>
  : Part extends Field
    ? Part["value"]
    : Part extends Fields
      ? ValuesOf<Part>
      : never;

/** Completes the rows of one group. */
export function defineVerbs<Rows extends Readonly<Record<string, VerbRow>>>(
  common: Pick<Derived, "group" | "since">,
  rows: Rows,
): { readonly [V in keyof Rows]: Omit<Rows[V], "errors"> & Derived };
export function defineVerbs(
  common: Pick<Derived, "group" | "since">,
  rows: Readonly<Record<string, VerbRow>>,
): object {
  const completed = Object.entries(rows).map(([verb, row]): [string, VerbFacts] => {
    const { partition, waits } = row.traits;
    const hasKey = partition === "all" || partition === "none" || partition in row.request;
    assert(hasKey, "the field that decides a verb's partition must be in its request");
    assert(waits === "waitMs" in row.request, "a verb waits if and only if it has waitMs");
    const fields = namedFields(row.request);
    const errors = new Set([...fields.flatMap(({ code }) => code ?? []), ...(row.errors ?? [])]);
    return [
      verb,
      { ...common, ...row, fields, answer: answerOf(row.response), errors: [...errors] },
    ];
  });
  return Object.fromEntries(completed);
}

export function namedFields(fields: Fields): readonly VerbField[] {
  return Object.entries(fields).map(([name, { facts }]) => ({ ...facts, name }));
}

/** Describes each field of a short response; for a long one, lists only the names. */
function answerOf(response: Fields | Field): string {
  if (response instanceof Field) return response.facts.help;
  const fields = namedFields(response);
  if (fields.length > 3) return Object.keys(response).join(", ");
  const explained = fields.map(({ name, help, item }) =>
    item?.members === undefined
      ? `${name}: ${help}`
      : `${name}, each with ${Object.keys(item.members).join(", ")}`,
  );
  return explained.join("; ");
}
