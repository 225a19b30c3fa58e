/**
 * The size from which a partition's new values become references: one row, absent while all values
 * are in their rows. It is replicated, because references are part of the digest.
 *
 *     operation and row   u32 bytes
 */
import { must } from "../base/assert.ts";
import type { State } from "../state/state.ts";
import type { Table } from "../state/table.ts";
import type { ReferringTable } from "../values/reference.ts";
import type { RowValues } from "../values/row-values.ts";
import type { Machine } from "./machine.ts";
import { type Operation, type OperationReader, operationCodes } from "./operation.ts";
import { type Outcome, done } from "./outcome.ts";
import { doneTaskReferences } from "./queues/done-tasks.ts";
import { eventReferences } from "./queues/event-rows.ts";
import { taskReferences } from "./queues/task-row.ts";
import { recordReferences } from "./records/records.ts";
import { type TableSlots, sharedSettings } from "./row-slots.ts";
import { signalReferences } from "./sessions/session-notes.ts";
import { sessionReferences } from "./sessions/session-records.ts";

const tableId = 43;
const key = Buffer.of(0);

/** A reference in any other table would not keep its file. */
export const referringTables: readonly ReferringTable[] = [
  recordReferences,
  taskReferences,
  doneTaskReferences,
  eventReferences,
  sessionReferences,
  signalReferences,
];

export class ThresholdMachine implements Machine {
  readonly codes = [operationCodes.thresholdSet];
  readonly #state: State;
  readonly #table: Table;
  readonly #values: RowValues;

  constructor(state: State, values: RowValues) {
    this.#state = state;
    this.#table = state.addMovableTable(tableId);
    this.#values = values;
  }

  /** Throws like {@link loaded}. */
  apply(operation: OperationReader): Outcome {
    const table = this.#table;
    const address = table.prepare(key, 0, key.length, 4);
    table.slab.buffer(address).writeUInt32LE(operation.u32(), table.bodyStart(address));
    table.put(address);
    this.loaded();
    return done;
  }

  rowSlots(): TableSlots[] {
    return [sharedSettings(this.#table)];
  }

  /** Throws TrubaError NOTSUPPORTED without a source of values, or DATADAMAGED if it lacks one. */
  loaded(): void {
    const table = this.#table;
    const address = table.find(key, 0, key.length);
    if (address === 0) return;
    if (this.#values.minBytes === Infinity)
      for (const each of referringTables)
        this.#values.track(must(this.#state.table(each.id)), each);
    this.#values.minBytes = table.slab.buffer(address).readUInt32LE(table.bodyStart(address));
  }
}

export function thresholdOperation(minBytes: number): Operation {
  return { code: operationCodes.thresholdSet, slot: 0, encode: (writer) => writer.u32(minBytes) };
}
