/** The error of a `pushEach`, which says what has been stored. */
import { TrubaError } from "../../base/errors.ts";
import { recognizeCopies } from "../../base/realm.ts";
import type { Pushed } from "../../protocol/results/queue-results.ts";

/** A `pushEach` has failed. Its `code` is that of the cause, such as QUEUEFULL. */
export class PushEachError extends TrubaError {
  /** The results of the items that were stored. These are always the first ones. */
  readonly pushed: readonly Pushed[];
  /** How many items after those may have been stored, all or none. No later item was. */
  readonly unknownCount: number;
  /** The index of the refused item, if one item was the cause. */
  readonly index: number | undefined;

  constructor(
    cause: TrubaError,
    progress: {
      pushed?: readonly Pushed[];
      unknownCount?: number;
      index?: number;
      hasRequestId?: boolean;
    },
  ) {
    const { pushed = [], unknownCount = 0, index, hasRequestId = false } = progress;
    const { code, message, retryAfterMs } = cause;
    const subject = index === undefined ? "pushEach" : `item ${index} of pushEach`;
    // An earlier call with the same id may have come further than this one.
    const remedy =
      hasRequestId && cause.retryable ? "; to continue, repeat the call with its requestId" : "";
    super(code, `${subject}: ${message}; ${storedText(pushed.length, unknownCount)}${remedy}`, {
      cause,
      ...(retryAfterMs !== undefined && { retryAfterMs }),
      retryable: cause.retryable && (hasRequestId || pushed.length + unknownCount === 0),
    });
    this.pushed = pushed;
    this.unknownCount = unknownCount;
    this.index = index;
  }
}

recognizeCopies(PushEachError, "PushEachError");

/** Rethrows the error of an item's check, when nothing has been stored yet. */
export function failAt(index: number, error: unknown): never {
  throw error instanceof TrubaError ? new PushEachError(error, { index }) : error;
}

function storedText(count: number, unknownCount: number): string {
  const stored = count === 0 ? "" : `items 0 to ${count - 1} were stored, `;
  if (unknownCount > 0)
    return `${stored}items ${count} to ${count + unknownCount - 1} may have been stored, and no later one was`;
  return count === 0 ? "no item was stored" : `${stored}and no later one`;
}
