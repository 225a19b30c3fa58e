/** `/v1/streams`: multiplexes a client's event streams on one connection; see shared-streams.ts. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { type ValuesOf, count, text } from "../../../protocol/verbs/field.ts";
import { allows } from "../../access.ts";
import {
  type HttpCall,
  type Route,
  eventAnswers,
  eventsAnswer,
  jsonBody,
  parametersIn,
  routesAt,
  sendsEvents,
} from "../route.ts";
import type { StreamRegistry } from "../shared-streams.ts";
import { fromQuery } from "../wire.ts";
import { mustAcceptEvents } from "./subscription-routes.ts";

const path = "/v1/streams";

const id = text("id of the connection", { example: "7f0a4a52-3f70-4d9e-9f5e-0c8f4a1f2b77" });

const numberHelp = "client-chosen stream number, unique on the connection";

const opened = {
  stream: count(numberHelp, { example: 1 }),
  path: text("path and query string of an event stream on this node", {
    example: "/v1/documents/plan/events",
  }),
};

const ownErrors = ["NOSUBSCRIPTION", "NOROUTE", "TOOLARGE"] as const;

/** `others`: the routes whose event streams may be multiplexed. */
export function sharedStreamRoutes(
  streams: StreamRegistry,
  others: readonly Route[],
): readonly Route[] {
  const shareable = others.filter(sendsEvents);
  return [
    {
      method: "GET",
      path,
      group: "subscriptions",
      role: "read",
      summary: "Open a connection that multiplexes event streams",
      description:
        "The first event is `connection` {id}. Start streams with POST /v1/streams/{id}. Event names are prefixed with the stream number, as in `1 snapshot`. A stream's last event is `1 closed`.",
      answers: eventAnswers,
      handle: (call) => {
        mustAcceptEvents(call);
        return eventsAnswer((output) => streams.open(output));
      },
    },
    {
      method: "POST",
      path: `${path}/{id}`,
      group: "subscriptions",
      role: "read",
      summary: "Start a stream on a multiplexed connection",
      description: "Returns the same errors as a direct request to the stream's path.",
      parameters: { id },
      body: jsonBody(opened),
      answers: { 204: { description: "the stream has started" } },
      errors: [...new Set([...ownErrors, ...shareable.flatMap(({ errors = [] }) => errors)])],
      handle: async (call) => {
        const connection = streams.at(must(call.parameters["id"]));
        const request = call.json as ValuesOf<typeof opened>;
        const { body } = await answerAt(shareable, request.path, call);
        if (body.kind === "events")
          connection.add(request.stream, call.grant, (output) => body.open(output));
        return { status: 204, body: { kind: "none" } };
      },
    },
    {
      method: "DELETE",
      path: `${path}/{id}/{stream}`,
      group: "subscriptions",
      role: "read",
      summary: "Close a multiplexed stream and release the work it delivered",
      parameters: { id, stream: text(numberHelp, { example: "1" }) },
      answers: { 204: { description: "the stream is closed" } },
      errors: ["NOSUBSCRIPTION"],
      handle: (call) => {
        streams.at(must(call.parameters["id"])).remove(Number(call.parameters["stream"]));
        return { status: 204, body: { kind: "none" } };
      },
    },
  ];
}

/** Runs the route at the path `given`, if the caller has the required role. Throws TrubaError. */
function answerAt(routes: readonly Route[], given: string, call: HttpCall) {
  const url = URL.canParse(given, "http://node") ? new URL(given, "http://node") : undefined;
  // A URL loses the segments "." and "..", which may be the name of a queue or a run.
  const asked = /^\/v1\/[^?#]*/.exec(given)?.[0] ?? url?.pathname ?? "";
  const [route] = url?.host === "node" ? routesAt(routes, asked) : [];
  if (url === undefined || route === undefined) {
    const known = routes.map((each) => each.path).join(", ");
    throw new TrubaError(
      "NOROUTE",
      `path is ${JSON.stringify(given.slice(0, 200))}; the stream paths are ${known}`,
    );
  }
  if (route.role !== "public" && !allows(call.grant, route.role))
    throw new TrubaError(
      "NOPERM",
      `the token has the role ${call.grant.role}; ${route.path} requires ${route.role}`,
    );
  return route.handle({
    parameters: parametersIn(route.path, asked),
    query: fromQuery(route, Object.fromEntries(url.searchParams)),
    headers: { "user-agent": call.headers["user-agent"] },
    remoteHost: call.remoteHost,
    json: undefined,
    bytes: undefined,
    requestId: undefined,
    grant: call.grant,
    signal: call.signal,
  });
}
