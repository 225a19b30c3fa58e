/** Ranks a write for admission. Once results are refused, begun work ranks lower than its code. */
import { supports } from "../base/feature-level.ts";
import { begunWorkOf } from "../machines/begun-work.ts";
import { type Growth, growthOfGroup, growthOfOperation, growthRanks } from "../machines/growth.ts";
import {
  type Operation,
  type OperationGroup,
  OperationWriter,
  writeGroup,
} from "../machines/operation.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { WriteRefusal } from "./proposal-target.ts";

interface Admitting {
  readonly stack: MachineStack;
  readonly refusal: WriteRefusal | undefined;
}

export class LastReserve {
  readonly #partition: Admitting;

  constructor(partition: Admitting) {
    this.#partition = partition;
  }

  growthOfOperation(operation: Operation): Growth {
    const growth = growthOfOperation(operation);
    if (!this.#isRefusedResult(growth)) return growth;
    const writer = new OperationWriter();
    writer.write(operation, undefined);
    return this.growthOfEncoded(writer.take(), growth);
  }

  growthOfGroup(group: OperationGroup): Growth {
    const growth = growthOfGroup(group.operations());
    if (!this.#isRefusedResult(growth)) return growth;
    const writer = new OperationWriter();
    writeGroup(writer, group, undefined);
    return this.growthOfEncoded(writer.take(), growth);
  }

  growthOfEncoded(bytes: Buffer, growth: Growth): Growth {
    if (!this.#isRefusedResult(growth)) return growth;
    const { stack, refusal } = this.#partition;
    const work = begunWorkOf(stack, bytes);
    const isAdmitted = work === "ends" || (work === "advances" && refusal?.admitsBegun === true);
    // The end of a disk, which is only for deletions, refuses this rank too.
    return isAdmitted ? growthRanks.settings : growth;
  }

  /** Below feature level 4 nothing paces the deliveries, so no write may be an exception. */
  #isRefusedResult(growth: Growth): boolean {
    const { stack, refusal } = this.#partition;
    if (growth !== growthRanks.finishing || growth <= (refusal?.admits ?? growth)) return false;
    return supports(stack.level.current, "pressure");
  }
}
