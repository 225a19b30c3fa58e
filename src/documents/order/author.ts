/**
 * Creates this node's transactions: user patches, which must apply cleanly, and records for peers.
 */
import { TrubaError } from "../../base/errors.ts";
import type { Json } from "../../base/json.ts";
import { type Patch, decodePatch, operationJson } from "../../patch/patch.ts";
import { upsertPatch } from "../../patch/upsert.ts";
import type { Rejection } from "../vocabulary.ts";
import type { ChangeRecorder } from "./change-recorder.ts";
import type { Fold } from "./fold.ts";
import type { HybridClock } from "./hybrid-clock.ts";
import { Batch, type Ledger } from "./ledger.ts";
import type { OrderEntry } from "./order-entry.ts";
import type { OrderMetadata } from "./order-metadata.ts";
import { decodePayload, payloadText, recordText, refuseMetadata } from "./payload.ts";
import { rejectionOf } from "./rejection.ts";
import type { IssueOptions } from "./replica-answers.ts";

/**
 * Longer payloads are decoded again to check that peers can read them. Shorter ones fit all limits.
 */
const verifyFromLength = 400;

export class Author {
  /** While set, only transactions from plain peers trigger records. */
  defersAnswers = false;
  readonly #clock: HybridClock;
  readonly #ledger: Ledger;
  readonly #fold: Fold;

  constructor(clock: HybridClock, ledger: Ledger, fold: Fold) {
    this.#clock = clock;
    this.#ledger = ledger;
    this.#fold = fold;
  }

  /** Throws BADPATCH, TOOLARGE. */
  decode(
    operations: readonly Json[],
    options: IssueOptions,
  ): { readonly patch: Patch; readonly operations: readonly Json[] } {
    refuseMetadata(operations);
    const patch = decodePatch(operations);
    if (options.lenient !== true) return { patch, operations };
    const upsert = upsertPatch(this.#fold.tree, patch);
    return { patch: upsert, operations: upsert.map(operationJson) };
  }

  /**
   * Returns the new entry, a rejection if nothing was created, or `undefined` for an empty patch.
   */
  issue(
    given: readonly Json[],
    options: IssueOptions,
    change: ChangeRecorder,
  ): OrderEntry | Rejection | undefined {
    const { self } = this.#ledger;
    if (self.held.size > 0)
      throw new TrubaError(
        "SOURCECONFLICT",
        `earlier transactions of source ${JSON.stringify(self.source)} are still arriving from peers; try again`,
      );
    const { patch, operations } = this.decode(given, options);
    if (patch.length === 0) return undefined;
    const metadata = this.#metadata({});
    const payload = payloadText(operations, metadata);
    if (payload.length >= verifyFromLength) {
      const { malformed } = decodePayload(payload);
      if (malformed !== undefined)
        throw new TrubaError("TOOLARGE", `the patch cannot be sent: ${malformed}`);
    }
    const entry = this.#ledger.make({ payload, patch, metadata, arrivedMs: NaN });
    const failure = this.#fold.insertStrictly(entry, change);
    if (failure !== undefined) return rejectionOf(failure);
    const batch = new Batch();
    this.#ledger.takeOwn(batch, entry, metadata);
    this.#ledger.conclude(batch);
    return entry;
  }

  /** Creates a record of this node, to be folded with the batch. */
  record(batch: Batch, parts: Omit<OrderMetadata, "stamp">, arrivedMs: number): void {
    const metadata = this.#metadata(parts);
    const payload = recordText(metadata);
    const entry = this.#ledger.make({ payload, patch: undefined, metadata, arrivedMs });
    this.#ledger.takeOwn(batch, entry, metadata);
    batch.fresh.push(entry);
    this.#ledger.conclude(batch);
  }

  /** Issues the records that a batch requires: adoptions, and answers to evictions. */
  answer(batch: Batch, arrivedMs: number): void {
    const { evictions, self } = this.#ledger;
    if (evictions.cutOf(self.source) !== undefined || self.held.size > 0) return;
    if (this.defersAnswers && batch.plain.size === 0) return;
    if (evictions.size > 0) {
      for (const source of evictions.unanswered(self.source)) {
        const frozen = { source, count: this.#ledger.countOf(source) };
        this.record(batch, { frozen }, arrivedMs);
      }
    }
    if (evictions.size === 0 && batch.plain.size === 0) return;
    const adopted = this.#ledger.toAdopt(batch, this.#fold.unadopted());
    if (adopted.length > 0) this.record(batch, { adopted }, arrivedMs);
  }

  #metadata(parts: Omit<OrderMetadata, "stamp">): OrderMetadata {
    const seen = this.#ledger.unreportedCounts();
    const stamp = this.#clock.next();
    return seen.length === 0 ? { stamp, ...parts } : { stamp, seen, ...parts };
  }
}
