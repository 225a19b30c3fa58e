/** JSON values: plain objects and arrays. Only a value's owner may mutate it. */

/** Any JSON value. Numbers are IEEE 754 doubles (RFC 8259 §6). */
export type Json = null | boolean | number | string | JsonArray | JsonObject;

/** A JSON array. */
export type JsonArray = readonly Json[];

/** A JSON object. */
export interface JsonObject {
  readonly [name: string]: Json;
}
