/**
 * The schedule state machine. A single operation, the *step*, both adds the task, session or run
 * and advances the schedule, so each due time fires once. If several steps are logged for the same
 * version of a schedule, only the first takes effect.
 *
 * A schedule that its definition no longer names is *retired*: it neither fires nor appears, and its
 * last step removes it a day later. If it returns before, as in a rolling deploy, it continues. It
 * skips the due times in between, for which it may have fired under another name.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { Steps } from "../../base/time/steps.ts";
import { tagOfKey } from "../../slots/tags.ts";
import { profileIn } from "../../protocol/push-rules.ts";
import { parseInt64 } from "../../protocol/int64.ts";
import { noWorkflowText } from "../../protocol/matched-texts.ts";
import type { State } from "../../state/state.ts";
import { reworded, storedRefusal } from "../error-wording.ts";
import type { Machine, Moment } from "../machine.ts";
import type { MachineContext } from "../notices.ts";
import {
  type Operation,
  OperationReader,
  OperationWriter,
  operationCodes,
  type CodeOf,
  codesOf,
} from "../operation.ts";
import { type ErrorOutcome, type Outcome, done, errorOutcome } from "../outcome.ts";
import { detached } from "../owner.ts";
import { queueOperation } from "../queues/queue-operation.ts";
import type { QueueMachine } from "../queues/queues.ts";
import type { TableSlots, TieVisitor } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { sessionIdText } from "../sessions/session-id.ts";
import type { SessionMachine } from "../sessions/sessions.ts";
import type { Start } from "../workflows/workflow-bodies.ts";
import { checkedStart } from "../workflows/workflow-operation.ts";
import type { WorkflowMachine } from "../workflows/workflows.ts";
import {
  type Definition,
  type Schedule,
  type ScheduleName,
  decodeSchedule,
  keyOf,
  keyProblem,
  keyText,
  payloadAt,
  progressOf,
  unplanned,
} from "./schedule-row.ts";
import { ScheduleTable } from "./schedule-table.ts";
import { ownGroupOf, stepLayout } from "./schedule-operation.ts";

interface Targets {
  readonly queues: QueueMachine;
  readonly sessions: SessionMachine;
  readonly workflows: WorkflowMachine;
}

type Draft = Omit<Schedule, "version">;

const neverFired = { paused: false, lastAtMs: 0, firings: 0 } as const;
const noError = { error: null, retryAtMs: 0 } as const;

/** Schedules follow the wall clock, not log time. See partition/wall-duties.ts. */
export class ScheduleMachine implements Machine {
  readonly codes = codesOf("schedule");
  readonly table: ScheduleTable;
  readonly #state: State;
  readonly #targets: Targets;
  readonly #context: MachineContext;
  #writer: OperationWriter | undefined;

  constructor(state: State, targets: Targets, context: MachineContext) {
    this.table = new ScheduleTable(state);
    this.#state = state;
    this.#targets = targets;
    this.#context = context;
  }

  /** The body layouts are documented in schedule-operation.ts. */
  apply(operation: OperationReader, moment: Moment): Outcome {
    const code = operation.code as CodeOf<"schedule">;
    if (code === operationCodes.scheduleStep) return this.#step(operation, moment);
    const body = restOf(operation);
    if (code === operationCodes.scheduleCreate) return this.#create(decodeSchedule(body), moment);
    const schedule = this.table.get(body);
    if (code === operationCodes.scheduleDelete)
      return changed(schedule !== undefined && this.table.remove(body));
    if (schedule === undefined) return noSchedule(body);
    if (code === operationCodes.scheduleRun) return this.#run(schedule, moment);
    code satisfies CodeOf<"schedulePause" | "scheduleResume">;
    const paused = code === operationCodes.schedulePause;
    if (schedule.paused === paused) return changed(false);
    this.#put({ ...schedule, ...fromNow(moment), ...noError, paused }, moment);
    return changed(true);
  }

  *loaded(): Steps {
    yield* this.table.loaded();
  }

  rowSlots(): TableSlots[] {
    return [this.table.slots()];
  }

  eachTie(visit: TieVisitor): void {
    for (const key of this.table.keys) {
      const row = must(this.table.get(Buffer.from(key, "latin1")));
      const group = ownGroupOf(row);
      if (group !== undefined)
        visit({ type: "schedule", workflow: must(row.workflow), schedule: row.schedule, group });
    }
  }

  /**
   * The task number, session id or run id that keeps the schedule from firing. That work has the
   * schedule's slot, so it is in this partition. It is looked up each time, so none of the ways in
   * which work can end has to notify the schedule.
   */
  unfinishedOf({ schedule, queue, overlap, lastWork }: Draft): string | undefined {
    if (overlap === undefined || lastWork === undefined) return undefined;
    const { queues, sessions } = this.#targets;
    if (overlap === "coalesce")
      return queues.isUntried(must(queue), lastWork) ? String(lastWork) : undefined;
    if (queue !== null) return queues.isPending(queue, lastWork) ? String(lastWork) : undefined;
    // The session of a run is dead if the run has failed, and gone if it has finished.
    const session = sessions.rowOf(lastWork);
    if (session === undefined || session.state === "dead") return undefined;
    return sessionIdText(lastWork, must(tagOfKey(schedule)));
  }

  /**
   * Returns why these schedules cannot be created. It fires each, to report at once if the target
   * would reject every firing, so the caller must roll back the state and `moment.number`.
   */
  refusalOf(definitions: readonly Definition[], moment: Moment): ErrorOutcome | undefined {
    let { count } = this.table;
    const maxCount = this.#context.shareOf(limits.schedulesMaxCount);
    for (const definition of definitions) {
      // Up to version 0.8.0 such a schedule entered the log, and stopped every node that applied it.
      const tooLong = keyProblem(definition);
      if (tooLong !== undefined) return errorOutcome("TOOLARGE", tooLong);
      const key = keyOf(definition);
      if (this.table.getAny(key) === undefined && count++ >= maxCount)
        return errorOutcome(
          "TOOMANY",
          `the partition of ${keyText(key)} has ${count - 1} schedules, which is the limit`,
        );
      const trial = this.#fire(definition, moment.timestamp, moment);
      if (trial.kind === "error" && trial.code !== "QUEUEFULL") return trial;
      moment.number++;
    }
    return undefined;
  }

  /** Creates (true) or replaces a schedule that has passed {@link refusalOf}. */
  define(definition: Definition, moment: Moment): boolean {
    const known = this.table.getAny(keyOf(definition));
    const isRetired = known?.retiredAtMs !== undefined;
    this.#put(
      this.#defined(definition, isRetired ? returned(known, moment) : known, moment),
      moment,
    );
    return known === undefined || isRetired;
  }

  /** Does nothing unless this partition has the schedule. */
  retire(name: ScheduleName, moment: Moment): void {
    const schedule = this.table.get(keyOf(name));
    if (schedule === undefined) return;
    this.#put({ ...schedule, ...noError, retiredAtMs: moment.timestamp }, moment);
  }

  #create(definition: Definition, moment: Moment): Outcome {
    const { number } = moment;
    this.#state.undo.begin();
    const refusal = this.refusalOf([definition], moment);
    this.#state.undo.rollback();
    moment.number = number;
    return refusal ?? changed(this.define(definition, moment));
  }

  /** Returns the row of a created or replaced schedule, after any firing that belongs to that. */
  #defined(definition: Definition, known: Schedule | undefined, moment: Moment): Draft {
    // Programs re-create their schedules at each start, and that must not drop a missed due time.
    const continues =
      known !== undefined && definition.restart === undefined && hasSameTiming(known, definition);
    const kept = known === undefined ? neverFired : progressOf(known);
    const progress = continues ? progressOf(known) : { ...kept, ...fromNow(moment) };
    let row: Draft = { ...progress, ...definition, ...noError };
    if (row.overlap === "coalesce" && this.unfinishedOf(row) !== undefined) {
      // A task that has not begun is treated like a missed due time: it follows the new definition.
      const task = must(row.lastWork);
      if (continues && hasSameTask(known, definition)) return { ...row, initialTask: task };
      const cancel = queueOperation("queue.cancel", { queue: must(row.queue), task }, detached);
      this.#applyToQueue(cancel, moment);
      row = { ...row, firings: Math.max(0, row.firings - 1) };
      // A task of `run` has no due time.
      if (continues) return this.#firedAtOnce(row, row.lastAtMs || moment.timestamp, moment);
    }
    if (continues || row.immediately === undefined) return row;
    const mayFire = !row.paused && this.unfinishedOf(row) === undefined;
    return mayFire ? this.#firedAtOnce(row, moment.timestamp, moment) : row;
  }

  #firedAtOnce(row: Draft, dueAtMs: number, moment: Moment): Draft {
    const lastWork = moment.number;
    // If the queue is full, the firing stays due, and steps retry it.
    if (this.#fire(row, dueAtMs, moment).kind === "error") return { ...row, nextAtMs: dueAtMs };
    const initialTask = row.queue === null ? undefined : lastWork;
    return { ...row, lastAtMs: dueAtMs, firings: row.firings + 1, lastWork, initialTask };
  }

  #run(schedule: Schedule, moment: Moment): Outcome {
    const { queue, kind } = schedule;
    const unfinished = this.unfinishedOf(schedule);
    if (unfinished !== undefined) {
      if (schedule.overlap === "coalesce")
        return storedRefusal("firingWaits", schedule.schedule, unfinished);
      const work = queue !== null ? "task" : kind !== null ? "session" : "run";
      return storedRefusal("firingUnfinished", schedule.schedule, work, unfinished);
    }
    const lastWork = this.#workToRecord(moment);
    const outcome = this.#fire(schedule, moment.timestamp, moment);
    // The version stays, because a step that was proposed meanwhile is still right.
    if (outcome.kind !== "error" && lastWork !== undefined)
      this.table.put({ ...schedule, lastWork });
    return outcome;
  }

  /** Every schedule records its work, so that `overlap` holds from the moment when it is added. */
  #workToRecord(moment: Moment): number | undefined {
    return supports(this.#context.level(), "scheduleOverlap") ? moment.number : undefined;
  }

  #step(operation: OperationReader, moment: Moment): Outcome {
    const { version, dueAtMs, nextAtMs, retryAtMs, key } = stepLayout.read(operation);
    const schedule = this.table.getAny(key);
    if (schedule === undefined || schedule.version !== version) return done;
    if (schedule.retiredAtMs !== undefined) {
      this.table.remove(key);
      return done;
    }
    // A deposed leader's step is timestamped by its successor, whose clock may still be behind.
    if (dueAtMs > moment.timestamp) return done;
    if (dueAtMs > 0 && this.unfinishedOf(schedule) !== undefined) {
      const skip = { skipped: (schedule.skipped ?? 0) + 1, lastSkippedAtMs: dueAtMs };
      this.#put({ ...schedule, ...skip, ...noError, nextAtMs }, moment);
      return done;
    }
    const lastWork = this.#workToRecord(moment);
    let outcome: Outcome = done;
    if (nextAtMs === unplanned)
      outcome = errorOutcome("BADVALUE", "the node cannot read its pattern or time zone");
    else if (dueAtMs > 0) outcome = this.#fire(schedule, dueAtMs, moment);
    if (outcome.kind === "error") {
      const { code, text } = reworded(outcome);
      this.#put({ ...schedule, error: code, retryAtMs }, moment);
      // The proposer logs every error outcome, so return an error only when its code changes.
      return code === schedule.error ? done : errorOutcome(code, `${keyText(key)}: ${text}`);
    }
    const fired = dueAtMs > 0 ? { lastAtMs: dueAtMs, firings: schedule.firings + 1, lastWork } : {};
    this.#put({ ...schedule, ...fired, ...noError, nextAtMs }, moment);
    return done;
  }

  #fire(definition: Definition, dueAtMs: number, moment: Moment): Outcome {
    const { schedule, queue, kind, workflow, group } = definition;
    const { sessions } = this.#targets;
    const payload = payloadAt(definition, dueAtMs);
    if (queue === null) {
      const tag = must(tagOfKey(schedule));
      const data = payload.length === 0 ? undefined : payload;
      if (workflow !== undefined)
        return this.#startRun(definition, { workflow, tag, data }, moment);
      return sessions.start({ kind: must(kind), tag, data }, moment);
    }
    const priority = must(parseInt64(definition.priority));
    const request = { queue, payload, priority, ...present({ group }), ...profileIn(definition) };
    return this.#applyToQueue(queueOperation("queue.push", request, detached), moment);
  }

  #applyToQueue(operation: Operation, moment: Moment): Outcome {
    this.#writer ??= new OperationWriter();
    this.#writer.write(operation, undefined);
    const reader = new OperationReader();
    reader.open(this.#writer.take(), 0);
    return this.#targets.queues.apply(reader, moment);
  }

  #startRun(
    definition: Definition,
    { workflow, tag, data }: { workflow: string; tag: string; data: Buffer | undefined },
    moment: Moment,
  ): Outcome {
    let start: Start;
    try {
      start = checkedStart({ workflow, ...present({ input: data?.toString() }) }, tag);
    } catch {
      // The parser's message depends on the version of Node, so it must not reach the state.
      return errorOutcome("BADJSON", "the payload with this due time in it is not JSON");
    }
    const grouping = { isGrouped: definition.group !== undefined, group: ownGroupOf(definition) };
    const outcome = this.#targets.workflows.start({ ...start, ...grouping }, moment);
    if (outcome.kind !== "error" || outcome.code !== "NOWORKFLOW") return outcome;
    const text = noWorkflowText(`"${workflow}"`, "send WORKFLOW.DEFINE");
    return errorOutcome("NOWORKFLOW", text);
  }

  #put(schedule: Draft, moment: Moment): void {
    this.table.put({ ...schedule, version: moment.number });
  }
}

export function noSchedule(key: Buffer): ErrorOutcome {
  return errorOutcome("NOSCHEDULE", `there is no ${keyText(key)}`);
}

function changed(isChanged: boolean): Outcome {
  return { kind: "count", count: isChanged ? 1 : 0 };
}

function restOf({ buffer, at, end }: OperationReader): Buffer {
  return buffer.subarray(at, end);
}

function fromNow(moment: Moment): Pick<Schedule, "sinceMs" | "nextAtMs"> {
  return { sinceMs: moment.timestamp, nextAtMs: unplanned };
}

/** An interval keeps its phase. A single due time that has never fired counts as missed. */
function returned(schedule: Schedule, moment: Moment): Schedule {
  const { nextAtMs, everyMs, atMs } = schedule;
  const lateMs = moment.timestamp - nextAtMs;
  if (atMs !== null || lateMs < 0) return schedule;
  if (everyMs === undefined || nextAtMs === unplanned) return { ...schedule, ...fromNow(moment) };
  return { ...schedule, nextAtMs: moment.timestamp + everyMs - (lateMs % everyMs) };
}

function hasSameTiming(a: Definition, b: Definition): boolean {
  return (
    a.cron === b.cron &&
    a.timeZone === b.timeZone &&
    a.atMs === b.atMs &&
    a.everyMs === b.everyMs &&
    a.aligned === b.aligned &&
    a.fixedTimes === b.fixedTimes
  );
}

function hasSameTask(a: Definition, b: Definition): boolean {
  const [first, second] = [a, b].map((of) =>
    JSON.stringify([of.priority, of.group, of.placeholder, profileIn(of)]),
  );
  return a.payload.equals(b.payload) && first === second;
}
