/** `/v1/sessions`. */
import type { Requests } from "../../../node/requests.ts";
import type { Route } from "../route.ts";
import { routeMaker } from "../verb-routes.ts";

export function sessionRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests);
  const path = "/v1/sessions/{session}";
  return [
    route("session.new", "POST /v1/sessions", "Opens a session", {
      description: "Over HTTP a session does not end with the connection, only by silence.",
      statuses: [201],
    }),
    route("session.list", "GET /v1/sessions", "Sessions, in the order of their partitions and ids"),
    route("session.kinds", "GET /v1/sessions/kinds", "The kinds of sessions"),
    route("session.createkind", "PUT /v1/sessions/kinds/{kind}", "Creates a kind", {
      statuses: [201, 200],
    }),
    route("session.take", "POST /v1/sessions/take", "Takes due sessions, as their handler", {
      description:
        "With waitMs it waits for the first, without polling. What a client that went away did not get goes back at once.",
    }),
    route("session.get", `GET ${path}`, "A session with its records"),
    route("session.append", `POST ${path}/append`, "Adds a record"),
    route("session.replace", `POST ${path}/replace`, "Drops the records so far and keeps this one"),
    route("session.touch", `POST ${path}/touch`, "Its owner is alive: its silence begins anew"),
    route(
      "session.store",
      `POST ${path}/store`,
      "Puts the session off; its handler gets it when it is due",
    ),
    route("session.turn", `POST ${path}/turn`, "Adds records and says what comes next"),
    route("session.signal", `POST ${path}/signal`, "Wakes a stored session"),
    route("session.delete", `POST ${path}/delete`, "The session is done; it goes"),
    route("session.revive", `POST ${path}/revive`, "A dead session is due again"),
    route("session.remove", `DELETE ${path}`, "Removes a session in any state"),
  ];
}
