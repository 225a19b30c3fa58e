/**
 * The current configuration and each member's progress (thesis chapter 4). A change creates a new
 * Members object. Remaining members keep their Progress objects, whose `isLearner` flags follow the
 * newest Members, so the caller must discard the old object.
 *
 * Invariants, checked by the constructor:
 *   1. No learner is a voter, incoming or outgoing.
 *   2. learnersNext are outgoing voters, and not incoming ones.
 *   3. Without outgoing voters there are no learnersNext, and autoLeave is false.
 *   4. The members are exactly the replicas that have a Progress.
 *
 * Lists are sorted and members are visited in ascending order, so equal inputs produce equal
 * messages.
 */
import { assert, must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { changeKinds, type ConfigurationChange, type MemberChange } from "./membership-change.ts";
import type { Progress } from "./progress.ts";
import { committedIndex, voteResult, type VoteResult } from "./quorum.ts";
import { noReplicaId, type Configuration, type Index, type ReplicaId } from "./vocabulary.ts";

/** Creates the Progress of a new member. */
export type NewProgress = () => Progress;

export class Members implements Configuration {
  readonly voters: readonly ReplicaId[];
  readonly outgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  readonly learnersNext: readonly ReplicaId[];
  readonly autoLeave: boolean;
  /** The ids of all members, in ascending order. */
  readonly ids: readonly ReplicaId[];
  /** The progress of every member, in the order of {@link ids}. */
  readonly progress: ReadonlyMap<ReplicaId, Progress>;
  readonly #newProgress: NewProgress;
  /** These closures are created once because they are used on the hot path. */
  readonly #matchOf = (id: ReplicaId): Index | undefined => this.progress.get(id)?.match;
  readonly #activityOf = (id: ReplicaId): boolean => this.progress.get(id)?.recentActive ?? false;

  private constructor(draft: Draft, newProgress: NewProgress) {
    const problem = problemOf(draft);
    assert(problem === undefined, `a change produced an invalid configuration: ${problem}`);
    this.voters = sorted(draft.voters);
    this.outgoing = sorted(draft.outgoing);
    this.learners = sorted(draft.learners);
    this.learnersNext = sorted(draft.learnersNext);
    this.autoLeave = draft.autoLeave;
    this.ids = sorted(draft.progress.keys());
    const progress = new Map<ReplicaId, Progress>();
    for (const id of this.ids) {
      const one = must(draft.progress.get(id));
      one.isLearner = draft.learners.has(id);
      progress.set(id, one);
    }
    this.progress = progress;
    this.#newProgress = newProgress;
  }

  /**
   * Creates the members, each with fresh progress, from a checkpoint's or the bootstrap
   * configuration. It is empty for a replica that knows no members yet. Throws TrubaError
   * DATADAMAGED if the configuration violates an invariant.
   */
  static fromConfiguration(configuration: Configuration, newProgress: NewProgress): Members {
    const draft = draftOf(configuration);
    for (const list of [draft.voters, draft.outgoing, draft.learners]) {
      for (const id of list) if (!draft.progress.has(id)) draft.progress.set(id, newProgress());
    }
    const problem = problemOf(draft);
    if (problem !== undefined) {
      throw new TrubaError("DATADAMAGED", `the Raft configuration is invalid: ${problem}`);
    }
    return new Members(draft, newProgress);
  }

  toConfiguration(): Configuration {
    const { voters, outgoing, learners, learnersNext, autoLeave } = this;
    return { voters, outgoing, learners, learnersNext, autoLeave };
  }

  /** Whether decisions need majorities of both the incoming and the outgoing voters. */
  get isJoint(): boolean {
    return this.outgoing.length > 0;
  }

  /** Whether the replica is an incoming or outgoing voter. */
  isVoter(id: ReplicaId): boolean {
    return this.voters.includes(id) || this.outgoing.includes(id);
  }

  /** The largest index that a quorum holds durably; see {@link committedIndex} in quorum.ts. */
  committedIndex(): Index {
    return committedIndex(this.voters, this.outgoing, this.#matchOf);
  }

  voteResult(voteOf: (id: ReplicaId) => boolean | undefined): VoteResult {
    return voteResult(this.voters, this.outgoing, voteOf);
  }

  /** Whether a quorum responded in the current election timeout (CheckQuorum, thesis 6.2). */
  get isQuorumActive(): boolean {
    return voteResult(this.voters, this.outgoing, this.#activityOf) === "won";
  }

  /**
   * Returns the members after a logged change. An empty change leaves the joint configuration. A
   * change with several parts or a joint transition enters one. Any other change is simple. Throws
   * TrubaError BADCHANGE, and changes nothing, if the change is invalid in this configuration.
   */
  after(change: ConfigurationChange): Members {
    return new Members(this.#draftAfter(change), this.#newProgress);
  }

  /** Throws if {@link after} would, but changes nothing, not even `Progress.isLearner`. */
  check(change: ConfigurationChange): void {
    this.#draftAfter(change);
  }

  /**
   * Applies changes that affect at most one voter. They need no joint configuration, because any
   * old majority overlaps any new one (thesis 4.1). Throws TrubaError BADCHANGE.
   */
  simple(changes: readonly MemberChange[]): Members {
    return new Members(this.#simple(changes), this.#newProgress);
  }

  /**
   * Enters a joint configuration, which allows arbitrary changes: until it is left, every decision
   * needs both an old and a new majority (thesis 4.3). Throws TrubaError BADCHANGE.
   */
  enterJoint(autoLeave: boolean, changes: readonly MemberChange[]): Members {
    return new Members(this.#enterJoint(autoLeave, changes), this.#newProgress);
  }

  /** Drops outgoing voters; those in learnersNext become learners. Throws TrubaError BADCHANGE. */
  leaveJoint(): Members {
    return new Members(this.#leaveJoint(), this.#newProgress);
  }

  /** Formats the members as etcd raft's test scenarios do: `voters=(1 2)&&(1) learners=(3)`. */
  describe(): string {
    let text = `voters=${listText(this.voters)}`;
    if (this.isJoint) text += `&&${listText(this.outgoing)}`;
    if (this.learners.length > 0) text += ` learners=${listText(this.learners)}`;
    if (this.learnersNext.length > 0) text += ` learners_next=${listText(this.learnersNext)}`;
    if (this.autoLeave) text += " autoleave";
    return text;
  }

  #draftAfter({ transition, changes }: ConfigurationChange): Draft {
    if (transition === "auto" && changes.length === 0) return this.#leaveJoint();
    if (transition === "auto" && changes.length === 1) return this.#simple(changes);
    return this.#enterJoint(transition !== "explicit", changes);
  }

  #simple(changes: readonly MemberChange[]): Draft {
    if (this.isJoint) throw refused("can't apply simple config change in joint config");
    const draft = this.#draft();
    applyAll(draft, changes, this.#newProgress);
    let altered = 0;
    for (const id of this.voters) if (!draft.voters.has(id)) altered++;
    for (const id of draft.voters) if (!this.voters.includes(id)) altered++;
    if (altered > 1) {
      throw refused("more than one voter changed without entering joint config");
    }
    return draft;
  }

  #enterJoint(autoLeave: boolean, changes: readonly MemberChange[]): Draft {
    if (this.isJoint) throw refused("config is already joint");
    if (this.voters.length === 0) throw refused("can't make a zero-voter config joint");
    const draft = this.#draft();
    draft.outgoing = new Set(draft.voters);
    draft.autoLeave = autoLeave;
    applyAll(draft, changes, this.#newProgress);
    return draft;
  }

  #leaveJoint(): Draft {
    if (!this.isJoint) throw refused("can't leave a non-joint config");
    const draft = this.#draft();
    for (const id of draft.learnersNext) draft.learners.add(id);
    for (const id of draft.outgoing) {
      if (!draft.voters.has(id) && !draft.learners.has(id)) draft.progress.delete(id);
    }
    draft.learnersNext = new Set();
    draft.outgoing = new Set();
    draft.autoLeave = false;
    return draft;
  }

  #draft(): Draft {
    const draft = draftOf(this);
    for (const [id, progress] of this.progress) draft.progress.set(id, progress);
    return draft;
  }
}

/** A configuration under construction. It may violate the invariants until it is complete. */
interface Draft {
  readonly voters: Set<ReplicaId>;
  outgoing: Set<ReplicaId>;
  readonly learners: Set<ReplicaId>;
  learnersNext: Set<ReplicaId>;
  autoLeave: boolean;
  readonly progress: Map<ReplicaId, Progress>;
}

function draftOf(configuration: Configuration): Draft {
  return {
    voters: new Set(configuration.voters),
    outgoing: new Set(configuration.outgoing),
    learners: new Set(configuration.learners),
    learnersNext: new Set(configuration.learnersNext),
    autoLeave: configuration.autoLeave,
    progress: new Map(),
  };
}

/** Applies the changes in order; each is idempotent. */
function applyAll(draft: Draft, changes: readonly MemberChange[], newProgress: NewProgress): void {
  for (const change of changes) {
    // A leader withdraws a change by setting its replica id to 0.
    if (change.replica !== noReplicaId) applyOne(draft, change, newProgress);
  }
  if (draft.voters.size === 0) throw refused("removed all voters");
}

function applyOne(draft: Draft, { kind, replica }: MemberChange, newProgress: NewProgress): void {
  switch (kind) {
    case changeKinds.addVoter:
    case changeKinds.addWitness:
      makeVoter(draft, replica, newProgress);
      break;
    case changeKinds.addLearner:
      makeLearner(draft, replica, newProgress);
      break;
    case changeKinds.remove:
      remove(draft, replica);
      break;
    case changeKinds.touch:
      break;
  }
}

function makeVoter(draft: Draft, id: ReplicaId, newProgress: NewProgress): void {
  draft.learners.delete(id);
  draft.learnersNext.delete(id);
  draft.voters.add(id);
  if (!draft.progress.has(id)) draft.progress.set(id, newProgress());
}

/** An outgoing voter becomes a learner only when the joint configuration is left. */
function makeLearner(draft: Draft, id: ReplicaId, newProgress: NewProgress): void {
  draft.voters.delete(id);
  if (draft.outgoing.has(id)) draft.learnersNext.add(id);
  else draft.learners.add(id);
  if (!draft.progress.has(id)) draft.progress.set(id, newProgress());
}

/** An outgoing voter keeps its role and gets messages until the joint configuration is left. */
function remove(draft: Draft, id: ReplicaId): void {
  draft.voters.delete(id);
  draft.learners.delete(id);
  draft.learnersNext.delete(id);
  if (!draft.outgoing.has(id)) draft.progress.delete(id);
}

/** Describes the first invariant that the draft violates, if any. */
function problemOf(draft: Draft): string | undefined {
  const { voters, outgoing, learners, learnersNext, progress } = draft;
  const members = new Set([...voters, ...outgoing, ...learners]);
  for (const id of members) {
    if (!Number.isSafeInteger(id) || id <= noReplicaId) return `${id} is not a valid replica id`;
    if (!progress.has(id)) return `member ${id} has no progress`;
  }
  if (members.size !== progress.size) return "progress is tracked for a non-member";
  for (const id of learners) {
    if (voters.has(id) || outgoing.has(id)) return `${id} is both a learner and a voter`;
  }
  for (const id of learnersNext) {
    if (!outgoing.has(id)) return `${id} is to become a learner but is not an outgoing voter`;
    if (voters.has(id)) return `${id} is to become a learner but is an incoming voter`;
  }
  if (outgoing.size > 0 && voters.size === 0) return "there are outgoing but no incoming voters";
  if (outgoing.size === 0 && draft.autoLeave) return "there is no joint configuration to leave";
  return undefined;
}

function sorted(ids: Iterable<ReplicaId>): readonly ReplicaId[] {
  return [...ids].sort((a, b) => a - b);
}

function listText(ids: readonly ReplicaId[]): string {
  return `(${ids.join(" ")})`;
}

function refused(text: string): TrubaError {
  return new TrubaError("BADCHANGE", text);
}
