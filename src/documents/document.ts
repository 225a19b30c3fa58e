/**
 * One document, loaded or not: its files, its journal tail and, while in use, its replica. Loading
 * reads the newest checkpoint, then later history, then the tail.
 *
 *     submit, arrive   a local patch is applied at once; a peer's transactions wait for the turn
 *     merge, seal      once per turn, before the journal's batch is staged
 *     confirm          the batch is committed: notify watchers, waiters and links
 *
 * A document with damaged files answers DOCUMENTDAMAGED until a restart, and leaves them unchanged.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import type { Json } from "../base/json.ts";
import { ArrivalQueue, type ArrivalRun } from "./arrivals.ts";
import type { DocumentCounters } from "./document-counters.ts";
import { feedHistory, successorOf } from "./document-loading.ts";
import { defaultDocument } from "./document-name.ts";
import {
  DocumentProgress,
  type Need,
  type Sealed,
  type Version,
  eventOf,
  versionOf,
  viewOf,
} from "./document-progress.ts";
import { comeBack, stepAside, wouldIssue } from "./document-renaming.ts";
import { DocumentWatchers } from "./document-watchers.ts";
import type { ReceivedSummary, Sender, WireTransaction } from "./exchange.ts";
import type { FoldChange } from "./order/change-recorder.ts";
import { Replica } from "./order/replica.ts";
import type { IssueOptions, Received } from "./order/replica-answers.ts";
import type { ReplicaBase } from "./order/replica-base.ts";
import { compareStamps, earlierStamp, firstStamp, laterStamp } from "./order/stamp.ts";
import type { OwnClock } from "./own-clock.ts";
import { childSource } from "./source-name.ts";
import { makeCheckpoint } from "./storage/checkpoint-maker.ts";
import type { DocumentStore } from "./storage/document-store.ts";
import type { Journal } from "./storage/journal.ts";
import { JournalTail } from "./storage/journal-tail.ts";
import { Unplaced } from "./storage/unplaced.ts";
import { type StoredTransaction, wireOf } from "./transaction.ts";
import type { Rejection, Source, Stamp, VectorClock } from "./vocabulary.ts";
import { WaitQueue } from "./wait-queue.ts";

/** The services of `Documents` that a document uses. */
export interface DocumentHost {
  /** The node's own source, from which all its other names derive. */
  readonly source: Source;
  readonly journal: Journal;
  readonly ownClock: OwnClock;
  readonly random: Random;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly counters: DocumentCounters;
  /** How long history is kept; `undefined`: for ever. */
  readonly historyDays?: number | undefined;
  /** Gives a new replica the node's knowledge of its peers. */
  loaded(replica: Replica): void;
  /** The document has something for the next turn. */
  changed(document: Document): void;
  /** New durable transactions are there to be sent. */
  durable(name: string): void;
  watcherClosed(): void;
  /** See `MemberView.mayLack`. */
  mayLack(name: string, source: Source): boolean;
}

export class Document {
  readonly name: string;
  readonly store: DocumentStore;
  readonly tail: JournalTail;
  readonly unplaced = new Unplaced();
  readonly watchers: DocumentWatchers;
  /** This node's name as an author of the document. */
  source: Source;
  /** How often it has taken a new name since the start. */
  renames = 0;
  /** The last journal entry with a record of the document. */
  index: number;
  damage: TrubaError | undefined;
  /** The order files no longer hold: the next checkpoint writes them anew. */
  orderIsStale = false;
  readonly #host: DocumentHost;
  /** The journal's transactions that cannot be joined to damaged files. */
  readonly #orphans: StoredTransaction[] = [];
  #rescued = false;
  /** The frontier that recovery found in the journal. */
  #frontier: Stamp = firstStamp;
  #loading: Promise<Document> | undefined;
  #checkpointing: Promise<boolean> | undefined;

  // The rest is in use only while the document is loaded.
  #replica: Replica | undefined;
  readonly #progress = new DocumentProgress();
  readonly #arrivals = new ArrivalQueue();
  readonly #finalWaiters = new WaitQueue();
  readonly #cutWaiters = new WaitQueue();
  #promised: Stamp | undefined;
  #unsettled = true;
  #rebuilding: Promise<void> | undefined;
  #failed: Error | undefined;
  /** The last use, monotonic ms. */
  #usedMs = 0;
  #pins = 0;

  constructor(host: DocumentHost, name: string, store: DocumentStore, source: Source) {
    this.#host = host;
    this.name = name;
    this.store = store;
    this.source = store.head?.source ?? source;
    this.index = store.head?.index ?? 0;
    this.tail = new JournalTail(store.history.last, new Map(store.head?.counts));
    this.watchers = new DocumentWatchers(
      (take) =>
        this.#ask(
          "text",
          (version) => take(viewOf(this.name, version)),
          () => {},
        ),
      () => host.watcherClosed(),
    );
  }

  /** Only a loaded document has one: see {@link use} and {@link pin}. */
  get replica(): Replica {
    return must(this.#replica, "the document is loaded");
  }

  get isLoaded(): boolean {
    return this.#replica !== undefined;
  }

  /** It has a transaction, committed or not. */
  get exists(): boolean {
    return this.tail.counts.size > 0 || this.tail.length > 0;
  }

  /** Nothing is on its way, and nobody waits for it. */
  get idle(): boolean {
    return (
      this.#progress.idle &&
      this.#arrivals.length === 0 &&
      this.#rebuilding === undefined &&
      this.index <= this.#host.journal.durable
    );
  }

  /** Something is not final, so members' clocks are of use. */
  get tentative(): boolean {
    if (!this.isLoaded) return this.tail.length > 0;
    return this.replica.final < this.replica.transactions;
  }

  /** Nobody follows it or waits for it, and nothing of it may change by itself. */
  get unused(): boolean {
    const users = this.watchers.count + this.#finalWaiters.size + this.#cutWaiters.size;
    return this.idle && !this.tentative && users === 0;
  }

  get isRebuilding(): boolean {
    return this.#rebuilding !== undefined;
  }

  /** The replica of a loaded document may be changed now. */
  get isUsable(): boolean {
    return this.#failed === undefined && !this.isRebuilding && !this.replica.isEvicted;
  }

  /** The folder may be an old copy, so peers may know the next Id of this node's source. */
  get mayReuseIds(): boolean {
    return this.renames === 0 && this.#host.mayLack(this.name, this.source);
  }

  get promised(): Stamp | undefined {
    return this.#promised;
  }

  // Recovery, before the first load

  /** A transaction that the journal holds, found at the start. */
  recoverTransaction(transaction: StoredTransaction, index: number): void {
    const { source, id } = transaction;
    const last = this.tail.lastOf(source);
    if (this.damage !== undefined) {
      this.#orphans.push(transaction);
      return;
    }
    // A checkpoint may be newer than the place from which the journal is still kept.
    if (id <= last) return;
    if (id !== last + 1) {
      this.damage ??= new TrubaError(
        "DOCUMENTDAMAGED",
        `document ${this.name} has lost transactions ${last + 1} to ${id - 1} of ${source}: neither its files nor the journal have them`,
      );
      this.#orphans.push(transaction);
      return;
    }
    this.tail.add(transaction, index);
    this.index = index;
  }

  recoverFrontier(frontier: Stamp, index: number): void {
    this.#frontier = laterStamp(this.#frontier, frontier);
    this.index = index;
  }

  /** This node writes it under another name from this entry on. */
  recoverSource(source: Source, index: number): void {
    this.source = source;
    this.index = index;
  }

  /** Takes a new name as an author, and journals it. */
  writeAs(source: Source): void {
    this.source = source;
    this.renames++;
    this.#promised = undefined;
    this.index = this.#host.journal.append({ kind: "author", document: this.name, source });
  }

  // Committed transactions and files, loaded or not

  /** Durable transactions by source, but for those above the cuts of evictions. */
  get vclock(): VectorClock {
    return Object.fromEntries(
      [...this.tail.counts.keys()].map((source) => [source, this.countOf(source)]),
    );
  }

  /** Durable transactions of a source, but for those above the cut of its eviction. */
  countOf(source: Source): number {
    return Math.min(this.tail.counts.get(source) ?? 0, this.cutOf(source) ?? Infinity);
  }

  /** `undefined`: the source is not evicted, or its cut is not agreed yet. */
  cutOf(source: Source): number | undefined {
    if (this.isLoaded) return this.replica.cutOf(source);
    return this.store.head?.cuts.find(([evicted]) => evicted === source)?.[1];
  }

  /** See `DocumentExchange.after`. */
  async after(source: Source, count: number, maxBytes: number): Promise<WireTransaction[]> {
    if (this.damage !== undefined) throw this.damage;
    const last = this.countOf(source);
    if (count >= last) return [];
    const first = this.tail.firstOf(source);
    const found =
      first !== undefined && count + 1 >= first
        ? this.tail.after(source, count + 1, maxBytes)
        : await this.#guard(this.store.ofSource(source, count + 1, maxBytes));
    return found.filter(({ id }) => id <= last).map(wireOf);
  }

  /** As `DocumentExchange.sequence` says. */
  async sequence(
    cursor: number,
    maxBytes: number,
  ): Promise<{ transactions: WireTransaction[]; cursor: number }> {
    if (this.damage !== undefined) throw this.damage;
    if (cursor >= this.tail.durable) return { transactions: [], cursor };
    const from = cursor + 1;
    const found =
      from > this.tail.before
        ? this.tail.from(from, maxBytes)
        : await this.#guard(this.store.from(from, maxBytes));
    const counted = found.filter(({ source, id }) => id <= this.countOf(source));
    return { transactions: counted.map(wireOf), cursor: cursor + found.length };
  }

  /** The base for a new peer, if history was trimmed; otherwise `undefined`. */
  async givenUpBase(): Promise<string | undefined> {
    if (this.damage !== undefined || this.store.history.first === 1) return undefined;
    const { base } = await this.#guard(this.store.readBase());
    return base === undefined ? undefined : JSON.stringify(base);
  }

  /** Writes a peer's base as the first checkpoint. The document must then be opened anew. */
  install(base: ReplicaBase): Promise<void> {
    // The base does not cover records that still join the open entry.
    const index = Math.min(this.index, this.#host.journal.next - 1);
    return this.store.install({ name: this.name, source: this.source, index }, base);
  }

  /** Its files hold all that the journal holds of it. */
  get isCheckpointed(): boolean {
    if (this.damage !== undefined) return this.#rescued;
    return this.index <= (this.store.head?.index ?? 0);
  }

  /** The first journal entry that has something of it that is not in its files; Infinity: none. */
  get firstIndex(): number {
    if (this.isCheckpointed) return Infinity;
    // Of a damaged one the journal keeps all.
    if (this.damage !== undefined) return 0;
    return this.tail.firstIndex ?? this.index;
  }

  /** Moves the tail into files. Resolves false if that fails; then nothing is lost. */
  async checkpoint(): Promise<boolean> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = undefined;
    });
    return this.#checkpointing;
  }

  async #checkpoint(): Promise<boolean> {
    const { logger } = this.#host;
    try {
      if (this.damage === undefined) await makeCheckpoint(await this.use(), this.#host);
      else await this.#rescue();
      return true;
    } catch (error) {
      logger.error(
        { document: this.name, error: errorText(error) },
        "a document's checkpoint failed",
      );
      return false;
    }
  }

  /** Saves a damaged document's tail in a separate file, so that the log can be trimmed. */
  async #rescue(): Promise<void> {
    const all = [...this.tail.transactions, ...this.#orphans];
    if (all.length > 0) await this.store.rescue(all);
    this.#rescued = true;
  }

  /** Awaits a read of the files, and records any damage. */
  async #guard<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      throw this.readFailed(error);
    }
  }

  /** The files of the document cannot be used: it is out of service, and all others go on. */
  readFailed(error: unknown): TrubaError {
    if (!(error instanceof TrubaError) || error.code !== "DOCUMENTDAMAGED")
      return error instanceof TrubaError
        ? error
        : new TrubaError("DOCUMENTDAMAGED", `document ${this.name}: ${errorText(error)}`, {
            cause: error,
          });
    if (this.damage === undefined) {
      this.damage = error;
      this.#host.logger.error(
        { document: this.name, error: error.message },
        "a document is damaged",
      );
      if (this.isLoaded) this.fail(error);
    }
    return error;
  }

  // Loading and unloading

  /** The document, loaded if it was not. Throws or rejects with TrubaError DOCUMENTDAMAGED. */
  use(): Document | Promise<Document> {
    if (this.damage !== undefined) throw this.damage;
    if (!this.isLoaded) {
      this.#loading ??= this.#load().finally(() => {
        this.#loading = undefined;
      });
      return this.#loading;
    }
    this.#usedMs = this.#host.clock.monotonicMs();
    return this.#rebuilding?.then(() => this.use()) ?? this;
  }

  /** Keeps the document loaded until `work` ends: for work that needs the replica after a wait. */
  pin<T>(work: Promise<T>): Promise<T> {
    const unpin = (): number => this.#pins--;
    this.#pins++;
    work.then(unpin, unpin);
    return work;
  }

  /** Loaded, but without a user since then (monotonic ms). */
  isUnusedSince(sinceMs: number): boolean {
    return this.isLoaded && this.#usedMs <= sinceMs && this.#pins === 0 && this.unused;
  }

  /** Drops the replica, if it is unused and the files hold everything. */
  maybeUnload(sinceMs: number): boolean {
    if (!this.isUnusedSince(sinceMs) || !this.isCheckpointed) return false;
    this.#replica = undefined;
    this.#promised = undefined;
    this.#failed = undefined;
    this.#unsettled = true;
    this.unplaced.clear();
    return true;
  }

  async #load(): Promise<Document> {
    const { base, restoreFrom, healed } = await this.#guard(this.store.readBase());
    const { name, source } = this;
    const clock = this.#host.ownClock.hybrid;
    const lenient = name === defaultDocument;
    const options = { name, source, lenient, clock, frontier: this.#frontier };
    let replica = new Replica(base === undefined ? options : { ...options, base });
    this.unplaced.clear();
    await this.#guard(
      feedHistory(this, replica, { from: restoreFrom, base, clock: this.#host.clock }),
    );
    replica.restore(this.tail.transactions);
    const belowBase = replica.restored().belowBase;
    if (belowBase) replica = await this.#guard(successorOf(this, replica, this.#host));
    this.#host.loaded(replica);
    this.#replica = replica;
    this.#usedMs = this.#host.clock.monotonicMs();
    this.orderIsStale = healed || belowBase;
    this.#promiseUpTo(clock.now());
    replica.settle();
    // Version 0.3.0 did not store the frontier: there the next turn restores finality.
    if (this.tentative) this.unsettle();
    return this;
  }

  // Requests and turns of a loaded document

  /** Applies and journals a local patch. Refuses and throws as `Replica.issue` does. */
  submit(
    operations: readonly Json[],
    options: IssueOptions,
  ): StoredTransaction | Rejection | undefined {
    this.#mustRun();
    if (this.mayReuseIds && wouldIssue(this.replica, operations, options)) this.secureSource();
    const issued = this.replica.issue(operations, options);
    if (issued.kind === "rejected") return issued;
    this.#write(issued.transactions);
    this.#noted(issued.change);
    return issued.transactions[0];
  }

  /** The document with all that is gathered now, when that is durable. */
  version(need: Need): Promise<Version> {
    return new Promise((resolve, reject) => {
      this.#ask(need, resolve, reject);
    });
  }

  /** Resolves when the verdict on a transaction is final, or rejects with the signal's reason. */
  whenFinal(source: Source, id: number, signal?: AbortSignal): Promise<true> {
    const poll = () => (this.replica.verdictOf(source, id)?.final === true ? true : undefined);
    const final = this.#finalWaiters.wait(poll, signal);
    this.unsettle();
    return final;
  }

  /** Starts the eviction of a member. Resolves with its cut. */
  evict(source: Source, signal?: AbortSignal): Promise<number> {
    this.#mustRun();
    this.secureSource();
    this.requestEviction(source);
    return this.#cutWaiters.wait(() => this.replica.cutOf(source), signal);
  }

  requestEviction(source: Source): void {
    const issued = this.replica.evict(source);
    this.#write(issued.transactions);
    this.#noted(issued.change);
  }

  /** Precedes each transaction of this node: takes a new name if an Id might be used twice. */
  secureSource(): void {
    if (!this.mayReuseIds || this.replica.isEvicted) return;
    this.writeAs(childSource(this.#host.random, this.#host.source));
    stepAside(this.replica, this.source, this.#host.logger);
  }

  /** Adds a member. During a rebuild, the new replica gets all known nodes from the host. */
  join(source: Source): void {
    if (this.#failed !== undefined || this.#rebuilding !== undefined) return;
    this.replica.join(source);
    this.unsettle();
  }

  /** Queues a peer's transactions for the next turn's merge. */
  arrive(transactions: readonly WireTransaction[], from: Sender): Promise<ReceivedSummary> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    this.#host.changed(this);
    return this.#arrivals.add(transactions, from);
  }

  /** Rebuilds the replica from history. Rejects with TrubaError DOCUMENTDAMAGED. */
  async foldAnew(): Promise<void> {
    if (this.#rebuilding === undefined) this.#rebuild();
    await this.#rebuilding;
    if (this.#failed !== undefined) throw this.#failed;
  }

  /** Members have said something that may make transactions final. */
  unsettle(): void {
    this.#unsettled = true;
    this.#host.changed(this);
  }

  /** This node's clock promise. It advances only while nothing is uncommitted. */
  promise(): Stamp | undefined {
    if (!this.isLoaded) return this.#host.ownClock.promise();
    if (this.idle) this.#promiseUpTo(this.#host.ownClock.hybrid.now());
    return this.#promised;
  }

  /** Before {@link seal}: merges the arrivals and journals them. */
  merge(): void {
    if (this.#rebuilding !== undefined || this.#failed !== undefined) return;
    for (let run = this.#arrivals.peek(); run !== undefined; run = this.#arrivals.peek()) {
      // This node may have to adopt them.
      if (run.kind === "plain") this.secureSource();
      const received = this.mergeRun(run);
      if (received === undefined) return;
      this.#arrivals.merged(run, received);
    }
    if (this.replica.isEvicted) this.#comeBack();
    if (!this.#unsettled) return;
    this.#unsettled = false;
    this.#noted(this.replica.settle());
  }

  /** Merges transactions, and journals them with this node's answers. `undefined`: it rebuilds. */
  mergeRun({ transactions, kind }: Omit<ArrivalRun, "arrivals">): Received | undefined {
    const received = this.replica.receive(transactions, kind, this.#host.clock.wallMs());
    if (received.belowBase) {
      this.#rebuild();
      return undefined;
    }
    this.#write(received.accepted);
    this.#write(received.issued);
    this.#noted(received.change);
    this.#host.counters.received(received);
    return received;
  }

  /** Assigns the gathered changes and waiters to this turn's batch. */
  seal(): void {
    const need = this.#needAtSeal();
    const promise =
      this.tentative || this.#finalWaiters.size > 0 ? this.#host.ownClock.hybrid.now() : undefined;
    const frontier = promise === undefined ? undefined : this.#prepareFrontier(promise);
    const version = versionOf(this.replica, need);
    this.#progress.seal({ index: this.index, version, promise, frontier });
    this.#arrivals.sealed(this.index);
  }

  /** The journal is durable up to `durable`. Says whether something of the document still waits. */
  confirm(durable: number): boolean {
    let news = this.tail.confirm(durable);
    let sealed = this.#progress.takeDurable(durable);
    while (sealed !== undefined) {
      news = true;
      this.#committed(sealed);
      sealed = this.#progress.takeDurable(durable);
    }
    this.#arrivals.confirm(durable);
    if (this.tail.isDurable) this.#cutWaiters.check();
    if (news) this.#host.durable(this.name);
    return this.#progress.waiting > 0;
  }

  /** Nothing of it can be done any more. */
  fail(error: Error): void {
    if (this.#failed !== undefined) return;
    this.#failed = error;
    this.#progress.fail(error);
    this.#arrivals.fail(error);
    this.watchers.end(error);
    this.#finalWaiters.fail(error);
    this.#cutWaiters.fail(error);
  }

  #mustRun(): void {
    if (this.#failed !== undefined) throw this.#failed;
    // A replica that was just rebuilt may know already that this node was evicted.
    if (this.replica.isEvicted && this.#rebuilding === undefined) this.#comeBack();
    if (this.#rebuilding === undefined) return;
    throw new TrubaError("OVERLOADED", `document ${this.name} is being folded anew`, {
      retryAfterMs: limits.overloadedRetryAfterMs,
    });
  }

  #ask(need: Need, done: (version: Version) => void, failed: (error: Error) => void): void {
    if (this.#failed !== undefined) {
      failed(this.#failed);
      return;
    }
    if (this.idle) {
      done(versionOf(this.replica, need));
      return;
    }
    this.#progress.ask({ need, done, failed });
    this.#host.changed(this);
  }

  /** Journals the new frontier in this batch. Finality is announced only after the commit. */
  #prepareFrontier(promise: Stamp): Stamp | undefined {
    if (this.#rebuilding !== undefined) return undefined;
    const frontier = this.replica.prepareFrontier(
      earlierStamp(promise, this.#host.ownClock.toCome),
    );
    if (frontier !== undefined)
      this.index = this.#host.journal.append({ kind: "frontier", document: this.name, frontier });
    return frontier;
  }

  #needAtSeal(): Need | undefined {
    const tooLong = this.watchers.count > 0 && this.#progress.change.operations === undefined;
    return tooLong ? "text" : this.#progress.need;
  }

  #write(transactions: readonly StoredTransaction[]): void {
    const arrivedMs = this.#host.clock.wallMs();
    for (const { source, id, payload, zeroBased } of transactions) {
      const transaction = { source, id, payload, zeroBased, arrivedMs };
      this.index = this.#host.journal.append({
        kind: "transaction",
        document: this.name,
        transaction,
      });
      this.tail.add(transaction, this.index);
      this.#host.counters.writtenBytes += payload.length;
    }
  }

  #noted(change: FoldChange): void {
    this.#host.counters.changed(change);
    // A later watcher starts with a snapshot.
    if (this.watchers.count > 0) this.#progress.change.add(change);
    else this.#progress.change.any ||= change.verdicts.length > 0;
    this.#host.changed(this);
    this.#finalWaiters.check();
  }

  #committed({ change, version, waiters, promise, frontier }: Sealed): void {
    if (frontier !== undefined) this.replica.commitFrontier(frontier);
    if (promise !== undefined) this.#promiseUpTo(promise);
    // Verdicts of later batches must not be announced ahead of those batches.
    if (this.tentative && this.#progress.idle && this.#rebuilding === undefined) {
      this.#unsettled = false;
      const settled = this.replica.settle();
      this.#host.counters.changed(settled);
      if (this.watchers.count > 0) change.add(settled);
      this.#finalWaiters.check();
    }
    if (change.any && this.watchers.count > 0)
      this.watchers.tell(eventOf(this.name, change, version, this.replica.final));
    for (const { done } of waiters) done(version);
  }

  /** Raises this node's promise, as far as the ceiling allows. */
  #promiseUpTo(stamp: Stamp): void {
    const most = this.#host.ownClock.promise(stamp);
    if (most === undefined) return;
    if (this.#promised !== undefined && compareStamps(this.#promised, most) >= 0) return;
    this.#promised = most;
    this.replica.promised(most);
    this.#unsettled = true;
  }

  /** After its own eviction, this node takes a new name and reissues its patches above the cut. */
  #comeBack(): void {
    this.writeAs(childSource(this.#host.random, this.#host.source));
    const { transactions, change } = comeBack(this.replica, this.source, this.#host.logger);
    this.#write(transactions);
    this.#noted(change);
  }

  #rebuild(): void {
    this.#rebuilding = this.#guard(successorOf(this, this.replica, this.#host))
      .then((replica) => {
        this.#replica = replica;
        this.#host.loaded(replica);
        this.orderIsStale = true;
        this.#progress.change.operations = undefined;
        this.#progress.change.any = true;
        this.#unsettled = true;
      })
      .catch((error: unknown) => {
        this.fail(error instanceof Error ? error : new Error(String(error)));
      })
      .finally(() => {
        this.#rebuilding = undefined;
        this.#host.changed(this);
      });
  }
}
