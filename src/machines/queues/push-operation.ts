/** Encodes a push of one or several tasks. `push.ts` documents the layout. */
import { TrubaError } from "../../base/errors.ts";
import { featureLevels } from "../../base/feature-level.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import { type RequestOf, checkBulkPush } from "../../protocol/verbs/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { writeInt64 } from "./rows/int64.ts";
import {
  pushAt,
  pushDedup,
  pushDelay,
  pushExpiry,
  pushGroup,
  pushKey,
  pushMany,
  pushPriority,
} from "./operations/push.ts";

export function pushOperation(
  request: Omit<RequestOf<"queue.push">, "payload">,
  payload: Buffer | Buffer[],
): Operation {
  const { queue, delayMs = 0, expiryMs = 0, dedup, group, traceparent } = request;
  const priority = canonicalInt64(request.priority ?? 0);
  const atMs = checkedAt(request);
  const { key, ifExists } = request;
  if (Array.isArray(payload)) checkBulkPush(request);
  if (ifExists !== undefined && key === undefined)
    throw new TrubaError("BADVALUE", `ifExists is "${ifExists}", which requires a key`);
  const encode = (writer: OperationWriter): void => {
    writeLabel(writer, traceparent);
    writer.shortAscii(queue);
    writer.u8(
      (priority === 0 ? 0 : pushPriority) |
        (delayMs === 0 ? 0 : pushDelay) |
        (expiryMs === 0 ? 0 : pushExpiry) |
        (dedup === undefined ? 0 : pushDedup) |
        (atMs === 0 ? 0 : pushAt) |
        (group === undefined ? 0 : pushGroup) |
        (key === undefined ? 0 : pushKey) |
        (Array.isArray(payload) ? pushMany : 0),
    );
    if (priority !== 0) writeInt64(writer, priority);
    if (delayMs !== 0) writer.f64(delayMs);
    if (expiryMs !== 0) writer.f64(expiryMs);
    if (atMs !== 0) writer.f64(atMs);
    writeLabel(writer, group);
    writeLabel(writer, dedup);
    if (key !== undefined) writer.u8(ifExists === "replace" ? 1 : 0);
    writeLabel(writer, key);
    if (Array.isArray(payload)) writePayloads(writer, payload);
    else writer.bytesOf(payload);
  };
  const { queuePush, queuePushTraced } = operationCodes;
  const code = traceparent === undefined ? queuePush : queuePushTraced;
  return {
    code,
    slot: slotOfAscii(queue),
    encode,
    level: key === undefined ? undefined : featureLevels.taskKeys,
  };
}

/** Returns the absolute due time of a push or move, or 0 if it has none. Throws BADVALUE. */
export function checkedAt({ atMs, delayMs }: { atMs?: number; delayMs?: number }): number {
  if (atMs === undefined || delayMs === undefined) return atMs ?? 0;
  throw new TrubaError("BADVALUE", "specify either a delay or an absolute time (at), not both");
}

export function writeLabel(writer: OperationWriter, label: string | undefined): void {
  if (label !== undefined) writer.shortText(label);
}

function writePayloads(writer: OperationWriter, payloads: readonly Buffer[]): void {
  writer.u16(payloads.length);
  writer.u32(payloads.reduce((most, { length }) => Math.max(most, length), 0));
  for (const payload of payloads) {
    writer.u32(payload.length);
    writer.bytesOf(payload, 0, payload.length);
  }
}
