/** Records the attempts of a run's steps: their ends, and the starts that need a record. */
import { must } from "../../../../base/assert.ts";
import { present } from "../../../../base/present.ts";
import { type Call, stopperOf } from "../calls/call-tree.ts";
import { maybeCountAttempt } from "../history/counted-attempts.ts";
import type { CallOutcome } from "../history/event-encoder.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Turns } from "../history/turns.ts";
import type { Replay } from "../replay/replay.ts";
import { type EndedAttempt, isRetried, type Steps } from "./steps.ts";

interface RecorderParts {
  readonly worker: { isClosed(): boolean };
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly steps: Steps;
  readonly report: (error: unknown, call: Call) => void;
}

export class AttemptRecorder {
  readonly #parts: RecorderParts;
  /** The steps whose next or running attempt has a `started` event. */
  readonly #announced = new Set<Call>();
  readonly #unrecorded = new Set<Call>();

  constructor(parts: RecorderParts) {
    this.#parts = parts;
  }

  /** The steps with an attempt that has ended in this delivery without a record. */
  get unrecorded(): ReadonlySet<Call> {
    return this.#unrecorded;
  }

  /** A step with `undoUnfinished` is recorded before it starts, in case its worker is lost. */
  mustAnnounce(call: Call): boolean {
    return this.#parts.replay.undos.needsStart(call) && !this.#announced.has(call);
  }

  async announce(call: Call): Promise<void> {
    const { history } = this.#parts;
    this.#announced.add(call);
    if (history.maybeAdmit(call)) await history.addOfRun({ event: "started", call: call.key });
  }

  async record(ended: EndedAttempt): Promise<void> {
    const { replay, turns, history, steps } = this.#parts;
    const { call, unrecordable, output } = ended;
    const happened = this.#outcomeOf(ended);
    const wasAnnounced = this.#announced.delete(call);
    const succeeds = happened?.event === "done" && unrecordable === undefined;
    if (!succeeds) output?.discard();
    // No record causes a write, but `get` must not name this step as one that a cancel waits for.
    if (happened === undefined && steps.isWorking) turns.markStale();
    if (ended.wasGivenUp) await history.noteLoss(call, "givenUp");
    if (happened === undefined) return void this.#unrecorded.add(call);
    if (!wasAnnounced && maybeCountAttempt({ calls: replay.calls, turns }, call, happened))
      return void this.#unrecorded.add(call);
    const commit = succeeds && output !== undefined ? { output: output.commit() } : undefined;
    if (unrecordable !== undefined) replay.fail(unrecordable);
    // A step whose outcome cannot be recorded must not start again, even after the code has ended.
    if (unrecordable !== undefined || !(await history.add(call, happened, commit))) {
      this.#unrecorded.add(call);
      if (happened.event === "done") call.loseResult();
      else call.loseAttempt();
      if (succeeds) output?.discard();
      if (happened.event === "done") await history.noteLoss(call, "result");
    }
  }

  /** An attempt that was aborted from outside has not failed, and never ends its call. */
  #outcomeOf({ call, happened, error, wasAborted }: EndedAttempt): CallOutcome | undefined {
    const { worker, replay, turns, report } = this.#parts;
    if (happened.event !== "attempt" && happened.event !== "error") return happened;
    const isCancelled = turns.cancelRequest !== undefined && call.type === "step";
    if (worker.isClosed() || isCancelled) return undefined;
    if (stopperOf(call) !== undefined) {
      const times = { startedAtMs: must(happened.startedAtMs), untilMs: turns.nowMs };
      const isUnfinished = wasAborted === true || happened.isUnfinished === true;
      const { atMs, error: recorded } = happened;
      return {
        event: "attempt",
        ...times,
        ...present({ atMs }),
        error: recorded,
        ...(isUnfinished && { isUnfinished }),
      };
    }
    if (wasAborted) return undefined;
    const { end } = replay;
    const isUnheard = end !== undefined && end.next !== "failed";
    if (isRetried(happened) || (isUnheard && happened.event === "error")) report(error, call);
    return happened;
  }
}
