/**
 * Encodes the part of a `turn` operation that follows the session's id and epoch.
 *
 *     u8 next state (see `turnEnds`), u8 1 to replace the records, f64 after ms,
 *     f64 signals seen (Infinity = not set), u16 bytes, reason, u16 records, each u32 bytes, record,
 *     [stack, from feature level 3]
 */
import { must } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import { truncateReason } from "../../protocol/reason.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { turnEnds } from "../../protocol/verbs/session-verbs.ts";
import { checkedStack } from "../../protocol/stack.ts";
import type { OperationReader, OperationWriter } from "../operation.ts";
import type { Turn } from "./session-lifecycle.ts";

/** The values of `next` with which each option is allowed. */
const optionEnds: Readonly<Record<"afterMs" | "reason", readonly Turn["next"][]>> = {
  afterMs: ["sleep", "retry", "release"],
  reason: ["retry", "dead"],
};

/** Throws TrubaError BADVALUE if fields contradict each other. */
export function checkedTurn(request: RequestOf<"session.turn">): Turn {
  const { records = [], next = "hold", afterMs = 0, reason = "", seen = Infinity } = request;
  for (const name of ["afterMs", "reason"] as const) {
    if (request[name] === undefined || optionEnds[name].includes(next)) continue;
    const text = `${name} requires next to be one of ${optionEnds[name].join(", ")}; got ${next}`;
    throw new TrubaError("BADVALUE", text);
  }
  const replaces = request.replace === true;
  checkedCount("the number of records", records.length, +replaces, limits.sessionRecordsMaxCount);
  const checked = { records: records.map(asBuffer), reason: truncateReason(reason) };
  return { ...checked, replaces, next, afterMs, seen, stack: checkedStack(request) };
}

export function writeTurn(writer: OperationWriter, turn: Turn): void {
  const reason = Buffer.from(turn.reason);
  writer.u8(turnEnds.indexOf(turn.next));
  writer.u8(turn.replaces ? 1 : 0);
  writer.f64(turn.afterMs);
  writer.f64(turn.seen);
  writer.u16(reason.length);
  writer.bytesOf(reason);
  writer.u16(turn.records.length);
  for (const record of turn.records) {
    writer.u32(record.length);
    writer.bytesOf(record);
  }
  if (turn.stack) writer.bytesOf(Buffer.from(turn.stack));
}

/** The records share the operation's buffer. */
export function readTurn(operation: OperationReader): Turn {
  return {
    next: must(turnEnds[operation.u8()]),
    replaces: operation.u8() === 1,
    afterMs: operation.f64(),
    seen: operation.f64(),
    reason: operation.bytes(operation.u16()).toString(),
    records: Array.from({ length: operation.u16() }, () => operation.bytes(operation.u32())),
    stack: operation.buffer.toString("utf8", operation.at, operation.end),
  };
}
