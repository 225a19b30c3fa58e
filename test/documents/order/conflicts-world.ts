/**
 * Builds sequences of transactions, folds them with the patch engine, and finds their conflicts.
 */
import { limits } from "../../../src/base/limits.ts";
import { findConflicts } from "../../../src/documents/order/conflicts.ts";
import { rejectionOf } from "../../../src/documents/order/rejection.ts";
import type {
  Conflict,
  PlacedTransaction,
  VectorClock,
} from "../../../src/documents/vocabulary.ts";
import type { Json } from "../../../src/base/json.ts";
import { decodePatch } from "../../../src/patch/patch.ts";
import { Tree } from "../../../src/patch/tree.ts";

export type Step = readonly [op: string, path: string, valueOrFrom?: Json];

/** The transaction `source:id`, whose author had seen `seen` (undefined for a plain peer). */
export function by(name: string, seen: VectorClock | undefined, ...steps: Step[]) {
  return placed(name, steps.map(operationOf), seen);
}

/** Applies the transactions in the given order, and returns their conflicts. */
export function conflicts(start: Json, given: readonly PlacedTransaction[]): readonly Conflict[] {
  const tree = new Tree(start);
  const transactions = given.map((transaction): PlacedTransaction => {
    const failure = tree.apply(decodePatch(transaction.operations), undefined, {
      upsert: false,
      maxWeight: limits.documentMaxBytes,
    });
    return {
      ...transaction,
      verdict: failure === undefined ? { kind: "ok" } : rejectionOf(failure),
    };
  });
  return findConflicts(transactions, tree.value);
}

function operationOf([op, path, more]: Step): Json {
  if (op === "remove") return { op, path };
  // For readability, a step lists the source path before the target path.
  if (op === "copy" || op === "move")
    return { op, from: path, path: typeof more === "string" ? more : "" };
  return { op, path, value: more ?? null };
}

export function placed(
  name: string,
  operations: readonly Json[],
  seen?: VectorClock,
): PlacedTransaction {
  const [source = "", id = ""] = name.split(":");
  return {
    source,
    id: Number(id),
    position: 1,
    stamp: { ms: 1, counter: 0 },
    operations,
    verdict: { kind: "ok" },
    final: true,
    kind: "patch",
    ...(seen === undefined ? {} : { seen }),
  };
}

export function brief(found: readonly Conflict[]): string[] {
  return found.map(({ kind, path, loser, winner }) => {
    const blamed = winner === undefined ? "" : ` by ${winner.source}:${winner.id}`;
    return `${kind} ${path} ${loser.source}:${loser.id}${blamed}`;
  });
}
