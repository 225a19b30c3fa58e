/**
 * A document's uncommitted changes and their waiters. No response or event exposes state that a
 * crash could roll back (P1).
 *
 *     gathered   changes and waiters since the last batch
 *     sealed     batches being written to disk, in order; each commit notifies watchers
 *                and resolves waiters
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { Json } from "../base/json.ts";
import type { FoldChange } from "./order/change-recorder.ts";
import type { Replica } from "./order/replica.ts";
import type { DocumentEvent, DocumentView, Stamp, VectorClock, VerdictOf } from "./vocabulary.ts";

/** A document as of one batch. `text` and `hash` are computed only on request. */
export interface Version {
  readonly vclock: VectorClock;
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
  readonly text: string | undefined;
  readonly hash: string | undefined;
}

export type Need = "facts" | "hash" | "text";

export interface VersionWaiter {
  readonly need: Need;
  readonly done: (version: Version) => void;
  readonly failed: (error: Error) => void;
}

/** The combined changes of one or more consecutive merges. */
export class GatheredChange {
  /** `undefined` if the change has too many operations to send as a patch. */
  operations: Json[] | undefined = [];
  verdicts: VerdictOf[] = [];
  any = false;

  add(change: FoldChange): void {
    const { operations, verdicts } = change;
    if (operations === undefined) {
      this.operations = undefined;
      this.any = true;
    } else if (operations.length > 0) {
      this.any = true;
      if (this.operations !== undefined) {
        for (const operation of operations) this.operations.push(operation);
        if (this.operations.length > limits.documentChangeMaxOperations)
          this.operations = undefined;
      }
    }
    if (verdicts.length > 0) this.any = true;
    for (const verdict of verdicts) this.verdicts.push(verdict);
  }

  /** Returns only the latest verdict for each transaction. */
  newestVerdicts(): readonly VerdictOf[] {
    if (this.verdicts.length < 2) return this.verdicts;
    const newest = new Map<string, VerdictOf>();
    for (const verdict of this.verdicts) {
      const key = `${verdict.id} ${verdict.source}`;
      newest.delete(key);
      newest.set(key, verdict);
    }
    return [...newest.values()];
  }
}

export interface Sealed {
  /** The last journal entry that contains a record of the document. */
  readonly index: number;
  readonly change: GatheredChange;
  readonly version: Version;
  readonly waiters: readonly VersionWaiter[];
  /** All of this node's transactions up to this stamp are in this batch or an earlier one. */
  readonly promise: Stamp | undefined;
  /** The frontier that this batch persists. */
  readonly frontier: Stamp | undefined;
}

export class DocumentProgress {
  #change = new GatheredChange();
  #waiters: VersionWaiter[] = [];
  #sealed: Sealed[] = [];

  get change(): GatheredChange {
    return this.#change;
  }

  /**
   * Whether there are no buffered changes or waiters, and no sealed batch is waiting for the disk.
   */
  get idle(): boolean {
    return this.#sealed.length === 0 && this.#waiters.length === 0 && !this.#change.any;
  }

  /** The number of sealed batches that are not yet durable. */
  get waiting(): number {
    return this.#sealed.length;
  }

  ask(waiter: VersionWaiter): void {
    this.#waiters.push(waiter);
  }

  /** The most detailed version that any waiter needs, or `undefined` if there are no waiters. */
  get need(): Need | undefined {
    let need: Need | undefined;
    for (const waiter of this.#waiters) {
      if (waiter.need === "text") return "text";
      if (waiter.need === "hash" || need === undefined) need = waiter.need;
    }
    return need;
  }

  /** Moves the gathered changes and waiters into a batch. */
  seal(batch: Omit<Sealed, "change" | "waiters">): void {
    this.#sealed.push({ ...batch, change: this.#change, waiters: this.#waiters });
    this.#change = new GatheredChange();
    this.#waiters = [];
  }

  /** Removes and returns the next sealed batch, if it is durable. */
  takeDurable(durable: number): Sealed | undefined {
    if (this.#sealed.length === 0 || must(this.#sealed[0]).index > durable) return undefined;
    return this.#sealed.shift();
  }

  fail(error: Error): void {
    const sealed = this.#sealed;
    this.#sealed = [];
    for (const { waiters } of sealed) for (const waiter of waiters) waiter.failed(error);
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.failed(error);
  }
}

export function versionOf(replica: Replica, need: Need | undefined): Version {
  const { vclock, transactions, final, rejected } = replica;
  const text = need === "text" ? replica.text() : undefined;
  const hash = need === "text" || need === "hash" ? replica.hash() : undefined;
  return { vclock, transactions, final, rejected, text, hash };
}

/** Converts a version, which must include its text, to the public view. */
export function viewOf(name: string, version: Version): DocumentView {
  const { vclock, transactions, final, rejected } = version;
  const text = must(version.text);
  return { name, text, hash: must(version.hash), vclock, transactions, final, rejected };
}

/** The event for a batch. `final` may have grown since the version was taken. */
export function eventOf(
  name: string,
  change: GatheredChange,
  version: Version,
  final: number,
): DocumentEvent {
  if (change.operations === undefined && version.text !== undefined)
    return { kind: "snapshot", ...viewOf(name, version) };
  const { vclock, transactions, rejected } = version;
  return {
    kind: "change",
    operations: change.operations ?? [],
    vclock,
    transactions,
    final: Math.min(final, transactions),
    rejected,
    verdicts: change.newestVerdicts(),
  };
}
