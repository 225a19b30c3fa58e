/**
 * Tracks permanently evicted members, and the cut: the last of their transactions that counts.
 *
 *     asked ──(all named members have answered)──► cut known ──(all up to the cut are here)──► gone
 *
 * A request (record `e`) names the members that must answer. Each answers (record `f`) with its
 * count of the evicted member's transactions, and accepts no more until the cut is known. A named
 * member that is itself gone need not answer: any answer that it gave has already arrived.
 *
 * The cut is the greatest answer over all fully answered requests. If A holds 5 and B holds 7, the
 * cut is 7: A fetches 6 and 7 from B, and both reject 8.
 *
 * Invariant: a known cut never decreases, so transactions accepted under it stay.
 */
import type { Source } from "../vocabulary.ts";
import type { EvictionBase } from "./replica-base.ts";

interface Eviction {
  readonly asked: (readonly Source[])[];
  readonly frozen: Map<Source, number>;
  cut: number | undefined;
}

export class Evictions {
  readonly #evictions = new Map<Source, Eviction>();

  constructor(bases: readonly EvictionBase[] = []) {
    for (const { source, asked, frozen, cut } of bases)
      this.#evictions.set(source, { asked: [...asked], frozen: new Map(frozen), cut });
  }

  get size(): number {
    return this.#evictions.size;
  }

  sources(): Iterable<Source> {
    return this.#evictions.keys();
  }

  /** Whether the source's eviction has been requested. */
  isAsked(source: Source): boolean {
    const eviction = this.#evictions.get(source);
    return eviction !== undefined && (eviction.asked.length > 0 || eviction.cut !== undefined);
  }

  /** Returns `undefined` if the cut is not known. */
  cutOf(source: Source): number | undefined {
    return this.#evictions.get(source)?.cut;
  }

  /** Whether a request that names these members, in any order, already exists. */
  isAskedOf(source: Source, members: readonly Source[]): boolean {
    const names = [...members].sort().join("\0");
    return (this.#evictions.get(source)?.asked ?? []).some(
      (asked) => [...asked].sort().join("\0") === names,
    );
  }

  /** Whether a request names `self`, and all of its members have answered or still can. */
  isUnderWay(source: Source, self: Source, canAnswer: (member: Source) => boolean): boolean {
    const eviction = this.#evictions.get(source);
    return (eviction?.asked ?? []).some(
      (members) =>
        members.includes(self) &&
        members.every((member) => this.hasAnswered(member, source) || canAnswer(member)),
    );
  }

  ask(source: Source, members: readonly Source[]): void {
    this.#of(source).asked.push(members);
  }

  /** Records that `member` holds `count` transactions of `source`. Only its first answer counts. */
  freeze(member: Source, source: Source, count: number): void {
    const { frozen } = this.#of(source);
    if (!frozen.has(member)) frozen.set(member, count);
  }

  /** Whether `member` has reported how many transactions of `source` it holds. */
  hasAnswered(member: Source, source: Source): boolean {
    return this.#evictions.get(source)?.frozen.has(member) === true;
  }

  /** Records a cut that a previous replica of the same document determined. */
  know(source: Source, cut: number): void {
    const eviction = this.#of(source);
    eviction.cut = Math.max(eviction.cut ?? 0, cut);
  }

  /** The maximum number of transactions of `source` that the node named `self` may accept. */
  bound(source: Source, self: Source): number {
    const eviction = this.#evictions.get(source);
    if (eviction === undefined) return Infinity;
    return eviction.cut ?? eviction.frozen.get(self) ?? Infinity;
  }

  /** The sources for which `self` has yet to report its transaction count. */
  unanswered(self: Source): Source[] {
    const sources: Source[] = [];
    for (const [source, { asked, frozen }] of this.#evictions) {
      if (source === self || frozen.has(self)) continue;
      if (asked.some((members) => members.includes(self))) sources.push(source);
    }
    return sources;
  }

  /** Computes the cuts. `count` returns the number of a source's transactions held locally. */
  update(count: (source: Source) => number): void {
    for (let changed = true; changed;) {
      changed = false;
      for (const eviction of this.#evictions.values()) {
        const cut = this.#cut(eviction, count);
        if (cut === undefined || cut <= (eviction.cut ?? -1)) continue;
        eviction.cut = cut;
        changed = true;
      }
    }
  }

  /** Whether the source's cut is known and all transactions up to it have arrived. */
  isGone(source: Source, count: number): boolean {
    const cut = this.cutOf(source);
    return cut !== undefined && count >= cut;
  }

  bases(): EvictionBase[] {
    return [...this.#evictions].map(([source, { asked, frozen, cut }]) => ({
      source,
      asked: [...asked],
      frozen: [...frozen],
      ...(cut === undefined ? {} : { cut }),
    }));
  }

  #of(source: Source): Eviction {
    return this.#evictions.getOrInsertComputed(source, () => ({
      asked: [],
      frozen: new Map(),
      cut: undefined,
    }));
  }

  #cut({ asked, frozen }: Eviction, count: (source: Source) => number): number | undefined {
    let cut: number | undefined;
    for (const members of asked) {
      if (members.length === 0) continue;
      const answers = members.map(
        (member) => frozen.get(member) ?? (this.isGone(member, count(member)) ? 0 : undefined),
      );
      if (answers.includes(undefined)) continue;
      cut = Math.max(cut ?? 0, ...answers.filter((answer) => answer !== undefined));
    }
    return cut;
  }
}
