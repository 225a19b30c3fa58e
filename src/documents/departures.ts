/**
 * Evicts sources that will never write again: those of removed members, and this node's own former
 * sources. Otherwise finality would wait for them forever.
 *
 * Only loaded documents are visited. Unloaded ones have no tentative transactions, and are handled
 * when they are next used. Every node requests evictions, because each may know different members
 * of a document. A request also counts as its author's answer, so three requests cost the same as
 * one request and two answers.
 */
import type { Document } from "./document.ts";
import type { MemberView } from "./exchange.ts";
import type { Replica } from "./order/replica.ts";
import type { Source } from "./vocabulary.ts";

/**
 * Without this limit, two processes on copies of one data directory would evict each other forever.
 */
const renamesMaxCount = 2;
/** The maximum number of documents per review. Their records are all written in one turn. */
const reviewedMaxCount = 500;

export class Departures {
  readonly #view: MemberView;
  readonly #ownSources: readonly Source[];

  /** `ownSources` are the names under which other nodes expect this node in every document. */
  constructor(view: MemberView, ownSources: readonly Source[]) {
    this.#view = view;
    this.#ownSources = ownSources;
  }

  /** Runs in each turn of a document, before its arrivals are merged and its frontier moves. */
  beforeMerge(document: Document): void {
    if (!document.isUsable) return;
    const { replica } = document;
    replica.deferAnswers(this.#view.isBehind(document.name) || document.mayReuseIds);
    this.#joinDeparted(replica);
  }

  /** Issues the eviction requests and answers that are due. */
  afterMerge(document: Document): void {
    if (!this.#isDue(document)) return;
    document.secureSource();
    const { replica } = document;
    // Evicting this node's former source completes every request that was waiting for it. So the
    // node first reports what it holds of the other sources.
    const due = this.#due(document);
    const own = due.filter((source) => this.#view.isOwn(source));
    for (const source of due) if (!own.includes(source)) document.requestEviction(source);
    for (const source of own) document.requestEviction(source);
    replica.deferAnswers(false);
    if (replica.owesAnswer) document.mergeRun({ kind: "truba", transactions: [] });
  }

  /** Schedules a turn for the documents that have evictions due, a bounded number at a time. */
  review(documents: Iterable<Document>): void {
    let count = 0;
    for (const document of documents) {
      if (!this.#isDue(document)) continue;
      document.unsettle();
      if (++count === reviewedMaxCount) return;
    }
  }

  #isDue(document: Document): boolean {
    if (!document.isUsable || !document.exists) return false;
    // Catch up first: after answering, a node accepts no more transactions from that source.
    if (this.#view.isBehind(document.name)) return false;
    if (document.mayReuseIds && this.#view.firstReports !== undefined) return false;
    return document.replica.owesAnswer || this.#due(document).length > 0;
  }

  /**
   * Makes departed sources members, so finality waits for transactions that other nodes may hold.
   */
  #joinDeparted(replica: Replica): void {
    for (const source of this.#ownSources) if (this.#view.hasPeers) replica.join(source);
    for (const source of replica.reportedUnknownSources())
      if (this.#view.isRemoved(source)) replica.join(source);
  }

  #due({ replica, renames }: Document): readonly Source[] {
    const view = this.#view;
    return replica.dueEvictions(
      (source) => view.isRemoved(source) || (renames <= renamesMaxCount && view.isOwn(source)),
    );
  }
}
