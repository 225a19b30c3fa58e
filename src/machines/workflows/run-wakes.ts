/** Makes runs due for a worker. Each method stores the run, and returns its new row. */
import { assert } from "../../base/assert.ts";
import type { RunState } from "../../protocol/workflow-verbs.ts";
import type { Moment } from "../machine.ts";
import { laneNumber } from "../sessions/lanes.ts";
import { sessionIdText } from "../sessions/session-id.ts";
import type { SessionLifecycle } from "../sessions/session-lifecycle.ts";
import type { SessionRow } from "../sessions/session-row.ts";
import type { NewSignal } from "./run-notes.ts";
import type { RunRow } from "./run-row.ts";
import { type RunTables, hasLevel3, sessionOf } from "./run-tables.ts";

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

  /** A stored session becomes due, and an active one's holder is notified. */
  wake(run: RunRow, moment: Moment): RunRow {
    const { rows, notes, context } = this.#tables.sessions;
    const session = sessionOf(this.#tables, run);
    // A signal changes neither the delay of a new run, nor its place among the new runs.
    if (isUndelivered(session) && !run.cancelRequested) return this.#put(run, run.state);
    if (session.state === "active") {
      const handle = { session: sessionIdText(run.number, session.tag), epoch: session.epoch };
      context.notices.add(session.owner, { type: "nudged", ...handle });
    } else if (session.state === "stored" && hasLevel3(this.#tables)) {
      // The repeats stay, or signals would keep alive a run that crashes every worker.
      const dueAtMs = Math.min(session.dueAtMs, moment.timestamp);
      rows.put({
        ...session,
        dueAtMs,
        lane: laneNumber({ version: run.version, isResumed: true }),
      });
      notes.setFailures(run.number, 0);
    } else if (session.state === "stored") this.#sessionLife.signal(session, undefined, moment);
    return this.#put(run, run.state === "waiting" ? "running" : run.state);
  }

  revive(run: RunRow, moment: Moment): RunRow {
    const revived = this.#sessionLife.revive(sessionOf(this.#tables, run), moment);
    assert(revived.kind === "session", "the session of a failed run is not dead");
    this.#tables.notes.setOutcome(run, undefined);
    const open = { ...run, endedAtMs: 0, expiresAtMs: 0, isFinal: false, isHandled: false };
    return this.#put(open, "running");
  }

  #put(run: RunRow, state: RunState): RunRow {
    const stored = { ...run, state };
    this.#tables.runs.put(stored);
    return stored;
  }
}

/** Whether no worker has ever had the run. Each delivery sets a new epoch. */
export function isUndelivered({ epoch, number }: SessionRow): boolean {
  return epoch === number;
}
