/**
 * Calls `POST /v1/VERB`, typed by the verb table. Names go in the body, so they need no escaping.
 */
import type { RequestOf, ResponseOf, Verb } from "../src/protocol/verbs/requests.ts";
import { sendForJson } from "./http.ts";

/** A value's JSON form: bytes become base64, and bigints become strings. */
export type Wire<Value> = Value extends Uint8Array | bigint
  ? string
  : Value extends object
    ? { readonly [Name in keyof Value]: Wire<Value[Name]> }
    : Value;

export type Answer<V extends Verb> = Wire<ResponseOf<V>>;

/** An optional field may be given as `undefined`, since JSON leaves it out. */
type Loose<Fields> = {
  readonly [Name in keyof Fields]: undefined extends Fields[Name]
    ? Fields[Name] | undefined
    : Fields[Name];
};

export function call<V extends Verb>(
  verb: V,
  request: Loose<Wire<RequestOf<V>>>,
  signal?: AbortSignal,
): Promise<Answer<V>> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify(request);
  return sendForJson(`v1/${verb}`, { method: "POST", headers, body, signal });
}
