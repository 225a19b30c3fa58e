/** Metrics of the client and HTTP ports: connections, requests and responses. */
import type { ServerContext } from "../server-context.ts";
import type { HttpCounters } from "./http-counters.ts";
import { type Metric, type Sample, metric, samplesBy } from "./metrics-registry.ts";

export interface MetricsSources {
  readonly context: ServerContext;
  readonly http: HttpCounters;
  /** Returns the number of open event streams. */
  readonly streams: () => number;
  /** Returns the free space on the data disk in bytes; `undefined` if unknown. */
  readonly freeBytes: (() => number) | undefined;
}

const bySurface = (client: number, ofHttp: number): readonly Sample[] =>
  samplesBy("surface", { client, http: ofHttp });

const pairs = (cells: ReadonlyMap<string, number>, first: string): readonly Sample[] =>
  [...cells].map(([key, value]) => {
    const [word = "", status = ""] = key.split(" ");
    return { labels: { [first]: word, status }, value };
  });
export function surfaceMetrics(sources: MetricsSources): readonly Metric[] {
  return [...nodeFacts(sources.context), ...requestMetrics(sources), ...httpMetrics(sources)];
}

function nodeFacts({ node, version }: ServerContext): readonly Metric[] {
  const { identity } = node;
  return [
    metric(
      "truba_node_info",
      "Always 1; the labels give the node's version, name and cluster.",
      () => [
        {
          labels: { version, node: identity.name, cluster: identity.clusterName },
          value: 1,
        },
      ],
    ),
    metric("truba_node_serving", "1 while the node accepts all kinds of requests.", () =>
      node.condition === "serving" ? 1 : 0,
    ),
    metric(
      "truba_node_start_time_seconds",
      "Unix time when the node started.",
      () => node.startedMs / 1_000,
    ),
  ];
}

function requestMetrics({ context, http }: MetricsSources): readonly Metric[] {
  const { counters } = context;
  return [
    metric(
      "truba_connections",
      "Open connections, by surface: client (RESP and the line protocol) or http.",
      () => bySurface(context.sessions.size, http.connections),
    ),
    metric("truba_connections_accepted_total", "Connections accepted, by surface.", () =>
      bySurface(counters.connectionsReceived, http.connectionsReceived),
    ),
    metric(
      "truba_connections_refused_total",
      "Connections refused because of the connection limit.",
      () => bySurface(counters.connectionsRefused, http.connectionsRefused),
    ),
    metric("truba_requests_total", "Requests received, by surface.", () =>
      samplesBy("surface", {
        resp: counters.commandsProcessed - counters.lineCommandsProcessed,
        line: counters.lineCommandsProcessed,
        http: http.requests,
      }),
    ),
    metric("truba_errors_answered_total", "Error responses, by surface.", () =>
      bySurface(counters.errorsAnswered, sum(http.refusals.values())),
    ),
  ];
}

function httpMetrics({ context, http, streams }: MetricsSources): readonly Metric[] {
  const { counters } = context;
  return [
    metric(
      "truba_client_received_bytes_total",
      "Bytes received on the client port (RESP and the line protocol).",
      () => counters.bytesReceived,
    ),
    metric(
      "truba_authentication_failures_total",
      "Authentication attempts with an unknown token.",
      () => context.access.failures,
    ),
    metric(
      "truba_http_answers_total",
      "Successful HTTP responses, by route group and status.",
      () => pairs(http.answers, "group"),
    ),
    metric("truba_http_refusals_total", "HTTP error responses, by error code and status.", () =>
      pairs(http.refusals, "code"),
    ),
    metric(
      "truba_http_request_duration_seconds",
      "Time from receiving a complete HTTP request to responding, including waits for tasks.",
      () => http.durations,
    ),
    metric("truba_http_event_streams", "Open server-sent event streams.", () => streams()),
    metric(
      "truba_unread_answers_bytes",
      "Bytes of responses and events that clients have not read yet, on all ports.",
      () => context.unread.bytes,
    ),
    metric(
      "truba_unread_answers_max_bytes",
      "Limit on truba_unread_answers_bytes. Above it, the node pauses clients that are not reading their responses.",
      () => context.unread.maxBytes,
    ),
    metric(
      "truba_requests_held_bytes",
      "Bytes held by partially received requests and by the bodies of HTTP requests in progress.",
      () => context.heldBytes,
    ),
  ];
}

export function sum(values: Iterable<number>): number {
  let total = 0;
  for (const value of values) total += value;
  return total;
}
