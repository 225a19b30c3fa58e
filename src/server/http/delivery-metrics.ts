/** Metrics of due sessions, and of this node's requests to handlers. */
import type { HandlerStatus } from "../../delivery/remote-handler.ts";
import type { Node } from "../../node/node.ts";
import { type KindStatus, kindStatuses } from "../kind-status.ts";
import type { ServerContext } from "../server-context.ts";
import type { Metric } from "./metrics-registry.ts";

export function dueMetrics(node: Node): readonly Metric[] {
  const each = (name: string, help: string, read: (status: KindStatus) => number): Metric => ({
    name,
    help,
    kind: "gauge",
    labels: ["kind"],
    read: () => kindStatuses(node).map((one) => ({ labels: { kind: one.kind }, value: read(one) })),
  });
  return [
    each("truba_sessions_due", "Due sessions that nobody has taken.", ({ due }) => due),
    each(
      "truba_sessions_overdue_seconds",
      "How long the oldest due session has waited.",
      ({ overdueMs }) => overdueMs / 1_000,
    ),
  ];
}

export function handlerMetrics({ deliveries }: ServerContext): readonly Metric[] {
  const each = (name: string, help: string, read: (status: HandlerStatus) => number): Metric => ({
    name,
    help,
    kind: name.endsWith("_total") ? "counter" : "gauge",
    labels: ["source", "name"],
    read: () =>
      (deliveries?.status() ?? []).map((one) => ({
        labels: { source: one.source, name: one.name },
        value: read(one),
      })),
  });
  return [
    each("truba_handler_up", "0 while the breaker of a handler is open.", ({ up }) => Number(up)),
    each("truba_handler_requests_total", "Requests to a handler.", ({ requests }) => requests),
    each(
      "truba_handler_request_seconds_total",
      "Time of the requests to a handler.",
      ({ requestsMs }) => requestsMs / 1_000,
    ),
    each("truba_handler_failures_total", "Deliveries that failed.", ({ failures }) => failures),
  ];
}
