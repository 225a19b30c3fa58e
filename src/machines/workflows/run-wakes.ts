/** Makes runs due for a worker. Each method stores the run, and returns its new row. */
import { assert, must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { RunState } from "../../protocol/results/workflow-results.ts";
import { isFinished } from "../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../machine.ts";
import { laneNumber } from "../sessions/lanes.ts";
import { sessionIdText } from "../sessions/session-id.ts";
import type { SessionLifecycle } from "../sessions/session-lifecycle.ts";
import { isUndelivered } from "../sessions/session-row.ts";
import { type NewSignal, dataBytes } from "./run-notes.ts";
import { type RunRow, extended, obstacleOf } from "./run-row.ts";
import type { TaskReply } from "../../protocol/workflow-history.ts";
import { type RunTables, hasFeature, sessionOf } from "./run-tables.ts";

export class RunWakes {
  readonly #tables: RunTables;
  readonly #sessionLife: SessionLifecycle;

  constructor(tables: RunTables, sessionLife: SessionLifecycle) {
    this.#tables = tables;
    this.#sessionLife = sessionLife;
  }

  send(run: RunRow, signal: NewSignal, moment: Moment): RunRow {
    return this.wake(this.#tables.notes.addSignal(run, signal), moment);
  }

  /**
   * Reports the end of a child or task, unless the run has finished or restarted since its start.
   */
  sendEnd(run: RunRow | undefined, restarts: number, end: NewSignal, moment: Moment): void {
    if (run === undefined || isFinished(run) || run.restarts !== restarts) return;
    // The run must record each result, so results that its history cannot hold would be useless.
    const bytes = dataBytes(end);
    const fits = hasFeature(this.#tables, "largeHistories")
      ? bytes <= limits.callAllowanceBytes || run.endsBytes + bytes <= limits.historyCapacityBytes
      : run.endsBytes + bytes <= this.#tables.workflows.settings(run.kind).maxBytes;
    if (fits) return void this.send(run, end, moment);
    const isDone =
      end.type === "task" &&
      hasFeature(this.#tables, "oversizedSuccess") &&
      (JSON.parse(end.data ?? "{}") as Partial<TaskReply>).state === "done";
    const reply = isDone && { data: '{"state":"done"}' };
    this.send(run, { type: "oversized", name: end.name, atMs: end.atMs, ...reply }, moment);
  }

  /** A stored session becomes due, and an active one's holder is notified. */
  wake(run: RunRow, moment: Moment): RunRow {
    const { rows, notes, context } = this.#tables.sessions;
    const session = sessionOf(this.#tables, run);
    if (obstacleOf(run) !== undefined) return this.#put(run, run.state);
    // A signal changes neither the delay of a new run, nor its place among the new runs.
    if (isUndelivered(session) && !run.cancelRequested) return this.#put(run, run.state);
    if (session.state === "active") {
      const handle = { session: sessionIdText(run.number, session.tag), epoch: session.epoch };
      context.notices.add(session.owner, { type: "nudged", ...handle });
    } else if (session.state === "stored" && hasFeature(this.#tables, "wakeKeepsRepeats")) {
      // The repeats stay, or signals would keep alive a run that crashes every worker.
      const dueAtMs = Math.min(session.dueAtMs, moment.timestamp);
      rows.put({ ...session, dueAtMs, lane: resumingLane(run) });
      notes.setFailures(run.number, 0);
    } else if (session.state === "stored") this.#sessionLife.signal(session, undefined, moment);
    return this.#put(run, run.state === "waiting" ? "running" : run.state);
  }

  revive(run: RunRow, moment: Moment): RunRow {
    const revived = this.#sessionLife.revive(sessionOf(this.#tables, run), moment);
    assert(revived.kind === "session", "the session of a failed run is not dead");
    this.#tables.notes.setOutcome(run, undefined);
    const open = {
      ...run,
      endedAtMs: 0,
      expiresAtMs: 0,
      isFinal: false,
      isHandled: false,
      isSpared: false,
    };
    const { groupPlace } = run.extension;
    if (groupPlace === "exhausted")
      return this.#put(extended(open, { groupPlace: "current" }), "running");
    if (groupPlace === "none" || this.#tables.groups.first(run) === 0)
      return this.#put(open, "running");
    return this.suspend(extended(open, { groupPlace: "retried" }));
  }

  /** Stores a run that has an obstacle without a due time. No worker may hold it. */
  suspend(run: RunRow): RunRow {
    const session = sessionOf(this.#tables, run);
    assert(session.state === "stored", "only a stored session can be suspended");
    this.#tables.sessions.rows.put({ ...session, dueAtMs: Number.MAX_SAFE_INTEGER });
    return this.#put(run, "waiting");
  }

  /** Gives the turn to the next run of the group, if this one has had it and has ended. */
  advanceGroup(ended: RunRow, moment: Moment): void {
    const { groups, runs, sessions } = this.#tables;
    const number = ended.extension.groupPlace === "none" ? 0 : groups.first(ended);
    if (number === 0) return;
    const first = must(runs.get(number));
    const next = extended(first, { groupPlace: "current" });
    if (first.extension.groupPlace === "retried") this.wake(next, moment);
    if (first.extension.groupPlace !== "new") return;
    const dueAtMs = Math.max(moment.timestamp, next.extension.delayEndsAtMs);
    sessions.rows.put({ ...sessionOf(this.#tables, next), dueAtMs });
    this.#put(next, dueAtMs > moment.timestamp ? "waiting" : "running");
  }

  #put(run: RunRow, state: RunState): RunRow {
    const stored = { ...run, state };
    this.#tables.runs.put(stored);
    // A retry may have added the history's first event of rules 3.
    if (run.extension.needsRules3) {
      const session = sessionOf(this.#tables, run);
      const lane = resumingLane(run);
      if (session.lane !== lane) this.#tables.sessions.rows.put({ ...session, lane });
    }
    return stored;
  }
}

/** The lane of a run that has begun. */
export function resumingLane({ version, extension: { needsRules3 } }: RunRow): number {
  return laneNumber({ version, isResumed: true, needsRules3 });
}
