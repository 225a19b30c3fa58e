/** Commands about the nodes of the cluster. None of them needs a majority. */
import { TrubaError } from "../../base/errors.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import { errorOf } from "../../machines/outcome.ts";
import { notInteger } from "../../machines/records/counter.ts";
import { placeOfSlot } from "../../node/key-place.ts";
import { type Call, integerOf } from "../call.ts";
import { appliedEntries, clusterStatus } from "../cluster-status.ts";
import type { Command } from "../command.ts";
import { heartbeatOf } from "../heartbeat.ts";
import { isStaying, membersOf } from "../members.ts";
import { keyAt } from "../record-read.ts";
import { writeResponse } from "../resp/response-writer.ts";
import type { RespClient } from "../resp/resp-client.ts";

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

/** How often WAIT checks that its client and the awaited nodes are still there. */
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

/** The running replicas of the partition that has the fewest; by default among all partitions. */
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
    help: "The nodes that are up and not leaving, with their roles, the replication factor, log time, a warning if there is one, whether this node is ready, and its feature level. In a spread cluster also a number that changes with the placement.",
    run: (_call, { context, local }, reply) => writeResponse(heartbeatOf(context, local), reply),
  },
  {
    ...facts,
    name: "TRUBA.NODES",
    help: "The members in the order of joining, with dead ones and without leaving ones: addresses, role, vote, term, lag and id.",
    run: (_call, { context, local }, reply) =>
      writeResponse(membersOf(context, local).filter(isStaying), reply),
  },
  {
    ...facts,
    kind: "control",
    name: "TRUBA.STATUS",
    since: "0.5.0",
    flags: ["noscript", "loading", "stale", "no_multi"],
    help: "The cluster's totals, its sessions by kind, its failing schedules, and whether a partition is missing from these. In a spread cluster also each member's share, and each partition's state, replicas and moves.",
    control: (_call, client) =>
      client.answerInTurn(async () => {
        const { status } = await clusterStatus(client.context);
        return (reply) => writeResponse(status, reply);
      }),
  },
  {
    ...facts,
    name: "TRUBA.WHERE",
    arity: 2,
    usage: "key",
    help: "Slot, partition and nodes of a key or a queue's name, the leader first.",
    run: (call, { context, local }, reply) =>
      writeResponse(placeOfSlot(context.node, keyAt(call, 1, context).slot, local), reply),
  },
  {
    ...facts,
    name: "ROLE",
    help: "master, as every node takes writes; the entries applied here; host, port and entries of each other node that is up.",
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
    help: "Waits until so many other nodes hold this connection's writes, for timeout ms (0: no limit); answers their number. In a spread cluster it counts the replicas beyond the first, in the written partition that has the fewest. Nodes that are down are not waited for.",
    control: wait,
  },
];
