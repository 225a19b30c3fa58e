/** Metrics of workflows. Each workflow is a kind, so `kindsMaxCount` bounds the series. */
import { runEnds } from "../../machines/workflows/run-events.ts";
import type { Node } from "../../node/node.ts";
import { runStates } from "../../protocol/verbs/workflow-fields.ts";
import { workflowStatuses } from "../status/backlog.ts";
import { type Metric, type Sample, metric, metricsOfEach } from "./metrics-registry.ts";

export function workflowMetrics(node: Node): readonly Metric[] {
  const statuses = () => workflowStatuses(node);
  // A counter appears with 0 before its first event, or `increase` would miss that event.
  const counters = () =>
    [
      ...new Set([...statuses().map(({ workflow }) => workflow), ...node.runCounters.workflows]),
    ].map((workflow) => ({ workflow, ...node.runCounters.of(workflow) }));
  const ofStatus = metricsOfEach("truba_workflow", statuses, labelsOf);
  const ofCounters = metricsOfEach("truba_workflow", counters, labelsOf);
  return [
    metric("truba_workflow_runs", "Runs of a workflow, by state.", () =>
      byState(statuses(), runStates),
    ),
    ofStatus("runs_due", "Due runs that no worker has taken.", ({ due }) => due),
    ofStatus(
      "runs_overdue_seconds",
      "How long the oldest due run has waited.",
      ({ overdueMs }) => overdueMs / 1_000,
    ),
    ofStatus(
      "long_step_seconds",
      "How long the longest running step has run, if at least ten minutes; otherwise 0.",
      ({ longStep }) => (longStep?.runMs ?? 0) / 1_000,
    ),
    ofCounters(
      "runs_started_total",
      "Runs that started in partitions that this node led.",
      ({ started }) => started,
    ),
    metric(
      "truba_workflow_runs_ended_total",
      "Runs that ended in partitions that this node led, by state. A retried run counts each time it ends.",
      () => byState(counters(), runEnds),
    ),
    ofCounters(
      "runs_expired_total",
      "Failed runs that keepFailed removed in partitions that this node led.",
      ({ expired }) => expired,
    ),
  ];
}

function labelsOf({ workflow }: { readonly workflow: string }): Sample["labels"] {
  return { workflow };
}

function byState<State extends string>(
  items: readonly (Record<NoInfer<State>, number> & { readonly workflow: string })[],
  states: readonly State[],
): Sample[] {
  return items.flatMap((item) =>
    states.map((state) => ({ labels: { workflow: item.workflow, state }, value: item[state] })),
  );
}
