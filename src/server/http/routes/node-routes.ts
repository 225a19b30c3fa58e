/** The node's liveness, readiness, status and metrics. */
import { recordKey } from "../../../machines/records/record-request.ts";
import { placeOfSlot } from "../../../node/key-place.ts";
import type { BackupStream } from "../../../node/backup/online-backup.ts";
import { healthError, readinessError } from "../../../node/readiness.ts";
import { choice, flag, text } from "../../../protocol/verbs/field.ts";
import { heartbeat, keyPlace } from "../../../protocol/heartbeat.ts";
import { nodeStatus } from "../../../protocol/node-status.ts";
import { heartbeatOf } from "../../status/heartbeat.ts";
import type { ServerContext } from "../../server-context.ts";
import type { MetricsRegistry } from "../../metrics/metrics-registry.ts";
import { statusOf, statusQuery } from "../../status/node-status.ts";
import { Refusal } from "../problem.ts";
import { type Answer, type Route, bytesAnswer, jsonAnswer, streamAnswers } from "../route.ts";

export interface NodeRoutesParts {
  readonly context: ServerContext;
  readonly metrics: MetricsRegistry;
  readonly http: () => { readonly address: string; readonly connections: number };
}

const facts = { method: "GET", group: "node", role: "read" } as const;
const good = (word: string) => ({ status: choice([word], "") });

export function nodeRoutes({ context, metrics, http }: NodeRoutesParts): readonly Route[] {
  const { node } = context;
  return [
    {
      ...facts,
      path: "/health/live",
      role: "public",
      summary: "Check that the process is alive",
      answers: { 200: { description: "the process is alive", json: good("live") } },
      handle: () => jsonAnswer({ status: "live" }),
    },
    {
      ...facts,
      path: "/health/ready",
      role: "public",
      summary: "Check that the node is ready for requests",
      description:
        "In a spread cluster, the node is ready while any partition is available. During a rolling restart, check with strict=true before stopping the next node.",
      ignoresUnknownQuery: true,
      query: {
        strict: flag(
          "also requires a leader, and all voters healthy, in every partition",
        ).optional(),
      },
      answers: { 200: { description: "the node is ready", json: good("ready") } },
      problemStatus: 503,
      errors: ["SHUTTINGDOWN", "STOPPED", "DISKFULL", "NOTLEADER", "NOQUORUM", "LOADING"],
      handle: ({ query }) => {
        const error = query["strict"] === true ? healthError(node) : readinessError(node);
        if (error === undefined) return jsonAnswer({ status: "ready" });
        const { retryAfterMs } = error;
        throw new Refusal(error.code, error.message, { status: 503, retryAfterMs });
      },
    },
    {
      ...facts,
      path: "/v1/status",
      summary: "Get the status of the node and its partitions, queues and sessions",
      query: statusQuery,
      ignoresUnknownQuery: true,
      answers: { 200: { description: "this node's current view", json: nodeStatus } },
      handle: async ({ query, grant }) =>
        jsonAnswer(await statusOf(context, http(), { ...query, grant })),
    },

    {
      ...facts,
      path: "/v1/heartbeat",
      summary: "Get the running nodes, the replication factor and log time",
      answers: { 200: { description: "this node's view of the cluster", json: heartbeat } },
      handle: (call) => jsonAnswer(heartbeatOf(context, context.addressAt(call.localHost))),
    },
    {
      ...facts,
      path: "/v1/where",
      summary: "Find the nodes that store a key, leader first",
      query: { key: text("a key, or a queue's name", { example: "order:17" }) },
      answers: {
        200: { description: "the key's location, even if it does not exist", json: keyPlace },
      },
      errors: ["BADKEY", "NOQUORUM"],
      handle: ({ query, localHost }) => {
        const { slot } = recordKey(query["key"] as string);
        return jsonAnswer(placeOfSlot(context.node, slot, context.addressAt(localHost)));
      },
    },

    {
      ...facts,
      path: "/metrics",
      summary: "Get Prometheus metrics",
      answers: { 200: { description: "in Prometheus' text format", mediaType: "text/plain" } },
      handle: async () => bytesAnswer(Buffer.from(await metrics.metrics()), metrics.contentType),
    },
    {
      ...facts,
      path: "/v1/backup",
      role: "admin",
      summary: "Download a backup of all partitions and documents",
      description:
        "Returns the same file that `truba backup` writes. If the backup fails or lacks values, the response is aborted, and the node logs the cause. Check the file with `truba backup verify`.",
      answers: streamAnswers,
      errors: ["DOCUMENTDAMAGED", "NOTSUPPORTED"],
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
