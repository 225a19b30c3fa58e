/**
 * A row of the table of verbs (`verbs.ts`).
 *
 * As words a request is `VERB field … [WORD field] … [REQUEST id]`. Positional fields come first,
 * in the order of the row. Options follow in any order.
 */
import type { ErrorCode } from "../base/errors.ts";
import { Field, type FieldFacts, type Fields, type ValuesOf } from "./field.ts";

export interface VerbField extends FieldFacts {
  readonly name: string;
}

interface VerbRow {
  /**
   * - `write`: one operation of the log; takes a request id and may stand in a group.
   * - `admin`: as `write`, but not in a group.
   * - `take`: hands out, and may wait.
   * - `read`: changes nothing.
   * - `change`: writes a document; no request id, no group.
   */
  readonly kind: "write" | "admin" | "take" | "read" | "change";
  /** Default: the role `read` for reads, `write` for all others. */
  readonly role?: "admin";
  /** The version that brought the verb. Default: that of its group. */
  readonly since?: string;
  readonly help: string;
  readonly request: Fields;
  /** A single field stands for a response whose type is declared elsewhere. */
  readonly response: Fields | Field;
  /** Besides the codes of its fields, and those that any request may get. */
  readonly errors?: readonly ErrorCode[];
}

export interface Derived {
  readonly group: "records" | "queues" | "sessions" | "workflows" | "schedules" | "documents";
  readonly since: string;
  /** Those of the request, in order. */
  readonly fields: readonly VerbField[];
  /** The response, for people. */
  readonly answer: string;
  /** With the codes of its fields. */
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

/** A short response is explained; a long one is listed. */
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
