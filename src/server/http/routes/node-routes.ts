/** The node's liveness, readiness, status and metrics. */
import * as z from "zod";
import { recordKey } from "../../../machines/records/record-request.ts";
import { placeOfSlot } from "../../../node/key-place.ts";
import { heartbeatOf, unready } from "../../heartbeat.ts";
import type { ServerContext } from "../../server-context.ts";
import { heartbeatSchema, placeSchema } from "../cluster-schemas.ts";
import type { MetricsRegistry } from "../metrics-registry.ts";
import { statusOf, statusSchema } from "../node-status.ts";
import { Refusal } from "../problem.ts";
import { type Route, jsonAnswer } from "../route.ts";
import { object, text } from "../wire-fields.ts";

export interface NodeRoutesParts {
  readonly context: ServerContext;
  readonly metrics: MetricsRegistry;
  readonly http: () => { readonly address: string; readonly connections: number };
}

const good = (word: string) => object({ status: z.literal(word) });

export function nodeRoutes({ context, metrics, http }: NodeRoutesParts): readonly Route[] {
  const { node } = context;
  return [
    {
      method: "GET",
      path: "/health/live",
      id: "get_health_live",
      group: "node",
      role: "public",
      summary: "Whether the process lives",
      answers: { 200: { description: "it does", json: good("live") } },
      errors: [],
      handle: () => jsonAnswer({ status: "live" }),
    },
    {
      method: "GET",
      path: "/health/ready",
      id: "get_health_ready",
      group: "node",
      role: "public",
      summary: "Whether the node serves all its partitions",
      answers: { 200: { description: "it does", json: good("ready") } },
      problemStatus: 503,
      errors: ["SHUTTINGDOWN", "STOPPED", "DISKFULL", "NOTLEADER", "NOQUORUM", "LOADING"],
      handle: () => {
        const error = unready(node);
        if (error === undefined) return jsonAnswer({ status: "ready" });
        const { retryAfterMs } = error;
        throw new Refusal(error.code, error.message, {
          status: 503,
          ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
        });
      },
    },
    {
      method: "GET",
      path: "/v1/status",
      id: "get_status",
      group: "node",
      role: "read",
      summary: "The node, its partitions, queues and sessions",
      answers: { 200: { description: "as it is here now", json: statusSchema } },
      errors: [],
      handle: () => jsonAnswer(statusOf(context, http())),
    },
    ...clusterRoutes(context),
    {
      method: "GET",
      path: "/metrics",
      id: "get_metrics",
      group: "node",
      role: "read",
      summary: "Metrics for Prometheus",
      answers: { 200: { description: "in Prometheus' text format", mediaType: "text/plain" } },
      errors: [],
      handle: async () => ({
        status: 200,
        body: {
          kind: "bytes",
          bytes: Buffer.from(await metrics.text(), "utf8"),
          contentType: metrics.contentType,
        },
      }),
    },
  ];
}

function clusterRoutes(context: ServerContext): readonly Route[] {
  const facts = { method: "GET", group: "node", role: "read" } as const;
  return [
    {
      ...facts,
      path: "/v1/heartbeat",
      id: "get_heartbeat",
      summary: "The nodes that are up, the replication factor and the time",
      answers: { 200: { description: "as this node knows them", json: heartbeatSchema } },
      errors: [],
      handle: (call) => jsonAnswer(heartbeatOf(context, context.addressAt(call.localHost))),
    },
    {
      ...facts,
      path: "/v1/where",
      id: "get_where",
      summary: "The nodes of a key, the leader first",
      query: object({
        key: text({ description: "a key, or a queue's name", example: "order:17" }),
      }),
      answers: { 200: { description: "whether the key exists or not", json: placeSchema } },
      errors: ["BADKEY"],
      handle: ({ query, localHost }) => {
        const { slot } = recordKey(query["key"] as string);
        return jsonAnswer(placeOfSlot(context.node, slot, context.addressAt(localHost)));
      },
    },
  ];
}
