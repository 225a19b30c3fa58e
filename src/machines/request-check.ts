/** Validates a request against the verb table, since JavaScript callers can pass any value. */
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { timeMsOf } from "../protocol/moment.ts";
import type { AnyRequest, Int64 } from "../protocol/requests.ts";
import type { VerbField } from "../protocol/verb-facts.ts";
import { verbs } from "../protocol/verbs.ts";
import { checkedCount, checkedMilliseconds, tooLarge } from "./checked-count.ts";
import { checkedInt64, checkedQueueName } from "./queues/queue-request-check.ts";

/**
 * Checks the types and limits of scalar fields; each machine checks its lists. Throws TrubaError.
 */
export function checkRequest({ verb, request }: AnyRequest): void {
  const values: Readonly<Record<string, unknown>> = request;
  for (const field of verbs[verb].fields) checkField(field, values[field.name]);
}

export function checkField(field: VerbField, value: unknown): void {
  if (value === undefined && field.optional === true) return;
  if (value === null && field.nullable === true) return;
  const { name, type, choices, min = 0, max = Number.MAX_SAFE_INTEGER, code = "BADVALUE" } = field;
  const mustBe = (holds: boolean, wanted: string): void => {
    if (!holds) throw new TrubaError(code, `${name} is ${shown(value)}; it must be ${wanted}`);
  };
  if (type === "count") checkedCount(name, value, min, max, code);
  else if (type === "duration") checkedMilliseconds(name, value, min, max);
  else if (type === "moment") timeMsOf(String(checkedCount(name, value, min, max)), name);
  else if (type === "int64") checkedInt64(name, value as Int64);
  else if (type === "queue") checkedQueueName(name, value);
  else if (type === "flag") mustBe(typeof value === "boolean", "true or false");
  else if (choices !== undefined)
    mustBe(choices.includes(value as string), `one of ${choices.join(", ")}`);
  else if (type === "bytes") {
    mustBe(value instanceof Uint8Array, "bytes");
    const { length } = value as Uint8Array;
    if (length > max) throw tooLarge(name, length, max);
  } else if (field.item === undefined) {
    mustBe(typeof value === "string", "text");
    mustBe((value as string).length <= max, `at most ${max} characters`);
  }
}
