/**
 * The tasks that workflow runs wait for. A task keeps its number when it moves, so its row here
 * stays. Its first end turns the row into a message to the run; a revived task sends no other.
 *
 *     key     the call, which a run knows even if it never learned the task's number
 *     body    f64 number of the task, reply address
 */
import { isUtf8 } from "node:buffer";
import { must } from "../../base/assert.ts";
import { type TaskReply, idempotencyKeyOfPush } from "../../protocol/workflow-history.ts";
import { CountedMap } from "../../state/heap-meter.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import type { MessageMachine } from "../messages.ts";
import { operationCodes } from "../operation.ts";
import { type ReplyAddress, replyAddressAt } from "../reply-address.ts";
import type { SlotByNumber, TableSlots } from "../row-slots.ts";

const tableId = 40;

export class ReplyRows {
  readonly #table: Table;
  readonly #messages: MessageMachine;
  readonly #byTask: Map<number, number>;

  constructor(state: State, messages: MessageMachine) {
    this.#byTask = new CountedMap(state.heap);
    this.#messages = messages;
    this.#table = state.addTable(tableId);
    this.#table.onMove = (row) => this.#index(row);
    this.#table.onChange = (before, after) => {
      if (before !== 0) this.#byTask.delete(this.#table.f64(before, 0));
      if (after !== 0) this.#index(after);
    };
  }

  loaded(): void {
    this.#table.each((row) => this.#index(row));
  }

  slots(ofTask: SlotByNumber): TableSlots {
    return { table: this.#table, slotOf: (row) => ofTask(this.#table.f64(row, 0)) };
  }

  has(task: number): boolean {
    return this.#byTask.size > 0 && this.#byTask.has(task);
  }

  /** The number of the call's task, or 0 if it has ended. */
  taskOf({ call }: ReplyAddress): number {
    const key = Buffer.from(call);
    const row = this.#table.find(key, 0, key.length);
    return row === 0 ? 0 : this.#table.f64(row, 0);
  }

  idempotencyKeyOf(task: number): string {
    return idempotencyKeyOfPush(this.#addressAt(must(this.#byTask.get(task))).call);
  }

  add(task: number, { call, bytes }: ReplyAddress): void {
    const table = this.#table;
    const key = Buffer.from(call);
    const row = table.prepare(key, 0, key.length, 8 + bytes.length);
    const buffer = table.slab.buffer(row);
    bytes.copy(buffer, buffer.writeDoubleLE(task, table.bodyStart(row)));
    table.put(row);
  }

  end(task: number, reply: TaskReply, result?: Buffer): void {
    const row = must(this.#byTask.get(task));
    this.send(this.#addressAt(row), { task, ...reply, ...(result && asText(result)) });
    this.#table.removeAt(row);
  }

  send({ call, slot, queueSlot, bytes }: ReplyAddress, reply: TaskReply): void {
    const body = Buffer.concat([bytes, Buffer.from(JSON.stringify(reply))]);
    this.#messages.send({
      code: operationCodes.workflowReply,
      name: call,
      from: queueSlot,
      to: slot,
      body,
    });
  }

  #addressAt(row: number): ReplyAddress {
    return replyAddressAt(this.#table.slab.buffer(row), this.#table.bodyStart(row) + 8);
  }

  #index(row: number): void {
    this.#byTask.set(this.#table.f64(row, 0), row);
  }
}

/** JSON needs six bytes for most control characters, so such a result counts as binary. */
function asText(bytes: Buffer): Pick<TaskReply, "result" | "encoding"> {
  const isText = isUtf8(bytes) && JSON.stringify(bytes.toString()).length <= 2 * bytes.length + 2;
  const encoding = isText ? "utf8" : "base64";
  return { result: bytes.toString(encoding), encoding };
}
