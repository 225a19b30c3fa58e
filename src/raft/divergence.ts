/**
 * A leader whose log contradicts an entry that is committed here.
 *
 * Raft rules this out (thesis 3.6), unless a disk goes back in time. The only voter elects itself
 * even when its folder is an old copy, and then writes other entries at positions that were
 * committed. Neither log may be overwritten: each can hold the only copy of acknowledged writes.
 */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { RaftReplica } from "./replica.ts";
import { type Index, type Message, type Term, nobody } from "./vocabulary.ts";

/**
 * Whether the sender of `message`, whose log has `term` at `index`, may be followed. Throws
 * TrubaError BADCONFIG if not, and the group has one voter: an operator must choose a log.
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
  // Of a trimmed entry it is only known that its term is not after that of the base.
  if (own === undefined ? term <= must(log.termAt(log.base)) : term === own) return true;
  const voter = log.hasUnappliedConfiguration ? nobody : replica.soleVoter;
  if (voter === message.from) throw leaderIsOldCopy(index);
  if (voter === replica.id) throw thisIsOldCopy(index);
  // The other voters can elect a leader. Dropping messages is always safe.
  replica.refusedTerm = message.term;
  if (replica.leader === message.from) replica.leader = nobody;
  return false;
}

function leaderIsOldCopy(index: Index): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `the cluster's only voter has lost committed entries: its log differs from this node's at entry ${index}. ` +
      "It was probably started from an old copy of its folder, so this node's folder may hold the only copy of acknowledged writes. " +
      "To keep this node's data, stop the voter and run `truba recover --data DIR --to NEW` on this node's folder. " +
      "To keep the voter's data instead, move this node's folder aside and join with an empty one",
  );
}

function thisIsOldCopy(index: Index): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `this node's log differs from the leader's at entry ${index}, which it committed as the only voter. ` +
      "Its folder is probably an old copy, from before the cluster had several voters. " +
      "Move the folder aside and join with an empty one; keep it if this node has acknowledged writes since",
  );
}
