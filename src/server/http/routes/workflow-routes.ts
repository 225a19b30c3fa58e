/** `/v1/workflows`. Workers have no routes here: the library uses `POST /v1/workflow.*`. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import { runText } from "../../../protocol/workflow-names.ts";
import type { Route } from "../route.ts";
import { routeMaker } from "../verb-routes.ts";
import { runEventsRoute } from "./run-events-route.ts";

export function workflowRoutes(requests: Requests): readonly Route[] {
  const route = routeMaker(requests, { jsonAsValues: true });
  const runs = "/v1/workflows/{workflow}/runs";
  const run = `${runs}/{id}` as const;
  const cancel = route("workflow.cancel", `POST ${run}/cancel`, undefined, {
    without: ["defaultGraceMs"],
  });
  return [
    route("workflow.definitions", "GET /v1/workflows"),
    route("workflow.delete", "DELETE /v1/workflows/{workflow}", undefined, {
      errors: ["NOWORKFLOW"],
      refuse: ({ deleted }, { workflow }) =>
        deleted ? undefined : new TrubaError("NOWORKFLOW", `there is no workflow "${workflow}"`),
    }),
    route("workflow.start", `POST ${runs}`, undefined, {
      without: ["parent"],
      statuses: [201, 200],
    }),
    route("workflow.list", `GET ${runs}`),
    route("workflow.get", `GET ${run}`),
    route("workflow.items", `GET ${run}/items`),
    route("workflow.item", `GET ${run}/item`),
    route("workflow.result", `GET ${run}/result`, "Get the result of a run", {
      description:
        "With waitMs, blocks until the run is done, failed or cancelled. The HTTP status is 200 in every state.",
    }),
    runEventsRoute(requests, `${run}/events`),
    route("workflow.signal", `POST ${run}/signal`),
    route("workflow.ask", `POST ${run}/ask`, "Ask a run a question", {
      description:
        "Waits for the answer. The HTTP status is 200 in every state of the question, and 409 if it was withdrawn. A repeat with the same Idempotency-Key gets the same outcome.",
    }),
    route("workflow.answer", `GET ${run}/questions/{question}`, "Get the answer to a question"),
    { ...cancel, body: { ...must(cancel.body), ignoredWithout: /"(grace|dry)[\w-]*"\s*:/i } },
    route("workflow.retry", `POST ${run}/retry`),
    route("workflow.dryrun", `POST ${run}/dryrun`),
    route("workflow.remove", `DELETE ${run}`, undefined, {
      errors: ["NORUN"],
      refuse: ({ removed }, name) =>
        removed ? undefined : new TrubaError("NORUN", `there is no ${runText(name)}`),
    }),
  ];
}
