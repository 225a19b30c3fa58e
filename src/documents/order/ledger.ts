/**
 * The bookkeeping of a document's transactions: source logs, members, evictions and adoptions. New
 * transactions are gathered in a {@link Batch}, which the replica folds.
 */
import { assert } from "../../base/assert.ts";
import type { Patch } from "../../patch/patch.ts";
import type { ForgedId, Gap, WireTransaction } from "../exchange.ts";
import { isSource } from "../source-name.ts";
import { type StoredTransaction, isWireId, wireId } from "../transaction.ts";
import type { Source, Stamp } from "../vocabulary.ts";
import { Evictions } from "./eviction.ts";
import type { HybridClock } from "./hybrid-clock.ts";
import { Membership } from "./membership.ts";
import { OrderEntry, type OrderKey, type Restamp, compareKeys } from "./order-entry.ts";
import {
  type AdoptedRange,
  type OrderMetadata,
  type SourceCount,
  isRecord,
} from "./order-metadata.ts";
import { decodePayload, fillerPayload } from "./payload.ts";
import { malformedVerdict } from "./rejection.ts";
import type { ReplicaBase } from "./replica-base.ts";
import { SourceLog } from "./source-log.ts";
import { compareStamps } from "./stamp.ts";

/** The transactions and side effects collected during one call. */
export class Batch {
  /** New transactions to fold, in arrival order. */
  readonly fresh: OrderEntry[] = [];
  /** The subset of `fresh` that this node issued. */
  readonly issued: OrderEntry[] = [];
  /** Already placed transactions that received a new stamp. */
  readonly restamped = new Map<OrderEntry, Stamp>();
  readonly touched = new Set<SourceLog>();
  /** The logs that received a transaction from a plain peer. */
  readonly plain = new Set<SourceLog>();
  duplicates = 0;
  readonly forged: ForgedId[] = [];
  evicted = 0;
  malformed = 0;
  /** Set if transactions must be removed or restored, which requires rebuilding the replica. */
  rebuild = false;

  get moved(): readonly Restamp[] {
    return [...this.restamped].map(([entry, stamp]) => ({ entry, stamp }));
  }

  /** The lowest order key that the batch inserts. */
  lowest(): OrderKey | undefined {
    const keys = this.moved.map(({ entry: { source, id }, stamp }) => ({ ...stamp, source, id }));
    return [...keys, ...this.fresh].sort(compareKeys)[0];
  }
}

export class Ledger {
  readonly members = new Membership();
  readonly evictions: Evictions;
  readonly #clock: HybridClock;
  readonly #logs = new Map<Source, SourceLog>();
  /** Logs that have grown since this node's last transaction. */
  readonly #unreported = new Set<SourceLog>();
  /** Sources whose stored transactions above the cut were skipped. */
  readonly #skipped = new Set<Source>();
  /** This node's transactions above the cut of its own eviction. */
  readonly voided: StoredTransaction[] = [];
  #self: SourceLog;
  /** Set by this node's first transaction since opening. After that, unknown own Ids are forged. */
  issuedSinceOpen = false;

  constructor(source: Source, clock: HybridClock, base: ReplicaBase | undefined) {
    this.#clock = clock;
    this.evictions = new Evictions(base?.evictions);
    this.members.add(source);
    if (base !== undefined) this.#begin(base);
    this.#self = this.log(source);
  }

  get self(): SourceLog {
    return this.#self;
  }

  logs(): Iterable<SourceLog> {
    return this.#logs.values();
  }

  find(source: Source): SourceLog | undefined {
    return this.#logs.get(source);
  }

  log(source: Source): SourceLog {
    return this.#logs.getOrInsertComputed(source, newLog);
  }

  countOf(source: Source): number {
    return this.#logs.get(source)?.count ?? 0;
  }

  /** Accepts a peer's transaction, and converts its wire Id to count from 1. */
  take(batch: Batch, transaction: WireTransaction, plain: boolean, arrivedMs: number): void {
    const { source, id: sentId, payload } = transaction;
    if (!isSource(source) || !isWireId(sentId) || typeof payload !== "string") {
      batch.malformed++;
      return;
    }
    const log = this.log(source);
    if (sentId === 0 && !log.zeroBased) {
      if (log.count > 0) {
        batch.malformed++;
        return;
      }
      log.countFromZero();
    }
    const id = log.zeroBased ? sentId + 1 : sentId;
    if (this.evictions.size > 0 && id > this.evictions.bound(source, this.#self.source)) {
      batch.evicted++;
      return;
    }
    const { count } = log;
    const known = id <= count ? log.entry(id)?.payload : log.held.get(id)?.payload;
    if (known !== undefined && known !== payload) {
      const isFilled = known === fillerPayload || payload === fillerPayload;
      batch.forged.push(isFilled ? { source, id, isFilled } : { source, id });
    } else if (id <= count || known !== undefined) batch.duplicates++;
    else if (log === this.#self && this.issuedSinceOpen) batch.forged.push({ source, id });
    else if (id > count + 1) log.hold(id, { payload, plain });
    else this.#takeNext(batch, log, payload, plain, arrivedMs);
  }

  /** Accepts a stored transaction. Only an eviction can void it. */
  takeStored(batch: Batch, stored: StoredTransaction): void {
    const { source, id, payload } = stored;
    const log = this.log(source);
    if (id <= log.count) return;
    if (id > (this.evictions.cutOf(source) ?? Infinity)) {
      this.#skipped.add(source);
      if (log === this.#self) this.voided.push(stored);
      return;
    }
    if (log.count === 0) log.zeroBased = stored.zeroBased;
    this.#append(batch, log, payload, stored.arrivedMs);
  }

  /** Creates this node's next transaction, without adding it to the log. */
  make(parts: {
    readonly payload: string;
    readonly patch: Patch | undefined;
    readonly metadata: OrderMetadata;
    readonly arrivedMs: number;
  }): OrderEntry {
    const { payload, patch, metadata, arrivedMs } = parts;
    return new OrderEntry({
      source: this.#self.source,
      id: this.#self.count + 1,
      payload,
      patch,
      ms: metadata.stamp.ms,
      counter: metadata.stamp.counter,
      stamped: true,
      record: patch === undefined,
      seen: metadata.seen,
      arrivedMs,
    });
  }

  /** Adds the result of {@link make} to this node's log. */
  takeOwn(batch: Batch, entry: OrderEntry, metadata: OrderMetadata): void {
    assert(entry.source === this.#self.source, "an own transaction must have this node's source");
    this.#self.append(entry);
    this.#unreported.clear();
    this.issuedSinceOpen = true;
    batch.touched.add(this.#self);
    batch.issued.push(entry);
    if (entry.record) this.#applyRecord(batch, this.#self.source, metadata, metadata.stamp);
  }

  /** Other sources' counts that have grown since this node's last transaction. */
  unreportedCounts(): SourceCount[] {
    const seen: SourceCount[] = [];
    for (const { source, count } of this.#unreported) {
      if (source !== this.#self.source && count > (this.#self.seen.get(source) ?? 0))
        seen.push({ source, count });
    }
    return seen;
  }

  /** Updates members and evictions from the batch so far. */
  conclude(batch: Batch): void {
    const { members, evictions } = this;
    for (const { source, stamp, count } of batch.touched) {
      members.took(source, stamp, count);
      // This node issues after every stamp it holds. Its clock is no bound, as a crash may reset
      // it.
      if (stamp !== undefined) members.took(this.#self.source, stamp, this.#self.count);
    }
    if (evictions.size === 0) return;
    const cutsBefore = new Map(
      [...this.#skipped].map((source) => [source, evictions.cutOf(source)]),
    );
    evictions.update((source) => this.countOf(source));
    for (const source of evictions.sources()) {
      const log = this.log(source);
      const bound = evictions.bound(source, this.#self.source);
      for (const id of log.held.keys()) if (id > bound) log.held.delete(id);
      const cut = evictions.cutOf(source);
      if (cut === undefined) continue;
      if (log.count > cut) batch.rebuild = true;
      if (cutsBefore.has(source) && cutsBefore.get(source) !== cut) batch.rebuild = true;
      if (log.count >= cut || members.lost.has(source)) members.remove(source);
      // Damage may have lost transactions below the cut. Finality waits for their return.
      else members.add(source);
    }
  }

  /** The ranges to adopt: the unadopted transactions of sources that a plain peer just sent. */
  toAdopt(batch: Batch, unadopted: readonly OrderEntry[]): AdoptedRange[] {
    // An evicted member may have left transactions unadopted, so then any source qualifies.
    const hasEviction = [...this.evictions.sources()].some(
      (source) => this.evictions.cutOf(source) !== undefined,
    );
    const ranges: { source: Source; first: number; last: number }[] = [];
    for (const entry of [...unadopted, ...batch.fresh].sort(compareKeys)) {
      const { source, id } = entry;
      if (entry.ms !== Infinity || batch.restamped.has(entry)) continue;
      if (!hasEviction && !batch.plain.has(this.log(source))) continue;
      const range = ranges.at(-1);
      if (range?.source === source && range.last === id - 1) range.last = id;
      else ranges.push({ source, first: id, last: id });
    }
    return ranges;
  }

  missing(): Gap[] {
    const missing: Gap[] = [];
    for (const log of this.#logs.values()) {
      const { source, count, zeroBased } = log;
      const cut = this.evictions.cutOf(source) ?? 0;
      for (const { from, to } of count < cut ? [{ from: count + 1, to: cut }] : log.gaps())
        missing.push({ source, from: wireId(from, zeroBased), to: wireId(to, zeroBased) });
    }
    return missing;
  }

  /** Switches this node to a new source name. */
  rename(source: Source): void {
    const log = this.log(source);
    assert(log.count === 0, "the new source name must be unused");
    this.members.remove(this.#self.source);
    this.members.add(source);
    this.#self = log;
    this.issuedSinceOpen = false;
    for (const other of this.#logs.values()) if (other.count > 0) this.#unreported.add(other);
  }

  /** Takes over the members and cuts of the previous replica. */
  inherit(previous: Ledger): void {
    this.members.inherit(previous.members);
    this.issuedSinceOpen = previous.issuedSinceOpen;
    for (const source of previous.evictions.sources()) {
      const cut = previous.evictions.cutOf(source);
      if (cut !== undefined) this.evictions.know(source, cut);
    }
  }

  /** Moves the frontier to the earliest member clock, but keeps it before any pending adoption. */
  advance(): Stamp {
    return this.members.advance(this.#bound);
  }

  /** Returns how far the frontier could advance if this node promised `clock`. */
  reach(clock: Stamp): Stamp {
    return this.members.reach(this.#bound, { source: this.#self.source, clock });
  }

  get #bound(): Stamp | undefined {
    let bound: Stamp | undefined;
    for (const log of this.#logs.values()) {
      for (const { adopter, stamp } of log.adoptions) {
        // Transactions adopted by an evicted member may be lost with it.
        if (!this.members.has(adopter)) continue;
        if (bound === undefined || compareStamps(stamp, bound) < 0) bound = stamp;
      }
    }
    return bound;
  }

  /** Makes the source a member, unless it was evicted. */
  join(source: Source): void {
    this.members.joined.add(source);
    this.#enter(source);
  }

  #begin(base: ReplicaBase): void {
    for (const one of base.sources) {
      const log = new SourceLog(one.source, one);
      this.#logs.set(one.source, log);
      this.#unreported.add(log);
      if (log.stamp === undefined) continue;
      this.#clock.observe(log.stamp);
      this.#enter(one.source);
      this.members.took(one.source, log.stamp, log.count);
    }
    for (const [source, first, last, ms, counter, adopter] of base.adoptions)
      this.log(source).adoptions.push({ source, first, last, stamp: { ms, counter }, adopter });
    for (const source of base.joined) this.join(source);
    const [ms, counter] = base.frontier;
    this.members.raise({ ms, counter });
    this.#clock.observe({ ms, counter });
  }

  /** Appends a source's next transaction, and the buffered transactions that follow it. */
  #takeNext(
    batch: Batch,
    log: SourceLog,
    payload: string,
    plain: boolean,
    arrivedMs: number,
  ): void {
    this.#append(batch, log, payload, arrivedMs);
    if (plain) batch.plain.add(log);
    for (let held = log.takeHeld(); held !== undefined; held = log.takeHeld()) {
      this.#append(batch, log, held.payload, arrivedMs);
      if (held.plain) batch.plain.add(log);
    }
  }

  #append(batch: Batch, log: SourceLog, payload: string, arrivedMs: number): void {
    const { patch, metadata, malformed } = decodePayload(payload);
    const id = log.count + 1;
    let stamp = log.stamp;
    if (metadata !== undefined && (stamp === undefined || compareStamps(metadata.stamp, stamp) > 0))
      stamp = metadata.stamp;
    const stamped = stamp !== undefined;
    stamp ??= log.adoptedStamp(id);
    const record = metadata !== undefined && malformed === undefined && isRecord(metadata);
    const entry = new OrderEntry({
      source: log.source,
      id,
      payload,
      patch: record || malformed !== undefined ? undefined : patch,
      ms: stamp?.ms ?? Infinity,
      counter: stamp?.counter ?? 0,
      stamped,
      record,
      seen: metadata?.seen,
      arrivedMs,
    });
    if (malformed !== undefined) entry.verdict = malformedVerdict(malformed);
    log.append(entry);
    if (log.ahead.has(id)) entry.settled = true;
    else batch.fresh.push(entry);
    batch.touched.add(log);
    this.#unreported.add(log);
    if (stamp === undefined) return;
    this.#clock.observe(stamp);
    if (metadata === undefined) return;
    this.#enter(log.source);
    if (malformed === undefined && record) this.#applyRecord(batch, log.source, metadata, stamp);
  }

  /** Applies a record. */
  #applyRecord(batch: Batch, author: Source, metadata: OrderMetadata, stamp: Stamp): void {
    const { adopted, eviction, frozen } = metadata;
    for (const range of adopted ?? []) this.#adopt(batch, range, stamp, author);
    if (eviction !== undefined && !this.evictions.isAskedOf(eviction.source, eviction.members))
      this.evictions.ask(eviction.source, eviction.members);
    if (frozen !== undefined) this.evictions.freeze(author, frozen.source, frozen.count);
  }

  #adopt(batch: Batch, range: AdoptedRange, stamp: Stamp, adopter: Source): void {
    const { source, first, last } = range;
    const log = this.log(source);
    const { count } = log;
    for (let id = Math.max(first, log.before + 1); id <= Math.min(last, count); id++) {
      const entry = log.entry(id);
      // A settled entry has an earlier stamp; otherwise the record itself would be settled.
      if (entry === undefined || entry.stamped || entry.settled) continue;
      if (compareStamps(stamp, batch.restamped.get(entry) ?? entry) >= 0) continue;
      if (entry.placed) batch.restamped.set(entry, stamp);
      else {
        entry.ms = stamp.ms;
        entry.counter = stamp.counter;
      }
    }
    if (last > count)
      log.adoptions.push({ source, first: Math.max(first, count + 1), last, stamp, adopter });
  }

  #enter(source: Source): void {
    if (this.evictions.size > 0 && this.evictions.isGone(source, this.countOf(source))) return;
    this.members.add(source);
  }
}

function newLog(source: Source): SourceLog {
  return new SourceLog(source);
}
