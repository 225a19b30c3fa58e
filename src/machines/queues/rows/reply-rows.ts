/**
 * The tasks that workflow runs wait for. A task keeps its number when it moves, so its row here
 * stays. Its first end turns the row into a message to the run; a revived task sends no other.
 *
 *     key     the call, which a run knows even if it never learned the task's number
 *     body    f64 number of the task, reply address, and from feature level 4 on
 *             [u8 1 if an earlier delivery may have acted, [f64 end of the stop, f64 grace ms]]
 */
import { isUtf8 } from "node:buffer";
import { must } from "../../../base/assert.ts";
import type { Steps } from "../../../base/time/steps.ts";
import { type TaskReply, idempotencyKeyOfPush } from "../../../protocol/workflow-history.ts";
import { LargeMap } from "../../../state/large-map.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import type { MessageMachine } from "../../messages.ts";
import { operationCodes } from "../../operation.ts";
import { type ReplyAddress, replyAddressAt, replyAddressEnd } from "../../reply-address.ts";
import type { SlotByNumber, TableSlots } from "../../row-slots.ts";
import { SortedRows } from "../../sorted-rows.ts";

const tableId = 40;
const stoppedTailBytes = 17;

/** How long a run waits for the holder of its task. Both are Infinity if there is no limit. */
interface TaskStop {
  readonly untilMs: number;
  readonly graceMs: number;
}

export class ReplyRows {
  /** Rows of (end of the stop, task number). */
  readonly stopDeadlines: SortedRows;
  readonly #table: Table;
  readonly #messages: MessageMachine;
  readonly #byTask: LargeMap<number, number>;

  constructor(state: State, messages: MessageMachine) {
    this.#byTask = new LargeMap(state.heap);
    this.stopDeadlines = new SortedRows(2, state.heap);
    this.#messages = messages;
    this.#table = state.addTable(tableId);
    this.#table.onMove = (row) => this.#byTask.set(this.#table.f64(row, 0), row);
    this.#table.onChange = (before, after) => {
      if (before !== 0) this.#index(before, "delete");
      if (after !== 0) this.#index(after, "add");
    };
  }

  *loaded(): Steps {
    yield* this.#table.eachInSteps((row) => this.#index(row, "add"));
  }

  slots(ofTask: SlotByNumber): TableSlots {
    return { table: this.#table, slotOf: (row) => ofTask(this.#table.f64(row, 0)) };
  }

  each(visit: (task: number, address: ReplyAddress) => void): void {
    this.#table.each((row) => visit(this.#table.f64(row, 0), this.#addressAt(row)));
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
    return idempotencyKeyOfPush(this.#addressAt(this.#rowOf(task)).call);
  }

  mayHaveActed(task: number): boolean {
    return this.#tailAt(this.#rowOf(task))?.[0] === 1;
  }

  /** A task that is being stopped has no later delivery, so it needs no such mark. */
  markActed(task: number): void {
    if (this.#tailAt(this.#rowOf(task)) === undefined) this.#setTail(task, Buffer.of(1));
  }

  /** Accepts any task. */
  stopOf(task: number): TaskStop | undefined {
    return this.has(task) ? this.#stopAt(this.#rowOf(task)) : undefined;
  }

  setStop(task: number, { untilMs, graceMs }: TaskStop): void {
    const tail = Buffer.alloc(stoppedTailBytes);
    tail.writeUInt8(this.mayHaveActed(task) ? 1 : 0);
    tail.writeDoubleLE(untilMs, 1);
    tail.writeDoubleLE(graceMs, 9);
    this.#setTail(task, tail);
  }

  add(task: number, { call, bytes }: Pick<ReplyAddress, "call" | "bytes">): void {
    const table = this.#table;
    const key = Buffer.from(call);
    const row = table.prepare(key, 0, key.length, 8 + bytes.length);
    const buffer = table.slab.buffer(row);
    bytes.copy(buffer, buffer.writeDoubleLE(task, table.bodyStart(row)));
    table.put(row);
  }

  end(task: number, reply: TaskReply, result?: Buffer): void {
    const row = this.#rowOf(task);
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

  #rowOf(task: number): number {
    return must(this.#byTask.get(task), "no run waits for the task");
  }

  /** The bytes after the address, if there are any. */
  #tailAt(row: number): Buffer | undefined {
    const buffer = this.#table.slab.buffer(row);
    const start = replyAddressEnd(buffer, this.#table.bodyStart(row) + 8);
    const end = this.#table.bodyEnd(row);
    return start === end ? undefined : buffer.subarray(start, end);
  }

  #setTail(task: number, tail: Buffer): void {
    const { call, bytes } = this.#addressAt(this.#rowOf(task));
    this.add(task, { call, bytes: Buffer.concat([bytes, tail]) });
  }

  #stopAt(row: number): TaskStop | undefined {
    const tail = this.#tailAt(row);
    if (tail?.length !== stoppedTailBytes) return undefined;
    return { untilMs: tail.readDoubleLE(1), graceMs: tail.readDoubleLE(9) };
  }

  #index(row: number, change: "add" | "delete"): void {
    const task = this.#table.f64(row, 0);
    if (change === "add") this.#byTask.set(task, row);
    else this.#byTask.delete(task);
    const stop = this.#stopAt(row);
    if (stop !== undefined) this.stopDeadlines[change](stop.untilMs, task);
  }
}

/** JSON needs six bytes for most control characters, so such a result counts as binary. */
function asText(bytes: Buffer): Pick<TaskReply, "result" | "encoding"> {
  const isText = isUtf8(bytes) && JSON.stringify(bytes.toString()).length <= 2 * bytes.length + 2;
  const encoding = isText ? "utf8" : "base64";
  return { result: bytes.toString(encoding), encoding };
}
