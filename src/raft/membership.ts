/** Configuration changes (thesis chapter 4). A change takes effect when its entry is applied. */
import { TrubaError } from "../base/errors.ts";
import { type RaftReplica, abortTransfer, becomeFollower } from "./replica.ts";
import type { Members } from "./members.ts";
import {
  type ConfigurationChange,
  decodeChange,
  encodeChange,
  leaveJoint,
} from "./membership-change.ts";
import { appendOwn, broadcastAppend, maybeCommit, sendAppend } from "./replication.ts";
import { type Index, type Proposal, entryKinds, noReplicaId, roles } from "./vocabulary.ts";

/**
 * Returns the reason why a change cannot be proposed now, or `undefined` if it can. Only one change
 * may be pending: after two changes, the old and new majorities need not overlap (thesis 4.1).
 */
export function changeRefusal(
  replica: RaftReplica,
  change: ConfigurationChange,
): string | undefined {
  const { pendingConfigurationIndex, log, members } = replica;
  if (pendingConfigurationIndex > log.applied)
    return `another configuration change may be pending at entry ${pendingConfigurationIndex}; entries are applied only up to ${log.applied}`;
  const leaves = change.changes.length === 0;
  if (members.isJoint && !leaves) return "the joint configuration must be left first";
  if (!members.isJoint && leaves) return "there is no joint configuration to leave";
  try {
    members.check(change);
  } catch (error) {
    if (error instanceof TrubaError) return error.message;
    throw error;
  }
  return undefined;
}

/** Returns the proposals to append. A change that is not allowed now becomes an empty entry. */
export function admitChanges(
  replica: RaftReplica,
  proposals: readonly Proposal[],
): readonly Proposal[] {
  if (proposals.every(({ kind }) => kind !== entryKinds.configuration)) return proposals;
  const admitted: Proposal[] = [];
  for (const proposal of proposals) {
    const isChange = proposal.kind === entryKinds.configuration;
    const refusal =
      isChange && replica.options.validateChanges
        ? changeRefusal(replica, decodeChange(proposal.data))
        : undefined;
    if (isChange && refusal === undefined)
      replica.pendingConfigurationIndex = replica.log.last + admitted.length + 1;
    admitted.push(
      refusal === undefined ? proposal : { kind: entryKinds.normal, data: Buffer.alloc(0) },
    );
  }
  return admitted;
}

/** Applies a configuration entry. Every replica ignores an invalid change in the same way. */
export function applyChange(replica: RaftReplica, index: Index, change: ConfigurationChange): void {
  if (index <= replica.configurationIndex) return;
  replica.configurationIndex = index;
  let members: Members;
  try {
    members = replica.members.after(change);
  } catch (error) {
    if (error instanceof TrubaError && error.code === "BADCHANGE") return;
    throw error;
  }
  replica.members = members;
  const { self } = replica;
  if (replica.role !== roles.leader) return;
  if (self === undefined || self.isLearner) {
    if (replica.options.stepDownOnRemoval) becomeFollower(replica, replica.term, noReplicaId);
    return;
  }
  // A smaller quorum may allow more entries to commit, and new members need a first append.
  if (maybeCommit(replica)) broadcastAppend(replica);
  else for (const id of members.ids) if (id !== replica.id) sendAppend(replica, id, false);
  if (replica.transferee !== noReplicaId && !members.isVoter(replica.transferee))
    abortTransfer(replica);
}

/** Proposes leaving an `autoLeave` joint configuration as soon as the leader has applied it. */
export function maybeLeaveJoint(replica: RaftReplica): void {
  if (replica.role !== roles.leader || !replica.members.autoLeave) return;
  if (replica.log.applied < replica.pendingConfigurationIndex || replica.transferee !== noReplicaId)
    return;
  replica.pendingConfigurationIndex = replica.log.last + 1;
  appendOwn(replica, [{ kind: entryKinds.configuration, data: encodeChange(leaveJoint) }]);
  broadcastAppend(replica);
}
