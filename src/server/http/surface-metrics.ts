/** Metrics of the surfaces: connections, requests, answers. */
import type { ServerContext } from "../server-context.ts";
import type { HttpCounters } from "./http-counters.ts";
import { type Metric, type Sample, metric, samplesBy } from "./metrics-registry.ts";

export interface MetricsSources {
  readonly context: ServerContext;
  readonly http: HttpCounters;
  /** Streams of events that are open. */
  readonly streams: () => number;
  /** Free space of the disk that holds the data, in bytes; `undefined`: not known. */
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
    metric("truba_node_info", "The node: its version, its name and its cluster.", () => [
      {
        labels: { version, node: identity.name, cluster: identity.clusterName },
        value: 1,
      },
    ]),
    metric("truba_node_serving", "1 while the node takes requests of all kinds.", () =>
      node.condition === "serving" ? 1 : 0,
    ),
    metric(
      "truba_node_start_time_seconds",
      "When the node started, in seconds since 1970.",
      () => node.startedMs / 1_000,
    ),
  ];
}

function requestMetrics({ context, http }: MetricsSources): readonly Metric[] {
  const { counters } = context;
  return [
    metric(
      "truba_connections",
      "Connections that are open; client is the port of RESP and the line protocol.",
      () => bySurface(context.sessions.size, http.connections),
    ),
    metric("truba_connections_accepted_total", "Connections that were made.", () =>
      bySurface(counters.connectionsReceived, http.connectionsReceived),
    ),
    metric("truba_connections_refused_total", "Connections over the limit.", () =>
      bySurface(counters.connectionsRefused, http.connectionsRefused),
    ),
    metric("truba_requests_total", "Requests that came, by surface.", () =>
      samplesBy("surface", {
        resp: counters.commandsProcessed - counters.lineCommandsProcessed,
        line: counters.lineCommandsProcessed,
        http: http.requests,
      }),
    ),
    metric("truba_errors_answered_total", "Requests that were answered with an error.", () =>
      bySurface(counters.errorsAnswered, sum(http.refusals.values())),
    ),
  ];
}

function httpMetrics({ context, http, streams }: MetricsSources): readonly Metric[] {
  const { counters } = context;
  return [
    metric(
      "truba_client_received_bytes_total",
      "Bytes that came to the port of RESP and the line protocol.",
      () => counters.bytesReceived,
    ),
    metric(
      "truba_authentication_failures_total",
      "Tokens that were shown and not known.",
      () => context.access.failures,
    ),
    metric("truba_http_answers_total", "Good answers of the HTTP port.", () =>
      pairs(http.answers, "group"),
    ),
    metric("truba_http_refusals_total", "Problems that the HTTP port answered, by code.", () =>
      pairs(http.refusals, "code"),
    ),
    metric(
      "truba_http_request_duration_seconds",
      "From a whole request to its answer, waiting for tasks included.",
      () => http.durations,
    ),
    metric("truba_http_event_streams", "Streams of server-sent events that are open.", () =>
      streams(),
    ),
    metric(
      "truba_unread_answers_bytes",
      "Answers and events that clients of all ports have not taken.",
      () => context.unread.bytes,
    ),
    metric(
      "truba_unread_answers_max_bytes",
      "Over this nothing more is read for clients that do not take their answers.",
      () => context.unread.maxBytes,
    ),
    metric(
      "truba_requests_held_bytes",
      "Parts of requests that have not arrived whole, and bodies of HTTP requests in hand.",
      () => context.heldBytes,
    ),
  ];
}

export function sum(values: Iterable<number>): number {
  let total = 0;
  for (const value of values) total += value;
  return total;
}
