/** Encodes a push of one or several tasks. `push.ts` documents the layout. */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import { type PushFields, checkPush, hasDedupRule, isLongKey } from "../../protocol/push-rules.ts";
import { taskGroup } from "../../protocol/verbs/queue-fields.ts";
import { type RequestOf, checkBulkPush } from "../../protocol/verbs/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { dedupExtend, dedupReplace, dedupRuleMark } from "./operations/dedup-rules.ts";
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
import { writeLabel } from "./rows/short-text.ts";
import { encodeProfile } from "./rows/task-profile.ts";

export function pushOperation(
  request: Omit<RequestOf<"queue.push">, "payload">,
  payload: Buffer | Buffer[],
  groups?: readonly string[],
): Operation {
  const { queue, delayMs = 0, expiryMs = 0, dedup, traceparent } = request;
  const group = groups === undefined ? request.group : "";
  const priority = canonicalInt64(request.priority ?? 0);
  const { key, ifExists, atMs = 0 } = request;
  if (Array.isArray(payload)) checkBulkPush(request);
  checkPush(request);
  const profile = encodeProfile(request);
  const hasRule = hasDedupRule(request);
  const encode = (writer: OperationWriter): void => {
    writeLabel(writer, traceparent);
    if (profile !== undefined) {
      writer.u8(0);
      writeLabel(writer, profile);
    }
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
    if (hasRule) writeDedupRule(writer, request);
    if (dedup !== undefined) writeDedup(writer, dedup);
    if (key !== undefined) writer.u8(ifExists === "replace" ? 1 : 0);
    writeLabel(writer, key);
    if (Array.isArray(payload)) writePayloads(writer, payload, groups);
    else writer.bytesOf(payload);
  };
  const { queuePush, queuePushTraced } = operationCodes;
  const code = traceparent === undefined ? queuePush : queuePushTraced;
  const count = Array.isArray(payload) ? payload.length : 1;
  return {
    code,
    slot: slotOfAscii(queue),
    encode,
    dueTasks: delayMs === 0 && atMs === 0 ? { queue, count } : undefined,
  };
}

export function pushBatchOperation(
  request: Omit<RequestOf<"queue.push">, "payload"> & { readonly groups?: string },
  payloads: Buffer[],
): Operation {
  // The check of a request ignores unknown fields, and these two would change the layout.
  const { dedup: _, traceparent: __, ...fields } = request;
  const groups = groupsOf(request, payloads.length);
  return { ...pushOperation(fields, payloads, groups), code: operationCodes.queuePushBatch };
}

/** Throws TrubaError BADVALUE unless `groups` is absent, or names a group for each payload. */
function groupsOf(
  { group, groups }: { readonly group?: string; readonly groups?: string },
  count: number,
): string[] | undefined {
  if (groups === undefined) return undefined;
  if (group !== undefined) throw new TrubaError("BADVALUE", "give group or groups, not both");
  const names = groups.split("\n", count + 1);
  if (names.length !== count)
    throw new TrubaError("BADVALUE", `groups must have one line for each of the ${count} payloads`);
  for (const name of names) must(taskGroup.facts.format)("a line of groups", name);
  return names;
}

function writeDedupRule(writer: OperationWriter, push: PushFields): void {
  writer.u8(dedupRuleMark);
  writer.u8((push.dedupExtend ? dedupExtend : 0) | (push.dedupReplace ? dedupReplace : 0));
  writer.f64(push.dedupForMs ?? Infinity);
}

/** The id becomes a row's key, which is short. No text equals a digest, since UTF-8 has no 0xff. */
function writeDedup(writer: OperationWriter, id: string): void {
  if (!isLongKey(id)) return writer.shortText(id);
  writer.short(Buffer.concat([Buffer.of(0xff), createHash("sha256").update(id).digest()]));
}

function writePayloads(
  writer: OperationWriter,
  payloads: readonly Buffer[],
  groups: readonly string[] | undefined,
): void {
  writer.u16(payloads.length);
  writer.u32(payloads.reduce((most, { length }) => Math.max(most, length), 0));
  let index = 0;
  for (const payload of payloads) {
    writeLabel(writer, groups?.[index++]);
    writer.u32(payload.length);
    writer.bytesOf(payload, 0, payload.length);
  }
}
