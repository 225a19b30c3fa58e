/**
 * Checks the requests of a program. Over RESP, 17 and "17" are the same bytes, so JavaScript
 * programs have always been able to pass one for the other (P9). Such values have only one meaning,
 * and are converted here for every transport.
 */
import type { FieldType } from "../protocol/verbs/field.ts";
import { parseInt64 } from "../protocol/int64.ts";
import { checkedRequest } from "../protocol/verbs/request-check.ts";
import type { AnyRequest, Verb } from "../protocol/verbs/requests.ts";
import { verbs } from "../protocol/verbs/verbs.ts";

/** Throws TrubaError as {@link checkedRequest} does. */
export function givenRequest<Request extends object>(verb: Verb, request: Request): Request {
  try {
    return checkedRequest(verb, request);
  } catch {
    return checkedRequest(verb, withFieldTypes(verb, request));
  }
}

/** Like {@link givenRequest}, for a request that is paired with its verb. */
export function givenPair({ verb, request }: AnyRequest): AnyRequest {
  return { verb, request: givenRequest(verb, request) } as AnyRequest;
}

export function withFieldTypes<Request extends object>(verb: Verb, request: Request): Request {
  const values = { ...request } as Record<string, unknown>;
  for (const { name, type } of verbs[verb].fields)
    if (name in values) values[name] = converted(type, values[name]) ?? values[name];
  return values as Request;
}

function converted(type: FieldType, value: unknown): unknown {
  if (type === "flag") return value === 0 || value === 1 ? value === 1 : undefined;
  const isExact =
    typeof value === "string" || typeof value === "bigint" || Number.isSafeInteger(value);
  if (!isExact) return undefined;
  if (type === "count" || type === "int64") return parseInt64(String(value));
  if (type === "choice") return String(value).toLowerCase();
  return type === "text" ? String(value) : undefined;
}
