/** How a follower handles appends, heartbeats and snapshots (thesis 3.5, 5.1). */
import { TrubaError } from "../base/errors.ts";
import { type RaftReplica, becomeFollower } from "./replica.ts";
import { agreesWithLeader } from "./divergence.ts";
import { Members } from "./members.ts";
import { type Message, type SnapshotMeta, messageTypes, noReplicaId, roles } from "./vocabulary.ts";

/** Handles an append from the leader. Throws the same errors as {@link agreesWithLeader}. */
export function handleAppend(replica: RaftReplica, message: Message): void {
  const { log } = replica;
  const { index, logTerm, from, entries } = message;
  // Checking the newest locally committed entry is enough: if it matches the leader's log, so do
  // all earlier entries (Log Matching Property, thesis 3.5).
  const newest = index < log.committed ? entries.slice(0, log.committed - index).at(-1) : undefined;
  if (!agreesWithLeader(replica, message, newest?.index ?? index, newest?.term ?? logTerm)) return;
  replica.leaderTrimLimit = message.trimLimit;
  if (index < log.committed) {
    replica.sendDurable(messageTypes.appendResponse, from, { index: log.committed });
    return;
  }
  const last = log.appendAfter(index, logTerm, entries);
  if (last !== undefined) {
    log.commitTo(Math.min(message.commit, last));
    replica.sendDurable(messageTypes.appendResponse, from, { index: last });
    return;
  }
  const hint = log.findConflictByTerm(Math.min(index, log.last), logTerm);
  replica.sendDurable(messageTypes.appendResponse, from, {
    index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
}

/**
 * Handles a heartbeat. Throws TrubaError DATADAMAGED if this replica has lost entries that it
 * acknowledged to the leader.
 */
export function handleHeartbeat(replica: RaftReplica, message: Message): void {
  const { log } = replica;
  replica.leaderTrimLimit = message.trimLimit;
  if (message.commit > log.last) {
    throw new TrubaError(
      "DATADAMAGED",
      `replica ${replica.id} has lost entries: it acknowledged entry ${message.commit} to the leader, but its log ends at ${log.last}`,
    );
  }
  log.commitTo(message.commit);
  replica.send(messageTypes.heartbeatResponse, message.from, { context: message.context });
}

export function handleSnapshot(replica: RaftReplica, message: Message): void {
  const { snapshot, from } = message;
  if (snapshot === undefined) return;
  if (!agreesWithLeader(replica, message, snapshot.index, snapshot.term)) return;
  const restored = restore(replica, snapshot);
  const index = restored ? replica.log.last : replica.log.committed;
  replica.sendDurable(messageTypes.appendResponse, from, { index });
}

function restore(replica: RaftReplica, snapshot: SnapshotMeta): boolean {
  const { log } = replica;
  if (snapshot.index <= log.committed) return false;
  if (replica.role !== roles.follower) {
    becomeFollower(replica, replica.term + 1, noReplicaId);
    return false;
  }
  if (log.matches(snapshot.index, snapshot.term)) {
    // The log already contains the snapshot's entries, so only the commit index advances.
    log.commitTo(snapshot.index);
    return false;
  }
  let members: Members;
  try {
    members = Members.fromConfiguration(snapshot.configuration, () => replica.newProgress());
  } catch (error) {
    // A correct leader never sends such a configuration.
    if (error instanceof TrubaError) return false;
    throw error;
  }
  log.restore(snapshot);
  replica.members = members;
  replica.configurationIndex = snapshot.configurationIndex;
  // The fetched snapshot may be newer than the announced one. A log must never hold a term above
  // the replica's current term, so the replica enters the snapshot's term, with no known leader.
  if (snapshot.term > replica.term) becomeFollower(replica, snapshot.term, noReplicaId);
  replica.self?.maybeUpdate(log.last);
  return true;
}
