/**
 * How close the replicas of a partition are to their limits: one row, absent while there is room.
 * Only a node knows its memory and disk, so the leader writes its decision to the log (P5).
 *
 *     operation and row   u8 sum of {@link pressureFlags}
 */
import type { Steps } from "../base/time/steps.ts";
import type { State } from "../state/state.ts";
import type { Machine } from "./machine.ts";
import { type Operation, type OperationReader, operationCodes } from "./operation.ts";
import { type Outcome, done } from "./outcome.ts";
import { type TableSlots, inAllPartitions } from "./row-slots.ts";
import { SingleRow } from "./single-row.ts";

const tableId = 50;

export const pressureFlags = {
  /** A failure keeps little more than the words that it shares with others. */
  shortensTexts: 1,
  /** Failures must be paid for by successes: see `failures/breakers.ts`. */
  limitsFailures: 2,
  /** New data gets MEMORYFULL or DISKFULL. */
  refusesData: 4,
  /** The reserve of memory is used up. */
  refusesResults: 8,
  /** Results get DISKFULL. */
  diskRefusesResults: 16,
} as const;

/** The flags of a partition that refuses new data. */
export const fullPressure =
  pressureFlags.shortensTexts | pressureFlags.limitsFailures | pressureFlags.refusesData;

export class PressureMachine implements Machine {
  readonly codes = [operationCodes.pressureSet];
  flags = 0;
  readonly #row: SingleRow;
  readonly #onChange: () => void;

  constructor(state: State, onChange: () => void) {
    this.#row = new SingleRow(state, tableId);
    this.#onChange = onChange;
  }

  has(flag: keyof typeof pressureFlags): boolean {
    return this.flags !== 0 && (this.flags & pressureFlags[flag]) !== 0;
  }

  /** Whether memory or disk refuses results. */
  get isFullForResults(): boolean {
    return this.has("refusesResults") || this.has("diskRefusesResults");
  }

  apply(operation: OperationReader): Outcome {
    this.flags = operation.u8();
    if (this.flags === 0) this.#row.remove();
    else this.#row.put(Buffer.of(this.flags));
    this.#onChange();
    return done;
  }

  rowSlots(): TableSlots[] {
    return [inAllPartitions(this.#row.table)];
  }

  *loaded(): Steps {
    this.flags = this.#row.get()?.readUInt8() ?? 0;
    yield;
  }
}

export function pressureOperation(flags: number): Operation {
  return { code: operationCodes.pressureSet, slot: 0, encode: (writer) => writer.u8(flags) };
}
