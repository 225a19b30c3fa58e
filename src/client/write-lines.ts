/**
 * Keeps the writes to each target in a *line*, in the order of their calls (P11). An atomic group
 * may be in several lines. Invariants:
 *
 * 1. A write is sent only if it is first in its lines, or the writes directly before it are in
 *    flight. Its request id then names those, so the node cannot apply it first (machines/once).
 * 2. After a failure, only the first write of the line is sent, and only once all others have
 *    returned. So the line has one back-off. When that write gets a response, the others follow.
 *
 * The oldest write is first in all its lines, so the lines cannot deadlock.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { assert } from "../base/assert.ts";
import type { TrubaError } from "../base/errors.ts";
import { YoungMap } from "../base/young-map.ts";
import type { Target } from "./write-targets.ts";

/** Why a line is being retried. */
export interface LineFailure {
  readonly error: TrubaError;
  /** The deadline of the write that failed first, by the monotonic clock. */
  readonly endMs: number;
}

interface Line {
  readonly target: Target;
  first: Place | undefined;
  last: Place | undefined;
  sentCount: number;
  failure: LineFailure | undefined;
  /** The highest {@link LinedWrite.position} of a write that has succeeded. */
  succeededPosition: number;
}

/** A write in one of its lines. */
interface Place {
  readonly write: LinedWrite;
  readonly line: Line;
  earlier: Place | undefined;
  later: Place | undefined;
}

export class WriteLines {
  /** Only lines that have a write. */
  readonly #lines = new YoungMap<Target, Line>();
  #joinedCount = 0;

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  /** Whether a write waits for its turn in a line that has not failed. */
  get isAdvancing(): boolean {
    for (const line of this.#lines.values()) if (isAdvancing(line)) return true;
    return false;
  }

  /** Like {@link isAdvancing}, for one line. */
  isAdvancingAt(target: Target): boolean {
    const line = this.#lines.get(target);
    return line !== undefined && isAdvancing(line);
  }

  hasAny(targets: readonly Target[]): boolean {
    return targets.some((target) => this.#lines.has(target));
  }

  /** Adds a write to the end of its lines. It must {@link LinedWrite.leave} them. */
  join(targets: readonly Target[], followsMaxCount = 0): LinedWrite {
    return new LinedWrite(this.#lines, targets, ++this.#joinedCount, followsMaxCount);
  }
}

export class LinedWrite {
  /** Increases in the order of the calls. */
  readonly position: number;
  isSent = false;
  /** Whether its last attempt was sent while an earlier write was in flight. */
  hasFollowed = false;
  /** How many writes in flight it may follow directly. With 0, none may follow it either. */
  readonly #followsMaxCount: number;
  /** The number by which later writes name it in their request ids, or 0. */
  #number = 0;
  readonly #lines: YoungMap<Target, Line>;
  readonly #places: readonly Place[];
  #wake: (() => void) | undefined;

  constructor(
    lines: YoungMap<Target, Line>,
    targets: readonly Target[],
    position: number,
    followsMaxCount: number,
  ) {
    this.#lines = lines;
    this.position = position;
    this.#followsMaxCount = followsMaxCount;
    this.#places = targets.map((target) => {
      let line = lines.get(target);
      if (line === undefined) lines.set(target, (line = newLine(target)));
      assert(line.last?.write !== this, "a write names a target twice");
      const place: Place = { write: this, line, earlier: line.last, later: undefined };
      if (line.last === undefined) line.first = place;
      else line.last.later = place;
      return (line.last = place);
    });
  }

  /** Whether the invariants allow this write, which is not in flight, to be sent. */
  get maySend(): boolean {
    for (const { line, earlier } of this.#places) {
      if (earlier === undefined) {
        if (line.sentCount > 0) return false;
        continue;
      }
      const { write } = earlier;
      if (line.failure !== undefined || !write.isSent) return false;
      if (write.#followsMaxCount === 0 || this.#followsMaxCount === 0) return false;
    }
    const maxCount = this.#followsMaxCount;
    return this.#places.length <= maxCount || this.earlierNumbers().length <= maxCount;
  }

  /** Whether other writes to its targets may be in flight with it. */
  get isPipelined(): boolean {
    return this.#followsMaxCount > 0 && this.#places.length > 0;
  }

  /** Whether a later write has succeeded, so that sending this one again could reverse them. */
  get isOvertaken(): boolean {
    return this.#places.some(({ line }) => line.succeededPosition > this.position);
  }

  get failure(): LineFailure | undefined {
    return this.#places.find(({ line }) => line.failure !== undefined)?.line.failure;
  }

  /** The numbers of the writes directly before this one, as far as they have one. */
  earlierNumbers(): number[] {
    const numbers: number[] = [];
    for (const { earlier } of this.#places) {
      const number = earlier === undefined ? 0 : earlier.write.#number;
      if (number > 0 && !numbers.includes(number)) numbers.push(number);
    }
    return numbers;
  }

  /** Resolves when {@link maySend} has become true. Rejects with the signal's reason. */
  turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const stop = (): void => reject(signal?.reason as Error);
      onAbort(signal, stop);
      this.#wake = () => {
        offAbort(signal, stop);
        resolve();
      };
    });
  }

  /** An attempt begins. `number` is that of the library's request id, if it has one. */
  sent(number = 0): void {
    this.#number = number;
    this.isSent = true;
    this.hasFollowed = false;
    for (const { line, earlier } of this.#places) {
      line.sentCount++;
      this.hasFollowed ||= earlier !== undefined;
    }
    for (const { later } of this.#places) later?.write.maybeWake();
  }

  /** An attempt has failed in a way that may last, and so may fail the later writes too. */
  failed(error: TrubaError, endMs: number): void {
    const wasSent = this.isSent;
    this.isSent = false;
    for (const { line } of this.#places) {
      // OUTOFORDER is only a consequence of the earlier failure.
      if (line.failure === undefined || error.code !== "OUTOFORDER")
        line.failure = { error, endMs: line.failure?.endMs ?? endMs };
      if (wasSent) line.sentCount--;
    }
    for (const { line } of this.#places) line.first?.write.maybeWake();
  }

  /** The call has ended. */
  leave(hasSucceeded = false): void {
    this.#wake = undefined;
    for (const { line, earlier, later } of this.#places) {
      if (earlier === undefined) line.first = later;
      else earlier.later = later;
      if (later === undefined) line.last = earlier;
      else later.earlier = earlier;
      if (line.first === undefined) this.#lines.delete(line.target);
      if (hasSucceeded) line.succeededPosition = Math.max(line.succeededPosition, this.position);
      if (this.isSent && --line.sentCount === 0 && earlier === undefined) line.failure = undefined;
    }
    for (const { line, later } of this.#places) {
      line.first?.write.maybeWake();
      later?.write.maybeWake();
    }
  }

  /** Ends the wait for a {@link turn}, if the write may now be sent. */
  maybeWake(): void {
    const wake = this.#wake;
    if (wake === undefined || !this.maySend) return;
    this.#wake = undefined;
    wake();
  }
}

function newLine(target: Target): Line {
  return {
    target,
    first: undefined,
    last: undefined,
    sentCount: 0,
    failure: undefined,
    succeededPosition: 0,
  };
}

function isAdvancing({ failure, last }: Line): boolean {
  return failure === undefined && last?.write.isSent === false;
}
