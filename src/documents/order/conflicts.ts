/**
 * Finds conflicts between concurrent transactions on demand, in one pass over the order. They are
 * not stored, and convergence does not need them.
 *
 *     rejected   a transaction failed; the winner last wrote the failing path, seen or not
 *     shadowed   a later, concurrent transaction wrote another value at or above the path
 *     drift      an earlier, concurrent transaction shifted the array, so an index refers to
 *                a different element than its author saw
 *
 * Plain peers send no vector clocks, so they count as concurrent with all others. Their overwrites
 * may have been intended.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { copyOf } from "../../patch/container.ts";
import type { Json } from "../../base/json.ts";
import { type ParsedOperation, type Patch, decodePatch } from "../../patch/patch.ts";
import { parsePointer, pointerText } from "../../patch/pointer.ts";
import { isLighter, weightOf } from "../../patch/weight.ts";
import { countIn } from "../vector-clock.ts";
import type { Conflict, PlacedTransaction, Rejection } from "../vocabulary.ts";
import { type LostWrite, type Write, WriteMap, sameOrNothing, valueAt } from "./write-map.ts";

/** Larger values are omitted from a conflict report. */
const shownMaxWeight = 1_024;

/** The maximum number of JSON Pointer tokens examined. Earlier transactions are skipped. */
const tokensMaxCount = 50_000;

/** A similar limit on the total size of the values examined. */
const valuesMaxBytes = 33_554_432;

/** Rejection reasons that an earlier write can cause. Any other is a fault of the patch itself. */
const blamed: ReadonlySet<string> = new Set([
  "missing",
  "not-container",
  "bad-index",
  "out-of-range",
  "test-failed",
]);

/**
 * The last 1,000 conflicts among consecutive transactions, in order. `value` is the document after
 * the last transaction. Only the last 1,000 transactions are examined, fewer if they are large.
 */
export function findConflicts(transactions: readonly PlacedTransaction[], value: Json): Conflict[] {
  const search = new Search(value);
  for (const { transaction, patch } of latestWithinLimits(transactions))
    search.take(transaction, patch);
  return search.found.slice(-limits.documentHistoryMaxCount);
}

class Search {
  readonly found: Conflict[] = [];
  readonly #value: Json;
  readonly #map: WriteMap;
  /** The number of transactions processed so far. */
  #taken = 0;

  constructor(value: Json) {
    this.#value = value;
    this.#map = new WriteMap(value);
  }

  take(transaction: PlacedTransaction, patch: Patch): void {
    this.#taken++;
    const { verdict } = transaction;
    if (verdict.kind === "rejected") {
      this.#blame(transaction, verdict, patch);
      return;
    }
    for (const operation of patch) this.#do(transaction, operation);
  }

  #do(transaction: PlacedTransaction, { op, path, from, value }: ParsedOperation): void {
    const write = { transaction, at: this.#taken, path };
    switch (op) {
      case "add":
        this.#put(path, { ...write, value }, value);
        return;
      case "replace":
        this.#drift(write, path, false, value);
        this.#reportShadowed(
          this.#map.overwrite(path, { ...write, value }),
          { ...write, value },
          path,
        );
        return;
      case "remove":
        this.#drift(write, path, false);
        this.#reportShadowed(
          this.#takeOut(path, { ...write, value: undefined }),
          { ...write, value: undefined },
          path,
        );
        return;
      case "move": {
        const source = from ?? [];
        if (pointerText(source) === pointerText(path)) return;
        this.#drift(write, source, false);
        // The value is moved, not lost. Its writer is not tracked further.
        this.#takeOut(source, { ...write, path: source, value: undefined });
        this.#put(path, write);
        return;
      }
      case "copy":
        this.#drift(write, from ?? [], false);
        this.#put(path, write);
        return;
      case "test":
        return;
      default:
        op satisfies never;
    }
  }

  /** Inserts into an array or overwrites a value, like the `add` operation. */
  #put(path: readonly string[], write: Write, value?: Json): void {
    const inserts = this.#map.isElement(path);
    this.#drift(write, path, inserts, value);
    if (inserts) this.#map.insert(path, write);
    else this.#reportShadowed(this.#map.overwrite(path, write), write, path);
  }

  #takeOut(path: readonly string[], write: Write): readonly LostWrite[] {
    return this.#map.isElement(path)
      ? this.#map.takeOut(path, write)
      : this.#map.overwrite(path, write);
  }

  /** Reports conflicts for the earlier writes that `write` has overwritten. */
  #reportShadowed(lost: readonly LostWrite[], write: Write, path: readonly string[]): void {
    for (const { write: earlier, rest } of lost) {
      if (!areConcurrent(earlier.transaction, write.transaction)) continue;
      if (
        "value" in write &&
        "value" in earlier &&
        sameOrNothing(valueAt(write.value, rest), earlier.value)
      )
        continue;
      const over = rest.length === 0 ? "" : `, along with all of ${quoted(path)}`;
      this.found.push({
        kind: "shadowed",
        path: pointerText(earlier.path),
        loser: nameOf(earlier.transaction),
        winner: nameOf(write.transaction),
        ...short("lost", earlier.value),
        ...short("kept", valueAt(this.#value, [...path, ...rest])),
        text: `${idOf(write.transaction)} ${isRemoval(write) ? "removed" : "overwrote"} ${quoted(earlier.path)} of ${idOf(earlier.transaction)}${over}; ${visibilityText(write.transaction)}`,
      });
    }
  }

  #drift(write: Write, path: readonly string[], inserts: boolean, value?: Json): void {
    const { transaction } = write;
    const mover = this.#map.moverOf(path, inserts, (earlier) =>
      areConcurrent(earlier.transaction, transaction),
    );
    if (mover === undefined) return;
    const earlier = mover.write.transaction;
    this.found.push({
      kind: "drift",
      path: pointerText(path),
      loser: nameOf(transaction),
      winner: nameOf(earlier),
      ...short("lost", value),
      ...short("kept", valueAt(this.#value, path)),
      text: `elements of ${quoted(path.slice(0, mover.depth))} had been moved by ${idOf(earlier)} when ${idOf(transaction)} referred to index ${path[mover.depth]}; ${visibilityText(transaction)}`,
    });
  }

  #blame(transaction: PlacedTransaction, verdict: Rejection, patch: Patch): void {
    const path = tokensOf(verdict.path);
    const write =
      path !== undefined && blamed.has(verdict.reason) ? this.#map.lastAt(path) : undefined;
    const loser = nameOf(transaction);
    const lost = short("lost", patch[verdict.operation]?.value);
    const kept = path === undefined ? {} : short("kept", valueAt(this.#value, path));
    const common = { kind: "rejected", path: verdict.path, loser, ...lost, ...kept } as const;
    if (write === undefined) {
      this.found.push({ ...common, text: verdict.text });
      return;
    }
    const earlier = write.transaction;
    const known = areConcurrent(earlier, transaction)
      ? visibilityText(transaction)
      : "its author had seen that change";
    this.found.push({
      ...common,
      winner: nameOf(earlier),
      text: `${verdict.text}; ${idOf(earlier)} ${isRemoval(write) ? "removed" : "wrote"} ${quoted(write.path)} earlier; ${known}`,
    });
  }
}

/** Whether the authors differ and neither had seen the other's transaction. */
function areConcurrent(a: PlacedTransaction, b: PlacedTransaction): boolean {
  return a.source !== b.source && !hasSeen(a, b) && !hasSeen(b, a);
}

function hasSeen({ seen }: PlacedTransaction, { source, id }: PlacedTransaction): boolean {
  return countIn(seen ?? null, source) >= id;
}

/** Returns the latest transactions that can be examined within the limits above. */
function latestWithinLimits(
  transactions: readonly PlacedTransaction[],
): { readonly transaction: PlacedTransaction; readonly patch: Patch }[] {
  const taken: { readonly transaction: PlacedTransaction; readonly patch: Patch }[] = [];
  let tokens = 0;
  let bytes = 0;
  for (const transaction of transactions.slice(-limits.documentHistoryMaxCount).toReversed()) {
    if (transaction.kind === "record") continue;
    const patch = patchOf(transaction);
    for (const { path, from, value } of patch) {
      tokens += 1 + path.length + (from?.length ?? 0);
      if (value !== undefined) bytes += weightOf(value);
    }
    if (tokens > tokensMaxCount || bytes > valuesMaxBytes) break;
    taken.push({ transaction, patch });
  }
  return taken.toReversed();
}

/** Returns an empty patch for a malformed transaction. */
function patchOf({ operations }: PlacedTransaction): Patch {
  try {
    return decodePatch(operations);
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    return [];
  }
}

function tokensOf(pointer: string): readonly string[] | undefined {
  try {
    return parsePointer(pointer);
  } catch {
    return undefined;
  }
}

function nameOf({ source, id }: PlacedTransaction): Conflict["loser"] {
  return { source, id };
}

function idOf({ source, id }: PlacedTransaction): string {
  return `${source}:${id}`;
}

function isRemoval(write: Write): boolean {
  return "value" in write && write.value === undefined;
}

function visibilityText({ seen }: PlacedTransaction): string {
  return seen === undefined
    ? "it is not known which changes its author had seen"
    : "its author had not seen that change";
}

function quoted(path: readonly string[]): string {
  const text = pointerText(path);
  return JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text);
}

function short(name: "lost" | "kept", value: Json | undefined): { lost?: Json; kept?: Json } {
  return value === undefined || !isLighter(value, shownMaxWeight) ? {} : { [name]: copyOf(value) };
}
