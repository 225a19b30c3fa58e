/**
 * Detects a deploy that has renamed a call whose events a retry has skipped. An ordinary replay
 * cannot, since it does not apply those events. The renamed call would get a new idempotency key,
 * and could act a second time. `from` is the remedy for changed code, so its calls are not checked.
 */
import { must } from "../../../../base/assert.ts";
import { type CallEvent, keyOfCall } from "../../../../protocol/workflow-history.ts";
import { callText } from "../calls/asks.ts";
import { ignoreBlocked, Replay } from "../replay/replay.ts";

/**
 * Call it after the replay. Rejects with `Blocked` if the code does not reach a call that `only`
 * has kept, even in a replay of the history before that retry.
 */
export async function checkKeptNames(replay: Replay): Promise<void> {
  const { events, kept } = replay.order;
  if (kept.size === 0 || replay.calls.root.state !== "open") return;
  const lastFrom = events.findLastIndex((each) => each.event === "rewind" && !each.isOnly);
  const unchecked = new Set(kept.keys());
  for (const [place, event] of events.entries()) {
    if (event.event !== "rewind" || place <= lastFrom) continue;
    const calls = (event.keeps ?? [])
      .filter((at) => unchecked.delete(at))
      .map((at) => must(events[at]))
      .filter((each) => "type" in each)
      .filter(({ type }) => ["step", "atomic", "child", "task"].includes(type));
    if (calls.length === 0) continue;
    const former = new Replay(replay.parts);
    await former.run(replay.records.slice(0, place + 1)).catch((error: unknown) => {
      ignoreBlocked(error);
      if (!calls.every((call) => former.calls.hasMade(call))) throw error;
    });
  }
}

/** Call it after the replay. Describes a call in doubt that the code does not make after a plain retry. */
export function renamedFailure({ order, calls, scopes, wasRetried }: Replay): string | undefined {
  if (!wasRetried || calls.root.isEnding) return undefined;
  // The code may make the call once the rollback has ended.
  if (scopes.ending.some(({ hasWaitingRollback }) => hasWaitingRollback)) return undefined;
  const { events, applied } = order;
  /** By key: the calls without a result since the last `rewind` event, and their causes. */
  const unfinished = new Map<string, { call: CallEvent; cause: number; mayHaveActed: boolean }>();
  for (const event of events.slice(events.findLastIndex((each) => each.event === "rewind") + 1)) {
    if (!("type" in event) || !["step", "task", "child"].includes(event.type)) continue;
    const known = unfinished.get(keyOfCall(event));
    const cause = event.cause ?? known?.cause;
    if (event.event === "done" || cause === undefined) unfinished.delete(keyOfCall(event));
    else {
      const wasDeclined = "error" in event && event.error.name === "FatalError";
      const mayHaveActed = known?.mayHaveActed === true || !wasDeclined;
      unfinished.set(keyOfCall(event), { call: event, cause, mayHaveActed });
    }
  }
  // A call that the code made after a skipped failure need not be made again.
  const missing = [...unfinished.values()].find(
    ({ call, cause, mayHaveActed }) =>
      mayHaveActed && (cause < 0 || applied.has(cause)) && !calls.hasMade(call),
  );
  if (missing === undefined) return undefined;
  return `history has the failed ${callText(missing.call)}, which may have acted, and the code no longer makes it; under another name it gets a new key, and may act twice`;
}
