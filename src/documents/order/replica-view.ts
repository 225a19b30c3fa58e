/** Read-only views of a replica: vector clock, members, placed transactions and earlier states. */
import { prefixLength } from "../../base/bisect.ts";
import { canonicalText } from "../../patch/canonical.ts";
import { countIn } from "../vector-clock.ts";
import type { PlacedTransaction, Source, Stamp, VectorClock } from "../vocabulary.ts";
import type { Fold } from "./fold.ts";
import type { Ledger } from "./ledger.ts";
import { isFinal, type OrderEntry } from "./order-entry.ts";
import { visibleOperations } from "./payload.ts";

/** The document at an earlier position. */
export interface PastView {
  readonly text: string;
  readonly vclock: VectorClock;
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
}

/** A member's state, as far as the replica knows it. */
export interface MemberState {
  readonly source: Source;
  readonly kind: "self" | "truba" | "plain" | "evicted";
  /** The member will issue nothing at or before this stamp. `null` if it has never reported. */
  readonly clock: Stamp | null;
  /** The vector clock that the member last reported. */
  readonly vclock: VectorClock | null;
  /** Present once an eviction is requested; `null` until the cut is known. */
  readonly cut?: number | null;
}

export function vclockOf(ledger: Ledger): VectorClock {
  const counts: [Source, number][] = [];
  for (const { source, count } of ledger.logs()) if (count > 0) counts.push([source, count]);
  return Object.fromEntries(counts);
}

export function memberStates(ledger: Ledger): MemberState[] {
  const { members, evictions, self } = ledger;
  const states: MemberState[] = [];
  for (const source of members.sources()) {
    if (evictions.isAsked(source)) continue;
    const kind = source === self.source ? "self" : "truba";
    states.push({ source, kind, clock: members.clockOf(source), vclock: members.vclockOf(source) });
  }
  for (const source of evictions.sources()) {
    const cut = evictions.cutOf(source) ?? null;
    const kind = cut === null ? "truba" : "evicted";
    states.push({
      source,
      kind,
      clock: members.clockOf(source),
      vclock: members.vclockOf(source),
      cut,
    });
  }
  for (const { source, count, stamp } of ledger.logs()) {
    if (count > 0 && stamp === undefined)
      states.push({ source, kind: "plain", clock: null, vclock: null });
  }
  return states;
}

/** The members that must answer a request to evict `source`. */
export function answeringMembers({ members, evictions }: Ledger, source: Source): Source[] {
  return [...members.sources()].filter((member) => member !== source && !evictions.isAsked(member));
}

/**
 * Returns the sources without a cut whose eviction this node must request: those that have
 * departed, and those whose eviction lacks this node's count. A request is repeated if all earlier
 * ones are waiting for a source that is itself departing. Otherwise two such sources would wait for
 * each other.
 */
export function dueEvictions(ledger: Ledger, hasDeparted: (source: Source) => boolean): Source[] {
  const { members, evictions, self } = ledger;
  const canAnswer = (member: Source): boolean => members.has(member) && !evictions.isAsked(member);
  return [...new Set([...members.sources(), ...evictions.sources()])].filter((source) => {
    if (source === self.source || evictions.cutOf(source) !== undefined) return false;
    const lacksCount = evictions.isAsked(source) && !evictions.hasAnswered(self.source, source);
    if (!lacksCount && !hasDeparted(source)) return false;
    return !evictions.isUnderWay(source, self.source, canAnswer);
  });
}

/**
 * Evicted sources whose cut neither this node nor, by their reports, any other member has reached.
 */
export function lostSources(ledger: Ledger): Source[] {
  const { members, evictions, self } = ledger;
  const all = [...members.sources()];
  const evicted = all.filter((source) => evictions.cutOf(source) !== undefined);
  if (evicted.length === 0 || members.expected > 0) return [];
  const others = all.filter((source) => source !== self.source && !evicted.includes(source));
  const lacks = (member: Source, source: Source): boolean => {
    const report = members.vclockOf(member);
    // A report from before the member's last transaction may be older than its answer.
    if (report === null || countIn(report, member) < ledger.countOf(member)) return false;
    return countIn(report, source) <= ledger.countOf(source);
  };
  return evicted.filter((source) => others.every((member) => lacks(member, source)));
}

/** Sources that members have reported but of which this replica holds no transaction. */
export function reportedUnknownSources(ledger: Ledger): Source[] {
  const { members } = ledger;
  const strangers: Source[] = [];
  for (const member of members.sources()) {
    for (const source of Object.keys(members.vclockOf(member) ?? {}))
      if (ledger.countOf(source) === 0 && !members.has(source)) strangers.push(source);
  }
  return strangers;
}

/** The document after `place` transactions, or `undefined` if that is inside the settled part. */
export function lookBack(fold: Fold, ledger: Ledger, place: number): PastView | undefined {
  if (place < fold.settled) return undefined;
  const counts = new Map<Source, number>();
  for (const { source, settled, ahead } of ledger.logs())
    if (settled + ahead.size > 0) counts.set(source, settled + ahead.size);
  let rejected = fold.settledRejected;
  for (const { source, verdict } of fold.order.slice(
    fold.settled - fold.before,
    place - fold.before,
  )) {
    counts.set(source, (counts.get(source) ?? 0) + 1);
    if (verdict.kind === "rejected") rejected++;
  }
  return {
    text: fold.lookAt(place, () => canonicalText(fold.tree.value)),
    vclock: Object.fromEntries(counts),
    transactions: place,
    final: Math.min(fold.final, place),
    rejected,
  };
}

/** Returns up to `count` in-memory transactions, starting at position `from`. */
export function placedTransactions(
  fold: Fold,
  ledger: Ledger,
  { from, count }: { readonly from: number; readonly count: number },
): PlacedTransaction[] {
  const entries = fold.order.slice(from - 1 - fold.before, from - 1 - fold.before + count);
  const seen = seenBy(ledger, entries);
  return entries.map((entry, at) => placedOf(entry, from + at, fold, seen.get(entry)));
}

/** Whether any transaction has a stamp after `from` and at or before `to`. */
export function isAnyBetween({ order, lastBefore }: Fold, from: Stamp, to: Stamp): boolean {
  if (lastBefore !== undefined && !isFinal(lastBefore, from)) return isFinal(lastBefore, to);
  const next = order[prefixLength(order, (entry) => isFinal(entry, from))];
  return next !== undefined && isFinal(next, to);
}

export function isFinalNow(entry: OrderEntry, ledger: Ledger): boolean {
  return entry.settled && isFinal(entry, ledger.members.frontier);
}

function placedOf(
  entry: OrderEntry,
  position: number,
  fold: Fold,
  seen: VectorClock | undefined,
): PlacedTransaction {
  const { source, id, ms, counter, verdict, record, arrivedMs } = entry;
  return {
    source,
    id,
    position,
    stamp: ms === Infinity ? null : { ms, counter },
    operations: visibleOperations(entry.payload),
    verdict,
    final: position <= fold.final,
    kind: record ? "record" : "patch",
    ...(Number.isNaN(arrivedMs) ? {} : { arrivedMs }),
    ...(seen === undefined ? {} : { seen }),
  };
}

/** The author's vector clock at each entry. */
function seenBy(ledger: Ledger, entries: readonly OrderEntry[]): Map<OrderEntry, VectorClock> {
  const ids = new Map<Source, { first: number; last: number }>();
  for (const { source, id } of entries) {
    const range = ids.get(source);
    if (range === undefined) ids.set(source, { first: id, last: id });
    else {
      range.first = Math.min(range.first, id);
      range.last = Math.max(range.last, id);
    }
  }
  const wanted = new Set(entries);
  const seen = new Map<OrderEntry, VectorClock>();
  for (const [source, { first, last }] of ids) {
    for (const along of ledger.find(source)?.seenAlong(first, last) ?? []) {
      if (wanted.has(along.entry) && along.seen.size > 0)
        seen.set(along.entry, Object.fromEntries(along.seen));
    }
  }
  return seen;
}
