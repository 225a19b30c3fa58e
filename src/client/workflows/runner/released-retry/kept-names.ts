/** Detects a deploy that has renamed a call which `only` has kept. An ordinary replay cannot. */
import { must } from "../../../../base/assert.ts";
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
