/**
 * The call of a workflow run that waits for a task. Operations and rows hold it in one layout:
 *
 *     f64 number of the run, u32 its restarts, u16 its slot, u16 slot of the queue, u8 bytes, call
 */
import { slotOfAscii } from "../slots/slots.ts";
import type { PushedTask } from "../protocol/workflow-history.ts";
import type { OperationReader } from "./operation.ts";

const callAt = 17;

interface ReplyingRun {
  readonly number: number;
  readonly restarts: number;
  readonly slot: number;
}

export interface ReplyAddress extends ReplyingRun {
  readonly queueSlot: number;
  readonly call: string;
  /** The whole address. It shares the buffer that it was read from. */
  readonly bytes: Buffer;
}

export function replyAddressOf(run: ReplyingRun, { queue, call }: PushedTask): ReplyAddress {
  const bytes = Buffer.concat([Buffer.alloc(callAt), Buffer.from(call)]);
  bytes.writeDoubleLE(run.number);
  bytes.writeUInt32LE(run.restarts, 8);
  bytes.writeUInt16LE(run.slot, 12);
  bytes.writeUInt16LE(slotOfAscii(queue), 14);
  bytes.writeUInt8(bytes.length - callAt, callAt - 1);
  return replyAddressAt(bytes, 0);
}

export function replyAddressAt(buffer: Buffer, at: number): ReplyAddress {
  const bytes = buffer.subarray(at, replyAddressEnd(buffer, at));
  return {
    number: bytes.readDoubleLE(),
    restarts: bytes.readUInt32LE(8),
    slot: bytes.readUInt16LE(12),
    queueSlot: bytes.readUInt16LE(14),
    call: bytes.toString("utf8", callAt),
    bytes,
  };
}

export function replyAddressEnd(buffer: Buffer, at: number): number {
  return at + callAt + buffer.readUInt8(at + callAt - 1);
}

export function readReplyAddress(operation: OperationReader): ReplyAddress {
  const address = replyAddressAt(operation.buffer, operation.at);
  operation.skip(address.bytes.length);
  return address;
}
