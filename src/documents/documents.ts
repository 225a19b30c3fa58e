/**
 * The document registry of a node. It serves surfaces (`DocumentService`), links to other nodes
 * (`DocumentExchange`) and the node's turns. It is the first of three layers:
 *
 *     Documents   all documents, their shared journal, and the turn
 *     Document    one document, loaded or not; its files are in storage/
 *     Replica     the order and its fold, without I/O; in order/
 */
import { checkAfter, type Clock, nextTurn, type Timer } from "../base/time/clock.ts";
import { errorText, TrubaError, asError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { canonicalText } from "../patch/canonical.ts";
import { checkDocumentName } from "../protocol/text-formats.ts";
import type { Wal } from "../wal/wal.ts";
import { Departures } from "./departures.ts";
import { Document, type DocumentHost } from "./document.ts";
import { changeDocument, checkedJson, checkedPatch } from "./document-change.ts";
import { DocumentCounters } from "./document-counters.ts";
import { DocumentMemory } from "./document-memory.ts";
import { defaultDocument, directoryOf } from "./document-name.ts";
import { viewOf } from "./document-progress.ts";
import { recoverDocuments } from "./document-recovery.ts";
import type {
  ClockOf,
  DocumentExchange,
  Head,
  LinkAlarms,
  MemberView,
  PeerClocks,
  ReceivedSummary,
  ReportedState,
  Sender,
  WireTransaction,
} from "./exchange.ts";
import { HistoryReader, mustReach } from "./history-reader.ts";
import { KnownAuthors } from "./known-nodes.ts";
import { MemberReports } from "./member-reports.ts";
import type { Replica } from "./order/replica.ts";
import { decodeBase } from "./order/replica-base.ts";
import { OwnClock } from "./own-clock.ts";
import { replacement, RequestIndex } from "./request-index.ts";
import { DocumentStore, noFiles, type StoreParts } from "./storage/document-store.ts";
import { Journal } from "./storage/journal.ts";
import { withRemedy } from "./storage/missing-files.ts";
import { openStore } from "./storage/store-opening.ts";
import type {
  Accepted,
  ChangeOptions,
  Conflict,
  DocumentListener,
  DocumentService,
  DocumentStatus,
  DocumentView,
  DocumentWatch,
  HistoryPage,
  HistoryPoint,
  HistoryQuery,
  LinkStatus,
  Source,
} from "./vocabulary.ts";

export interface DocumentsParts {
  readonly nodeId: number;
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly wal: Wal;
  /** The subdirectory `documents` of the data directory, created on the first write. */
  readonly directory: string;
  /** The node's name, under which it writes unless it had to take another. */
  readonly source: Source;
  readonly entryMaxBytes: number;
  /** How long history is kept. Default: forever. */
  readonly historyDays?: number | undefined;
  /**
   * Where the node's log is. Default: `directory`. With `offline`, no node is running, and missing
   * files count as damage to their document instead of failing {@link Documents.open}.
   */
  readonly log?: "directory" | "database" | "offline";
  /** Treats the journal as damaged, although `wal` does not report that. */
  readonly journalDamage?: string | undefined;
  /** Asks for a turn of the node. */
  readonly wake: () => void;
  /** Called before and after a document gets contents that the journal does not have. */
  readonly onUnlogged?: () => Promise<void>;
}

export class Documents implements DocumentService, DocumentExchange {
  readonly nodeId: number;
  readonly counters = new DocumentCounters();
  readonly requestIndex: RequestIndex;
  /** While set, every write fails with this error. */
  refusal: TrubaError | undefined;
  readonly #parts: DocumentsParts;
  readonly #host: DocumentHost;
  readonly #journal: Journal;
  readonly #own: OwnClock;
  readonly #known: KnownAuthors;
  readonly #reports: MemberReports;
  readonly #registry = new Map<string, Document>();
  readonly #memory = new DocumentMemory();
  #source: Source;
  /** Documents with changes or waiters for the next batch. */
  #changed = new Set<Document>();
  /** Documents with a sealed batch that is not committed. */
  readonly #sealed = new Set<Document>();
  readonly #durableListeners = new Set<(name: string) => void>();
  #watchers = 0;
  #peers = 0;
  #committed: number;
  #failed: Error | undefined;
  #idleTimer: Timer | undefined;
  #checkpointing: Promise<boolean> | undefined;
  /** The checkpoint that is moving a document's rescued transactions into its history. */
  #absorbing: Promise<boolean> | undefined;
  /** The last journal entry written by `#restate`; 0: none yet. */
  #restated = 0;
  #links: () => readonly LinkStatus[] = () => [];
  #linkAlarms: () => LinkAlarms = () => ({ lostPeers: [], heldBack: [] });
  #members: MemberView | undefined;
  #departures: Departures | undefined;
  readonly #isRemoved = (source: Source): boolean => this.#members?.isRemoved(source) === true;
  readonly #isLinked = (source: Source): boolean =>
    this.#links().some((link) => link.source === source && link.state === "up");

  private constructor(parts: DocumentsParts) {
    const { clock, logger, wake } = parts;
    const { counters } = this;
    this.nodeId = parts.nodeId;
    this.#parts = parts;
    this.requestIndex = new RequestIndex(this, clock);
    this.#source = parts.source;
    this.#journal = new Journal(parts);
    this.#committed = this.#journal.durable;
    this.#own = new OwnClock(clock, this.#journal, wake);
    this.#known = new KnownAuthors(this.#journal);
    const sources = { isLinked: this.#isLinked, isRemoved: this.#isRemoved };
    this.#reports = new MemberReports({ clock, logger, counters, ...sources });
    this.#host = {
      ...parts,
      counters,
      journal: this.#journal,
      ownClock: this.#own,
      loaded: (replica) => this.#loaded(replica),
      changed: (document) => this.#markChanged(document),
      durable: (name) => this.#announce(name),
      watcherClosed: () => this.#watchers--,
      withRemedy: (name, error) =>
        parts.log === "offline"
          ? error
          : withRemedy(error, this.#storeParts(name), parts.log !== "database"),
      mayLack: (name, source) => this.#members?.mayLack(name, source) === true,
    };
  }

  /**
   * Recovers all documents. Throws TrubaError DATADAMAGED or DATAVERSION if the journal cannot be
   * read. A document with damaged files reports that on use.
   */
  static async open(parts: DocumentsParts): Promise<Documents> {
    const documents = new Documents(parts);
    const { source, ceiling, known } = await recoverDocuments({
      ...parts,
      journal: documents.#journal,
      registry: documents.#registry,
      missing(name, error) {
        if (parts.log !== "offline") throw documents.#host.withRemedy(name, error);
        (documents.#registry.get(name) ?? documents.#register(name)).damage = error;
      },
      storeParts: (name) => documents.#storeParts(name),
      register: (name, store) => documents.#register(name, store),
    });
    documents.#source = source;
    documents.#own.recover(ceiling);
    documents.#known.recover(known);
    documents.#reports.start();
    documents.#scheduleUnloading();
    void documents.#loadTails();
    return documents;
  }

  get source(): Source {
    return this.#source;
  }

  sourceOf(name: string): Source {
    return this.#registry.get(name)?.source ?? this.#source;
  }

  /** The documents that exist, damaged ones included. */
  get stored(): readonly Document[] {
    return [...this.#registry.values()].filter((each) => each.exists || each.damage !== undefined);
  }

  /** The size of their history and order files. */
  get fileBytes(): number {
    return this.stored.reduce((sum, { store }) => sum + store.bytes, 0);
  }

  /** The disk space that the next checkpoint needs. */
  get pendingBytes(): number {
    let bytes = 0;
    for (const document of this.#registry.values()) bytes += document.pendingBytes;
    return bytes;
  }

  get memoryBytes(): number {
    let bytes = this.requestIndex.memoryBytes;
    for (const document of this.#registry.values()) bytes += this.#memory.of(document);
    return bytes;
  }

  /** Whether a checkpoint would move transactions from memory to files. */
  get hasTail(): boolean {
    return this.stored.some(({ tail, damage }) => tail.length > 0 && damage === undefined);
  }

  // The node's turns

  /** Whether {@link seal} has anything to stage or merge. */
  get gathered(): boolean {
    return this.#changed.size > 0 || this.#journal.gathered || this.#own.due;
  }

  /** Merges arrivals and stages one batch for all documents. Called while the log is not busy. */
  seal(): void {
    const documents = this.#changed;
    this.#changed = new Set();
    for (const document of documents) {
      this.#departures?.beforeMerge(document);
      document.merge();
      if (this.refusal === undefined) this.#departures?.afterMerge(document);
    }
    // New transactions become final only if the ceiling lets this node promise past them.
    if (documents.size > 0) this.#own.requestCeiling();
    this.#own.beforeSeal();
    for (const document of documents) {
      document.seal();
      this.#sealed.add(document);
      // The merge marked it as changed again, but this batch has those changes.
      this.#changed.delete(document);
    }
    this.#journal.seal();
  }

  /** Publishes the committed batches and answers their waiters. Called in every turn. */
  confirm(): void {
    const { durable } = this.#journal;
    if (durable === this.#committed && this.#sealed.size === 0) return;
    this.#committed = durable;
    const raised = this.#own.confirm(durable);
    this.#journal.confirm();
    for (const document of this.#sealed) {
      if (!document.confirm(durable)) this.#sealed.delete(document);
      const evicted = document.replica.evicted();
      if (evicted.length > 0) this.#known.evictedFrom(document.name, evicted, this.#isLinked);
    }
    if (raised)
      for (const document of this.#loadedDocuments()) if (document.tentative) document.unsettle();
  }

  /** Whether no change is pending or being committed. */
  get idle(): boolean {
    return this.#changed.size === 0 && this.#sealed.size === 0 && this.#journal.idle;
  }

  /** Nothing can be committed any more: pending writes have an unknown outcome. */
  fail(error: Error): void {
    if (this.#failed !== undefined) return;
    this.#failed = error;
    this.#idleTimer?.cancel();
    // One error serves all, because capturing thousands of stacks would block the event loop.
    const reason = stopped();
    this.#journal.fail(reason);
    for (const document of this.#loadedDocuments()) document.fail(reason);
  }

  /** Fails the checkpoints that wait for the journal, because no further turn comes. */
  async stopCheckpoints(): Promise<void> {
    this.#journal.fail(stopped());
    await this.#absorbing;
  }

  /** Checkpoints every document, then trims the log. Resolves with whether all succeeded. */
  checkpoint(): Promise<boolean> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = undefined;
    });
    return this.#checkpointing;
  }

  // Surfaces

  list(after = "", count = 100): readonly string[] {
    const names: string[] = [];
    for (const name of this.names()) if (name > after) names.push(name);
    return names.toSorted().slice(0, Math.min(count, limits.listMaxCount));
  }

  async read(name: string, moment?: HistoryPoint): Promise<DocumentView> {
    const document = await this.#existing(name);
    if (moment === undefined) return viewOf(name, await document.version("text"));
    const view = await document.pin(new HistoryReader(document, this.#parts.clock).at(moment));
    mustReach(view, moment);
    return view;
  }

  async patch(name: string, patch: string, options: ChangeOptions = {}): Promise<Accepted> {
    if (options.requestId !== undefined) return this.#once(name, checkedPatch(patch), options);
    if (this.#members?.firstReports !== undefined) await this.#members.firstReports;
    const document = await this.#writable(name);
    return document.pin(changeDocument(document, checkedPatch(patch), options));
  }

  async put(name: string, text: string, options: ChangeOptions = {}): Promise<Accepted> {
    if (options.requestId !== undefined)
      return this.#once(name, replacement(checkedJson(text, "the document")), options);
    if (this.#members?.firstReports !== undefined) await this.#members.firstReports;
    const document = await this.#writable(name);
    const value = checkedJson(text, "the document");
    const same =
      document.replica.transactions > 0 && canonicalText(value) === document.replica.text();
    return document.pin(changeDocument(document, same ? [] : replacement(value), options));
  }

  #once(name: string, operations: readonly Json[], { requestId = "", ...rest }: ChangeOptions) {
    const change = { ...rest, name, requestId, operations };
    return this.requestIndex.once(change, (patch) => this.patch(name, patch, rest));
  }

  async history(name: string, query: HistoryQuery = {}): Promise<HistoryPage> {
    const document = await this.#existing(name);
    return document.pin(new HistoryReader(document, this.#parts.clock).page(query));
  }

  async conflicts(name: string, count = 1_000): Promise<readonly Conflict[]> {
    const document = await this.#existing(name);
    return document.pin(new HistoryReader(document, this.#parts.clock).conflicts(count));
  }

  async status(name: string): Promise<DocumentStatus> {
    const document = await this.#existing(name);
    return document.pin(this.#reports.status(document));
  }

  links(): readonly LinkStatus[] {
    return this.#links();
  }

  linkAlarms(): LinkAlarms {
    return this.#linkAlarms();
  }

  watch(name: string, listener: DocumentListener): DocumentWatch {
    this.#mustRun();
    const document = this.#obtain(name);
    if (this.#watchers >= limits.documentWatchersMaxCount) {
      throw new TrubaError(
        "OVERLOADED",
        `the node has reached its limit of ${this.#watchers} document watchers`,
        { retryAfterMs: limits.overloadedRetryAfterMs },
      );
    }
    this.#watchers++;
    let watch: DocumentWatch | undefined;
    let closed = false;
    const opened = async (): Promise<void> => {
      try {
        await document.use();
        if (!closed) watch = document.watchers.add(listener);
      } catch (error) {
        if (closed) return;
        closed = true;
        this.#watchers--;
        listener.ended(asError(error));
      }
    };
    void opened();
    return {
      resume: () => watch?.resume(),
      close: () => {
        if (closed) return;
        closed = true;
        if (watch === undefined) this.#watchers--;
        else watch.close();
      },
    };
  }

  async evict(name: string, source: Source, signal?: AbortSignal): Promise<number> {
    if (this.#members?.firstReports !== undefined) await this.#members.firstReports;
    const document = await this.#writable(name);
    if (source === document.replica.source)
      throw new TrubaError("BADVALUE", `${source} is this node, which cannot evict itself`);
    if (!document.replica.members().some((member) => member.source === source))
      throw new TrubaError("NOMEMBER", `${source} is not a member of document ${name}`);
    return document.evict(source, signal);
  }

  // Links

  *names(): Iterable<string> {
    for (const { name, exists } of this.#registry.values())
      if (exists || name === defaultDocument) yield name;
    if (!this.#registry.has(defaultDocument)) yield defaultDocument;
  }

  head(name: string): Head | undefined {
    const document = this.#registry.get(name);
    return document === undefined ? undefined : this.#reports.head(document);
  }

  async after(
    name: string,
    source: Source,
    count: number,
    maxBytes: number,
  ): Promise<readonly WireTransaction[]> {
    this.#mustRun();
    return (await this.#registry.get(name)?.after(source, count, maxBytes)) ?? [];
  }

  async sequence(
    name: string,
    cursor: number,
    maxBytes: number,
  ): Promise<{ readonly transactions: readonly WireTransaction[]; readonly cursor: number }> {
    this.#mustRun();
    const document = this.#registry.get(name);
    return document === undefined
      ? { transactions: [], cursor }
      : document.sequence(cursor, maxBytes);
  }

  async receive(
    name: string,
    transactions: readonly WireTransaction[],
    from: Sender,
  ): Promise<ReceivedSummary> {
    const document = await this.#writable(name);
    return document.arrive(transactions, from);
  }

  heard(name: string, clocks: PeerClocks): void {
    this.#reports.heard(name, clocks);
    // An unloaded document has nothing tentative. It gets the clocks when it is loaded.
    if (this.#registry.get(name)?.isLoaded !== true) return;
    this.#later(name, (document) => {
      for (const [source, { clock, count }] of clocks)
        if (source !== document.replica.source) document.replica.heard(source, clock, count);
      document.unsettle();
    });
  }

  reached(sources: readonly Source[]): void {
    for (const source of sources) this.#reports.reached.add(source);
  }

  met(name: string, source: Source): void {
    this.#later(name, (document) => document.join(source));
  }

  get knownNodes(): ReadonlySet<Source> {
    return this.#known.sources;
  }

  knows(sources: readonly Source[]): boolean {
    const own = [this.#source, this.#parts.source];
    const others = sources.filter((source) => !own.includes(source) && !this.#isRemoved(source));
    const added = this.#known.add(others);
    if (added.length === 0) return false;
    for (const document of this.#loadedDocuments())
      for (const source of added) document.join(source);
    return true;
  }

  expect(peers: number): void {
    this.#peers = peers;
    for (const document of this.#loadedDocuments()) {
      document.replica.expect(peers);
      document.unsettle();
    }
  }

  clockFor(name: string): (ClockOf & { readonly source: Source }) | undefined {
    const document = this.#registry.get(name);
    if (document === undefined) return undefined;
    const clock = document.promise();
    if (clock === undefined) return undefined;
    const { source } = document;
    return { source, clock, count: document.countOf(source) };
  }

  memberSaid(name: string, source: Source, said: ReportedState): readonly Source[] {
    const document = this.#registry.get(name);
    if (document === undefined) return [];
    if (document.isLoaded) document.replica.memberHas(source, said.vclock);
    return this.#reports.said(document, source, said);
  }

  isAheadElsewhere(name: string, source: Source): boolean {
    const document = this.#registry.get(name);
    return document !== undefined && this.#reports.isAheadElsewhere(document, source);
  }

  onDurable(listener: (name: string) => void): () => void {
    this.#durableListeners.add(listener);
    return () => {
      this.#durableListeners.delete(listener);
    };
  }

  setLinks(links: () => readonly LinkStatus[], alarms: () => LinkAlarms): void {
    this.#linkAlarms = alarms;
    this.#links = links;
  }

  setMembers(view: MemberView): void {
    this.#members = view;
    this.#departures = new Departures(view, [this.#parts.source, this.#source]);
  }

  reviewMembers(): void {
    if (this.refusal !== undefined || this.#failed !== undefined) return;
    this.#known.forget(this.#isRemoved);
    this.#departures?.review(this.#loadedDocuments());
  }

  base(name: string): Promise<string | undefined> {
    this.#mustRun();
    return this.#registry.get(name)?.baseIfTrimmed() ?? Promise.resolve(undefined);
  }

  async installBase(name: string, text: string): Promise<boolean> {
    this.#mustTake();
    const base = decodeBase(text);
    const document = this.#obtain(name);
    const isFree = (): boolean => !document.exists && (!document.isLoaded || document.unused);
    if (!isFree() || document.damage !== undefined) return false;
    await this.#parts.onUnlogged?.();
    if (!isFree()) return false;
    await document.install(base);
    if (!isFree()) return false;
    const { store, damage } = openStore(this.#storeParts(name));
    const reopened = this.#register(name, store);
    if (damage !== undefined) throw reopened.readFailed(damage);
    this.#announce(name);
    await this.#parts.onUnlogged?.();
    return true;
  }

  get watchers(): number {
    return this.#watchers;
  }

  // The registry

  /** Finds or registers a document. Throws TrubaError BADDOCUMENTNAME or OVERLOADED. */
  #obtain(name: string): Document {
    const document = this.#registry.get(name);
    if (document !== undefined) return document;
    checkDocumentName(name);
    if (this.#registry.size >= limits.documentsMaxCount) {
      throw new TrubaError(
        "OVERLOADED",
        `cannot create ${name}: the node has reached its limit of ${this.#registry.size} documents`,
        { retryAfterMs: limits.documentIdleMs },
      );
    }
    return this.#register(name);
  }

  #register(name: string, store = new DocumentStore(this.#storeParts(name), noFiles)): Document {
    const document = new Document(this.#host, name, store, this.#source);
    this.#registry.set(name, document);
    return document;
  }

  #storeParts(name: string): StoreParts {
    const { files, clock, logger, directory } = this.#parts;
    return { files, clock, logger, directory: `${directory}/${directoryOf(name)}` };
  }

  #mustRun(): void {
    if (this.#failed !== undefined) throw stopped();
  }

  /** Throws unless the node accepts writes now. */
  #mustTake(): void {
    if (this.#failed !== undefined) throw stopped();
    if (this.refusal !== undefined) throw this.refusal;
    if (this.#journal.openBytes > limits.pipelineMaxBytes) {
      throw new TrubaError(
        "OVERLOADED",
        `${this.#journal.openBytes} bytes of document changes are waiting for the disk; the limit is ${limits.pipelineMaxBytes}`,
        { retryAfterMs: limits.overloadedRetryAfterMs },
      );
    }
  }

  /** Loads a document for reading. Throws TrubaError NODOCUMENT. */
  async #existing(name: string): Promise<Document> {
    this.#mustRun();
    const known = this.#registry.get(name);
    if (known?.exists !== true && known?.damage === undefined && name !== defaultDocument) {
      checkDocumentName(name);
      throw new TrubaError("NODOCUMENT", `there is no document ${name}`);
    }
    return this.#obtain(name).use();
  }

  /** Loads or creates a document for writing. */
  async #writable(name: string): Promise<Document> {
    this.#mustTake();
    const document = await this.#obtain(name).use();
    this.#mustTake();
    return document;
  }

  /** Applies a link's notification once the document is loaded. A damaged document ignores it. */
  #later(name: string, act: (document: Document) => void): void {
    if (this.refusal !== undefined) return;
    const work = async (): Promise<void> => {
      try {
        act(await this.#obtain(name).use());
      } catch (error) {
        if (!(error instanceof TrubaError)) throw error;
      }
    };
    const document = this.#registry.get(name);
    if (document?.isLoaded !== true || document.isRebuilding) void work();
    else act(document);
  }

  #markChanged(document: Document): void {
    if (this.#changed.has(document)) return;
    this.#changed.add(document);
    this.#parts.wake();
  }

  #announce(name: string): void {
    for (const listener of this.#durableListeners) listener(name);
  }

  // Loading and unloading

  #loaded(replica: Replica): void {
    replica.expect(this.#peers);
    this.#known.loaded(replica.name, replica.evicted());
    for (const source of this.#known.sources) replica.join(source);
    this.#reports.replayReportsTo(replica);
  }

  /** A tail may hold transactions that are tentative or above a cut. Only a replica can tell. */
  async #loadTails(): Promise<void> {
    for (const document of this.#registry.values()) {
      if (document.tail.length === 0 || document.damage !== undefined) continue;
      await nextTurn(this.#parts.clock);
      if (this.#failed !== undefined) return;
      try {
        await document.use();
        if (!document.store.hasRescued || this.#journal.failed) continue;
        this.#absorbing = document.checkpoint();
        await this.#absorbing;
      } catch (error) {
        // The next request for it gets the error.
        this.#parts.logger.warn(
          { document: document.name, error: errorText(error) },
          "a document cannot be loaded",
        );
      }
    }
  }

  #scheduleUnloading(): void {
    this.#idleTimer = checkAfter(this.#parts.clock, limits.documentIdleMs / 4, () => {
      void this.#unloadIdle().finally(() => {
        if (this.#failed === undefined) this.#scheduleUnloading();
      });
    });
  }

  async #unloadIdle(): Promise<void> {
    const sinceMs = this.#parts.clock.monotonicMs() - limits.documentIdleMs;
    for (const document of this.#registry.values()) {
      if (!document.isUnusedSince(sinceMs)) continue;
      if (this.#failed !== undefined) return;
      // Names that were looked up but never written must not count towards the document limit.
      if (!document.exists) this.#registry.delete(document.name);
      else if (document.isCheckpointed || (await document.checkpoint())) {
        if (!document.maybeUnload(sinceMs)) continue;
        this.#changed.delete(document);
        this.#sealed.delete(document);
      }
    }
  }

  *#loadedDocuments(): Iterable<Document> {
    for (const document of this.#registry.values()) if (document.isLoaded) yield document;
  }

  // Checkpoints

  async #checkpoint(): Promise<boolean> {
    const journal = this.#journal;
    // Write nothing if that would free nothing: the write would cause a turn, and so another round.
    const isTrimmed =
      journal.durable === this.#restated && !journal.gathered && !journal.pinsOldSegment;
    if (isTrimmed && [...this.#registry.values()].every((document) => document.isCheckpointed))
      return true;
    let all = true;
    for (const document of this.#registry.values()) {
      if (journal.failed) return false;
      const done = document.isCheckpointed || (await document.checkpoint());
      if (!done) all = false;
    }
    // A failed checkpoint is retried every second, and must not make the log grow meanwhile.
    if (!all && this.#firstIndex <= journal.first) return false;
    const closed = journal.next - 1;
    try {
      await journal.whenDurable(this.#restate());
    } catch {
      // The node is stopping.
      return false;
    }
    const trimTo = Math.min(closed, this.#firstIndex - 1);
    if (!journal.failed && trimTo > 0) journal.trim(trimTo);
    return all;
  }

  /** The first journal entry that a document still needs, or Infinity. */
  get #firstIndex(): number {
    let first = Infinity;
    for (const { firstIndex } of this.#registry.values()) first = Math.min(first, firstIndex);
    return first;
  }

  /** Repeats node-wide records and checkpoint numbers ahead of a trim. Returns the last index. */
  #restate(): number {
    this.#own.beforeSeal(true);
    this.#known.restate();
    for (const document of this.#registry.values()) document.restate();
    this.#restated = this.#journal.append({ kind: "node", source: this.#source });
    return this.#restated;
  }
}

function stopped(): TrubaError {
  return new TrubaError("STOPPED", "the node has stopped");
}
