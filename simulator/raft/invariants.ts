/**
 * The invariants of one group's replicas: thesis figure 3.2, and its consequences for
 * configurations, durability and order. The checker observes replicas from outside and remembers
 * their history. It runs after every event of a test or simulation, so it checks only changes.
 *
 * By Log Matching, a term's entries are contiguous and begin at the same index in every log that
 * holds their beginning. So two logs agree when the beginnings of their terms do.
 */
import { CommittedTerms } from "./committed-terms.ts";
import { ConfigurationHistory, majorityHolds } from "./configuration-history.ts";
import { type ReplicaView, firstOfTerm, termOf } from "./replica-view.ts";
import { type Seen, changed, isInstalling, seenOf, unchangedTo } from "./seen-replica.ts";
import { roles } from "../../src/raft/vocabulary.ts";
import type { Index, ReplicaId, Term } from "../../src/raft/vocabulary.ts";

/** A guarantee of Raft is violated: the program is wrong. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** A term's first index, and the term of the entry before it. */
interface TermStart {
  readonly first: Index;
  readonly before: Term;
}

/** Facts that the replicas' views do not show. */
export interface Witnessed {
  /**
   * Whether an entry is on a replica's disk although the replica does not count it as durable yet.
   * A core ignores disk acknowledgements of earlier terms, but their responses are still sent.
   */
  readonly onDisk?: (id: ReplicaId, index: Index, term: Term | undefined) => boolean;
  /** Set if replicas are observed after every step, so that no vote is missed. */
  readonly seesVotes?: boolean;
}

export class RaftInvariants {
  readonly #witnessed: Witnessed;
  readonly #seen = new Map<ReplicaId, Seen>();
  /** Replicas whose next observed state comes from disk. */
  readonly #restarted = new Set<ReplicaId>();
  readonly #leaders = new Map<Term, ReplicaId>();
  /** The highest term that each replica has led. */
  readonly #led = new Map<ReplicaId, Term>();
  readonly #starts = new Map<Term, TermStart>();
  readonly #committed = new CommittedTerms();
  readonly #configurations = new ConfigurationHistory(violated);
  /** Leaders whose commit index grew, with their previous state. */
  readonly #counted: { readonly view: ReplicaView; readonly before: Seen }[] = [];
  /** Newly elected leaders, with their previous state. */
  readonly #elected: { readonly view: ReplicaView; readonly before: Seen }[] = [];
  #begun = false;

  constructor(witnessed: Witnessed = {}) {
    this.#witnessed = witnessed;
  }

  /**
   * Compares the replicas with each other and with their history. A replica that is down is left
   * out and keeps its last observed state, so observe once more after its last step. Throws
   * InvariantError, whose text names the invariant.
   */
  observe(replicas: readonly ReplicaView[]): void {
    for (const view of replicas) {
      const before = this.#seen.get(view.id);
      if (before === undefined || this.#restarted.has(view.id)) this.#begin(view, before);
      else if (changed(view, before)) this.#advance(view, before);
    }
    // These checks need every replica's disk to have been observed first.
    for (const { view, before } of this.#counted.splice(0)) this.#checkQuorum(view, before);
    for (const { view, before } of this.#elected.splice(0)) this.#checkElected(view, before);
    this.#begun ||= replicas.length > 0;
  }

  /** The highest index known to be committed. */
  get committed(): Index {
    return this.#committed.last;
  }

  /** The replica's process has ended; its next observed state comes from disk. */
  replicaRestarted(id: ReplicaId): void {
    if (this.#seen.has(id)) this.#restarted.add(id);
  }

  #begin(view: ReplicaView, before: Seen | undefined): void {
    this.#restarted.delete(view.id);
    checkOrder(view, false);
    if (before !== undefined) this.#checkDurable(view, before);
    this.#checkLog(view, 0);
    const next = seenOf(view);
    this.#seen.set(view.id, next);
    this.#noteLeader(next);
    if (view.role === roles.leader) this.#checkComplete(view);
    this.#checkCommitted(next, 0);
    this.#configurations.note(view, this.#begun);
  }

  #advance(view: ReplicaView, before: Seen): void {
    const installing = isInstalling(view, before);
    checkOrder(view, installing);
    checkMonotonic(view, before);
    this.#checkLog(view, unchangedTo(view, before));
    const next = seenOf(view);
    next.installing = installing;
    if (installing) {
      // After a crash it may recover either the log before the snapshot or the one after it.
      next.durable = 0;
      next.durableTerm = 0;
    }
    this.#seen.set(view.id, next);
    this.#noteLeader(next);
    if (view.role === roles.leader) {
      if (before.role === roles.leader && before.term === view.term) checkAppendOnly(view, before);
      else {
        this.#checkComplete(view);
        if (this.#witnessed.seesVotes === true) this.#elected.push({ view, before });
      }
      if (view.committed > before.committed) this.#counted.push({ view, before });
    }
    this.#checkCommitted(next, before.committed);
    if (view.configurationIndex !== before.configurationIndex)
      this.#configurations.note(view, true);
  }

  /** Durable entries survive a restart, as do the term and vote of a term that the replica led. */
  #checkDurable(view: ReplicaView, { durable, durableTerm }: Seen): void {
    const { id, baseIndex, lastIndex, term, vote } = view;
    const led = this.#led.get(id) ?? 0;
    if (term < led || (term === led && led > 0 && vote !== id)) {
      throw violated(
        "Persistent State (thesis 3.8)",
        `replica ${id} led term ${led} and has come back with term ${term} and vote ${vote}`,
      );
    }
    if (baseIndex >= durable) return;
    const found = lastIndex < durable ? undefined : view.termAt(durable);
    if (found === durableTerm) return;
    throw violated(
      "Persistent State (thesis 3.8)",
      `replica ${id} had entry ${durable} of term ${durableTerm} on disk and has come back with ${found === undefined ? `entries up to ${lastIndex}` : `one of term ${found} there`}`,
    );
  }

  #noteLeader({ view, term, role, leader }: Seen): void {
    const { id } = view;
    const known = this.#leaders.get(term);
    if (role === roles.leader) {
      if (known !== undefined && known !== id) {
        throw violated(
          "Election Safety (thesis 3.4)",
          `replicas ${known} and ${id} both lead term ${term}`,
        );
      }
      this.#leaders.set(term, id);
      this.#led.set(id, Math.max(term, this.#led.get(id) ?? 0));
    } else if (leader !== 0 && known !== undefined && known !== leader) {
      throw violated(
        "Election Safety (thesis 3.4)",
        `replica ${id} follows replica ${leader} in term ${term}, which replica ${known} leads`,
      );
    }
  }

  /** Log Matching, for the entries above `from`. */
  #checkLog(view: ReplicaView, from: Index): void {
    let end = view.lastIndex;
    while (end > Math.max(from, view.baseIndex)) {
      const term = termOf(view, end);
      const first = firstOfTerm(view, end, term);
      this.#checkRun(view, first, end, term);
      end = first - 1;
    }
  }

  #checkRun(view: ReplicaView, first: Index, end: Index, term: Term): void {
    const { id, baseIndex } = view;
    const known = this.#starts.get(term);
    if (first <= baseIndex) {
      // The term's beginning is trimmed; its remaining entries must come after that.
      if (known === undefined || end >= known.first) return;
    } else {
      const before = termOf(view, first - 1);
      if (before > term) {
        throw violated(
          "Log Matching (thesis 3.5)",
          `replica ${id} has entry ${first - 1} of term ${before} before one of term ${term}`,
        );
      }
      if (known === undefined) {
        this.#starts.set(term, { first, before });
        return;
      }
      if (known.first === first && known.before === before) return;
    }
    throw violated(
      "Log Matching (thesis 3.5)",
      `in replica ${id} the entries of term ${term} begin at ${first}; elsewhere they begin at ${known.first} after an entry of term ${known.before}`,
    );
  }

  /** Leader Completeness: a leader holds all that was committed in terms before its own. */
  #checkComplete(view: ReplicaView): void {
    const { id, term, lastIndex, baseIndex } = view;
    const complete = this.#committed.before(term);
    if (lastIndex < complete) {
      throw violated(
        "Leader Completeness (thesis 3.6.3)",
        `replica ${id} leads term ${term} with a log that ends at ${lastIndex}; entries up to ${complete} were committed before`,
      );
    }
    const wrong = this.#committed.differs(view, baseIndex, complete);
    if (wrong === undefined) return;
    throw violated(
      "Leader Completeness (thesis 3.6.3)",
      `replica ${id} leads term ${term} with entry ${wrong} of term ${view.termAt(wrong)}; one of term ${this.#committed.termAt(wrong)} was committed`,
    );
  }

  /**
   * A leader has a majority of votes, in both halves of a joint configuration (thesis 4.3). A
   * replica that is in a later term by now may have voted for it.
   */
  #checkElected(view: ReplicaView, before: Seen): void {
    const { id, term } = view;
    const voted = (member: ReplicaId): boolean => {
      const seen = this.#seen.get(member);
      return seen !== undefined && (seen.term > term || (seen.term === term && seen.vote === id));
    };
    if (majorityHolds(view.configuration, voted)) return;
    if (majorityHolds(before.configuration, voted)) return;
    const { voters, outgoing } = view.configuration;
    throw violated(
      "Elected By Majority (thesis 3.4, 4.3)",
      `replica ${id} leads term ${term} by the votes of ${[...voters, ...outgoing].filter(voted).join(", ") || "nobody"} among the voters ${voters.join(", ")}${outgoing.length > 0 ? ` and ${outgoing.join(", ")}` : ""}`,
    );
  }

  /** A leader commits entries that a majority has on disk, and counts only for its own term. */
  #checkQuorum(view: ReplicaView, before: Seen): void {
    const { id, committed, term } = view;
    const entryTerm = view.termAt(committed);
    if (before.role === roles.leader && before.term === term && entryTerm !== term) {
      throw violated(
        "Commit Of Own Term (thesis 3.6.2)",
        `replica ${id}, leader of term ${term}, has committed entry ${committed} of term ${entryTerm}`,
      );
    }
    const holds = (member: ReplicaId): boolean => this.#holds(member, committed, entryTerm);
    // One step may count under the old configuration and then apply the new one.
    if (majorityHolds(view.configuration, holds)) return;
    if (majorityHolds(before.configuration, holds)) return;
    const { voters, outgoing } = view.configuration;
    throw violated(
      "Committed On Quorum (thesis 3.6)",
      `replica ${id} has committed entry ${committed} of term ${entryTerm}, which is on the disks of ${[...voters, ...outgoing].filter(holds).join(", ") || "nobody"} among the voters ${voters.join(", ")}${outgoing.length > 0 ? ` and ${outgoing.join(", ")}` : ""}`,
    );
  }

  #holds(member: ReplicaId, index: Index, term: Term | undefined): boolean {
    const seen = this.#seen.get(member);
    if (seen === undefined) return false;
    if (seen.durable < index) return this.#witnessed.onDisk?.(member, index, term) ?? false;
    return seen.view.baseIndex >= index || seen.view.termAt(index) === term;
  }

  /** State Machine Safety: the entry committed at an index is the same everywhere, for ever. */
  #checkCommitted({ view, committed, base, term }: Seen, from: Index): void {
    const known = this.#committed;
    if (!this.#begun) known.skipTo(base);
    if (base > known.last) {
      throw violated(
        "State Machine Safety (thesis 3.6.3)",
        `replica ${view.id} holds a state up to ${base}; entries are known to be committed up to ${known.last} only`,
      );
    }
    const wrong = known.differs(view, Math.max(base, from), Math.min(committed, known.last));
    if (wrong !== undefined) {
      throw violated(
        "State Machine Safety (thesis 3.6.3)",
        `replica ${view.id} has committed entry ${wrong} of term ${view.termAt(wrong)}; one of term ${known.termAt(wrong)} was committed there`,
      );
    }
    for (let index = known.last + 1; index <= committed; index++) {
      known.add(termOf(view, index), term);
    }
  }
}

function violated(invariant: string, text: string): InvariantError {
  return new InvariantError(`${invariant}: ${text}`);
}

/** Checks that base ≤ applied ≤ committed ≤ last index. */
function checkOrder(view: ReplicaView, installing: boolean): void {
  const { id, baseIndex, applied, committed, lastIndex, durable, term } = view;
  if (
    (installing || baseIndex <= applied) &&
    applied <= committed &&
    committed <= lastIndex &&
    baseIndex <= lastIndex &&
    durable <= lastIndex &&
    termOf(view, lastIndex) <= term
  )
    return;
  throw violated(
    "State Ordering (thesis 3.5, 5.1)",
    `replica ${id} in term ${term} has base ${baseIndex}, applied ${applied}, committed ${committed}, durable ${durable}, last ${lastIndex} of term ${view.termAt(lastIndex)}`,
  );
}

function checkMonotonic(view: ReplicaView, before: Seen): void {
  const { id } = view;
  const pairs = [
    ["term", view.term, before.term],
    ["commit index", view.committed, before.committed],
    ["applied index", view.applied, before.applied],
    ["base", view.baseIndex, before.base],
    ["configuration's index", view.configurationIndex, before.configurationIndex],
  ] as const;
  for (const [name, now, then] of pairs) {
    if (now >= then) continue;
    throw violated(
      "Monotonic State (thesis 3.3, 3.5)",
      `the ${name} of replica ${id} went from ${then} to ${now}`,
    );
  }
  if (view.term === before.term && before.vote !== 0 && view.vote !== before.vote) {
    throw violated(
      "One Vote Per Term (thesis 3.4)",
      `replica ${id} voted for ${before.vote} and then for ${view.vote} in term ${view.term}`,
    );
  }
}

function checkAppendOnly(view: ReplicaView, before: Seen): void {
  const kept = Math.max(before.last, view.baseIndex);
  if (
    view.lastIndex >= before.last &&
    (kept > before.last || view.termAt(kept) === before.lastTerm)
  )
    return;
  throw violated(
    "Leader Append-Only (thesis 3.5)",
    `replica ${view.id}, leader of term ${view.term}, had entry ${before.last} of term ${before.lastTerm}; its log ends at ${view.lastIndex} with term ${view.termAt(view.lastIndex)}`,
  );
}
