/** The node's liveness, readiness, status and metrics. */
import * as z from "zod";
import { recordKey } from "../../../machines/records/record-request.ts";
import { placeOfSlot } from "../../../node/key-place.ts";
import type { BackupStream } from "../../../node/backup/online-backup.ts";
import { unhealthy, unready } from "../../../node/readiness.ts";
import { heartbeatOf } from "../../heartbeat.ts";
import type { ServerContext } from "../../server-context.ts";
import { heartbeatSchema, placeSchema } from "../cluster-schemas.ts";
import type { MetricsRegistry } from "../metrics-registry.ts";
import { statusOf, statusQuery, statusSchema } from "../node-status.ts";
import { Refusal } from "../problem.ts";
import { type Answer, type Route, bytesAnswer, jsonAnswer, streamAnswers } from "../route.ts";
import { flag, object, text } from "../wire-fields.ts";

export interface NodeRoutesParts {
  readonly context: ServerContext;
  readonly metrics: MetricsRegistry;
  readonly http: () => { readonly address: string; readonly connections: number };
}

const facts = { method: "GET", group: "node", role: "read" } as const;
const good = (word: string) => object({ status: z.literal(word) });

export function nodeRoutes({ context, metrics, http }: NodeRoutesParts): readonly Route[] {
  const { node } = context;
  return [
    {
      ...facts,
      path: "/health/live",
      role: "public",
      summary: "Whether the process lives",
      answers: { 200: { description: "it does", json: good("live") } },
      handle: () => jsonAnswer({ status: "live" }),
    },
    {
      ...facts,
      path: "/health/ready",
      role: "public",
      summary: "Whether the node is ready for requests",
      description:
        "In a spread cluster it is ready while any partition serves. A rollout asks with strict=true before it stops the next node.",
      // Probes may add parameters of their own.
      query: z.looseObject({
        strict: flag("also requires a leader, and all voters up, in every partition").optional(),
      }),
      answers: { 200: { description: "it is", json: good("ready") } },
      problemStatus: 503,
      errors: ["SHUTTINGDOWN", "STOPPED", "DISKFULL", "NOTLEADER", "NOQUORUM", "LOADING"],
      handle: ({ query }) => {
        const error = query["strict"] === true ? unhealthy(node) : unready(node);
        if (error === undefined) return jsonAnswer({ status: "ready" });
        const { retryAfterMs } = error;
        throw new Refusal(error.code, error.message, { status: 503, retryAfterMs });
      },
    },
    {
      ...facts,
      path: "/v1/status",
      summary: "The node, its partitions, queues and sessions",
      query: statusQuery,
      answers: { 200: { description: "as it is here now", json: statusSchema } },
      handle: async ({ query, grant }) =>
        jsonAnswer(await statusOf(context, http(), { ...query, grant })),
    },

    {
      ...facts,
      path: "/v1/heartbeat",
      summary: "The nodes that are up, the replication factor and the time",
      answers: { 200: { description: "as this node knows them", json: heartbeatSchema } },
      handle: (call) => jsonAnswer(heartbeatOf(context, context.addressAt(call.localHost))),
    },
    {
      ...facts,
      path: "/v1/where",
      summary: "The nodes of a key, the leader first",
      query: object({
        key: text({ description: "a key, or a queue's name", example: "order:17" }),
      }),
      answers: { 200: { description: "whether the key exists or not", json: placeSchema } },
      errors: ["BADKEY", "NOQUORUM"],
      handle: ({ query, localHost }) => {
        const { slot } = recordKey(query["key"] as string);
        return jsonAnswer(placeOfSlot(context.node, slot, context.addressAt(localHost)));
      },
    },

    {
      ...facts,
      path: "/metrics",
      summary: "Metrics for Prometheus",
      answers: { 200: { description: "in Prometheus' text format", mediaType: "text/plain" } },
      handle: async () => bytesAnswer(Buffer.from(await metrics.metrics()), metrics.contentType),
    },
    {
      ...facts,
      path: "/v1/backup",
      role: "admin",
      summary: "A backup of all partitions and documents",
      description: "The same bytes as `truba backup` writes. `truba backup verify` checks them.",
      answers: streamAnswers,
      errors: ["DOCUMENTDAMAGED"],
      handle: () => backupAnswer(node.backups.stream()),
    },
  ];
}

/** Waits for the first bytes, so that a backup that cannot begin gets the status of its error. */
async function backupAnswer(backup: BackupStream): Promise<Answer> {
  const first = await backup.next();
  const chunks = async function* (): BackupStream {
    if (first.done !== true) yield first.value;
    yield* backup;
  };
  return {
    status: 200,
    headers: { "content-disposition": 'attachment; filename="truba.backup"' },
    body: { kind: "stream", chunks: chunks(), contentType: streamAnswers[200].mediaType },
    lost: () => void backup.return(),
  };
}
