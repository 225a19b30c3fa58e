/**
 * A leader keeps the replicated pressure equal to what it knows of memory and disks. Flags are set
 * at once, but cleared only once a second, so that a node at a limit does not flood its log.
 */
import { growthRanks } from "../machines/growth.ts";
import { fullPressure, pressureFlags, pressureOperation } from "../machines/pressure.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { OutcomeSink } from "./answer.ts";
import type { LocalLimits, ProposalTarget } from "./proposal-target.ts";

export interface PressureParts {
  readonly stack: MachineStack;
  readonly partition: ProposalTarget & { readonly admission: LocalLimits };
  readonly memoryPressure: () => number;
}

export class PressureDuty implements OutcomeSink {
  readonly #parts: PressureParts;
  #isProposing = false;

  constructor(parts: PressureParts) {
    this.#parts = parts;
  }

  /** Called whenever the log is fully applied and proposing is allowed. */
  propose(): void {
    this.#set(this.#wanted | this.#parts.stack.pressure.flags);
  }

  tick(): void {
    if (this.#parts.partition.mayPropose) this.#set(this.#wanted);
  }

  settle(): void {
    this.#isProposing = false;
  }

  get #wanted(): number {
    const { partition, memoryPressure } = this.#parts;
    const { refusal } = partition.admission;
    if (refusal?.outcome.code !== "DISKFULL") return memoryPressure();
    const ofResults =
      refusal.admits === growthRanks.finishing ? 0 : pressureFlags.diskRefusesResults;
    return memoryPressure() | fullPressure | ofResults;
  }

  #set(flags: number): void {
    const { stack, partition } = this.#parts;
    if (flags === stack.pressure.flags || this.#isProposing) return;
    this.#isProposing = true;
    partition.open().write(pressureOperation(flags), undefined);
    partition.enqueue(this, 0);
  }
}
