/**
 * A member may discard an intact replica only if it is too full to catch up, and if a majority of the
 * voters has the entries that it has applied (src/cluster/stuck-replicas.ts).
 */
import { must } from "../../../src/base/assert.ts";
import type { PartitionReplica } from "../../../src/cluster/roster/roster.ts";
import type { Node } from "../../../src/node/node.ts";

/** Reports each discard that keeps this rule. The other checkers take any other for a loss. */
export function onSafeDiscard(
  node: Node,
  hosts: readonly { readonly node: Node | undefined }[],
  listener: (discarded: PartitionReplica) => void,
): void {
  const remove = node.replicaChanges.remove.bind(node.replicaChanges);
  node.replicaChanges.remove = (partition, files) => {
    const replica = node.raftGroups[partition]?.replica;
    const isFull = node.condition === "diskfull" || node.peers.checkpoints.lacksSpace;
    if (files === "discard" && isFull && replica !== undefined) {
      const { position } = must(node.partitions[partition]);
      const groups = hosts.flatMap((host) => host.node?.raftGroups[partition] ?? []);
      const complete = groups.filter(
        (group) => group.started && group.replica !== replica && group.raft.committed >= position,
      );
      const isMajority = (voters: readonly number[]): boolean =>
        2 * complete.filter((group) => voters.includes(group.replica)).length > voters.length;
      if (complete.some(({ raft }) => isMajority(raft.configuration.voters)))
        listener({ partition, replica });
    }
    return remove(partition, files);
  };
}
