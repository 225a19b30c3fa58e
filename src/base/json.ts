/** JSON values: plain objects and arrays. Only a value's owner may mutate it. */

/** Any JSON value. Numbers are IEEE 754 doubles (RFC 8259 §6). */
export type Json = null | boolean | number | string | JsonArray | JsonObject;

/** A JSON array. */
export type JsonArray = readonly Json[];

/** A JSON object. */
export interface JsonObject {
  readonly [name: string]: Json;
}

/** A value as it comes back from JSON, such as the result of a step: a Date becomes text. */
export type Recorded<Value> = Value extends Json
  ? Value
  : Value extends { toJSON(): infer Written }
    ? Written
    : Value extends readonly unknown[]
      ? { [Index in keyof Value]: Recorded<Value[Index]> }
      : Value extends object
        ? { [Name in keyof Value as DataName<Value, Name>]: Recorded<Value[Name]> }
        : Value;

type DataName<Value, Name extends keyof Value> = Value[Name] extends Function ? never : Name;
