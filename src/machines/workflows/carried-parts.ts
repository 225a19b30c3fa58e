/**
 * The input of a restart may be larger than a request or a log entry. The worker then sends the
 * next history's first record in parts, and the turn that restarts the run joins them. They last
 * for one delivery, so a lost worker leaves the old history as it was. Needs feature level 4.
 *
 *     key of a row     f64 number of the run, u32 index
 *     body of a row    the part
 */
import { asBuffer } from "../../base/bytes.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { slotOf } from "../../slots/slots.ts";
import type { State } from "../../state/state.ts";
import { bytes, rest, struct, u8 } from "../layout.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Outcome, errorOutcome } from "../outcome.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { PlacedRows } from "../sessions/placed-rows.ts";
import { type HeldId, heldIdMembers, parseSessionId } from "../sessions/session-id.ts";

const tableId = 67;

interface CarriedPart extends HeldId {
  readonly index: number;
  readonly data: Buffer;
}

export const carriedPartLayout = struct<CarriedPart>({
  ...heldIdMembers,
  index: u8,
  data: bytes(rest),
});

export class CarriedParts {
  readonly #rows: PlacedRows;

  constructor(state: State) {
    this.#rows = new PlacedRows(state, tableId);
  }

  slots(ofRun: SlotByNumber): TableSlots {
    return this.#rows.slots(ofRun);
  }

  /** The caller has checked the epoch. */
  add({ number, index, data }: CarriedPart): Outcome {
    if (index > 0 && this.#rows.get(number, index - 1) === undefined)
      return errorOutcome("BADVALUE", `index is ${index}, but part ${index - 1} is missing`);
    this.#rows.put(number, index, data);
    return { kind: "count", count: index + 1 };
  }

  joined(run: number): Buffer | undefined {
    const parts: Buffer[] = [];
    for (let part; (part = this.#rows.get(run, parts.length));) parts.push(part);
    return parts.length === 0 ? undefined : Buffer.concat(parts);
  }

  drop(run: number): void {
    for (let index = 0; this.#rows.maybeRemove(run, index);) index++;
  }
}

export function carryOperation(request: RequestOf<"workflow.carry">): Operation {
  const id = parseSessionId(request.session);
  const part = { ...id, epoch: request.epoch, index: request.index, data: asBuffer(request.data) };
  const encode = (writer: OperationWriter): void => carriedPartLayout.write(writer, part);
  return { code: operationCodes.workflowCarry, slot: slotOf(id.tag), encode };
}
