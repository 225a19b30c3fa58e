/** Changes of a follower's replicas that stop halfway, as a crash leaves them. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { delay } from "../../src/base/time/clock.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Roster } from "../../src/cluster/roster/roster.ts";
import { rosterOperation } from "../../src/machines/members/members.ts";
import { DiskReplicas } from "../../src/node/replicas/disk-replicas.ts";
import { memberReplica } from "../../src/node/replicas/replication.ts";
import { execute } from "../../src/partition/answer.ts";
import { type Machine, type Machines, dataDirectory } from "../cluster/machines.ts";
import { openRun } from "../wal/wal-disk.ts";

/** The id of both replicas on the third node, which the tests damage, and the next free id. */
export const oldId = 3;
export const newId = 4;

/** Returns the third node, which is a follower in both partitions. */
export function followerOf(cluster: Machines): Machine {
  return must(cluster.all[2]);
}

/**
 * Makes the node store a roster with a new id for its replica without acting on it, as if its
 * process had died at that moment.
 */
export async function renumber(cluster: Machines, host: Machine, id: number): Promise<void> {
  host.node.peers.stop();
  const roster = await commitNewId(cluster, host, id);
  host.node.identity.storeMembership({ roster, isReplaceable: true });
  await cluster.pass(500);
}

/** Commits a roster that gives the node's replica a new id. */
export async function commitNewId(cluster: Machines, host: Machine, id: number): Promise<Roster> {
  const { membership, nodeId } = host.node.identity;
  const { roster: before } = must(membership);
  const members = before.members.map((member) =>
    member.node === nodeId ? { ...member, replicas: member.replicas.with(id, newId) } : member,
  );
  const roster = { ...before, version: before.version + 1, nextReplica: newId + 1, members };
  await cluster.time.drive(execute((await cluster.leader()).partition(), rosterOperation(roster)));
  return roster;
}

function openLog(cluster: Machines, host: Machine, nodeId: number) {
  const disk = { clock: cluster.time, files: host.files };
  const directory = `${dataDirectory}/wal`;
  const options = { directory, segmentBytes: 65_536, nodeId, onFailure: assert.ifError };
  return openRun(disk, { ...options, onDamage: "retire" });
}

/** Leaves the log as a crash does between the removal record and the marker that follows it. */
export async function removeInLog(cluster: Machines, host: Machine, nodeId: number): Promise<void> {
  await using run = await openLog(cluster, host, nodeId);
  run.wal.stageRemoved(1, 1, 0);
}

/**
 * Stops the follower, and reconciles its disk like a startup whose roster has no replica of
 * partition `id` on this node. Returns the replicas that are damaged or retired.
 */
export async function settleWithout(
  cluster: Machines,
  id: number,
  damage?: (host: Machine) => void,
) {
  const host = followerOf(cluster);
  const { nodeId } = host.node.identity;
  await host.stop();
  damage?.(host);
  const { time: clock, random, network } = cluster;
  const environment = { clock, random, network, files: host.files, logger: silentLogger };
  const disk = new DiskReplicas(environment, dataDirectory);
  await using run = await openLog(cluster, host, nodeId);
  const { wal } = run;
  const kept = memberReplica({ replica: oldId, order: 2 });
  const plans = [0, 1].map((partition) => (partition === id ? undefined : kept));
  const flush = async (): Promise<void> => {
    wal.flush(() => {});
    while (wal.busy) await delay(clock, 1);
  };
  await clock.drive(disk.openStores(plans.length, true));
  assert.deepEqual(
    await clock.drive(disk.reconcileWithPlans({ wal, plans, damage: wal.damaged, flush })),
    plans,
  );
  await clock.drive(disk.close());
  return [...disk.damaged.values(), ...disk.retired];
}
