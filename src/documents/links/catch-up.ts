/**
 * Tracks which transactions this node still lacks, of those that each peer had when its link came
 * up. Later transactions are not counted, so a node can catch up under any load.
 */
import type { Clock } from "../../base/time/clock.ts";
import type { DocumentExchange } from "../exchange.ts";
import { countIn } from "../vector-clock.ts";
import type { Source, VectorClock } from "../vocabulary.ts";

interface Target {
  readonly vclock: VectorClock;
  /** The number of transactions still missing; always above 0. */
  missing: number;
}

interface Targets {
  readonly documents: Map<string, Target>;
  /** The monotonic time at which a missing transaction last arrived. */
  movedMs: number;
}

export class CatchUp {
  readonly #exchange: DocumentExchange;
  readonly #clock: Clock;
  /** Keyed by node id. Contains only nodes that have transactions missing here. */
  readonly #targets = new Map<number, Targets>();

  constructor(exchange: DocumentExchange, clock: Clock) {
    this.#exchange = exchange;
    this.#clock = clock;
  }

  /** Called when a node has reported all of its documents on a new link. */
  reported(node: number, vclocks: ReadonlyMap<string, VectorClock>): void {
    const documents = new Map<string, Target>();
    for (const [document, vclock] of vclocks) {
      const missing = this.#missing(document, vclock);
      if (missing > 0) documents.set(document, { vclock, missing });
    }
    if (documents.size === 0) this.#targets.delete(node);
    else this.#targets.set(node, { documents, movedMs: this.#clock.monotonicMs() });
  }

  /** Called when the document has new durable transactions. */
  changed(document: string): void {
    for (const [node, targets] of this.#targets) {
      const target = targets.documents.get(document);
      if (target === undefined) continue;
      const missing = this.#missing(document, target.vclock);
      if (missing < target.missing) targets.movedMs = this.#clock.monotonicMs();
      target.missing = missing;
      if (missing === 0) targets.documents.delete(document);
      if (targets.documents.size === 0) this.#targets.delete(node);
    }
  }

  /** Returns an incomplete document and the time without progress, or `undefined` if caught up. */
  lagBehind(node: number): { readonly document: string; readonly stalledMs: number } | undefined {
    const targets = this.#targets.get(node);
    const [document] = targets?.documents.keys() ?? [];
    if (targets === undefined || document === undefined) return undefined;
    return { document, stalledMs: this.#clock.monotonicMs() - targets.movedMs };
  }

  /** Whether the document lags behind a node from which catch-up has progressed since `sinceMs`. */
  isBehind(document: string, sinceMs: number): boolean {
    for (const { documents, movedMs } of this.#targets.values())
      if (movedMs > sinceMs && documents.has(document)) return true;
    return false;
  }

  /** Whether any node has reported more transactions of the source than this node holds. */
  lacks(document: string, source: Source): boolean {
    for (const { documents } of this.#targets.values()) {
      const reported = countIn(documents.get(document)?.vclock ?? {}, source);
      if (reported > 0 && this.#missing(document, { [source]: reported }) > 0) return true;
    }
    return false;
  }

  #missing(document: string, theirs: VectorClock): number {
    const ours = this.#exchange.head(document)?.vclock ?? {};
    let missing = 0;
    for (const [source, count] of Object.entries(theirs))
      missing += Math.max(0, count - countIn(ours, source));
    return missing;
  }
}
