/**
 * CLUSTER: the topology as Redis Cluster clients see it. Every node serves all slots, forwarding if
 * necessary, so there is one shard and no MOVED. The first partition's leader is the master.
 */
import { must } from "../../../base/assert.ts";
import type { Address } from "../../../base/network/network.ts";
import type { KnownNode } from "../../../cluster/cluster-view.ts";
import type { Identity } from "../../../node/identity/identity.ts";
import { slotOf, slotRange, slotsCount } from "../../../slots/slots.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import type { Call } from "../call.ts";
import { appliedEntries } from "../../status/cluster-status.ts";
import type { PlainCommand } from "../command.ts";
import { readinessError } from "../../../node/readiness.ts";
import { isStaying } from "../../members.ts";
import { hasNoLeader, stateOf } from "../../../cluster/roster/partition-state.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient } from "../resp-client.ts";
import type { ServerContext } from "../../server-context.ts";
import { type SubcommandRow, container } from "../subcommands.ts";
import { slotKeysSubcommands } from "./slot-keys.ts";

const lastSlot = slotsCount - 1;

interface ShardNode extends Address {
  readonly id: string;
  readonly known: KnownNode;
}

/** This node, and the members that have a client port and are not leaving; the master first. */
function shardOf({ node }: ServerContext, local: Address): readonly ShardNode[] {
  const leader = node.cluster.holders(0)[0]?.node;
  const rank = ({ known }: ShardNode): number => (known.node === leader ? 0 : known.isUp ? 1 : 2);
  const shard = node.cluster.nodes().flatMap((known) => {
    const address = known.isSelf ? local : isStaying(known) ? known.address : undefined;
    const id = clusterIdText(node.identity, known.node);
    return address === undefined ? [] : [{ host: address.host, port: address.port, id, known }];
  });
  return shard.toSorted((a, b) => rank(a) - rank(b));
}

function slots(_call: Call, { context, local }: RespClient, reply: RespWriter): void {
  const up = shardOf(context, local).filter(({ known }) => known.isUp && isStaying(known));
  writeResponse([[0, lastSlot, ...up.map(({ host, port, id }) => [host, port, id, {}])]], reply);
}

function shards(_call: Call, { context, local }: RespClient, reply: RespWriter): void {
  const members = shardOf(context, local).map(({ id, host, port, known }, at) => ({
    id,
    port,
    ip: host,
    endpoint: host,
    role: at === 0 ? "master" : "replica",
    "replication-offset": appliedEntries(context.node, known),
    health: known.isUp ? "online" : "failed",
  }));
  writeResponse([{ slots: [0, lastSlot], nodes: members }], reply);
}

/** Peers connect through the client port, so it is also reported as the bus port after the @. */
function nodes(_call: Call, { context, local }: RespClient, reply: RespWriter): void {
  const shard = shardOf(context, local);
  const master = must(shard[0]);
  const lines = shard.map(({ id, host, port, known: { isSelf, isUp } }, at) => {
    const flags = `${isSelf ? "myself," : ""}${at === 0 ? "master" : "slave"}${isUp ? "" : ",fail"}`;
    const state = `0 0 ${master.known.term} ${isUp ? "connected" : "disconnected"}`;
    const rest = at === 0 ? `- ${state} 0-${lastSlot}` : `${master.id} ${state}`;
    return `${id} ${host}:${port}@${port} ${flags} ${rest}\n`;
  });
  reply.verbatim("txt", lines.join(""));
}

function info(_call: Call, { context, local }: RespClient, reply: RespWriter): void {
  const shard = shardOf(context, local);
  const { term } = must(shard[0]).known;
  const isDown = readinessError(context.node)?.code === "NOQUORUM";
  const failedCount = isDown ? slotsCount : failedSlotsCount(context);
  const lines = [
    `cluster_state:${isDown ? "fail" : "ok"}`,
    `cluster_slots_assigned:${slotsCount}`,
    `cluster_slots_ok:${slotsCount - failedCount}`,
    "cluster_slots_pfail:0",
    `cluster_slots_fail:${failedCount}`,
    `cluster_known_nodes:${shard.length}`,
    "cluster_size:1",
    `cluster_current_epoch:${term}`,
    `cluster_my_epoch:${term}`,
    "cluster_enabled:1",
  ];
  reply.verbatim("txt", `${lines.join("\r\n")}\r\n`);
}

/** Failed slots leave `cluster_state` at `ok`, or clients would abandon the healthy slots too. */
function failedSlotsCount({ node: { cluster } }: ServerContext): number {
  const places = cluster.placement === "spread" ? cluster.places() : [];
  return places
    .filter((place) => hasNoLeader(stateOf(place, cluster)))
    .map(({ partition }) => slotRange(partition, places.length))
    .reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

/** The slot of a record key (a UUID is lower-cased first), or of any other key as in Redis. */
function keySlot(call: Call, client: RespClient, reply: RespWriter): void {
  const { key } = client.context;
  const isRecord = key.parse(call.buffer, call.start(2), call.end(2)) === undefined;
  reply.integer(isRecord ? key.slot : slotOf(call.buffer, call.start(2), call.end(2)));
}

const subcommands: readonly SubcommandRow[] = [
  { name: "SLOTS", help: "Return the mapping of slots to nodes.", run: slots },
  {
    name: "SHARDS",
    help: "Return the shard's slots, nodes and node health.",
    run: shards,
  },
  { name: "NODES", help: "List nodes, one per line.", run: nodes },
  { name: "INFO", help: "Return the state of the cluster.", run: info },
  {
    name: "MYID",
    help: "Return this node's id.",
    run: (_call, client, reply) => reply.bulkText(clusterIdText(client.context.node.identity)),
  },
  {
    name: "MYSHARDID",
    help: "Return the id of the only shard, which is the first node's id.",
    run(_call, client, reply) {
      const { identity, cluster } = client.context.node;
      reply.bulkText(clusterIdText(identity, cluster.nodes()[0]?.node));
    },
  },
  { name: "KEYSLOT", arity: 3, usage: "key", help: "Return a key's slot.", run: keySlot },
  ...slotKeysSubcommands,
  {
    name: "LINKS",
    help: "Return an empty list: there is no cluster bus. TRUBA.NODES shows which nodes are up.",
    run: (_call, _client, reply) => reply.array(0),
  },
];

export const clusterCommand: PlainCommand = container(
  {
    name: "CLUSTER",
    group: "cluster",
    help: "Describe the cluster to Redis Cluster clients.",
    flags: ["loading", "stale"],
  },
  subcommands,
);

/** A node's permanent id in 40 hexadecimal digits: its number and the start of its cluster's id. */
export function clusterIdText(identity: Identity, nodeId = identity.nodeId): string {
  return `${nodeId.toString(16).padStart(16, "0")}${identity.clusterId.slice(0, 24)}`;
}
