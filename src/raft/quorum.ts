/**
 * Majorities of one set of voters, or of both sets of a joint configuration (thesis 4.3). The
 * functions are pure and allocate nothing, because the leader calls them after every append
 * response.
 *
 * Outside a joint configuration the outgoing set is empty, and an empty set agrees to everything.
 */
import type { Index, ReplicaId } from "./vocabulary.ts";

export type VoteResult = "won" | "lost" | "pending";

/**
 * The largest index acknowledged by a majority of each set; an unknown match counts as 0.
 * `Infinity` when both sets are empty. The caller checks the entry's term (thesis figure 3.1, rules
 * for leaders).
 */
export function committedIndex(
  voters: readonly ReplicaId[],
  outgoing: readonly ReplicaId[],
  matchOf: (id: ReplicaId) => Index | undefined,
): Index {
  const committed = majorityIndex(voters, matchOf);
  return outgoing.length === 0 ? committed : Math.min(committed, majorityIndex(outgoing, matchOf));
}

/** An election is lost as soon as either set can no longer agree, and won only when both agree. */
export function voteResult(
  voters: readonly ReplicaId[],
  outgoing: readonly ReplicaId[],
  voteOf: (id: ReplicaId) => boolean | undefined,
): VoteResult {
  const first = majorityVote(voters, voteOf);
  if (outgoing.length === 0 || first === "lost") return first;
  const second = majorityVote(outgoing, voteOf);
  if (second === "lost") return "lost";
  return first === "won" ? second : "pending";
}

/**
 * Visits the distinct match indexes in descending order until a majority has reached one. That
 * needs at most `voters / 2 + 1` passes, and one or two when the voters keep up. It is cheaper than
 * sorting and allocates nothing.
 */
function majorityIndex(
  voters: readonly ReplicaId[],
  matchOf: (id: ReplicaId) => Index | undefined,
): Index {
  if (voters.length === 0) return Infinity;
  if (voters.length === 1) return matchOf(voters[0] as ReplicaId) ?? 0;
  let missing = majorityOf(voters);
  let above = Infinity;
  while (missing > 0) {
    let highest = 0;
    let count = 0;
    for (const id of voters) {
      const match = matchOf(id) ?? 0;
      if (match >= above || match < highest) continue;
      if (match > highest) count = 0;
      highest = match;
      count++;
    }
    missing -= count;
    above = highest;
  }
  return above;
}

function majorityVote(
  voters: readonly ReplicaId[],
  voteOf: (id: ReplicaId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return "won";
  const needed = majorityOf(voters);
  let granted = 0;
  let open = 0;
  for (const id of voters) {
    const vote = voteOf(id);
    if (vote === undefined) open++;
    else if (vote) granted++;
  }
  if (granted >= needed) return "won";
  return granted + open >= needed ? "pending" : "lost";
}

function majorityOf(voters: readonly ReplicaId[]): number {
  return Math.floor(voters.length / 2) + 1;
}
