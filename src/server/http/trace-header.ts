/** The `traceparent` header of W3C Trace Context, as the default for tasks and sessions. */
import { isTraceparent } from "../../protocol/traceparent.ts";
import type { AnyRequest, Verb } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import type { HttpCall, RouteHeader } from "./route.ts";

export const traceHeader: RouteHeader = {
  name: "traceparent",
  description:
    "W3C trace context, used if the request has no traceparent field; ignored if it is invalid",
  example: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
};

/** Later versions start like version 00 and may add fields (§3.2.4). A comma means two headers. */
const laterVersion = /^(?!00|ff)[\da-f]{2}(-.{52})(?:-[^,]*)?$/;

export function takesTrace(verb: Verb): boolean {
  return "traceparent" in verbs[verb].request;
}

/** A retry may have another header: request ids ignore it (once/operation-checksum.ts). */
export function withTrace(asked: AnyRequest, { headers }: HttpCall): AnyRequest {
  const header = headers["traceparent"];
  if (header === undefined || !takesTrace(asked.verb)) return asked;
  const traceparent = String(header).replace(laterVersion, "00$1");
  if (!isTraceparent(traceparent)) return asked;
  return { verb: asked.verb, request: { traceparent, ...asked.request } } as AnyRequest;
}
