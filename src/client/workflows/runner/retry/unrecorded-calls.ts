/**
 * A step records nothing before it starts, so it may have acted without a record: its worker was
 * lost, or its outcome could not be stored. Usually the step runs again at once. If the run waits or
 * fails instead, an `unrecorded` note names the step, and the node refuses to go back past it.
 */
import { limits } from "../../../../base/limits.ts";
import type { Call } from "../calls/call-tree.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Replay } from "../replay/replay.ts";
import type { AttemptRecorder } from "../work/attempt-recorder.ts";

interface UnrecordedParts {
  readonly replay: Replay;
  readonly history: HistoryWriter;
  readonly attempts: AttemptRecorder;
  /** An earlier delivery has ended without a turn. */
  readonly wasInterrupted: boolean;
}

export class UnrecordedCalls {
  readonly #parts: UnrecordedParts;
  readonly #noted = new Set<Call>();

  constructor(parts: UnrecordedParts) {
    this.#parts = parts;
  }

  /** If not, {@link note} has nothing to do. */
  get mayHaveAny(): boolean {
    return this.#parts.wasInterrupted || this.#parts.attempts.unrecorded.size > 0;
  }

  /** Call it before the run leaves its worker. */
  async note(): Promise<void> {
    const { replay, history, attempts, wasInterrupted } = this.#parts;
    const { open } = replay.calls;
    const suspects = wasInterrupted ? [...open.values()] : [];
    const calls = [
      ...attempts.unrecorded,
      ...suspects.filter(({ cause }) => cause < replay.deliveredCount),
    ].filter((call) => "work" in call && call.places.length === 0 && !this.#noted.has(call));
    const unrecorded = calls.filter((call) => open.get(call.key) === call);
    for (let at = 0; at < unrecorded.length; at += limits.noteCallsMaxCount) {
      const some = unrecorded.slice(at, at + limits.noteCallsMaxCount);
      for (const call of some) this.#noted.add(call);
      const causes = Object.fromEntries(some.map(({ key, cause }) => [key, cause]));
      await history.addOfRun({ event: "unrecorded", causes });
    }
  }
}
