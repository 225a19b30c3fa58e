/**
 * Decides what fits a run's history (`protocol/history-limits.ts`). The limit is checked before a
 * call begins, when a refusal loses nothing. From then on the call's end and its undo have an
 * allowance in the reserve, and a larger result may use whatever is not promised to other calls.
 */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import {
  historyCapacity,
  type HistorySize,
  recordsLimit,
} from "../../../../protocol/history-limits.ts";
import { firstRecord, undoOfCall } from "../../../../protocol/workflow-history.ts";
import { type Call, hasUndo } from "../calls/call-tree.ts";
import { callText } from "../calls/asks.ts";
import type { HistoryUsage } from "./history-usage.ts";
import type { Replay } from "../replay/replay.ts";
import type { Turns } from "./turns.ts";

interface SpaceParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly usage: HistoryUsage;
  readonly maxBytes: number;
}

/** A call's first record without a value, and the allowances for its end and its undo. */
const beginningMaxBytes = 2_048;

export class HistorySpace {
  readonly #parts: SpaceParts;

  constructor(parts: SpaceParts) {
    this.#parts = parts;
  }

  /** Reserves the allowance for a call or its next attempt, or returns why it cannot begin. */
  admit(call: Call): TrubaError | undefined {
    const { turns } = this.#parts;
    const usage = this.#usage;
    const scope = call.scope.call?.key;
    const isInMap = usage.maps?.has(scope) === true;
    const refusal =
      this.#refusalOfMap(call) ??
      (isInMap ? undefined : this.#refusalByCount(call)) ??
      this.#refusalByBytes(call, isInMap);
    if (refusal !== undefined) return refusal;
    usage.reserve(call, scope);
    if (hasUndo(call)) usage.reserve(undoOfCall(call), scope);
    if (!this.needsRules3(0)) return undefined;
    const free = this.#free;
    const resultBytes = usage.maps?.sums.resultBytes ?? limits.valueMaxBytes;
    if (free.count > 0 && free.bytes >= resultBytes) return undefined;
    return fullError(
      `with ${callText(call)} the history of ${turns.records.length} records and ${turns.bytes} bytes could not hold the results and undos of its calls`,
      Infinity,
    );
  }

  /** The items that a map may have in progress, so that results like the recent ones all fit. */
  get itemsMaxCount(): number {
    const { maps } = this.#usage;
    if (maps === undefined || maps.sums.resultBytes <= limits.itemAllowanceBytes) return Infinity;
    const bytes = Math.max(maps.ceilingBytes, this.#limitBytes) - this.#parts.turns.bytes;
    return Math.max(1, Math.floor(bytes / maps.sums.resultBytes));
  }

  /** The calls that may begin in one write. They are admitted together, so no limit may lie among them. */
  get batchMaxCount(): number {
    const { replay, turns, maxBytes } = this.#parts;
    const free = this.#free;
    const count = Math.min(
      limits.callBatchMaxCount,
      Math.min(free.bytes, this.#limitBytes - turns.bytes) / beginningMaxBytes,
      free.count / 3,
      recordsLimit(maxBytes) - this.#usage.counted,
      replay.rules === 3 ? Infinity : limits.historyRecordsMaxCount - turns.records.length,
    );
    return Math.max(1, Math.floor(count));
  }

  /** Whether a record of a call that has begun fits. */
  holds(call: Call, recordBytes: number): boolean {
    const { turns } = this.#parts;
    const bytes = turns.bytes + recordBytes;
    const limitBytes = this.#limitBytes;
    const usage = this.#usage;
    const excess = recordBytes - usage.reservedFor(call.key);
    if (excess <= 0 || !this.needsRules3(recordBytes)) return true;
    const freeBytes = this.#free.bytes - excess;
    if (freeBytes < 0) return false;
    if (call.type !== "step" || turns.cancelRequest !== undefined) return true;
    if (bytes <= limitBytes + limits.valueMaxBytes) return true;
    // A step can be repeated with a smaller result, but only while the run has space to go on.
    if (usage.maps === undefined) return bytes <= limits.historyMaxBytes - limits.historyNotesBytes;
    return (
      2 * freeBytes >= usage.maps.sums.unstarted * limits.itemAllowanceBytes + limits.mapResumeBytes
    );
  }

  /** Whether a value that the code may not need is recorded. Such values never fill a history. */
  hasSpare(valueBytes: number): boolean {
    const bytes = this.#parts.turns.bytes + valueBytes;
    return valueBytes <= limits.unaskedResultBytes || 2 * bytes <= this.#limitBytes;
  }

  /** Whether an error is recorded in full. Last attempts go first, since the code receives them. */
  holdsError(call: Call, isLast: boolean, recordBytes: number): boolean {
    const { maps } = this.#usage;
    if (recordBytes <= limits.historyShortErrorBytes) return true;
    const share = limits.mapErrorsBytes / (isLast ? 1 : 2);
    if (maps?.has(call.scope.call?.key) && maps.sums.errorsBytes > share) return false;
    return (isLast || this.#parts.turns.bytes <= this.#limitBytes) && this.holds(call, recordBytes);
  }

  /** The error for a result that the history, or the run's pending signals, cannot hold. */
  resultRefusal(call: Call): TrubaError {
    const { maxBytes, turns } = this.#parts;
    const text = `the result of ${callText(call)} does not fit the history beside the other results; the limit (maxBytes) is ${maxBytes}`;
    // The results of children and tasks exist already, so no deploy makes them smaller.
    const mayResume =
      call.type === "step" &&
      (turns.bytes < limits.historyMaxBytes || this.#usage.maps !== undefined);
    const remedy = mayResume
      ? `deploy steps with smaller results and a maxBytes of ${limits.historyMaxBytes}, and retry the run`
      : "cancel the run, and in new runs store large results elsewhere and return their keys";
    return new TrubaError("SESSIONTOOLONG", `${text}, and its reserve is used up; ${remedy}`);
  }

  /** Whether one more record passes the limits of a history under rules 2. */
  needsRules3(recordBytes: number): boolean {
    const { turns, maxBytes } = this.#parts;
    return (
      turns.records.length >= limits.historyRecordsMaxCount || turns.bytes + recordBytes > maxBytes
    );
  }

  /** Whether with one more record half of the space is used, or another such map might not fit. */
  isLong(recordBytes: number): boolean {
    const { replay, turns } = this.#parts;
    const { maps, origin } = this.#usage;
    const bytes = turns.bytes + recordBytes;
    if (this.#isHalfFull(turns.records.length + 1 - (maps?.sums.count ?? 0), bytes)) return true;
    // A restart before the calls that a retry has kept would repeat them.
    if (maps === undefined || (origin.count > 0 && replay.order.kept.size > 0)) return false;
    return (
      2 * turns.records.length > limits.historyCapacityCount || !this.#fitsMap(maps.largest.items)
    );
  }

  /** Whether to warn at a record with `isLong`. No restart could shorten a single map. */
  get hasBecomeLong(): boolean {
    const { replay, turns } = this.#parts;
    const { maps, lastWarnable } = this.#usage;
    // After a large restart, the code may not have come to read `isLong` yet.
    if (must(turns.records[0]).length > this.#parts.maxBytes / 2) return false;
    if (maps === undefined) return !replay.values.isLong;
    return (
      this.#isHalfFull(turns.records.length - maps.sums.count, turns.bytes - maps.largest.bytes) &&
      !this.#isHalfFull(lastWarnable.count, lastWarnable.bytes)
    );
  }

  /**
   * A restart may fill the next history up to its limit: a call can still begin, and the reserve
   * holds its result. Throws TrubaError TOOLARGE.
   */
  checkRestart(input: string | undefined): void {
    const bytes = Buffer.byteLength(input ?? "");
    const frameBytes = firstRecord("").length;
    const maxBytes = Math.max(limits.runValueMaxBytes, this.#parts.maxBytes - frameBytes);
    if (bytes <= maxBytes) return;
    const raise = raiseText(bytes + frameBytes);
    throw new TrubaError(
      "TOOLARGE",
      `the input of restart is ${bytes} bytes of JSON; the limit is ${maxBytes}; deploy code that passes less${raise === undefined ? "" : ` or ${raise}`}, and retry the run`,
    );
  }

  get #usage(): HistoryUsage {
    const { replay, turns, usage } = this.#parts;
    usage.follow(replay.order.events, turns.records);
    return usage;
  }

  get #limitBytes(): number {
    const { maxBytes } = this.#parts;
    return this.#usage.maps?.limitBytes(maxBytes) ?? maxBytes;
  }

  /** The part of the capacity that is neither used nor promised. */
  get #free(): HistorySize {
    const { turns, maxBytes } = this.#parts;
    const { count, bytes } = historyCapacity(maxBytes, true);
    const { reserved } = this.#usage;
    return {
      count: count - limits.historyNotesCount - reserved.count - turns.records.length,
      bytes: bytes - limits.historyNotesBytes - reserved.bytes - turns.bytes,
    };
  }

  /**
   * The number of calls that are about to begin, or 1 if they are known to fit. So a fan-out that
   * is too wide is refused before any of its work.
   */
  #fanOutCount(maxCount: number): number {
    const {
      replay: { calls },
      usage,
    } = this.#parts;
    const progress = calls.count + usage.counted;
    if (calls.count === usage.fanOutCheckedAt || progress <= usage.fanOutCheckedUpTo) return 1;
    let count = 0;
    for (const call of calls.open.values()) if (isSureToBegin(call)) count++;
    const slack = maxCount - usage.counted - count;
    if (slack >= 0) {
      usage.fanOutCheckedAt = calls.count;
      usage.fanOutCheckedUpTo = progress + slack;
    }
    return Math.max(1, count);
  }

  #refusalByCount(call: Call): TrubaError | undefined {
    const maxCount = recordsLimit(this.#parts.maxBytes);
    const added = this.#fanOutCount(maxCount);
    const count = this.#usage.counted + added;
    if (count <= maxCount) return undefined;
    const others = added > 1 ? ` and ${added - 1} more calls` : "";
    return fullError(
      `with ${callText(call)}${others} the history would have ${count} records; the limit is ${maxCount}, and rises with maxBytes`,
      Math.ceil((count * limits.historyDefaultBytes) / limits.historyRecordsMaxCount),
    );
  }

  #refusalByBytes(call: Call, isInMap: boolean): TrubaError | undefined {
    const { turns, maxBytes } = this.#parts;
    const limitBytes = this.#limitBytes;
    if (turns.bytes <= limitBytes) return undefined;
    const { maps } = this.#usage;
    const size = `before ${callText(call)} the history has ${turns.bytes} bytes`;
    if (maps === undefined)
      return fullError(`${size}; the limit (maxBytes) is ${maxBytes}`, turns.bytes);
    const mayRise = turns.bytes < maps.limitBytes(limits.historyMaxBytes);
    const raise = mayRise ? `, or a higher maxBytes (at most ${limits.historyMaxBytes})` : "";
    const smaller = isInMap
      ? `items that record less than ${limits.itemAllowanceBytes} bytes each`
      : "calls that record less";
    return new TrubaError(
      "SESSIONTOOLONG",
      `${size}; the limit, from maxBytes and its items, is ${limitBytes}; deploy ${smaller}, such as the keys of results that are stored elsewhere${raise}, and retry the run`,
    );
  }

  #refusalOfMap(call: Call): TrubaError | undefined {
    if (call.type !== "scope" || call.map === undefined) return undefined;
    const { items } = call.map;
    const { maps } = this.#usage;
    const unstarted = maps?.sums.unstarted ?? 0;
    if (maps?.has(call.key) || this.#fitsMap(items + unstarted)) return undefined;
    const { records, bytes } = this.#parts.turns;
    const others = unstarted > 0 ? ` beside ${unstarted} of other maps` : "";
    return new TrubaError(
      "SESSIONTOOLONG",
      `${callText(call)} has ${items} items${others}, and each needs ${limits.itemAllowanceBytes} bytes and ${limits.itemAllowanceCount} records; the history has ${bytes} of at most ${limits.historyMaxBytes} bytes, and ${records.length} of ${limits.historyCapacityCount} records; deploy code that divides this map's items among child runs, and retry the run`,
    );
  }

  #fitsMap(items: number): boolean {
    return (
      this.#parts.turns.bytes + items * limits.itemAllowanceBytes <= limits.historyMaxBytes &&
      items * limits.itemAllowanceCount <= this.#free.count
    );
  }

  /** Counts from the size that a restart would leave. */
  #isHalfFull(count: number, bytes: number): boolean {
    const { maxBytes } = this.#parts;
    const { origin } = this.#usage;
    return 2 * count > recordsLimit(maxBytes) + origin.count || 2 * bytes > maxBytes + origin.bytes;
  }
}

function fullError(cause: string, neededBytes: number): TrubaError {
  const raise = raiseText(neededBytes);
  const remedy = raise === undefined ? "cancel the run" : `deploy ${raise}, and retry the run`;
  return new TrubaError(
    "SESSIONTOOLONG",
    `${cause}; ${remedy}. In new runs, use ctx.restart for long loops and ctx.map for many calls`,
  );
}

/** Tasks and groups may wait for the ones before them, so their scope may end before their turn. */
function isSureToBegin({ type, places, scope }: Call): boolean {
  if (places.length > 0 || scope.item !== undefined) return false;
  if (type === "task" || type === "atomic") return scope.call === undefined;
  return type === "step" || type === "child";
}

function raiseText(neededBytes: number): string | undefined {
  if (neededBytes >= limits.historyMaxBytes) return undefined;
  return `a maxBytes above ${neededBytes} (at most ${limits.historyMaxBytes})`;
}
