/** Connects to a follower and to the leader of a three-node cluster, in virtual time. */
import { must } from "../../src/base/assert.ts";
import { type Machines, emptyCluster } from "../cluster/machines.ts";
import { type MemberClient, MemberClients } from "./member-clients.ts";

export async function withFollower(
  run: (world: {
    follower: MemberClient;
    leader: MemberClient;
    cluster: Machines;
  }) => Promise<void>,
): Promise<void> {
  const cluster = await emptyCluster({ partitions: 2 });
  const leading = await cluster.leader();
  await cluster.pass(2_000);
  await using clients = new MemberClients(cluster);
  const follower = await clients.connect(must(cluster.others(leading).at(-1)));
  await run({ follower, leader: await clients.connect(leading), cluster });
}
