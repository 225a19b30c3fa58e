/** Elections (thesis 3.4, 9.6), voting (3.6.1), and the target's side of a transfer (3.10). */
import {
  type RaftReplica,
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
} from "./replica.ts";
import { appendOwn, broadcastAppend } from "./replication.ts";
import {
  type Index,
  type Message,
  type ReplicaId,
  type Term,
  entryKinds,
  messageTypes,
  noReplicaId,
  roles,
} from "./vocabulary.ts";

export type CampaignKind = "pre-vote" | "vote" | "transfer";

const emptyEntry = { kind: entryKinds.normal, data: Buffer.alloc(0) } as const;

/** Starts an election, unless this replica already leads or is not eligible. */
export function campaign(replica: RaftReplica, kind: CampaignKind): void {
  if (replica.role === roles.leader || !replica.isPromotable) return;
  // Do not campaign while a committed configuration change is unapplied. The other replicas may
  // already use it, so this one would count votes against an outdated set of voters.
  if (replica.log.hasUnappliedConfiguration) return;
  start(replica, kind);
}

function start(replica: RaftReplica, kind: CampaignKind): void {
  if (kind === "pre-vote") becomePreCandidate(replica);
  else becomeCandidate(replica);
  const pre = kind === "pre-vote";
  const term = pre ? replica.term + 1 : replica.term;
  const { log } = replica;
  const fields = {
    term,
    index: log.last,
    logTerm: log.lastTerm,
    context: kind === "transfer" ? 1 : 0,
    ...knownCommitted(replica),
  };
  for (const id of replica.members.ids) {
    if (!replica.members.isVoter(id)) continue;
    // A candidate's vote for itself, like any other vote, counts only once it is durable.
    if (id === replica.id)
      replica.sendDurable(pre ? messageTypes.preVoteResponse : messageTypes.voteResponse, id, {
        term,
      });
    else replica.send(pre ? messageTypes.preVote : messageTypes.vote, id, fields);
  }
}

/**
 * Responds to a vote request of the current term, or a pre-vote request of any term. A candidate
 * from an earlier term is sent the current term; otherwise it might wait forever (thesis 9.6).
 */
export function handleVoteRequest(replica: RaftReplica, message: Message): void {
  const pre = message.type === messageTypes.preVote;
  const later = pre && message.term > replica.term;
  const mayVote =
    message.term >= replica.term &&
    (replica.vote === message.from ||
      (replica.vote === noReplicaId && replica.leader === noReplicaId) ||
      later);
  const type = pre ? messageTypes.preVoteResponse : messageTypes.voteResponse;
  // Grant one vote per term, and only to a candidate whose log is at least as up to date as ours,
  // so that the winner holds every committed entry (thesis 3.6.1). Learners vote too: the candidate
  // may already know that the learner was promoted, and may need its vote.
  if (!mayVote || !replica.log.isUpToDate(message.index, message.logTerm)) {
    replica.sendDurable(type, message.from, { reject: true, ...knownCommitted(replica) });
    return;
  }
  // Echo the requested term: a pre-vote response with our own term would be dropped.
  replica.sendDurable(type, message.from, { term: message.term });
  if (pre) return;
  replica.electionElapsed = 0;
  replica.vote = message.from;
}

function knownCommitted({ log, options }: RaftReplica): {
  readonly commit: Index;
  readonly commitTerm: Term;
} {
  if (!options.votesTellCommit) return { commit: 0, commitTerm: 0 };
  return { commit: log.committed, commitTerm: log.termAt(log.committed) ?? 0 };
}

/**
 * Adopts the commit index carried by a vote request or rejection. The receiver may have missed or
 * forgotten that index, and with it the current configuration. Without this, elections would stall
 * in two cases:
 * - Of two replicas, the one with the longer log does not know that it became a voter, and the
 *   other cannot win without it.
 * - A replica does not know that it became the only voter, and keeps asking for the vote of a
 *   learner that has a longer log.
 */
export function learnCommitted(replica: RaftReplica, { commit, commitTerm }: Message): void {
  // A leader advances its commit index only by counting acknowledgements.
  if (replica.role !== roles.leader && replica.log.matches(commit, commitTerm))
    replica.log.commitTo(commit);
}

/**
 * Counts a granted or rejected vote at a candidate.
 *
 * A candidate that has timed out and is asking for pre-votes can still win its current term. This
 * is safe because a vote is valid for the whole term. It is necessary because a voter with a slow
 * disk would respond too late in every later term as well.
 */
export function countVote(replica: RaftReplica, message: Message): void {
  const isCandidate = replica.role === roles.candidate;
  if (message.type === messageTypes.preVoteResponse && !isCandidate) countPreVote(replica, message);
  if (message.type !== messageTypes.voteResponse) return;
  // A pre-candidate without its own vote has not campaigned in this term, or has already led in it.
  if (!isCandidate && !replica.votes.has(replica.id)) return;
  const result = tally(replica, replica.votes, message);
  // Wait for this replica's own vote. The others may form a majority before its new term is on
  // disk. After a crash it could then win the same term again, and write different entries in it.
  if (result === "won" && replica.votes.has(replica.id)) lead(replica);
  else if (result === "lost" && isCandidate) becomeFollower(replica, replica.term, noReplicaId);
}

function countPreVote(replica: RaftReplica, message: Message): void {
  const result = tally(replica, replica.preVotes, message);
  if (result === "won") start(replica, "vote");
  else if (result === "lost") becomeFollower(replica, replica.term, noReplicaId);
}

function tally({ members }: RaftReplica, votes: Map<ReplicaId, boolean>, message: Message) {
  if (!votes.has(message.from)) votes.set(message.from, !message.reject);
  return members.voteResult((id) => votes.get(id));
}

function lead(replica: RaftReplica): void {
  becomeLeader(replica);
  appendOwn(replica, [emptyEntry]);
  broadcastAppend(replica);
}
