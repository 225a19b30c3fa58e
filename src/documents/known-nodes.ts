/**
 * The Truba nodes that this node has met or heard of. They are members of every document, whether
 * or not they have written to it, so that finality waits for them.
 *
 * A link sends the known nodes before any clock (`links/truba-link.ts`). So if A has met C, B
 * learns of C before it receives any clock that A promised after that meeting.
 */
import { limits } from "../base/limits.ts";
import type { Journal } from "./storage/journal.ts";
import type { Source } from "./vocabulary.ts";

export class KnownAuthors {
  readonly #journal: Journal;
  readonly #sources = new Set<Source>();
  /** The evictions seen so far, by document. */
  readonly #evicted = new Map<string, Set<Source>>();

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  recover(sources: readonly Source[]): void {
    for (const source of sources) this.#sources.add(source);
  }

  get sources(): ReadonlySet<Source> {
    return this.#sources;
  }

  /** Adds sources and returns those that were new. They become durable with the next batch. */
  add(sources: readonly Source[]): readonly Source[] {
    const fresh = [...new Set(sources)].filter((source) => !this.#sources.has(source));
    const room = limits.documentNodesMaxCount - this.#sources.size;
    const added = fresh.slice(0, Math.max(0, room));
    for (const source of added) this.#sources.add(source);
    if (added.length > 0) this.restate();
    return added;
  }

  /** Evictions found by the first load of a document count as seen. */
  loaded(document: string, evicted: readonly Source[]): void {
    if (!this.#evicted.has(document)) this.#evicted.set(document, new Set(evicted));
  }

  /**
   * Forgets newly evicted nodes that have no link, so that other documents need not wait for them.
   * Each eviction is handled only once, because a node that is heard of afterwards is alive.
   */
  evictedFrom(
    document: string,
    evicted: readonly Source[],
    isLinked: (source: Source) => boolean,
  ): void {
    const seen = this.#evicted.getOrInsertComputed(document, () => new Set());
    let any = false;
    for (const source of evicted) {
      if (seen.has(source)) continue;
      seen.add(source);
      if (!isLinked(source)) any = this.#sources.delete(source) || any;
    }
    if (any) this.restate();
  }

  forget(isRemoved: (source: Source) => boolean): void {
    const removed = [...this.#sources].filter(isRemoved);
    for (const source of removed) this.#sources.delete(source);
    if (removed.length > 0) this.restate();
  }

  /** Writes the full set of known nodes to the next journal batch. */
  restate(): void {
    this.#journal.append({ kind: "known", sources: [...this.#sources] });
  }
}
