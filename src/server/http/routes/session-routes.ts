/** `/v1/sessions`. */
import type { Requests } from "../../../node/requests/requests.ts";
import type { Route } from "../route.ts";
import { routeMaker } from "../verb-routes.ts";

export function sessionRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests);
  const path = "/v1/sessions/{session}";
  return [
    route("session.new", "POST /v1/sessions", "Open a session", {
      description:
        "A session opened over HTTP is not tied to the connection; it times out only through inactivity.",
      statuses: [201],
    }),
    route("session.list", "GET /v1/sessions", "List sessions, ordered by partition and id"),
    route("session.kinds", "GET /v1/sessions/kinds", "List session kinds"),
    route("session.createkind", "PUT /v1/sessions/kinds/{kind}", "Create a session kind", {
      statuses: [201, 200],
    }),
    route("session.take", "POST /v1/sessions/take", "Take due sessions as their handler", {
      description:
        "With waitMs, blocks until a session is due. If the client disconnects, undelivered sessions are released immediately.",
    }),
    route("session.get", `GET ${path}`, "Get a session and its records"),
    route("session.append", `POST ${path}/append`, "Append a record to a session"),
    route("session.replace", `POST ${path}/replace`, "Replace all of a session's records with one"),
    route("session.touch", `POST ${path}/touch`, "Reset a session's inactivity timeout"),
    route("session.store", `POST ${path}/store`, "Store a session until it is due for its handler"),
    route("session.turn", `POST ${path}/turn`, "Append records and set the session's next step"),
    route("session.signal", `POST ${path}/signal`, "Wake a stored session"),
    route("session.delete", `POST ${path}/delete`, "Finish and delete a session"),
    route("session.revive", `POST ${path}/revive`, "Make a dead session due again"),
    route("session.remove", `DELETE ${path}`, "Remove a session in any state"),
  ];
}
