/**
 * A partition's feature level: one row, absent at level 1. The row has a table of its own, so a
 * version without feature levels rejects the checkpoint, just as it rejects the logged operation.
 *
 *     operation and row   u8 level
 */
import { TrubaError } from "../../base/errors.ts";
import { firstLevel, maxLevel } from "../../base/feature-level.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { Machine } from "../machine.ts";
import { type Operation, type OperationReader, operationCodes } from "../operation.ts";
import { type Outcome, done } from "../outcome.ts";
import { type TableSlots, sharedSettings } from "../row-slots.ts";

const tableId = 31;
const key = Buffer.of(0);

export class LevelMachine implements Machine {
  readonly codes = [operationCodes.levelSet];
  readonly #table: Table;
  #current = firstLevel;

  constructor(state: State) {
    this.#table = state.addTable(tableId);
  }

  get current(): number {
    return this.#current;
  }

  /** Never lowers the level. Throws TrubaError DATAVERSION for an unsupported level. */
  apply(operation: OperationReader): Outcome {
    const level = supported(operation.u8());
    if (level <= this.#current) return done;
    const table = this.#table;
    const address = table.prepare(key, 0, key.length, 1);
    table.slab.buffer(address).writeUInt8(level, table.bodyStart(address));
    table.put(address);
    this.#current = level;
    return done;
  }

  rowSlots(): TableSlots[] {
    return [sharedSettings(this.#table)];
  }

  /** Throws TrubaError DATAVERSION if the checkpoint has an unsupported level. */
  loaded(): void {
    const table = this.#table;
    const address = table.find(key, 0, key.length);
    if (address === 0) return;
    this.#current = supported(table.slab.buffer(address).readUInt8(table.bodyStart(address)));
  }
}

export function levelOperation(level: number): Operation {
  return { code: operationCodes.levelSet, slot: 0, encode: (writer) => writer.u8(level) };
}

function supported(level: number): number {
  if (level <= maxLevel) return level;
  const text = `the data is at feature level ${level}, and this version supports levels up to ${maxLevel}; install a newer version`;
  throw new TrubaError("DATAVERSION", text);
}
