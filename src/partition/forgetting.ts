/**
 * Request ids are kept for ten minutes of monotonic time, which, unlike log time, neither sleep nor
 * a clock jump shortens. Every few seconds the leader notes the last applied operation. When a note
 * is old enough, it has the ids up to there forgotten. A new leader starts the time anew.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Moment } from "../machines/machine.ts";
import type { Once } from "../machines/once/once.ts";
import { type OperationWriter, operationCodes } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { OutcomeSink } from "./answer.ts";
import type { Proposing } from "./proposing.ts";

const noteMaxMs = 5_000;

/** The operations applied within {@link noteMaxMs} of a moment of monotonic time. */
interface Note {
  readonly sinceMs: number;
  /** Number of the last operation. */
  number: number;
}

interface ForgettingParts {
  readonly clock: Clock;
  readonly moment: Moment;
  readonly once: Once;
  readonly partition: Proposing;
}

export class Forgetting implements OutcomeSink {
  readonly #parts: ForgettingParts;
  #notes: Note[] = [];
  #timer: Timer | undefined;
  #proposing = false;

  constructor(parts: ForgettingParts) {
    this.#parts = parts;
  }

  /** To be called when operations were applied. */
  applied(): void {
    const { clock, moment, once } = this.#parts;
    if (once.count === 0) return;
    const nowMs = clock.monotonicMs();
    const last = this.#notes.at(-1);
    if (last !== undefined && nowMs - last.sinceMs < noteMaxMs) last.number = moment.number;
    else this.#notes.push({ sinceMs: nowMs, number: moment.number });
    this.#maybePropose(nowMs);
  }

  /** An outcome may still come, and proposes nothing more. */
  end(): void {
    this.#timer?.cancel();
    this.#notes = [];
  }

  settle(_tag: number, outcome: Outcome): void {
    this.#proposing = false;
    if (outcome.kind !== "count") return;
    if (outcome.count < limits.dueMaxRows) this.#notes.shift();
    this.#maybePropose(this.#parts.clock.monotonicMs());
  }

  #maybePropose(nowMs: number): void {
    const { clock, once, partition } = this.#parts;
    if (once.count === 0) this.#notes = [];
    const [first] = this.#notes;
    if (first === undefined || this.#proposing) return;
    const leftMs = first.sinceMs + noteMaxMs + knownMs() - nowMs;
    if (leftMs > 0 || !partition.mayPropose) {
      this.#timer ??= clock.after(Math.max(leftMs, noteMaxMs), () => {
        this.#timer = undefined;
        this.#maybePropose(clock.monotonicMs());
      });
      return;
    }
    this.#proposing = true;
    const encode = (writer: OperationWriter): void => writer.f64(first.number);
    partition.open().write({ code: operationCodes.forget, encode }, undefined);
    partition.enqueue(this, 0);
  }
}

/**
 * How long an id is kept. By then even a version 7 id from ahead of log time is refused as too old,
 * although log time may run slow. So it never counts as new again.
 */
export function knownMs(): number {
  return (limits.onceWindowMs + limits.requestAheadMaxMs) / (1 - limits.logTimeSlewRatio);
}
