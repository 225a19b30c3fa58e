/**
 * The input of a restart may be larger than a request or a log entry. The worker then sends the
 * next history's first record in parts, and the turn that restarts the run joins them. They last
 * for one delivery, so a lost worker leaves the old history as it was. Needs feature level 4.
 *
 *     operation        text tag, f64 number, f64 epoch, u8 index, the part
 *     key of a row     f64 number of the run, u32 index
 *     body of a row    the part
 */
import { asBuffer } from "../../base/bytes.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { slotOf } from "../../slots/slots.ts";
import type { State } from "../../state/state.ts";
import {
  type Operation,
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../operation.ts";
import { type Outcome, errorOutcome } from "../outcome.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";
import { PlacedRows } from "../sessions/placed-rows.ts";
import { type SessionId, parseSessionId } from "../sessions/session-id.ts";

const tableId = 67;

interface CarriedPart extends SessionId {
  readonly epoch: number;
  readonly index: number;
  readonly data: Buffer;
}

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
  const { number, tag } = parseSessionId(request.session);
  const encode = (writer: OperationWriter): void => {
    writer.short(tag);
    writer.f64(number);
    writer.f64(request.epoch);
    writer.u8(request.index);
    writer.bytesOf(asBuffer(request.data));
  };
  return { code: operationCodes.workflowCarry, slot: slotOf(tag), encode };
}

export function readCarriedPart(operation: OperationReader): CarriedPart {
  return {
    tag: operation.bytes(operation.u8()),
    number: operation.f64(),
    epoch: operation.f64(),
    index: operation.u8(),
    data: operation.bytes(operation.end - operation.at),
  };
}
