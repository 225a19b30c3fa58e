/** The checksum of an operation, to detect a request id reused for a different operation. */
import { must } from "../../base/assert.ts";
import { checksum, checksumNext } from "../../base/checksum.ts";
import { type OperationReader, operationCodes } from "../operation.ts";
import { ownerBytes } from "../owner.ts";

/**
 * The parts of an operation's body that identify its sender. The checksum excludes them, because a
 * retry may use a different connection or belong to a different trace.
 */
interface Sender {
  /** The length of the owner field at the start of the body. */
  readonly ownerBytes: number;
  /** Set if a traceparent (u8 length, text) follows: the code of the operation without it. */
  readonly untracedCode?: number;
}

const senders: ReadonlyMap<number, Sender> = new Map([
  [operationCodes.sessionNew, { ownerBytes }],
  [operationCodes.sessionOpen, { ownerBytes, untracedCode: operationCodes.sessionNew }],
  // After an upgrade, a retried signal also names the kind, which is skipped like a traceparent.
  [
    operationCodes.sessionSignalOfKind,
    { ownerBytes: 0, untracedCode: operationCodes.sessionSignal },
  ],
  [operationCodes.queuePushTraced, { ownerBytes: 0, untracedCode: operationCodes.queuePush }],
  [operationCodes.workflowStart, { ownerBytes: 0, untracedCode: operationCodes.workflowStart }],
  [operationCodes.queuePushForRun, { ownerBytes: 0, untracedCode: operationCodes.queuePushForRun }],
]);

/** Computes the checksum of an operation's code and body, excluding the sender's fields. */
export function operationChecksum({ buffer, code, bodyStart, end }: OperationReader): number {
  const sender = senders.get(code);
  let start = sender === undefined ? bodyStart : skipSender(sender, buffer, bodyStart);
  // A retry's search finds other tasks, because the first attempt has revived some.
  if (code === operationCodes.queueReviveFound || code === operationCodes.queueReviveFoundCounted)
    start += 10 + 8 * buffer.readUInt16LE(start + 8);
  const last = code === operationCodes.workflowCut ? endOfRequest(buffer, start) : end;
  const body =
    code === operationCodes.group
      ? atomicChecksum(buffer, start, end)
      : checksum(buffer.subarray(start, last));
  return (body ^ Math.imul(sender?.untracedCode ?? code, 0x9e3779b1)) >>> 0;
}

/** A repeat plans another cut, or none, because the first attempt has changed the run. */
function endOfRequest(buffer: Buffer, start: number): number {
  const idAt = start + 1 + must(buffer[start]);
  return idAt + 1 + must(buffer[idAt]) + 4;
}

function atomicChecksum(buffer: Buffer, start: number, end: number): number {
  let sum = checksum(buffer.subarray(start, start));
  let from = start;
  for (let at = start + 2; at < end; at += 4 + buffer.readUInt32LE(at)) {
    const sender = senders.get(must(buffer[at + 4]));
    if (sender === undefined) continue;
    sum = checksumNext(sum, buffer.subarray(from, at));
    const bodyStart = at + 6 + must(buffer[at + 5]);
    from = skipSender(sender, buffer, bodyStart);
    // The header as it would be without the traceparent.
    const header = Buffer.from(buffer.subarray(at, bodyStart));
    header.writeUInt32LE(buffer.readUInt32LE(at) - (from - bodyStart - sender.ownerBytes));
    if (sender.untracedCode !== undefined) header[4] = sender.untracedCode;
    sum = checksumNext(sum, header);
  }
  return checksumNext(sum, buffer.subarray(from, end));
}

function skipSender(sender: Sender, buffer: Buffer, bodyStart: number): number {
  const at = bodyStart + sender.ownerBytes;
  return sender.untracedCode === undefined ? at : at + 1 + must(buffer[at]);
}
