/** Handles proposals, and dispatches messages by term, type and the receiver's role. */
import { type RaftReplica, becomeFollower, isVote } from "./replica.ts";
import { handleVoteRequest, campaign, countVote, learnCommitted } from "./election.ts";
import { dataBytesOf } from "./entry-window.ts";
import { handleAppend, handleHeartbeat, handleSnapshot } from "./follower.ts";
import { admitChanges } from "./membership.ts";
import type { ProposalRefusal } from "./options.ts";
import { read } from "./read-index.ts";
import {
  appendOwn,
  broadcastAppend,
  handleAppendResponse,
  handleHeartbeatResponse,
  transferTo,
} from "./replication.ts";
import {
  type Message,
  type MessageType,
  type Proposal,
  messageTypes,
  noReplicaId,
  roles,
} from "./vocabulary.ts";

export function step(replica: RaftReplica, message: Message): void {
  const { term } = message;
  // Ignore responses from non-members: a removed member's higher term must not depose the leader.
  if (isResponse(message.type) && !replica.members.progress.has(message.from)) return;
  if (term > 0 && term === replica.refusedTerm && isFromLeader(message.type)) return;
  if (term > replica.term && !stepHigherTerm(replica, message)) return;
  if (term > 0 && term < replica.term && message.type !== messageTypes.preVote) {
    respondToStaleLeader(replica, message);
    return;
  }
  if (message.commitTerm > 0) learnCommitted(replica, message);
  if (isVote(message.type)) handleVoteRequest(replica, message);
  else if (replica.role === roles.leader) stepLeader(replica, message);
  else stepOther(replica, message);
}

/** Appends all of the proposals to the leader's log, or none. Returns the reason if rejected. */
export function propose(
  replica: RaftReplica,
  proposals: readonly Proposal[],
): ProposalRefusal | undefined {
  if (replica.role !== roles.leader) return forward(replica, proposals);
  if (replica.self === undefined) return "not a member";
  if (replica.transferee !== noReplicaId) return "transferring";
  const bytes = dataBytesOf(proposals);
  // A proposal larger than the limit is accepted if no other proposal is pending.
  if (
    replica.uncommittedBytes > 0 &&
    bytes > 0 &&
    replica.uncommittedBytes + bytes > replica.options.maxUncommittedBytes
  )
    return "too much uncommitted";
  appendOwn(replica, admitChanges(replica, proposals));
  broadcastAppend(replica);
  return undefined;
}

function isResponse(type: MessageType): boolean {
  return (
    type === messageTypes.appendResponse ||
    type === messageTypes.heartbeatResponse ||
    type === messageTypes.voteResponse ||
    type === messageTypes.preVoteResponse
  );
}

function isFromLeader(type: MessageType): boolean {
  return (
    type === messageTypes.append ||
    type === messageTypes.heartbeat ||
    type === messageTypes.snapshot
  );
}

/** Handles a message from a higher term. Returns whether to continue processing the message. */
function stepHigherTerm(replica: RaftReplica, message: Message): boolean {
  const { type } = message;
  if (isVote(type)) {
    // A replica that has recently heard from its leader ignores vote requests, so that a removed
    // member cannot disrupt the group (thesis 4.2.3). A leadership transfer is exempt.
    const heard =
      replica.options.checkQuorum &&
      replica.leader !== noReplicaId &&
      replica.electionElapsed < replica.options.electionTicks;
    if (heard && message.context !== 1) return false;
  }
  // Neither a pre-vote request nor a granted pre-vote changes the term.
  if (type === messageTypes.preVote) return true;
  if (type === messageTypes.preVoteResponse && !message.reject) return true;
  becomeFollower(replica, message.term, isFromLeader(type) ? message.from : noReplicaId);
  return true;
}

/**
 * Sends the current term to a stale leader. With PreVote that leader would otherwise never learn
 * it, and a follower with a higher term would never catch up (thesis 9.6).
 */
function respondToStaleLeader(replica: RaftReplica, { type, from }: Message): void {
  const { checkQuorum, preVote } = replica.options;
  if ((checkQuorum || preVote) && (type === messageTypes.heartbeat || type === messageTypes.append))
    replica.sendDurable(messageTypes.appendResponse, from, {});
}

function stepLeader(replica: RaftReplica, message: Message): void {
  const { type } = message;
  if (type === messageTypes.appendResponse) handleAppendResponse(replica, message);
  else if (type === messageTypes.heartbeatResponse) handleHeartbeatResponse(replica, message);
  else if (type === messageTypes.propose) propose(replica, message.entries);
  else if (type === messageTypes.transferLeader) transferTo(replica, message.from);
  else if (type === messageTypes.readIndex)
    read(replica, { from: message.from, token: message.context });
}

function stepOther(replica: RaftReplica, message: Message): void {
  const { type, from } = message;
  if (!isFromLeader(type)) {
    if (replica.role === roles.follower) stepFollower(replica, message);
    else countVote(replica, message);
    return;
  }
  if (replica.role !== roles.follower) becomeFollower(replica, message.term, from);
  replica.electionElapsed = 0;
  replica.electionFailed = false;
  replica.leader = from;
  if (type === messageTypes.append) handleAppend(replica, message);
  else if (type === messageTypes.heartbeat) handleHeartbeat(replica, message);
  else handleSnapshot(replica, message);
}

function stepFollower(replica: RaftReplica, message: Message): void {
  const { leader } = replica;
  const { type } = message;
  // The leader requested this election, so it skips the pre-vote and the leader's lease (thesis
  // 3.10).
  if (type === messageTypes.timeoutNow) campaign(replica, "transfer");
  else if (type === messageTypes.propose) forward(replica, message.entries);
  else if (type === messageTypes.transferLeader && leader !== noReplicaId)
    replica.messages.push({ ...message, to: leader, term: replica.term });
  else if (type === messageTypes.readIndex && leader !== noReplicaId)
    replica.messages.push({ ...message, to: leader });
  else if (type === messageTypes.readIndexResponse)
    replica.readStates.push({ token: message.context, index: message.index });
}

function forward(
  replica: RaftReplica,
  proposals: readonly Proposal[],
): ProposalRefusal | undefined {
  if (replica.leader === noReplicaId || replica.role !== roles.follower) return "no leader";
  if (!replica.options.forwardProposals) return "not the leader";
  const entries = proposals.map(({ kind, data }) => ({ index: 0, term: 0, kind, data }));
  replica.send(messageTypes.propose, replica.leader, { term: 0, entries });
  return undefined;
}
