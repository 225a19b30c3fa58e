/** Linearizable reads (thesis 6.4), requested locally or forwarded by another replica. */
import type { RaftReplica } from "./replica.ts";
import { broadcastHeartbeat } from "./heartbeats.ts";
import { committedIndex } from "./quorum.ts";
import type { ConfirmedRead, Read } from "./reads.ts";
import { messageTypes } from "./vocabulary.ts";

/**
 * Handles a read at the leader. The leader may have been deposed without knowing it, so it first
 * confirms its leadership with a round of heartbeats. A sole voter cannot be deposed.
 */
export function read(replica: RaftReplica, asked: Read): void {
  const { members, log, options } = replica;
  const alone = members.voters.length === 1 && !members.isJoint && members.voters[0] === replica.id;
  if (!replica.hasCommittedInTerm) {
    replica.reads.postpone(asked);
    return;
  }
  if (alone || options.readMode === "lease") {
    answer(replica, { ...asked, index: log.committed });
    return;
  }
  replica.reads.open(asked, log.committed, replica.id);
  broadcastHeartbeat(replica);
}

/** Resumes reads once an entry of this term is committed, which makes the commit index current. */
export function answerPostponedReads(replica: RaftReplica): void {
  if (!replica.reads.hasPostponed || !replica.hasCommittedInTerm) return;
  for (const asked of replica.reads.takePostponed()) read(replica, asked);
}

export function confirmReads(replica: RaftReplica, from: number, round: number): void {
  const { reads, members } = replica;
  if (!reads.confirm(from, round)) return;
  const confirmed = committedIndex(members.voters, members.outgoing, (id) => reads.confirmedBy(id));
  for (const taken of reads.take(confirmed)) answer(replica, taken);
}

function answer(replica: RaftReplica, { from, token, index }: ConfirmedRead): void {
  if (from === replica.id) replica.readStates.push({ token, index });
  else replica.send(messageTypes.readIndexResponse, from, { index, context: token });
}
