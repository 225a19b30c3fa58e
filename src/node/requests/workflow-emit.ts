/** Splits the events of a worker's runs into one operation for each partition. */
import { limits } from "../../base/limits.ts";
import { type Outcome, outcomeOf } from "../../machines/outcome.ts";
import {
  type EmittingRun,
  checkedRuns,
  emitOperation,
} from "../../machines/workflows/output-operation.ts";
import { checkedJson } from "../../machines/workflows/run-turn-operation.ts";
import { checkedRequest } from "../../protocol/verbs/request-check.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import type { PartitionRoute } from "../routing/route.ts";

/** Throws TrubaError for a bad request. It may be repeated, so it needs no request id. */
export function emit(
  request: RequestOf<"workflow.emit">,
  routeOf: (slot: number) => PartitionRoute,
): Promise<Outcome> {
  const { runs } = checkedRequest("workflow.emit", request);
  const byRoute = new Map<PartitionRoute, EmittingRun[]>();
  for (const run of checkedRuns(checkedJson("runs", runs, limits.valueMaxBytes))) {
    const route = routeOf(run.slot);
    if (byRoute.get(route)?.push(run) === undefined) byRoute.set(route, [run]);
  }
  return Promise.all([...byRoute].map(([route, own]) => route.execute(emitOperation(own)))).then(
    (outcomes) => ({
      kind: "count",
      count: outcomes.reduce((sum, each) => sum + (each.kind === "count" ? each.count : 0), 0),
    }),
    outcomeOf,
  );
}
