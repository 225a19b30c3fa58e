/**
 * Limits what the failed attempts in a turn add to a partition that is nearly full. The error of a
 * last attempt is always recorded whole: the code has received it, and the step must not run again.
 */
import { limits } from "../../base/limits.ts";
import { truncated } from "../../protocol/reason.ts";
import type { CallEvent } from "../../protocol/workflow-history.ts";
import type { Moment } from "../machine.ts";
import { hasError } from "../sessions/event-summary.ts";
import type { SessionTables } from "../sessions/session-read.ts";
import type { RunTurn } from "./workflow-bodies.ts";

type Attempt = Extract<CallEvent, { event: "attempt" }>;

/** Reports the turn to the workflow's breaker, and returns what is to be stored of it. */
export function limitedTurn(
  { context: { pressure }, breakers }: SessionTables,
  kind: number,
  turn: RunTurn,
  { timestamp }: Moment,
): RunTurn {
  if (!pressure.has("shortensTexts")) return turn;
  const { next } = turn;
  const attempts = turn.records.map(attemptOf);
  const records = turn.records.map((record, at) => shortened(attempts[at]) ?? record);
  if (next === "failed") {
    if (!passesFailureOn(turn))
      breakers.failed(kind, timestamp, { cost: 2, isRepeated: false, isFinal: true });
  } else if (attempts.some((attempt) => attempt !== undefined)) {
    // Only the last records of a delivery can be left out, as if its worker had been lost.
    const keptCount = next === "waiting" ? attempts.lastIndexOf(undefined) + 1 : records.length;
    const isRepeated = keptCount === records.length;
    const delayMs = breakers.failed(kind, timestamp, { cost: 1, isRepeated, isFinal: false });
    if (delayMs !== undefined) {
      const untilMs = Math.max(turn.untilMs, timestamp + delayMs);
      return { ...turn, records: records.slice(0, keptCount), untilMs };
    }
  } else if (next !== "hold" && next !== "release" && next !== "blocked" && !turn.attempts)
    breakers.succeeded(kind);
  return { ...turn, records };
}

/** The failure of a child or task was counted there, and may be from an outage that is over. */
export function passesFailureOn({ next, used }: RunTurn): boolean {
  return next === "failed" && used.length > 0;
}

/** The event, if it is an attempt that will be repeated, and has consumed no reply. */
function attemptOf(record: Buffer): Attempt | undefined {
  if (!hasError(record)) return undefined;
  try {
    const event = JSON.parse(record.toString()) as CallEvent;
    if (event.event !== "attempt" || event.type === "task" || event.type === "child")
      return undefined;
    // Encoding a deeply nested value again would overflow the call stack.
    const { error, ...fields } = event;
    const values = [...Object.values(fields), ...Object.values(error)] as unknown[];
    const isFlat = values.every((value) => typeof value !== "object");
    return isFlat && typeof error.message === "string" ? event : undefined;
  } catch {
    // Any client may write a turn, so a record may contain arbitrary data.
    return undefined;
  }
}

/** Keeps the start of the message, without the ids in which it differs from those of other runs. */
function shortened(attempt: Attempt | undefined): Buffer | undefined {
  if (attempt === undefined) return undefined;
  const { stack: _, ...error } = attempt.error;
  const general = error.message.replace(/[\w-]{5,}/g, (word) => (/\d/.test(word) ? "…" : word));
  const message = truncated(general, limits.shortErrorMaxBytes);
  return Buffer.from(JSON.stringify({ ...attempt, error: { ...error, message } }));
}
