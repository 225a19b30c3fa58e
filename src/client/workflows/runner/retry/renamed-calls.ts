/**
 * A replay skips the records of the calls that a plain retry repeats, so it cannot notice that a
 * deploy has renamed one. The renamed call would get a new key, and could act a second time.
 */
import { type CallEvent, keyOfCall } from "../../../../protocol/workflow-history.ts";
import { callText } from "../calls/asks.ts";
import type { Replay } from "../replay/replay.ts";

/** Call it after the replay. Describes a failed call that may have acted and is no longer made. */
export function renamedFailure({ order, calls, wasRetried }: Replay): string | undefined {
  if (!wasRetried || calls.root.isEnding) return undefined;
  const { events, applied } = order;
  /** By key: the calls without a result since the run last went back, and their causes. */
  const unsettled = new Map<string, { call: CallEvent; cause: number; mayHaveActed: boolean }>();
  // Going back is the remedy for changed code.
  for (const event of events.slice(events.findLastIndex((each) => each.event === "rewind") + 1)) {
    if (!("type" in event) || !["step", "task", "child"].includes(event.type)) continue;
    const known = unsettled.get(keyOfCall(event));
    const cause = event.cause ?? known?.cause;
    if (event.event === "done" || cause === undefined) unsettled.delete(keyOfCall(event));
    else {
      const wasDeclined = "error" in event && event.error.name === "FatalError";
      const mayHaveActed = known?.mayHaveActed === true || !wasDeclined;
      unsettled.set(keyOfCall(event), { call: event, cause, mayHaveActed });
    }
  }
  // A call that the code made after a skipped failure need not be made again.
  const missing = [...unsettled.values()].find(
    ({ call, cause, mayHaveActed }) =>
      mayHaveActed && (cause < 0 || applied.has(cause)) && !calls.hasMade(call),
  );
  if (missing === undefined) return undefined;
  return `history has the failed ${callText(missing.call)}, which may have acted, and the code no longer makes it; under another name it gets a new key, and may act twice`;
}
