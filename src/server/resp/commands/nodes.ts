/** Commands about the nodes of the cluster. None of them needs a majority. */
import { TrubaError } from "../../../base/errors.ts";
import type { ClusterView } from "../../../cluster/cluster-view.ts";
import { errorOf } from "../../../machines/outcome.ts";
import { notInteger } from "../../../machines/records/counter.ts";
import { placeOfSlot } from "../../../node/key-place.ts";
import type { StatusReply } from "../../../protocol/node-status.ts";
import { type Call, integerOf } from "../call.ts";
import { appliedEntries, clusterStatus } from "../../status/cluster-status.ts";
import { workStatus } from "../../status/work-status.ts";
import type { Command } from "../command.ts";
import { heartbeatOf } from "../../status/heartbeat.ts";
import { localStatus, residentBytesOf, usageOf } from "../../status/local-status.ts";
import { isStaying, membersOf } from "../../members.ts";
import { keyAt } from "../../record-read.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient } from "../resp-client.ts";

const facts = {
  kind: "plain",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast"],
  role: "read",
  group: "cluster",
  since: "0.4.0",
  usage: "",
  keys: [0, 0, 0],
} as const;

/** How often WAIT checks that its client is connected and the awaited nodes are up. */
const waitSliceMs = 500;

function wait(call: Call, client: RespClient): void {
  const replicas = integerOf(call, 1);
  const timeoutMs = integerOf(call, 2);
  if (replicas === undefined || timeoutMs === undefined) throw errorOf(notInteger);
  if (timeoutMs < 0) throw new TrubaError("ERR", "timeout is negative");
  const wanted = { count: replicas + 1, timeoutMs: timeoutMs || Infinity };
  client.answerInTurn(async () => {
    const count = await holdersCount(client, wanted);
    return (reply) => reply.integer(count - 1);
  });
}

async function holdersCount(
  { context, gone, order }: RespClient,
  wanted: { count: number; timeoutMs: number },
): Promise<number> {
  const { cluster } = context.node;
  const written = order.writtenPartitions;
  const partitions = written.length > 0 ? written : undefined;
  let held = cluster.replicas;
  for (let leftMs = wanted.timeoutMs; leftMs > 0 && !gone.aborted; leftMs -= waitSliceMs) {
    const count = Math.min(wanted.count, reachableCount(cluster, partitions));
    if (held >= count) break;
    const timeoutMs = Math.min(leftMs, waitSliceMs);
    held = Math.max(held, await cluster.replicated({ count, timeoutMs, partitions }));
  }
  return held;
}

/** The lowest count of running replicas among `partitions` (default: all partitions). */
function reachableCount(cluster: ClusterView, partitions: readonly number[] | undefined): number {
  if (cluster.placement === "full") return cluster.nodes().filter(({ isUp }) => isUp).length;
  const counts = cluster
    .places()
    .filter(({ partition }) => partitions?.includes(partition) ?? true)
    .map(({ replicas }) => replicas.filter(({ isUp }) => isUp).length);
  return Math.min(...counts);
}

export const nodeCommands: readonly Command[] = [
  {
    ...facts,
    name: "HEARTBEAT",
    since: "0.1.0",
    help: "Return the running nodes and their roles, the replication factor, log time, any warning, this node's readiness, and its feature level. Leaving nodes are omitted. A spread cluster also returns its placement version.",
    run(_call, client, reply) {
      client.hasAskedHeartbeat = true;
      writeResponse(heartbeatOf(client.context, client.local), reply);
    },
  },
  {
    ...facts,
    name: "TRUBA.NODES",
    help: "List members in join order with their addresses, role, voting status, term, lag and id. Includes members that are down, but not those being removed.",
    run: (_call, { context, local }, reply) =>
      writeResponse(membersOf(context, local).filter(isStaying), reply),
  },
  {
    ...facts,
    kind: "control",
    name: "TRUBA.STATUS",
    since: "0.5.0",
    flags: ["noscript", "loading", "stale", "no_multi"],
    help: "Return cluster totals, sessions by kind, failing schedules, whether the result is incomplete, and this node's own status as local. A spread cluster also returns each member's share and each partition's state, replicas and moves.",
    control: (_call, client) =>
      client.answerInTurn(async () => {
        const { context } = client;
        const { status } = await clusterStatus(context);
        const memoryBytes = residentBytesOf(context);
        const local = { ...localStatus(context), ...usageOf(context), memoryBytes };
        return (reply) => writeResponse({ ...status, local } satisfies StatusReply, reply);
      }),
  },
  {
    ...facts,
    kind: "control",
    name: "TRUBA.WORK",
    since: "0.8.0",
    flags: ["noscript", "loading", "stale", "no_multi"],
    help: "Return the failing, late or busy queues with their health, worst first, and the tasks that have run longest. Needs no majority.",
    control: (_call, client) =>
      client.answerInTurn(async () => {
        const work = await workStatus(client.context);
        return (reply) => writeResponse(work, reply);
      }),
  },
  {
    ...facts,
    name: "TRUBA.WHERE",
    arity: 2,
    usage: "key",
    help: "Return the slot, partition and nodes (leader first) of a key or queue name.",
    run: (call, { context, local }, reply) =>
      writeResponse(placeOfSlot(context.node, keyAt(call, 1, context).slot, local), reply),
  },
  {
    ...facts,
    name: "ROLE",
    help: "Return master (every node accepts writes), this node's applied entry count, and the host, port and applied entry count of each other running node.",
    run(_call, client, reply) {
      const { node } = client.context;
      const others = node.cluster
        .nodes()
        .filter(isStaying)
        .flatMap((known) => {
          const { isUp, isSelf, address } = known;
          if (!isUp || isSelf || address === undefined) return [];
          return [[address.host, `${address.port}`, `${appliedEntries(node, known)}`]];
        });
      writeResponse(["master", appliedEntries(node), others], reply);
    },
  },
  {
    ...facts,
    kind: "control",
    name: "WAIT",
    since: "0.1.0",
    arity: 3,
    flags: ["noscript", "no_multi"],
    usage: "replicas timeout",
    help: "Wait up to timeout ms (0: no limit) until the given number of other nodes have this connection's writes, and return how many do. A spread cluster counts the additional replicas of the least replicated partition that was written. Nodes that are down are not waited for.",
    control: wait,
  },
];
