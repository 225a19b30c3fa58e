/** Elections (thesis 3.4, 9.6), voting (3.6.1), and the target's side of a transfer (3.10). */
import {
  type Copy,
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
} from "./copy.ts";
import { appendOwn, broadcastAppend } from "./replication.ts";
import {
  type Index,
  type Message,
  type Term,
  entryKinds,
  messageTypes,
  nobody,
  roles,
} from "./vocabulary.ts";

export type CampaignKind = "pre-vote" | "vote" | "transfer";

const emptyEntry = { kind: entryKinds.normal, data: Buffer.alloc(0) } as const;

/** Campaigns, if it may. */
export function campaign(copy: Copy, kind: CampaignKind): void {
  if (copy.role === roles.leader || !copy.isPromotable) return;
  // The others may already use a committed configuration that is not applied here.
  if (copy.log.hasUnappliedConfiguration) return;
  start(copy, kind);
}

function start(copy: Copy, kind: CampaignKind): void {
  if (kind === "pre-vote") becomePreCandidate(copy);
  else becomeCandidate(copy);
  const pre = kind === "pre-vote";
  const term = pre ? copy.term + 1 : copy.term;
  const { log } = copy;
  const fields = {
    term,
    index: log.last,
    logTerm: log.lastTerm,
    context: kind === "transfer" ? 1 : 0,
    ...knownCommitted(copy),
  };
  for (const id of copy.members.ids) {
    if (!copy.members.isVoter(id)) continue;
    // The own vote counts when it is durable, like any other.
    if (id === copy.id)
      copy.sendDurable(pre ? messageTypes.preVoteResponse : messageTypes.voteResponse, id, {
        term,
      });
    else copy.send(pre ? messageTypes.preVote : messageTypes.vote, id, fields);
  }
}

/**
 * Answers a vote request of this term, or a pre-vote request of any term. A candidate of an earlier
 * term is told ours, or it might wait for ever (thesis 9.6).
 */
export function answerVote(copy: Copy, message: Message): void {
  const pre = message.type === messageTypes.preVote;
  const later = pre && message.term > copy.term;
  const mayVote =
    message.term >= copy.term &&
    (copy.vote === message.from || (copy.vote === nobody && copy.leader === nobody) || later);
  const type = pre ? messageTypes.preVoteResponse : messageTypes.voteResponse;
  // A learner votes too: the candidate may already know of its promotion, and need its vote.
  if (!mayVote || !copy.log.isUpToDate(message.index, message.logTerm)) {
    copy.sendDurable(type, message.from, { reject: true, ...knownCommitted(copy) });
    return;
  }
  // Echo the requested term: a pre-vote response with our own term would be dropped.
  copy.sendDurable(type, message.from, { term: message.term });
  if (pre) return;
  copy.electionElapsed = 0;
  copy.vote = message.from;
}

function knownCommitted({ log, options }: Copy): {
  readonly commit: Index;
  readonly commitTerm: Term;
} {
  if (!options.votesTellCommit) return { commit: 0, commitTerm: 0 };
  return { commit: log.committed, commitTerm: log.termAt(log.committed) ?? 0 };
}

/**
 * Vote requests and refusals carry the sender's commit index. The receiver may have missed or
 * forgotten it, and with it the current configuration. Two elections would stall otherwise:
 * - Of two copies, the one with the longer log does not know that it became a voter, and the other
 *   cannot win without it.
 * - A copy does not know that it became the only voter, and asks in vain for the vote of a learner
 *   with a longer log.
 */
export function learnCommitted(copy: Copy, { commit, commitTerm }: Message): void {
  // A leader finds out by counting.
  if (copy.role !== roles.leader && copy.log.matches(commit, commitTerm)) copy.log.commitTo(commit);
}

/** A candidate receives a vote or a refusal. */
export function countVote(copy: Copy, message: Message): void {
  const expected =
    copy.role === roles.preCandidate ? messageTypes.preVoteResponse : messageTypes.voteResponse;
  if (message.type !== expected) return;
  if (!copy.votes.has(message.from)) copy.votes.set(message.from, !message.reject);
  const result = copy.members.voteResult((id) => copy.votes.get(id));
  if (result === "won") {
    if (copy.role === roles.preCandidate) start(copy, "vote");
    else if (copy.votes.has(copy.id)) lead(copy);
    // Else the others form a majority, but this copy's term is not on disk yet. After a crash it
    // could win the same term again and write different entries in it.
  } else if (result === "lost") becomeFollower(copy, copy.term, nobody);
}

function lead(copy: Copy): void {
  becomeLeader(copy);
  appendOwn(copy, [emptyEntry]);
  broadcastAppend(copy);
}
