/**
 * The roster of a cluster: one row in the first partition, replaced as a whole. The machine
 * compares versions only; cluster/roster.ts knows the meaning of the text.
 *
 *     operation and row   f64 version, the roster as JSON
 */
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { Machine } from "../machine.ts";
import { type Operation, type OperationReader, operationCodes } from "../operation.ts";
import type { Outcome } from "../outcome.ts";
import type { TableSlots } from "../row-slots.ts";

const tableId = 30;
const key = Buffer.of(0);
const versionBytes = 8;

export class RosterMachine implements Machine {
  readonly codes = [operationCodes.rosterSet];
  readonly #state: State;
  readonly #table: Table;

  constructor(state: State) {
    this.#state = state;
    this.#table = state.addTable(tableId);
  }

  /** The roster's version, which is 0 until a second node has joined. */
  get version(): number {
    return this.#row?.readDoubleLE(0) ?? 0;
  }

  get text(): string {
    return this.#row?.toString("utf8", versionBytes) ?? "";
  }

  /** Accepts only the next version. The outcome's count is 1 if it was accepted, otherwise 0. */
  apply(operation: OperationReader): Outcome {
    if (operation.f64() !== this.version + 1) return { kind: "count", count: 0 };
    const { buffer, bodyStart, end } = operation;
    const address = this.#table.prepare(key, 0, key.length, end - bodyStart);
    buffer.copy(this.#state.slab.buffer(address), this.#table.bodyStart(address), bodyStart, end);
    this.#table.put(address);
    return { kind: "count", count: 1 };
  }

  loaded(): void {}

  rowSlots(): TableSlots[] {
    return [{ table: this.#table, slotOf: () => 0 }];
  }

  clear(): void {
    this.#table.remove(key, 0, key.length);
  }

  get #row(): Buffer | undefined {
    const table = this.#table;
    const address = table.find(key, 0, key.length);
    if (address === 0) return undefined;
    const bytes = this.#state.slab.buffer(address);
    return bytes.subarray(table.bodyStart(address), table.bodyEnd(address));
  }
}

export function rosterOperation(roster: { readonly version: number }): Operation {
  const text = Buffer.from(JSON.stringify(roster));
  return {
    code: operationCodes.rosterSet,
    slot: 0,
    encode(writer) {
      writer.f64(roster.version);
      writer.bytesOf(text, 0, text.length);
    },
  };
}
