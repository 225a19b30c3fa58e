/**
 * One document, loaded or not: its files, its journal tail and, while in use, its replica. Loading
 * reads the newest checkpoint, then later history, then the tail.
 *
 *     submit, arrive   a local patch is applied immediately; peer transactions wait for the turn
 *     merge, seal      once per turn, before the journal's batch is staged
 *     confirm          the batch is committed: notify watchers, waiters and links
 *
 * A document with damaged files fails with DOCUMENTDAMAGED until a restart, and its files are kept.
 * A read error is not damage: it fails only the requests that meet it, with a retryable error.
 */
import { must } from "../base/assert.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { TrubaError, errorText, asError, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import type { Json } from "../base/json.ts";
import { runInSlices } from "../base/time/steps.ts";
import { ArrivalQueue, type ArrivalRun } from "./arrivals.ts";
import type { DocumentCounters } from "./document-counters.ts";
import { feedHistory, finishWithTail, successorOf } from "./document-loading.ts";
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
import { rejoinAndReissue, switchSource, wouldIssue } from "./document-renaming.ts";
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
  /** How many days history is kept, or `undefined` to keep it forever. */
  readonly historyDays?: number | undefined;
  /** Passes the node's knowledge of its peers to a newly loaded replica. */
  loaded(replica: Replica): void;
  /** Called when the document has work for the next turn. */
  changed(document: Document): void;
  /** Called when there are new durable transactions to send. */
  durable(name: string): void;
  watcherClosed(): void;
  /** Adds the operator's next steps to an error about the document's files. */
  withRemedy(name: string, error: TrubaError): TrubaError;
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
  /** How often this node has taken a new source name for the document since startup. */
  renames = 0;
  /** The last journal entry with a record of the document. */
  index: number;
  damage: TrubaError | undefined;
  /** Whether the order files are outdated, so that the next checkpoint must rewrite them. */
  orderIsStale = false;
  readonly #host: DocumentHost;
  /** Journal transactions that cannot be appended to the history because its files are damaged. */
  readonly #orphans: StoredTransaction[] = [];
  #rescued = false;
  /** Whether {@link source} comes from the journal, so that the files may not have it. */
  #isSourceJournaled = false;
  /** The frontier that recovery found in the journal. */
  #frontier: Stamp = firstStamp;
  #loading: Promise<Document> | undefined;
  #checkpointing: Promise<boolean> | undefined;

  // The remaining fields are used only while the document is loaded.
  #replica: Replica | undefined;
  readonly #progress = new DocumentProgress();
  readonly #arrivals = new ArrivalQueue();
  readonly #finalWaiters = new WaitQueue();
  readonly #cutWaiters = new WaitQueue();
  #promised: Stamp | undefined;
  #unsettled = true;
  #rebuilding: Promise<void> | undefined;
  /** Set while a rebuild waits for its next attempt after a read error. */
  #unreadable: { readonly error: TrubaError; readonly retry: Timer } | undefined;
  #failed: Error | undefined;
  /** The monotonic time of the last use. */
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

  /** Available only while the document is loaded: see {@link use} and {@link pin}. */
  get replica(): Replica {
    return must(this.#replica, "the document must be loaded");
  }

  get isLoaded(): boolean {
    return this.#replica !== undefined;
  }

  /** Whether the document has any transaction, committed or not. */
  get exists(): boolean {
    return this.tail.counts.size > 0 || this.tail.length > 0;
  }

  /** Whether no change, arrival, rebuild or waiter is pending. */
  get idle(): boolean {
    return (
      this.#progress.idle &&
      this.#arrivals.length === 0 &&
      this.#rebuilding === undefined &&
      this.index <= this.#host.journal.durable
    );
  }

  /** Whether any transaction is not yet final, so that the members' clocks are needed. */
  get tentative(): boolean {
    if (!this.isLoaded) return this.tail.length > 0;
    return this.replica.final < this.replica.transactions;
  }

  /** Whether the document is idle and final, and has no watchers or waiters. */
  get unused(): boolean {
    const users = this.watchers.count + this.#finalWaiters.size + this.#cutWaiters.size;
    return this.idle && !this.tentative && users === 0;
  }

  get isRebuilding(): boolean {
    return this.#rebuilding !== undefined;
  }

  /** Whether the loaded document's replica may currently be changed. */
  get isUsable(): boolean {
    return this.#failed === undefined && !this.isRebuilding && !this.replica.isEvicted;
  }

  /**
   * Whether peers may already know this source's next Id, as when the data directory is an old
   * copy.
   */
  get mayReuseIds(): boolean {
    return this.renames === 0 && this.#host.mayLack(this.name, this.source);
  }

  get promised(): Stamp | undefined {
    return this.#promised;
  }

  // Recovery, before the first load

  /** Recovers a transaction that was found in the journal at startup. */
  recoverTransaction(transaction: StoredTransaction, index: number): void {
    const { source, id } = transaction;
    const last = this.tail.lastOf(source);
    if (this.damage !== undefined) {
      this.#orphans.push(transaction);
      return;
    }
    // The retained journal may start before the checkpoint, so skip what the checkpoint has.
    if (id <= last) return;
    if (id !== last + 1) {
      const text = `document ${this.name} has lost transactions ${last + 1} to ${id - 1} of ${source}: neither its files nor the journal have them`;
      this.readFailed(new TrubaError("DOCUMENTDAMAGED", text));
      this.#orphans.push(transaction);
      return;
    }
    this.tail.add(transaction, index);
    this.index = index;
  }

  /**
   * Recovers transactions from outside the journal, as far as they continue their sources. Returns
   * how many it has kept. A damaged document keeps all, because its counts may be unknown.
   */
  recoverStrays(transactions: readonly StoredTransaction[]): number {
    let kept = 0;
    for (const transaction of transactions) {
      if (this.damage !== undefined) this.#orphans.push(transaction);
      else if (transaction.id !== this.tail.lastOf(transaction.source) + 1) continue;
      else this.tail.add(transaction, 0);
      kept++;
    }
    return kept;
  }

  recoverFrontier(frontier: Stamp, index: number): void {
    this.#frontier = laterStamp(this.#frontier, frontier);
    this.index = index;
  }

  /** Recovers a rename: from journal entry `index` on, this node writes as `source`. */
  recoverSource(source: Source, index: number): void {
    this.source = source;
    this.#isSourceJournaled = true;
    this.index = index;
  }

  /** Switches to a new source name and journals the change. */
  writeAs(source: Source): void {
    this.source = source;
    this.#isSourceJournaled = true;
    this.renames++;
    this.#promised = undefined;
    this.index = this.#host.journal.append({ kind: "author", document: this.name, source });
  }

  // Committed transactions and files, loaded or not

  /** The durable transaction count of each source, excluding transactions above eviction cuts. */
  get vclock(): VectorClock {
    return Object.fromEntries(
      [...this.tail.counts.keys()].map((source) => [source, this.countOf(source)]),
    );
  }

  /** The durable transaction count of a source, excluding transactions above its eviction cut. */
  countOf(source: Source): number {
    return Math.min(this.tail.counts.get(source) ?? 0, this.cutOf(source) ?? Infinity);
  }

  /** Returns `undefined` if the source is not evicted, or if its cut is not agreed yet. */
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

  /** See `DocumentExchange.sequence`. */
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
  async baseIfTrimmed(): Promise<string | undefined> {
    if (this.damage !== undefined || this.store.history.first === 1) return undefined;
    const { base } = await this.#guard(this.store.readBase());
    return base === undefined ? undefined : JSON.stringify(base);
  }

  /** Writes a peer's base as the first checkpoint. The document must then be reopened. */
  install(base: ReplicaBase): Promise<void> {
    // The base does not cover records that may still be added to the open journal entry.
    const index = Math.min(this.index, this.#host.journal.next - 1);
    return this.store.install({ name: this.name, source: this.source, index }, base);
  }

  /** Whether the document's files contain all of its journal records. */
  get isCheckpointed(): boolean {
    if (this.damage !== undefined) return this.#rescued;
    if (this.tail.length > 0 || this.store.hasRescued) return false;
    return this.index <= (this.store.head?.index ?? 0);
  }

  /** The disk space for the next checkpoint, which stores the tail and the whole value. */
  get pendingBytes(): number {
    if (this.isCheckpointed) return 0;
    const { bytes, length } = this.tail;
    // A transaction has a record in the history and in the order, beside its payload.
    const recordsBytes = 128 * length;
    return bytes + recordsBytes + (this.isLoaded ? this.replica.weight : bytes);
  }

  /** The first journal entry with a record that is not yet in the document's files, or Infinity. */
  get firstIndex(): number {
    if (this.isCheckpointed) return Infinity;
    // The journal keeps all records of a damaged document.
    if (this.damage !== undefined) return 0;
    return this.tail.firstIndex ?? this.index;
  }

  /** Moves the tail into files. Resolves with `false` on failure, in which case nothing is lost. */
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
      else await this.rescue();
      return true;
    } catch (error) {
      logger.error({ document: this.name, error: errorText(error) }, "document checkpoint failed");
      return false;
    }
  }

  /** The transactions that are not in history files, in arrival order. */
  get journaled(): readonly StoredTransaction[] {
    return [...this.tail.transactions, ...this.#orphans];
  }

  /** Saves the tail in a separate file, so that the log can drop it without a checkpoint. */
  async rescue(): Promise<void> {
    const { journaled, damage } = this;
    if (journaled.length > 0) await this.store.rescue(journaled);
    this.#rescued = damage !== undefined;
  }

  /** Repeats the records that the files lack, before the journal is trimmed. */
  restate(): void {
    const { journal } = this.#host;
    const { name: document, source } = this;
    const { checkpoint } = this.store;
    if (checkpoint > 0) journal.append({ kind: "files", document, checkpoint });
    if (this.damage === undefined) return;
    if (this.#isSourceJournaled) journal.append({ kind: "author", document, source });
    const frontier = this.#replica?.frontier ?? this.#frontier;
    journal.append({ kind: "frontier", document, frontier });
    // With each source's last transaction, a start notices if the rescued ones are lost.
    const lasts = new Map<Source, StoredTransaction>();
    for (const each of this.journaled)
      if (each.id > (lasts.get(each.source)?.id ?? 0)) lasts.set(each.source, each);
    for (const transaction of lasts.values())
      journal.append({ kind: "transaction", document, transaction });
  }

  /** Awaits a read of the files, and records any damage. */
  async #guard<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      throw this.readFailed(error);
    }
  }

  /** Handles a read error. Damage takes this document out of service, without affecting others. */
  readFailed(error: unknown): TrubaError {
    if (!(error instanceof TrubaError)) {
      const text = `document ${this.name} cannot be read: ${errorText(error)}`;
      if (systemErrorCode(error) === undefined)
        return new TrubaError("DOCUMENTDAMAGED", text, { cause: error });
      const options = { cause: error, retryAfterMs: limits.documentReadRetryMs };
      return new TrubaError("LOADING", `${text}; check the disk if this lasts`, options);
    }
    if (error.code !== "DOCUMENTDAMAGED") return error;
    if (this.damage === undefined) {
      this.damage = this.#host.withRemedy(this.name, error);
      this.#host.logger.error(
        { document: this.name, error: this.damage.message },
        "a document is damaged",
      );
      if (this.isLoaded) this.fail(this.damage);
    }
    return this.damage;
  }

  // Loading and unloading

  /** Loads the document if needed. Throws or rejects with TrubaError DOCUMENTDAMAGED or LOADING. */
  use(): Document | Promise<Document> {
    if (this.damage !== undefined) throw this.damage;
    if (this.#unreadable !== undefined) throw this.#unreadable.error;
    if (!this.isLoaded) {
      this.#loading ??= this.#load().finally(() => {
        this.#loading = undefined;
      });
      return this.#loading;
    }
    this.#usedMs = this.#host.clock.monotonicMs();
    return this.#rebuilding?.then(() => this.use()) ?? this;
  }

  /** Keeps the document loaded until `work` settles, so it can use the replica after an await. */
  pin<T>(work: Promise<T>): Promise<T> {
    const unpin = (): number => this.#pins--;
    this.#pins++;
    work.then(unpin, unpin);
    return work;
  }

  /** Whether the document is loaded but has not been used since the given monotonic time. */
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
    const { belowBase } = await runInSlices(finishWithTail(replica, this.tail), this.#host.clock);
    if (belowBase) replica = await this.#guard(successorOf(this, replica, this.#host));
    this.#host.loaded(replica);
    this.#replica = replica;
    this.#usedMs = this.#host.clock.monotonicMs();
    this.orderIsStale = healed || belowBase;
    this.#promiseUpTo(clock.now());
    replica.settle();
    // Version 0.3.0 did not store the frontier. For its data, the next turn restores finality.
    if (this.tentative) this.unsettle();
    return this;
  }

  // Requests and turns of a loaded document

  /** Applies and journals a local patch. Rejects patches and throws like `Replica.issue`. */
  submit(
    operations: readonly Json[],
    options: IssueOptions,
  ): StoredTransaction | Rejection | undefined {
    this.#mustRun();
    if (this.mayReuseIds && wouldIssue(this.replica, operations, options)) this.secureSource();
    const issued = this.replica.issue(operations, options);
    if (issued.kind === "rejected") return issued;
    this.#write(issued.transactions);
    this.#recordChange(issued.change);
    return issued.transactions[0];
  }

  /** Resolves with a version that includes all changes made so far, once they are durable. */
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
    this.#recordChange(issued.change);
  }

  /** Call before each local transaction. Takes a new source name if an Id might be reused. */
  secureSource(): void {
    if (!this.mayReuseIds || this.replica.isEvicted) return;
    this.writeAs(childSource(this.#host.random, this.#host.source));
    switchSource(this.replica, this.source, this.#host.logger);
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
  async rebuildFromHistory(): Promise<void> {
    if (this.#rebuilding === undefined) this.#rebuild();
    await this.#rebuilding;
    if (this.#unreadable !== undefined) throw this.#unreadable.error;
    if (this.#failed !== undefined) throw this.#failed;
  }

  /** Schedules a finality check, because members' reports may have made transactions final. */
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

  /** Merges the arrivals and journals them. Called before {@link seal}. */
  merge(): void {
    if (this.#rebuilding !== undefined || this.#failed !== undefined) return;
    if (this.isUsable) this.#giveUpLost();
    for (let run = this.#arrivals.peek(); run !== undefined; run = this.#arrivals.peek()) {
      // This node may have to issue adoption records for a plain peer's transactions.
      if (run.kind === "plain") this.secureSource();
      const received = this.mergeRun(run);
      if (received === undefined) return;
      this.#arrivals.merged(run, received);
    }
    if (this.replica.isEvicted) this.#rejoinAfterEviction();
    if (!this.#unsettled) return;
    this.#unsettled = false;
    this.#recordChange(this.replica.settle());
  }

  /**
   * Merges and journals transactions and this node's answers. Returns `undefined` if it must
   * rebuild.
   */
  mergeRun({ transactions, kind }: Omit<ArrivalRun, "arrivals">): Received | undefined {
    const received = this.replica.receive(transactions, kind, this.#host.clock.wallMs());
    if (received.belowBase) {
      this.#rebuild();
      return undefined;
    }
    this.#write(received.accepted);
    this.#write(received.issued);
    this.#recordChange(received.change);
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

  /**
   * Handles the journal becoming durable up to `durable`. Returns whether batches are still
   * pending.
   */
  confirm(durable: number): boolean {
    let hasProgress = this.tail.confirm(durable);
    let sealed = this.#progress.takeDurable(durable);
    while (sealed !== undefined) {
      hasProgress = true;
      this.#committed(sealed);
      sealed = this.#progress.takeDurable(durable);
    }
    this.#arrivals.confirm(durable);
    if (this.tail.isDurable) this.#cutWaiters.check();
    if (hasProgress) this.#host.durable(this.name);
    return this.#progress.waiting > 0;
  }

  /** Fails all pending and future work on the document. */
  fail(error: Error): void {
    if (this.#failed !== undefined) return;
    this.#failed = error;
    this.#unreadable?.retry.cancel();
    this.#progress.fail(error);
    this.#arrivals.fail(error);
    this.watchers.end(error);
    this.#finalWaiters.fail(error);
    this.#cutWaiters.fail(error);
  }

  #mustRun(): void {
    if (this.#failed !== undefined) throw this.#failed;
    // A replica that was just rebuilt may already show that this node was evicted.
    if (this.replica.isEvicted && this.#rebuilding === undefined) this.#rejoinAfterEviction();
    if (this.#rebuilding === undefined) return;
    throw new TrubaError("OVERLOADED", `document ${this.name} is being rebuilt from its history`, {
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
      earlierStamp(promise, this.#host.ownClock.pendingCeiling),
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

  #recordChange(change: FoldChange): void {
    this.#host.counters.changed(change);
    // Without watchers, skip recording the change: a later watcher starts with a snapshot.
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

  /** Raises this node's clock promise, as far as the durable ceiling allows. */
  #promiseUpTo(stamp: Stamp): void {
    const most = this.#host.ownClock.promise(stamp);
    if (most === undefined) return;
    if (this.#promised !== undefined && compareStamps(this.#promised, most) >= 0) return;
    this.#promised = most;
    this.replica.promised(most);
    this.#unsettled = true;
  }

  /** The member that reported the cut may have lost its disk, or been left behind by a restore. */
  #giveUpLost(): void {
    for (const source of this.replica.giveUpLost()) {
      const facts = { source, held: this.countOf(source), cut: this.replica.cutOf(source) };
      this.#host.logger.error(
        { document: this.name, ...facts },
        "no member holds the last transactions of an evicted source; continuing without them",
      );
    }
  }

  /** After its own eviction, this node takes a new name and reissues its patches above the cut. */
  #rejoinAfterEviction(): void {
    this.writeAs(childSource(this.#host.random, this.#host.source));
    const { transactions, change } = rejoinAndReissue(this.replica, this.source, this.#host.logger);
    this.#write(transactions);
    this.#recordChange(change);
  }

  #rebuild(): void {
    this.#unreadable = undefined;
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
        if (error instanceof TrubaError && error.retryable && this.#failed === undefined) {
          const retry = this.#host.clock.after(limits.documentReadRetryMs, () => this.#rebuild());
          this.#unreadable = { error, retry };
        } else this.fail(asError(error));
      })
      .finally(() => {
        // The old replica may be void, so the document counts as rebuilding until the retry.
        if (this.#unreadable !== undefined) return;
        this.#rebuilding = undefined;
        this.#host.changed(this);
      });
  }
}
