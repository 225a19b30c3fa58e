/**
 * Deletes a workflow from every partition. All of them are read first, so that a workflow in use
 * loses nothing. Each partition checks again, since a run may start meanwhile.
 */
import { reworded, storedRefusal } from "../../machines/error-wording.ts";
import type { Operation } from "../../machines/operation.ts";
import { errorOutcome, type Outcome, outcomeOf } from "../../machines/outcome.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { queryRequest } from "./request-read.ts";
import type { PartitionRoute } from "../routing/route.ts";
import { derivedRequestId } from "./sweep.ts";

interface Deletion {
  readonly operation: Operation;
  readonly requestId: Buffer | undefined;
}

/**
 * Resolves with an error, or with the count 1 if the workflow existed. A repeat with the same
 * request id finishes the work, and leaves a later workflow of that name alone (P3).
 */
export async function deleteWorkflow(
  { workflow }: RequestOf<"workflow.delete">,
  deletion: Deletion,
  routes: readonly PartitionRoute[],
): Promise<Outcome> {
  try {
    const refusal = await refusalIfUsed(workflow, routes);
    if (refusal !== undefined) return refusal;
    const outcomes = await Promise.all(routes.map((route) => deleteInSlices(route, deletion)));
    const count = Number(outcomes.some((each) => each.kind === "count" && each.count > 0));
    return outcomes.find(({ kind }) => kind !== "count") ?? { kind: "count", count };
  } catch (error) {
    return outcomeOf(error);
  }
}

async function refusalIfUsed(
  workflow: string,
  routes: readonly PartitionRoute[],
): Promise<Outcome | undefined> {
  const [{ workflows }, { schedules }] = (await Promise.all([
    queryRequest({ verb: "workflow.definitions", request: {} }, routes, {}),
    queryRequest({ verb: "schedule.list", request: { workflow, count: 1 } }, routes, {}),
  ])) as [ResponseOf<"workflow.definitions">, ResponseOf<"schedule.list">];
  const runs = workflows.find((each) => each.workflow === workflow);
  const unfinished =
    runs === undefined ? 0 : runs.running + runs.waiting + runs.blocked + runs.failed;
  if (unfinished > 0) return reworded(storedRefusal("workflowInUse", workflow, unfinished));
  const [first] = schedules;
  if (first === undefined) return undefined;
  const text = `workflow "${workflow}" has the schedule "${first.schedule}"; delete that first`;
  return errorOutcome("RUNSTATE", text);
}

async function deleteInSlices(
  route: PartitionRoute,
  { operation, requestId }: Deletion,
): Promise<Outcome> {
  for (let slice = 0; ; slice++) {
    const id = derivedRequestId(requestId, slice);
    const outcome = await new Promise<Outcome>((resolve) => {
      route.submit(operation, { settle: (_tag, settled) => resolve(settled) }, 0, id);
    });
    if (outcome.kind !== "count" || outcome.next === undefined) return outcome;
  }
}
