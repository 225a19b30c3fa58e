/**
 * The members of a document, and its frontier: no member will issue a transaction at or before this
 * stamp.
 *
 * A clock promise counts only together with its transactions. "I issue nothing at or before C
 * beyond my first N" takes effect once those N have arrived. Plain peers are not members; members
 * adopt their writes.
 *
 * Invariant (I6): the frontier only grows, even across a restart, because it never passes its
 * stored value.
 */
import type { Source, Stamp, VectorClock } from "../vocabulary.ts";
import { compareStamps, earlierStamp, firstStamp, laterStamp, stampBefore } from "./stamp.ts";

interface Member {
  /** The member will issue nothing at or before this stamp. */
  clock: Stamp | null;
  /**
   * The member's latest promise, which takes effect once `count` of its transactions have arrived.
   */
  heard: { readonly clock: Stamp; readonly count: number } | null;
  /** The vector clock that the member last reported. */
  vclock: VectorClock | null;
}

/** A clock that a node is about to promise. */
export interface OwnPromise {
  readonly source: Source;
  readonly clock: Stamp;
}

const endless: Stamp = { ms: Infinity, counter: 0 };

export class Membership {
  readonly #members = new Map<Source, Member>();
  /** Members that joined by name. A base must remember them. */
  readonly joined = new Set<Source>();
  /** Evicted sources whose last transactions below the cut are held by no member. */
  readonly lost = new Set<Source>();
  /** The number of configured peers that are still unidentified. */
  expected = 0;
  #frontier: Stamp = firstStamp;
  /** The journaled and the committed frontier; `endless` for a replica without storage. */
  #written: Stamp = endless;
  #durable: Stamp = endless;

  get frontier(): Stamp {
    return this.#frontier;
  }

  /** Raises the frontier, for example to its value before a restart. */
  raise(frontier: Stamp): void {
    this.#frontier = laterStamp(this.#frontier, frontier);
  }

  /** From this call on, the frontier advances only as far as {@link commitFrontier} allows. */
  requireCommits(): void {
    this.#written = this.#frontier;
    this.#durable = this.#frontier;
  }

  /** The journaled frontier, or `null` for a replica without storage. */
  get written(): Stamp | null {
    return this.#written === endless ? null : this.#written;
  }

  write(frontier: Stamp): void {
    this.#written = laterStamp(this.#written, frontier);
  }

  /** Records that the journaled frontier is durable up to this stamp. */
  commitFrontier(frontier: Stamp): void {
    this.#durable = laterStamp(this.#durable, frontier);
  }

  has(source: Source): boolean {
    return this.#members.has(source);
  }

  sources(): Iterable<Source> {
    return this.#members.keys();
  }

  clockOf(source: Source): Stamp | null {
    return this.#members.get(source)?.clock ?? null;
  }

  vclockOf(source: Source): VectorClock | null {
    return this.#members.get(source)?.vclock ?? null;
  }

  add(source: Source): void {
    if (!this.#members.has(source))
      this.#members.set(source, { clock: null, heard: null, vclock: null });
  }

  remove(source: Source): void {
    this.#members.delete(source);
  }

  /** Records a member's promise. `count` is the number of its transactions held locally. */
  heard(
    source: Source,
    said: { readonly clock: Stamp; readonly count: number },
    count: number,
  ): void {
    const member = this.#members.get(source);
    if (member === undefined) return;
    if (member.heard === null || compareStamps(said.clock, member.heard.clock) > 0)
      member.heard = said;
    this.#applyPromise(member, count);
  }

  /**
   * Records that `count` of a member's transactions have arrived. Their last stamp is a promise.
   */
  took(source: Source, stamp: Stamp | undefined, count: number): void {
    const member = this.#members.get(source);
    if (member === undefined) return;
    if (stamp !== undefined) member.clock = laterStamp(member.clock ?? firstStamp, stamp);
    this.#applyPromise(member, count);
  }

  holds(source: Source, vclock: VectorClock): void {
    const member = this.#members.get(source);
    if (member !== undefined) member.vclock = vclock;
  }

  /** The earliest member clock, treating `own` as promised. `null` if a member has no clock yet. */
  #least(own: OwnPromise | undefined): Stamp | null {
    let least: Stamp | null = null;
    for (const [source, member] of this.#members) {
      const clock =
        source === own?.source ? laterStamp(member.clock ?? firstStamp, own.clock) : member.clock;
      if (clock === null) return null;
      if (least === null || compareStamps(clock, least) < 0) least = clock;
    }
    return least;
  }

  /** Returns how far the frontier could advance while staying before `bound`. */
  reach(bound: Stamp | undefined, own?: OwnPromise): Stamp {
    const least = this.expected > 0 ? null : this.#least(own);
    if (least === null) return this.#frontier;
    const isFree = bound === undefined || compareStamps(least, bound) < 0;
    return laterStamp(this.#frontier, isFree ? least : stampBefore(bound));
  }

  /** Advances the frontier as far as possible while staying before `bound`. */
  advance(bound: Stamp | undefined): Stamp {
    const reach = this.reach(bound);
    this.raise(earlierStamp(reach, this.#durable));
    return this.#frontier;
  }

  /** Takes over the reports and the frontier of the previous replica. */
  inherit(previous: Membership): void {
    this.raise(previous.#frontier);
    this.#written = previous.#written;
    this.#durable = previous.#durable;
    this.expected = previous.expected;
    for (const source of previous.joined) this.joined.add(source);
    for (const [source, { heard, vclock }] of previous.#members) {
      // Do not inherit the clock: its transactions are not in this replica yet, and may never be.
      const member: Member = { clock: null, heard, vclock };
      this.#members.set(source, member);
      this.#applyPromise(member, 0);
    }
  }

  #applyPromise(member: Member, count: number): void {
    if (member.heard === null || member.heard.count > count) return;
    member.clock = laterStamp(member.clock ?? firstStamp, member.heard.clock);
  }
}
