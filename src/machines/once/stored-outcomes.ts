/**
 * Stored responses to requests whose ids do not come from Truba's library. Their number is limited
 * before operations enter the log (partition/request-id-budget.ts), never here. Every logged
 * operation is applied and remembered.
 *
 *     key     16 bytes of a hash of the id and its target (once.ts). Below feature level 6: the
 *             compact form of the id (request-id.ts), up to 16 bytes
 *     body    u32 checksum of the operation, u48 number of the operation, answer
 */
import type { Steps } from "../../base/time/steps.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { eachByRank } from "../../state/ranked-rows.ts";
import { AddressQueue } from "./address-queue.ts";
import { memoryOf } from "./row-memory.ts";

const tableId = 10;
const headerBytes = 10;

/** The first `keyBytes` bytes of `key`. */
export interface StoredKey {
  readonly key: Buffer;
  readonly keyBytes: number;
}

/** The stored result of an operation. */
export interface StoredOutcome {
  /** The operation's checksum, which detects reuse of the id for a different operation. */
  readonly checksum: number;
  readonly number: number;
  /** The outcome, encoded by answer-codec.ts. */
  readonly answer: Buffer;
}

export class StoredOutcomes {
  readonly table: Table;
  /** Rows in the order of their operations. */
  readonly #order: AddressQueue;

  constructor(state: State) {
    this.#order = new AddressQueue(state.heap);
    this.table = state.addTable(tableId);
  }

  get bytes(): number {
    return memoryOf(this.table);
  }

  *loaded(): Steps {
    yield* eachByRank(this.table, {
      rankOf: (address) => this.#number(address),
      visit: (address) => this.#order.push(address),
    });
  }

  find({ key, keyBytes }: StoredKey): number {
    return this.table.find(key, 0, keyBytes);
  }

  /** Reads the stored response at an address returned by {@link find}. */
  at(address: number): StoredOutcome {
    const buffer = this.table.slab.buffer(address);
    const start = this.table.bodyStart(address);
    return {
      checksum: buffer.readUInt32LE(start),
      number: this.#number(address),
      // Copied, because the next operation may reuse the row's memory.
      answer: Buffer.from(buffer.subarray(start + headerBytes, this.table.bodyEnd(address))),
    };
  }

  keep(id: StoredKey, { checksum, number, answer }: StoredOutcome): void {
    const { table } = this;
    const address = table.prepare(id.key, 0, id.keyBytes, headerBytes + answer.length);
    const buffer = table.slab.buffer(address);
    const at = table.bodyStart(address);
    buffer.writeUInt32LE(checksum, at);
    buffer.writeUIntLE(number, at + 4, 6);
    for (let i = 0; i < answer.length; i++) buffer[at + headerBytes + i] = answer[i] as number;
    table.put(address);
    this.#order.push(address);
  }

  hasUpTo(upTo: number): boolean {
    return this.#order.length > 0 && this.#number(this.#order.first) <= upTo;
  }

  /** Removes up to `maxRows` responses of operations up to `upTo`, and returns their number. */
  forget(upTo: number, maxRows: number): number {
    let rows = 0;
    for (; rows < maxRows && this.hasUpTo(upTo); rows++) {
      this.table.removeAt(this.#order.first);
      this.#order.shift();
    }
    return rows;
  }

  #number(address: number): number {
    const at = this.table.bodyStart(address);
    return this.table.slab.buffer(address).readUIntLE(at + 4, 6);
  }
}
