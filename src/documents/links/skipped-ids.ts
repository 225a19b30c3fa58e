/**
 * Fills the Ids that a plain peer has skipped with empty transactions, so that the later ones apply.
 * A filler is stored and relayed like any transaction, and is the same on every node.
 *
 * Nodes would diverge if one accepted a real transaction and another its filler. So an Id is filled
 * only after every peer that could deliver it has been connected for a while, and has not done so.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { DocumentExchange, Gap, WireTransaction } from "../exchange.ts";
import { decodePayload, fillerPayload } from "../order/payload.ts";
import type { Source } from "../vocabulary.ts";

export const plainSender = { source: null, kind: "plain" } as const;

export interface SkippedIdsParts {
  readonly exchange: DocumentExchange;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly document: string;
  /** See `LinkHost.absentPeers`. */
  readonly absentPeers: () => readonly string[];
  /** Makes the peer send its log again. */
  readonly reconnect: () => void;
}

/** Wire Ids that the peer has not sent, inclusive. */
interface Skip {
  readonly from: number;
  readonly to: number;
  readonly noticedMs: number;
}

interface SkippingAuthor {
  latest: WireTransaction;
  /** Ascending. */
  skips: Skip[];
  /** When an obstacle to filling was last seen. */
  hinderedMs: number;
  hasFilled: boolean;
  warning?: string | undefined;
}

/** The skipped Ids in the stream of one connection. */
export class SkippedIds {
  readonly #parts: SkippedIdsParts;
  readonly #highest = new Map<Source, number>();
  readonly #authors = new Map<Source, SkippingAuthor>();
  #isReviewing = false;

  constructor(parts: SkippedIdsParts) {
    this.#parts = parts;
  }

  /** Describes each author whose transactions must wait. */
  get warnings(): readonly string[] {
    return [...this.#authors.values()].flatMap(({ warning }) => warning ?? []);
  }

  /** Whether an Id of the source that the peer has skipped may still be missing. */
  has(source: Source): boolean {
    return this.#authors.has(source);
  }

  /** Call for each transaction of the stream, in order. */
  note(latest: WireTransaction): void {
    const { source, id } = latest;
    const next = (this.#highest.get(source) ?? 0) + 1;
    if (id >= next) this.#highest.set(source, id);
    if (id > next && !this.has(source))
      this.#authors.set(source, { latest, skips: [], hinderedMs: -Infinity, hasFilled: false });
    const author = this.#authors.get(source);
    if (author === undefined) return;
    if (id >= next) author.latest = latest;
    else author.skips = author.skips.flatMap((skip) => without(skip, id));
    if (id > next)
      author.skips.push({ from: next, to: id - 1, noticedMs: this.#parts.clock.monotonicMs() });
  }

  /** Fills the Ids that are due. Call on each heartbeat. */
  async review(): Promise<void> {
    if (this.#isReviewing) return;
    this.#isReviewing = true;
    try {
      for (const author of this.#authors.values()) await this.#review(author);
    } catch (error) {
      // The node accepts no transactions now. The next heartbeat tries again.
      if (!(error instanceof TrubaError)) throw error;
    } finally {
      this.#isReviewing = false;
    }
  }

  async #review(author: SkippingAuthor): Promise<void> {
    const { exchange, clock, document } = this.#parts;
    const { latest } = author;
    // Repeating the latest transaction reveals the gaps, even if the node's buffer has dropped it.
    const { missing } = await exchange.receive(document, [latest], plainSender);
    const gaps = missing.filter(({ source, from }) => source === latest.source && from < latest.id);
    const [gap] = gaps;
    author.skips = author.skips.filter(({ to }) => to >= (gap?.from ?? latest.id));
    if (gap === undefined) {
      author.warning = undefined;
      if (author.skips.length === 0) this.#authors.delete(latest.source);
      return;
    }
    const skip = author.skips.find(({ from }) => from <= gap.from);
    if (skip === undefined && author.hasFilled) return this.#parts.reconnect();
    const obstacle = this.#obstacle(latest, skip);
    if (obstacle === undefined) return this.#fill(author, gaps);
    author.hinderedMs = clock.monotonicMs();
    if (skip === undefined || author.hinderedMs - skip.noticedMs >= limits.documentSkippedIdWaitMs)
      this.#warn(author, gap, obstacle);
  }

  #obstacle({ source, payload }: WireTransaction, skip: Skip | undefined): string | undefined {
    const { exchange, document, absentPeers } = this.#parts;
    if (skip === undefined) return "the peer has sent it, but this node could not accept it";
    if (decodePayload(payload).metadata !== undefined)
      return "its author is a Truba node, which skips no Id; add that node to --document-peers";
    if (skip.to - skip.from >= limits.documentGapMaxCount)
      return `the author has skipped more than ${limits.documentGapMaxCount} Ids; it must count in steps of 1`;
    if (exchange.isAheadElsewhere(document, source)) return "another node has yet to send it";
    const absent = absentPeers().join(", ");
    if (absent === "") return undefined;
    return `it may be on ${absent}; connect or remove each such peer`;
  }

  async #fill(author: SkippingAuthor, gaps: readonly Gap[]): Promise<void> {
    const { exchange, clock, logger, document } = this.#parts;
    const { source } = author.latest;
    // A link to a Truba node that is cut off counts as up until its silence is noticed.
    const silenceMs = exchange.knownNodes.size > 0 ? limits.documentLinkSilenceMs : 0;
    const dueMs = clock.monotonicMs() - limits.documentSkippedIdWaitMs - silenceMs;
    const due = author.skips.filter(
      ({ noticedMs }) => Math.max(noticedMs, author.hinderedMs) <= dueMs,
    );
    const ids = leadingIds(gaps, due);
    if (ids.length === 0) return;
    const fillers = ids.map((id) => ({ source, id, payload: fillerPayload }));
    await exchange.receive(document, fillers, plainSender);
    author.hasFilled = true;
    author.warning = undefined;
    logger.info(
      { document, source, first: ids[0], count: ids.length },
      "a plain peer has skipped Ids; applying the later transactions",
    );
  }

  #warn(author: SkippingAuthor, { source, from }: Gap, obstacle: string): void {
    const { logger, document } = this.#parts;
    const warning = `changes of ${source} to document ${document} are waiting for Id ${from}: ${obstacle}`;
    if (warning !== author.warning) logger.warn({ document, source }, warning);
    author.warning = warning;
  }
}

function without(skip: Skip, id: number): Skip[] {
  if (id < skip.from || id > skip.to) return [skip];
  return [
    { ...skip, to: id - 1 },
    { ...skip, from: id + 1 },
  ].filter(({ from, to }) => from <= to);
}

/** The missing Ids, up to the first that was not skipped, in at most one batch of whole skips. */
function leadingIds(gaps: readonly Gap[], skips: readonly Skip[]): number[] {
  const ids: number[] = [];
  let at = 0;
  for (const { from, to } of gaps) {
    for (let id = from; id <= to; id++) {
      while ((skips[at]?.to ?? Infinity) < id) at++;
      const skip = skips[at];
      if (skip === undefined || id < skip.from) return ids;
      if (ids.length + skip.to - id >= limits.documentGapMaxCount) return ids;
      ids.push(id);
    }
  }
  return ids;
}
