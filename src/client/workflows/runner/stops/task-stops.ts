/**
 * Stops the tasks of a run, and awaits their replies: a task that succeeds meanwhile must be undone.
 * The queue keeps the limit of that wait (machines/queues/operations/run-tasks.ts), so the run
 * needs no worker.
 */
import { limits } from "../../../../base/limits.ts";
import type { PushedTask } from "../../../../protocol/workflow-history.ts";
import type { RunSignal } from "../../../../protocol/verbs/workflow-fields.ts";
import type { Caller } from "../../../caller.ts";
import type { Call } from "../calls/call-tree.ts";
import type { TaskAsk } from "../calls/asks.ts";
import { graceOf, type Graces } from "../../../../protocol/graces.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Replay } from "../replay/replay.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import { givenUpError, replyIn, stopTask } from "../calls/tasks.ts";
import type { Turns } from "../history/turns.ts";
import type { EarlierPushes } from "../work/due-work.ts";
import type { Waits } from "../work/waits.ts";

interface TaskStopsParts {
  readonly caller: Caller;
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
  readonly waits: Waits;
}

export class TaskStops implements EarlierPushes {
  readonly #parts: TaskStopsParts;
  /** The shortest grace with which this delivery has stopped each push. */
  readonly #asked = new Map<string, number>();

  constructor(parts: TaskStopsParts) {
    this.#parts = parts;
  }

  /** Works on the stop of the tasks among `calls`. */
  async stop(calls: readonly Call[]): Promise<"waiting" | "changed" | "ended"> {
    const tasks = calls.filter(
      (call): call is Call<TaskAsk> => call.type === "task" && call.state === "active",
    );
    if (await this.#maybeAsk(tasks, this.#parts.turns.cancelGraces)) return "changed";
    for (const call of tasks) {
      const { ends } = this.#parts.turns;
      if (this.#skipped(call).some((task) => givenUpError(call, ends.get(task.call))))
        await this.#parts.history.noteLoss(call, "givenUp");
      const signal = this.#endOf(call);
      if (signal === undefined) continue;
      await this.#parts.waits.endStopped(call, signal);
      return "changed";
    }
    return tasks.some((call) => this.#unanswered(call).length > 0) ? "waiting" : "ended";
  }

  /**
   * Call before a push. Returns true if a skipped push must end first, so that no two handlers
   * work with one idempotency key.
   */
  maybeHoldBack(call: Call<TaskAsk>): Promise<boolean> {
    return this.#maybeAsk([call], { defaultMs: limits.stepGraceDefaultMs });
  }

  isHeldBack(call: Call): boolean {
    return (
      this.#asked.size > 0 && this.#unanswered(call).some((task) => this.#asked.has(task.call))
    );
  }

  async #maybeAsk(calls: readonly Call<TaskAsk>[], graces: Graces): Promise<boolean> {
    const { caller, turns, keys } = this.#parts;
    const unasked = calls
      .flatMap((call) =>
        this.#unanswered(call).map((task) => ({ task, graceMs: graceOf(call.graceMs, graces) })),
      )
      .filter(({ task, graceMs = Infinity }) => {
        const askedMs = this.#asked.get(task.call);
        return askedMs === undefined || graceMs < askedMs;
      });
    if (unasked.length === 0) return false;
    // The reason for the stop must be durable, or the next worker would not continue it.
    if (turns.hasUnwritten) await turns.flush();
    for (const { task, graceMs = Infinity } of unasked) this.#asked.set(task.call, graceMs);
    await Promise.all(unasked.map(({ task, graceMs }) => stopTask(caller, keys, task, graceMs)));
    return true;
  }

  /** The reply to the call's own push, or else the success of a skipped one. */
  #endOf(call: Call): RunSignal | undefined {
    const { ends } = this.#parts.turns;
    if (call.begun?.task !== undefined) return ends.get(call.begun.task.call);
    return this.#skipped(call)
      .flatMap((task) => ends.get(task.call) ?? [])
      .find((signal) => signal.type === "task" && replyIn(signal).state === "done");
  }

  #unanswered(call: Call): PushedTask[] {
    const pushes = this.#skipped(call).concat(call.begun?.task ?? []);
    return pushes.filter((task) => !this.#parts.turns.ends.has(task.call));
  }

  #skipped({ key, begun }: Call): readonly PushedTask[] {
    const { replay } = this.#parts;
    return replay.undos.pushes.of(key).filter(({ call }) => call !== begun?.task?.call);
  }
}
