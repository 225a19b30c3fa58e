/**
 * The state that replica moves must reach in a fault-free cluster. It is read from the nodes
 * themselves.
 */
import { must } from "../../src/base/assert.ts";
import { type Roster, memberOf } from "../../src/cluster/roster/roster.ts";
import { partitionDirectory } from "../../src/node/replicas/partition-directory.ts";
import type { MemberHost } from "../members/member-host.ts";
import type { Scene } from "./placement-shape.ts";

export interface Goal {
  readonly roster: Roster;
  readonly isSpread: boolean;
}

/** Describes how the cluster differs from the goal, if it does. */
export function imbalance(scene: Scene, goal: Goal): string | undefined {
  const { members } = scene.outages;
  const { roster } = goal;
  const late = members.find(
    ({ isReady, node }) => !isReady || node?.identity.membership?.roster.version !== roster.version,
  );
  if (late !== undefined) return `${late.name} is not ready, or lacks roster ${roster.version}`;
  if (roster.members.length !== members.length)
    return `the roster has ${roster.members.length} members for ${members.length} nodes`;
  for (const partition of scene.tags.keys()) {
    const fault =
      members.map((host) => diskFault(host, partition, roster)).find(Boolean) ??
      groupFault(scene, partition, goal);
    if (fault !== undefined) return `partition ${partition}: ${fault}`;
  }
  const counts = members.map(({ node }) => must(node).replicas.length);
  if (Math.max(...counts) - Math.min(...counts) > 1)
    return `the nodes have ${counts.join(", ")} replicas`;
  return leaderFault(scene, goal);
}

function diskFault(host: MemberHost, partition: number, roster: Roster): string | undefined {
  const { name, files, dataDirectory } = host;
  const { raftGroups, identity, wal, routes } = must(host.node);
  const listed = memberOf(roster, identity.nodeId)?.replicas[partition];
  const replica = raftGroups[partition]?.replica ?? 0;
  if (replica !== listed) return `${name} has replica ${replica}, and the roster says ${listed}`;
  if (replica > 0)
    return routes[partition]?.local === undefined ? `${name} does not use its replica` : undefined;
  if (wal.group(partition).lastIndex > 0) return `${name} keeps its log`;
  const directory = `${partitionDirectory(dataDirectory, partition)}/`;
  const left = files.paths().find((path) => path.startsWith(directory));
  return left && `${name} keeps ${left}`;
}

function groupFault({ outages, shape }: Scene, partition: number, goal: Goal): string | undefined {
  const nodes = outages.members.map(({ node }) => must(node));
  const holders = nodes.filter(({ raftGroups }) => raftGroups[partition] !== undefined);
  const due = goal.isSpread ? Math.min(shape.factor | 1, nodes.length) : nodes.length;
  if (holders.length !== due) return `it has ${holders.length} replicas instead of ${due}`;
  const leader = holders.find(({ partitions }) => must(partitions[partition]).ledTerm > 0);
  if (leader === undefined) return "it has no leader";
  const { voters, learners, outgoing } = must(leader.raftGroups[partition]).raft.configuration;
  const votersDue = Math.min(shape.factor | 1, (nodes.length - 1) | 1);
  if (voters.length !== votersDue || voters.length + learners.length + outgoing.length !== due)
    return `its voters are ${voters.join()}, and its learners ${learners.join()}`;
  const writers = must(leader.partitions[partition]).writers.map(({ node }) => node);
  if (writers.length !== due || !holders.every(({ identity }) => writers.includes(identity.nodeId)))
    return `its ${writers.length} writers are not its ${due} replicas`;
  return undefined;
}

/** With more nodes than replicas, no transfer to another voter may make the leaders more even. */
function leaderFault({ outages, shape }: Scene, { isSpread }: Goal): string | undefined {
  const nodes = outages.members.map(({ node }) => must(node));
  const led = nodes.map(({ partitions }) => partitions.filter(({ ledTerm }) => ledTerm > 0));
  const text = `the nodes lead ${led.map(({ length }) => length).join(", ")} partitions`;
  if (!isSpread || nodes.length <= (shape.factor | 1))
    return led.some(({ length }) => length === shape.partitions) ? undefined : text;
  const isUneven = led.some((own) =>
    own.some(({ id }) =>
      nodes.some(({ raftGroups }, at) => raftGroups[id] && must(led[at]).length + 2 <= own.length),
    ),
  );
  return isUneven ? text : undefined;
}
