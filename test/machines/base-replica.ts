/** The state machines of one partition, without a log: applies batches and returns outcomes. */
import assert from "node:assert/strict";
import { runAtOnce } from "../../src/base/time/steps.ts";
import type { Moment } from "../../src/machines/machine.ts";
import {
  type Operation,
  OperationReader,
  OperationWriter,
  operationCodes,
} from "../../src/machines/operation.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { type Owner, writeOwner } from "../../src/machines/owner.ts";
import { MachineStack } from "../../src/machines/stack.ts";
import type { Slab } from "../../src/state/slab.ts";
import { State } from "../../src/state/state.ts";
import { CheckedSlab } from "../state/checked-slab.ts";
import { MemoryValues } from "./memory-values.ts";

export type Group = { readonly group: readonly Operation[] };

export class BaseReplica {
  readonly moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 0 };
  readonly slab: Slab;
  readonly state: State;
  readonly stack: MachineStack;
  readonly values = new MemoryValues();
  /** Collects the operations of the next batch. */
  readonly writer = new OperationWriter();
  /** Whether batches are applied as format 1, which version 0.3.0 wrote. */
  isReleased = false;
  readonly #reader = new OperationReader();

  /** For many rows, pass a plain `Slab`: it is much faster than the default. */
  constructor(indexSeed: number, slab: Slab = new CheckedSlab(), releasedMaxBytes = 1_048_576) {
    this.slab = slab;
    this.state = new State(indexSeed, slab);
    this.stack = new MachineStack(this.state, this.moment, {
      partitionsCount: 1,
      releasedMaxBytes,
      values: this.values,
    });
  }

  /** Applies the collected operations as one batch. */
  commit(timestamp = 0): Outcome[] {
    const bytes = this.writer.take();
    const outcomes: Outcome[] = [];
    this.moment.position++;
    this.moment.timestamp = Math.max(this.moment.timestamp, timestamp);
    if (this.stack.values.minBytes < Infinity)
      this.values.entries.set(this.moment.position, Buffer.from(bytes));
    this.stack.values.beginEntry(this.moment.position, bytes);
    for (let at = 0; at < bytes.length;) {
      at = this.#reader.open(bytes, at);
      outcomes.push(this.stack.apply(this.#reader, this.moment, this.isReleased));
    }
    this.stack.values.endEntry();
    // Overwrites the batch, as a node does when it reuses the memory.
    bytes.fill(0xdd);
    return outcomes;
  }

  /** Loads all rows of another replica, as a restart from its checkpoint does. */
  restore({ state, moment, values }: BaseReplica): this {
    this.values.entries = values.entries;
    for (let id = 1; id <= 255; id++) {
      const table = state.table(id);
      table?.each((address) => {
        const [key, body] = [table.keyStart(address), table.bodyStart(address)];
        const source = table.slab.buffer(address);
        this.state.load(id, source, key, body - key, body, table.bodyEnd(address) - body, false);
      });
    }
    Object.assign(this.moment, moment);
    runAtOnce(this.stack.loaded());
    assert.equal(this.state.digest, state.digest, "digest after a restart");
    return this;
  }
}

export function write(writer: OperationWriter, operation: Operation | Group, id?: string): void {
  const idBytes = id === undefined ? undefined : Buffer.from(id, "latin1");
  if ("group" in operation) {
    writer.beginAtomic(operation.group.length, idBytes);
    for (const each of operation.group) write(writer, each);
    writer.endAtomic();
  } else {
    writer.begin(operation.code, idBytes);
    operation.encode(writer);
    writer.end();
  }
}

/** The operation with which a leader handles passed deadlines. */
export const due: Operation = { code: operationCodes.due, slot: 0, encode: () => {} };

export function disconnected(owner: Owner): Operation {
  const encode = (writer: OperationWriter): void => writeOwner(writer, owner);
  return { code: operationCodes.disconnected, slot: 0, encode };
}

export function restarted(node: number, run: number): Operation {
  return {
    code: operationCodes.restarted,
    slot: 0,
    encode(writer) {
      writer.f64(node);
      writer.f64(run);
    },
  };
}
