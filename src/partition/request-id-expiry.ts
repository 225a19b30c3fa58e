/**
 * Expires request ids after ten minutes of monotonic time. Unlike log time, monotonic time does not
 * jump when the machine sleeps or its clock is set. Every few seconds the leader notes the last
 * applied operation. When a note is old enough, the leader proposes to forget the ids up to that
 * operation. A new leader restarts the ten minutes.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Moment } from "../machines/machine.ts";
import { type OperationWriter, operationCodes } from "../machines/operation.ts";
import type { Outcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import { proposeSlices } from "./overdue-slices.ts";
import type { ProposalTarget } from "./proposal-target.ts";

const noteMaxMs = 5_000;

/** Covers the operations applied within {@link noteMaxMs} after monotonic time `sinceMs`. */
interface Note {
  readonly sinceMs: number;
  /** The number of the last of these operations. */
  number: number;
}

interface ForgettingParts {
  readonly clock: Clock;
  readonly moment: Moment;
  readonly stack: MachineStack;
  readonly partition: ProposalTarget;
}

export class RequestIdExpiry implements OutcomeSink {
  readonly #parts: ForgettingParts;
  #notes: Note[] = [];
  #timer: Timer | undefined;
  #proposing = false;
  #isBehind = false;

  constructor(parts: ForgettingParts) {
    this.#parts = parts;
  }

  /** Must be called after operations were applied. */
  applied(): void {
    const { clock, moment, stack } = this.#parts;
    if (stack.once.count === 0) return;
    const nowMs = clock.monotonicMs();
    const last = this.#notes.at(-1);
    if (last !== undefined && nowMs - last.sinceMs < noteMaxMs) last.number = moment.number;
    else this.#notes.push({ sinceMs: nowMs, number: moment.number });
    this.#maybePropose(nowMs);
  }

  /** Stops expiring ids. A pending outcome may still arrive, but triggers no further proposal. */
  end(): void {
    this.#timer?.cancel();
    this.#notes = [];
  }

  settle(_tag: number, outcome: Outcome): void {
    this.#proposing = false;
    if (outcome.kind !== "count") return;
    this.#isBehind = outcome.count >= limits.dueMaxRows;
    if (!this.#isBehind) this.#notes.shift();
    this.#maybePropose(this.#parts.clock.monotonicMs());
  }

  #maybePropose(nowMs: number): void {
    const { clock, partition } = this.#parts;
    const { once } = this.#parts.stack;
    if (once.count === 0) this.#notes = [];
    if (this.#proposing) return;
    let [first] = this.#notes;
    // A client's ids expire only after its last write, so its earlier notes would remove nothing.
    while (first !== undefined && expiryMsOf(first) <= nowMs && !once.hasUpTo(first.number)) {
      this.#notes.shift();
      [first] = this.#notes;
    }
    if (first === undefined) return;
    const leftMs = expiryMsOf(first) - nowMs;
    if (leftMs > 0 || !partition.mayPropose) {
      this.#timer ??= clock.after(Math.max(leftMs, noteMaxMs), () => {
        this.#timer = undefined;
        this.#maybePropose(clock.monotonicMs());
      });
      return;
    }
    this.#proposing = true;
    const encode = (writer: OperationWriter): void => writer.f64(first.number);
    const operation = { code: operationCodes.forget, encode };
    proposeSlices(this.#parts, { operation, isBehind: this.#isBehind, sink: this });
  }
}

function expiryMsOf({ sinceMs }: Note): number {
  return sinceMs + noteMaxMs + requestIdRetentionMs();
}

/**
 * How long a request id is kept. After that, even a UUIDv7 dated ahead of log time is rejected as
 * too old, although log time may run slow. So an expired id is never mistaken for a new one.
 */
export function requestIdRetentionMs(): number {
  return (limits.onceWindowMs + limits.requestAheadMaxMs) / (1 - limits.logTimeSlewRatio);
}
