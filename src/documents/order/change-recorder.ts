/** Records the effect of one call as a patch for watchers, unless the patch grows too long. */
import { limits } from "../../base/limits.ts";
import type { Json } from "../../base/json.ts";
import { type ParsedOperation, type Patch, operationJson } from "../../patch/patch.ts";
import type { Tree } from "../../patch/tree.ts";
import type { Undo } from "../../patch/undo.ts";
import { upsertPatch } from "../../patch/upsert.ts";
import type { Verdict, VerdictOf } from "../vocabulary.ts";
import type { OrderEntry } from "./order-entry.ts";
import { sameVerdict } from "./rejection.ts";

export interface FoldChange {
  /** The number of transactions undone and reapplied because another was inserted before them. */
  readonly undone: number;
  /** Whether all new transactions were appended at the end. */
  readonly appendedOnly: boolean;
  /**
   * A JSON Patch from the old document to the new, or `undefined` if it has too many operations.
   */
  readonly operations: readonly Json[] | undefined;
  /** Verdicts that are new, have changed, or have become final. */
  readonly verdicts: readonly VerdictOf[];
}

/** A change with no effect. */
export const noChange: FoldChange = {
  undone: 0,
  appendedOnly: true,
  operations: [],
  verdicts: [],
};

export class ChangeRecorder {
  /** The number of transactions that were undone in order to be reapplied. */
  undone = 0;
  #appendedOnly = true;
  #operations: ParsedOperation[] | undefined = [];
  readonly #verdicts: VerdictOf[] = [];
  readonly #moved = new Set<OrderEntry>();

  /** Stops recording if this many operations exceed the limit. */
  expect(operations: number): void {
    if (operations > limits.documentChangeMaxOperations) this.#operations = undefined;
  }

  /** Records that a new transaction was inserted before an existing one. */
  insert(): void {
    this.#appendedOnly = false;
  }

  /**
   * Returns a patch's strict form; call before applying it. `undefined` once recording has stopped.
   */
  shown(patch: Patch, tree: Tree, lenient: boolean): Patch | undefined {
    if (this.#operations === undefined) return undefined;
    return lenient && patch.some(({ op }) => op === "replace") ? upsertPatch(tree, patch) : patch;
  }

  did(patch: Patch): void {
    this.#write(patch);
  }

  /** Records an undo. Call before performing it. */
  undid(undo: Undo): void {
    if (this.#operations !== undefined) this.#write(undo.inverse());
  }

  /** Records that a new transaction has been placed. */
  fresh(entry: OrderEntry): void {
    this.#verdicts.push(verdictOf(entry, false));
  }

  /** Records that a placed transaction is about to move. */
  moved(entry: OrderEntry): void {
    this.#moved.add(entry);
  }

  /** Records that a new or moved transaction has been placed. */
  arrived(entry: OrderEntry, before: Verdict): void {
    if (this.#moved.has(entry)) this.redid(entry, before);
    else this.fresh(entry);
  }

  redid(entry: OrderEntry, before: Verdict): void {
    if (!sameVerdict(before, entry.verdict)) this.#verdicts.push(verdictOf(entry, false));
  }

  change(): FoldChange {
    return {
      undone: this.undone,
      appendedOnly: this.#appendedOnly,
      operations: this.#operations?.map(operationJson),
      verdicts: this.#verdicts,
    };
  }

  #write(patch: Patch): void {
    const operations = this.#operations;
    if (operations === undefined) return;
    for (const operation of patch) {
      // A `test` operation changes nothing, so watchers do not need it.
      if (operation.op !== "test") operations.push(operation);
    }
    this.expect(operations.length);
  }
}

export function verdictOf(entry: OrderEntry, final: boolean): VerdictOf {
  return { source: entry.source, id: entry.id, verdict: entry.verdict, final };
}
