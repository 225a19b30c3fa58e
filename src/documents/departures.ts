/**
 * Evicts the sources that will never write again: those of removed members, and this node's own
 * former ones. Finality would wait for them for ever.
 *
 * Only loaded documents are visited. The others have nothing tentative, and get their turn when
 * they are next used. Every node does this, because each knows other members of a document, and a
 * request is also its author's answer: three requests cost what one and two answers cost.
 */
import type { Logger } from "../base/logger.ts";
import type { Document } from "./document.ts";
import type { MemberView } from "./exchange.ts";
import type { Replica } from "./order/replica.ts";
import type { Source } from "./vocabulary.ts";

/** Two processes on copies of one folder would otherwise evict each other without end. */
const renamesMaxCount = 2;
/** Documents that one review starts on. Their records share a turn of the node. */
const reviewedMaxCount = 500;

export class Departures {
  readonly #view: MemberView;
  readonly #ownSources: readonly Source[];
  readonly #logger: Logger;

  /** `ownSources`: the names by which other nodes expect this one in every document. */
  constructor(view: MemberView, ownSources: readonly Source[], logger: Logger) {
    this.#logger = logger;
    this.#view = view;
    this.#ownSources = ownSources;
  }

  /** Runs in each turn of a document, before its arrivals are merged and its frontier moves. */
  beforeMerge(document: Document): void {
    if (!document.isUsable) return;
    const { replica } = document;
    replica.deferAnswers(this.#view.isBehind(document.name) || document.mayReuseIds);
    this.#joinDeparted(replica);
    // The member that reported the greatest count may have lost its disk since.
    for (const source of replica.giveUpLost()) {
      const facts = { source, held: document.countOf(source), cut: replica.cutOf(source) };
      this.#logger.error(
        { document: document.name, ...facts },
        "no member holds the last transactions of an evicted source any more; the document goes on without them",
      );
    }
  }

  /** Issues the requests and answers that are due. */
  afterMerge(document: Document): void {
    if (!this.#isDue(document)) return;
    document.secureSource();
    const { replica } = document;
    // Once its former source is gone, requests that name it are complete. So this node reports
    // what it holds of the other sources first.
    const due = this.#due(document);
    const own = due.filter((source) => this.#view.isOwn(source));
    for (const source of due) if (!own.includes(source)) document.requestEviction(source);
    for (const source of own) document.requestEviction(source);
    replica.deferAnswers(false);
    if (replica.owesAnswer) document.mergeRun({ kind: "truba", transactions: [] });
  }

  /** Asks for a turn of the documents that have work, a bounded number at a time. */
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
    // A node that has answered accepts no more of that source, and the cut may be on its way.
    if (this.#view.isBehind(document.name)) return false;
    if (document.mayReuseIds && this.#view.firstReports !== undefined) return false;
    return document.replica.owesAnswer || this.#due(document).length > 0;
  }

  /** Finality must wait for a departed source wherever some node may hold more of it. */
  #joinDeparted(replica: Replica): void {
    for (const source of this.#ownSources) if (this.#view.hasPeers) replica.join(source);
    for (const source of replica.reportedStrangers())
      if (this.#view.isRemoved(source)) replica.join(source);
  }

  #due({ replica, renames }: Document): readonly Source[] {
    const view = this.#view;
    return replica.dueEvictions(
      (source) => view.isRemoved(source) || (renames <= renamesMaxCount && view.isOwn(source)),
    );
  }
}
