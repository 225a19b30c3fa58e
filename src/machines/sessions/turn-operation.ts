/** The part of a `turn` operation that follows the session's id and epoch. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import { truncateReason } from "../../protocol/reason.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { turnEnds } from "../../protocol/verbs/session-verbs.ts";
import { checkedStack } from "../../protocol/stack.ts";
import { bool, bytes, f64, list, oneOf, rest, struct, text, u16, u32 } from "../layout.ts";
import { type Turn, afterBackoff } from "./session-lifecycle.ts";

/** The records that are read share the operation's buffer. */
export const turnLayout = struct<Required<Turn>>({
  next: oneOf(turnEnds),
  replaces: bool,
  afterMs: f64,
  // Infinity if it is not set.
  seen: f64,
  reason: text(u16),
  records: list(u16, bytes(u32)),
  // Empty below feature level 3.
  stack: text(rest),
});

/** The values of `next` with which each option is allowed. */
const optionEnds: Readonly<Record<"afterMs" | "reason", readonly Turn["next"][]>> = {
  afterMs: ["sleep", "retry", "release"],
  reason: ["retry", "dead"],
};

/** Throws TrubaError BADVALUE if fields contradict each other. */
export function checkedTurn(request: RequestOf<"session.turn">): Required<Turn> {
  const { records = [], next = "hold", reason = "", seen = Infinity } = request;
  const afterMs =
    next === "retry" && request.afterMs === undefined ? afterBackoff : request.afterMs || 0;
  for (const name of ["afterMs", "reason"] as const) {
    if (request[name] === undefined || optionEnds[name].includes(next)) continue;
    const message = `${name} requires next to be one of ${optionEnds[name].join(", ")}; got ${next}`;
    throw new TrubaError("BADVALUE", message);
  }
  const replaces = request.replace === true;
  checkedCount("the number of records", records.length, +replaces, limits.sessionRecordsMaxCount);
  const checked = { records: records.map(asBuffer), reason: truncateReason(reason) };
  return { ...checked, replaces, next, afterMs, seen, stack: checkedStack(request) };
}
