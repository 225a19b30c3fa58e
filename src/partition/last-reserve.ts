/** Ranks a write for admission. Once results are refused, begun work ranks lower than its code. */
import { type BegunWork, begunWorkOf } from "../machines/begun-work.ts";
import { type Growth, growthOfAtomic, growthOfOperation, growthRanks } from "../machines/growth.ts";
import {
  type Operation,
  type AtomicOperations,
  OperationWriter,
  writeAtomic,
} from "../machines/operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { LocalLimits } from "./proposal-target.ts";
import type { SharedReserve } from "./shared-reserve.ts";

interface Admitting {
  readonly id: number;
  readonly stack: MachineStack;
  readonly admission: LocalLimits;
}

export class LastReserve {
  readonly #partition: Admitting;
  readonly #shared: SharedReserve | undefined;

  constructor(partition: Admitting, shared: SharedReserve | undefined) {
    this.#shared = shared;
    this.#partition = partition;
  }

  growthOfOperation(operation: Operation): Growth {
    const growth = growthOfOperation(operation);
    if (!this.#isRefusedResult(growth)) return growth;
    const writer = new OperationWriter();
    writer.write(operation, undefined);
    return this.growthOfEncoded(writer.take(), growth);
  }

  growthOfAtomic(group: AtomicOperations): Growth {
    const growth = growthOfAtomic(group.operations());
    if (!this.#isRefusedResult(growth)) return growth;
    const writer = new OperationWriter();
    writeAtomic(writer, group, undefined);
    return this.growthOfEncoded(writer.take(), growth);
  }

  growthOfEncoded(bytes: Buffer, growth: Growth): Growth {
    if (!this.#isRefusedResult(growth)) return growth;
    // The end of a disk, which is only for deletions, refuses this rank too.
    return this.#admits(begunWorkOf(this.#partition.stack, bytes)) ? growthRanks.settings : growth;
  }

  #admits(work: BegunWork): boolean {
    const { id, stack, admission } = this.#partition;
    if (work === undefined) return false;
    if (work === "ends") return true;
    if (admission.refusal?.admitsBegun !== true)
      return (
        work === "small" && !(stack.pressure.has("refusesResults") && this.#shared?.isFullOfResults)
      );
    if (typeof work === "string") return true;
    return this.#shared?.maybeClaim({ partition: id, session: work.grows }) ?? true;
  }

  #isRefusedResult(growth: Growth): boolean {
    const { admission } = this.#partition;
    return growth === growthRanks.finishing && growth > (admission.refusal?.admits ?? growth);
  }
}
