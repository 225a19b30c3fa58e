/**
 * Detects a leader whose log contradicts an entry that this replica has committed.
 *
 * Raft rules this out (thesis 3.6), unless a disk is restored to an earlier state. A sole voter
 * elects itself even when its data directory is an old copy, and then writes different entries at
 * positions that were already committed. Neither log may be overwritten, because each can hold the
 * only copy of acknowledged writes.
 */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { RaftReplica } from "./replica.ts";
import { type Index, type Message, type Term, noReplicaId } from "./vocabulary.ts";

/**
 * Whether this replica may follow the sender of `message`, whose log has `term` at `index`. If the
 * logs conflict and the group has a single voter, throws TrubaError BADCONFIG: an operator must
 * choose which log to keep.
 */
export function agreesWithLeader(
  replica: RaftReplica,
  message: Message,
  index: Index,
  term: Term,
): boolean {
  const { log } = replica;
  if (index > log.committed || message.term < replica.term) return true;
  const own = log.termAt(index);
  // The term of a trimmed entry is unknown, but it cannot exceed the term of the log's base.
  if (own === undefined ? term <= must(log.termAt(log.base)) : term === own) return true;
  const voter = log.hasUnappliedConfiguration ? noReplicaId : replica.soleVoter;
  if (voter === message.from) throw leaderIsOldCopy(index);
  if (voter === replica.id) throw thisIsOldCopy(index);
  // The other voters can elect another leader. Ignoring this one is safe, since Raft tolerates lost
  // messages.
  replica.refusedTerm = message.term;
  if (replica.leader === message.from) replica.leader = noReplicaId;
  return false;
}

function leaderIsOldCopy(index: Index): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `the cluster's only voter has lost committed entries: its log differs from this node's at entry ${index}. ` +
      "It was probably started from an old copy of its data directory, so this node may hold the only copy of acknowledged writes. " +
      "To keep this node's data, stop the voter and run `truba recover --data DIR --to NEW` on this node's data directory. " +
      "To keep the voter's data instead, move this node's data directory aside and join with an empty one",
  );
}

function thisIsOldCopy(index: Index): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `this node's log differs from the leader's at entry ${index}, which it committed as the only voter. ` +
      "Its data directory is probably an old copy, from before the cluster had several voters. " +
      "Move the directory aside and join with an empty one; keep the old one if this node has acknowledged writes since it was restored",
  );
}
