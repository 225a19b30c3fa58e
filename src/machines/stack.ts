/**
 * All state machines of a partition. The stack deduplicates requests (`once`), dispatches
 * operations by code, and rolls back failed groups.
 */
import { assert, must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { minLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import { partitionShare, smallestShare } from "../base/partition-share.ts";
import type { Steps } from "../base/time/steps.ts";
import type { State } from "../state/state.ts";
import { AnswerValues } from "../values/answer-values.ts";
import { RowValues } from "../values/row-values.ts";
import type { ValueSource } from "../values/value-source.ts";
import type { Target } from "./definitions/declaration-rows.ts";
import { DefinitionMachine } from "./definitions/definitions.ts";
import { InboxMachine } from "./inbox/inbox.ts";
import type { Machine, Moment } from "./machine.ts";
import { LevelMachine } from "./members/level.ts";
import { RosterMachine } from "./members/members.ts";
import { MessageMachine } from "./messages.ts";
import { Notices } from "./notices.ts";
import { Once } from "./once/once.ts";
import { ReleasedOutcomes } from "./once/released-outcomes.ts";
import { OperationReader, levelOfCode, operationCodes } from "./operation.ts";
import {
  type Holder,
  type Owner,
  type Release,
  detached,
  noIncarnation,
  readOwner,
} from "./owner.ts";
import {
  type AbortedOutcome,
  type AtomicOutcome,
  type Outcome,
  abortReason,
  done,
  errorOutcome,
} from "./outcome.ts";
import { PressureMachine } from "./pressure.ts";
import { QueueMachine } from "./queues/queues.ts";
import { RecordMachine } from "./records/records.ts";
import type { TableSlots, TieVisitor } from "./row-slots.ts";
import { supports } from "./rule-levels.ts";
import { ScheduleMachine } from "./schedules/schedules.ts";
import { SessionMachine } from "./sessions/sessions.ts";
import { ThresholdMachine } from "./threshold.ts";
import { WorkCounters } from "./work-counters.ts";
import { WorkflowMachine } from "./workflows/workflows.ts";

/** A group holds the values that it reads in memory, so their total size is limited. */
const tooMuchRead = {
  code: "TOOLARGE",
  text: `the group reads more than ${limits.answerMaxBytes} bytes`,
} as const;

export class MachineStack {
  readonly notices = new Notices();
  readonly work = new WorkCounters();
  readonly values: RowValues;
  readonly answers: AnswerValues;
  readonly records: RecordMachine;
  readonly queues: QueueMachine;
  readonly sessions: SessionMachine;
  readonly workflows: WorkflowMachine;
  readonly members: RosterMachine;
  readonly level: LevelMachine;
  readonly pressure: PressureMachine;
  readonly schedules: ScheduleMachine;
  readonly definitions: DefinitionMachine;
  readonly inbox: InboxMachine;
  readonly messages: MessageMachine;
  readonly once: Once;
  /** The stored outcomes of format 1 batches. */
  readonly releasedOnce: ReleasedOutcomes;
  /** See `MachineContext`. */
  readonly shareOf: (limit: number) => number;
  readonly #state: State;
  readonly #machines: readonly Machine[];
  readonly #holders: readonly Holder[];
  /** The machines, indexed by operation code. */
  readonly #byCode: (Machine | undefined)[] = [];
  readonly #inner = new OperationReader();
  readonly #workBeforeAtomic = new WorkCounters();

  /** `releasedMaxBytes` is the size above which version 0.3.0 evicted outcomes early. */
  constructor(
    state: State,
    moment: Moment,
    options: {
      partitionsCount: number;
      releasedMaxBytes: number;
      values?: ValueSource | undefined;
    },
  ) {
    this.#state = state;
    this.values = new RowValues(options.values);
    this.answers = new AnswerValues(options.values);
    this.records = new RecordMachine(state, moment, this);
    this.releasedOnce = new ReleasedOutcomes(state, options.releasedMaxBytes);
    const level = (): number => this.level.current;
    this.once = new Once(state, this.releasedOnce, level);
    this.messages = new MessageMachine(state);
    this.pressure = new PressureMachine(state, () => this.queues.pressureChanged());
    const { notices, messages, pressure, work, values, answers } = this;
    const { partitionsCount } = options;
    const shareOf = (limit: number): number =>
      supports(level(), "sharedLimits")
        ? partitionShare(limit, partitionsCount)
        : smallestShare(limit);
    this.shareOf = shareOf;
    const deleted = (target: Target): void => this.definitions.forget(target, moment);
    const context = { level, shareOf, notices, messages, pressure, work, values, answers, deleted };
    this.queues = new QueueMachine(state, moment, context);
    this.sessions = new SessionMachine(state, context);
    this.workflows = new WorkflowMachine(state, this.sessions);
    this.members = new RosterMachine(state);
    this.level = new LevelMachine(state);
    this.schedules = new ScheduleMachine(state, this, context);
    this.definitions = new DefinitionMachine(state, this);
    this.inbox = new InboxMachine(state, (push, at) => this.#applyOne(push, at));
    this.#machines = [
      this.level,
      this.pressure,
      new ThresholdMachine(state, this.values),
      this.members,
      this.records,
      this.queues,
      this.sessions,
      this.workflows,
      this.schedules,
      this.definitions,
      this.inbox,
      this.messages,
    ];
    this.#holders = [this.queues, this.sessions];
    for (const machine of this.#machines) {
      for (const code of machine.codes) this.#byCode[code] = machine;
    }
  }

  /** Rebuilds the machines' derived state after a checkpoint was loaded. */
  *loaded(): Steps {
    yield* this.releasedOnce.loaded();
    yield* this.once.loaded();
    for (const machine of this.#machines) yield* machine.loaded();
  }

  /**
   * Applies one operation or group, and advances `moment.number`. `isReleased` is true if the batch
   * has format 1. Throws TrubaError DATAVERSION for an operation that only a later version
   * supports.
   */
  apply(operation: OperationReader, moment: Moment, isReleased = false): Outcome {
    if (operation.requestIdBytes === 0) return this.#applyNew(operation, moment);
    const recalled = (isReleased ? this.releasedOnce : this.once).recall(operation, moment);
    if (recalled !== undefined) {
      moment.number++;
      if (recalled.kind === "group") return this.#readAgain(operation, moment, recalled);
      if (recalled.kind === "session") return this.sessions.withSignals(recalled);
      return recalled.kind === "value" ? this.#read(operation, moment) : recalled;
    }
    const number = moment.number + 1;
    const outcome = this.#applyNew(operation, moment);
    if (isReleased) this.releasedOnce.remember(operation, moment, outcome);
    else this.once.remember(operation, outcome, number);
    return outcome;
  }

  /** Loads the values that the operations from `start` on compare. See `RowValues.equals`. */
  prepareComparisons(batch: Buffer, start: number): Promise<unknown> | undefined {
    const operation = this.#inner;
    const loads: Promise<void>[] = [];
    for (let at = start; at < batch.length;) {
      at = operation.open(batch, at);
      // A group's operations follow its count.
      if (operation.code === operationCodes.group) at = operation.at + 2;
      const load = this.records.prepareComparison(operation);
      if (load !== undefined) loads.push(load);
    }
    return loads.length === 0 ? undefined : Promise.all(loads);
  }

  /** The estimated memory that would be free if no work had failed. */
  get failureBytes(): number {
    return this.queues.failureBytes + this.sessions.failureBytes;
  }

  /** Log time at which the first deadline of any machine is due. */
  nextDue(): number {
    // Call each machine directly: a polymorphic loop is slow, and this runs on every turn.
    const { releasedOnce, records, queues, sessions, workflows } = this;
    return Math.min(
      releasedOnce.nextDue(),
      records.nextDue(),
      queues.nextDue(),
      sessions.nextDue(),
      workflows.nextDue(),
    );
  }

  /** Like {@link nextDue}, but for wall-clock deadlines. */
  nextWallClockDue(): number {
    return this.queues.nextWallClockDue();
  }

  /** How many rows an owner holds. */
  heldBy(owner: Owner): number {
    return this.#holders.reduce((sum, holder) => sum + holder.heldBy(owner), 0);
  }

  /** How many rows all owners on a node hold. */
  heldOn(node: number): number {
    return this.#holders.reduce((sum, holder) => sum + holder.heldOn(node), 0);
  }

  /** Nodes whose clients hold rows, in ascending order. */
  holdingNodes(): number[] {
    const nodes = new Set(this.#holders.flatMap((holder) => holder.holdingNodes()));
    return [...nodes].filter((node) => node !== detached.node).sort((a, b) => a - b);
  }

  /** The reservations that hold rows, each once. */
  reservations(): Owner[] {
    const all = this.#holders.flatMap((holder) => holder.reservations());
    return [...new Map(all.map((owner) => [owner.incarnation, owner])).values()];
  }

  /**
   * Releases or reserves the work held by the clients of a dead node, across all of its
   * incarnations.
   */
  releaseNode(node: number, moment: Moment): Outcome {
    return this.#releaseOtherIncarnations({ node, incarnation: noIncarnation }, moment, false);
  }

  /** For a restore: clears the old cluster's members, and releases all work that was in flight. */
  detach(moment: Moment): void {
    // With the old roster, the restored node would count as a newcomer and drop its replicas.
    this.members.clear();
    this.inbox.clear();
    this.queues.releaseAll(moment);
    this.sessions.releaseAll(moment);
    this.sessions.forgetNodes();
    this.workflows.restored();
  }

  /** For a restore into more partitions: the slots of the rows of every table. */
  rowSlots(): TableSlots[] {
    return [this.once, ...this.#machines].flatMap((owner) => owner.rowSlots());
  }

  /** Visits what such a restore would break. */
  eachTie(visit: TieVisitor): void {
    for (const machine of [this.queues, this.workflows, this.schedules]) machine.eachTie(visit);
  }

  #applyNew(operation: OperationReader, moment: Moment): Outcome {
    // These use no number, so ids and versions do not depend on them.
    if (
      operation.code !== operationCodes.levelSet &&
      operation.code !== operationCodes.thresholdSet &&
      operation.code !== operationCodes.workflowOffload
    )
      moment.number++;
    if (operation.code === operationCodes.group) return this.#applyAtomic(operation, moment);
    if (operation.code === operationCodes.due) return this.#handleDue(moment);
    if (operation.code === operationCodes.dueByWall) {
      this.queues.handleWallClockDue(operation.f64(), limits.dueMaxRows);
      return done;
    }
    if (operation.code === operationCodes.forget)
      return { kind: "count", count: this.once.forget(operation.f64(), limits.dueMaxRows) };
    const { code } = operation;
    const { disconnected, broken, closed, reserved, restarted, stopped } = operationCodes;
    if (code === disconnected || code === broken || code === closed || code === reserved) {
      const owner = readOwner(operation);
      const isOrderly = code === closed || code === reserved;
      const release = { moment, isOrderly, mayReserve: code === reserved || code === broken };
      return this.#giveBack(release, (holder, how) => holder.release(owner, how));
    }
    if (code === restarted || code === stopped) {
      const current = { node: operation.f64(), incarnation: operation.f64() };
      return this.#releaseOtherIncarnations(current, moment, code === stopped);
    }
    return this.#applyOne(operation, moment);
  }

  #applyOne(operation: OperationReader, moment: Moment): Outcome {
    const machine = this.#byCode[operation.code];
    if (machine === undefined) {
      throw new TrubaError(
        "DATAVERSION",
        `the log holds an operation of code ${operation.code}, which this version does not know`,
      );
    }
    assert(
      levelOfCode(operation.code) <= Math.max(this.level.current, minLevel),
      "the operation needs a higher feature level",
    );
    return machine.apply(operation, moment);
  }

  #applyAtomic(operation: OperationReader, moment: Moment): AtomicOutcome | AbortedOutcome {
    const count = operation.u16();
    const outcomes: Outcome[] = [];
    const inner = this.#inner;
    let at = operation.at;
    let readBytes = 0;
    const noticesBefore = this.notices.pending.length;
    const warningsBefore = this.notices.warnings.length;
    this.#workBeforeAtomic.copyFrom(this.work);
    this.queues.meter.beginAtomic();
    this.#state.undo.begin();
    for (let index = 0; index < count; index++) {
      at = inner.open(operation.buffer, at);
      assert(at <= operation.end, "an operation is longer than its group");
      moment.number++;
      const before = this.answers.requestedBytes;
      const outcome = this.#applyOne(inner, moment);
      if (outcome.kind === "value") readBytes += this.answers.requestedBytes - before;
      const reason = readBytes > limits.answerMaxBytes ? tooMuchRead : abortReason(outcome);
      if (reason !== undefined) {
        this.#state.undo.rollback();
        this.notices.pending.length = noticesBefore;
        this.notices.warnings.length = warningsBefore;
        this.work.copyFrom(this.#workBeforeAtomic);
        this.queues.meter.endAtomic("rollBack");
        return { kind: "aborted", index, code: reason.code, text: reason.text };
      }
      outcomes.push(outcome);
    }
    assert(at === operation.end, "a group has trailing bytes");
    this.#state.undo.commit();
    this.queues.meter.endAtomic("commit");
    return { kind: "group", outcomes };
  }

  /** A retried group gets its original outcomes, but its reads run again: values are not stored. */
  #readAgain(operation: OperationReader, moment: Moment, recalled: AtomicOutcome): Outcome {
    const outcomes = [...recalled.outcomes];
    const inner = this.#inner;
    let at = operation.bodyStart + 2;
    let readBytes = 0;
    for (let index = 0; index < outcomes.length; index++) {
      at = inner.open(operation.buffer, at);
      if (must(outcomes[index]).kind !== "value") continue;
      const outcome = this.#read(inner, moment);
      if (outcome.kind === "error") return outcome;
      if (outcome.kind === "value") readBytes += outcome.value?.length ?? 0;
      if (readBytes > limits.answerMaxBytes) return { kind: "error", ...tooMuchRead };
      outcomes[index] = outcome;
    }
    return { kind: "group", outcomes };
  }

  /**
   * Repeats a read. A write that returned the old value is not repeated, and that value is lost.
   */
  #read(operation: OperationReader, moment: Moment): Outcome {
    if (operation.code === operationCodes.recordGet) return this.#applyOne(operation, moment);
    return errorOutcome(
      "REQUESTDONE",
      "the request was already applied; the value that it returned was not stored",
    );
  }

  #releaseOtherIncarnations(
    { node, incarnation }: Omit<Owner, "connection">,
    moment: Moment,
    isOrderly: boolean,
  ): Outcome {
    const release = { moment, isOrderly, mayReserve: supports(this.level.current, "reclaim") };
    return this.#giveBack(release, (holder, how) =>
      holder.releaseOtherIncarnations(node, incarnation, how),
    );
  }

  /** Releases one batch of rows. If the count reaches the batch limit, more rows may remain. */
  #giveBack(
    release: Omit<Release, "maxRows">,
    of: (holder: Holder, release: Release) => number,
  ): Outcome {
    let count = 0;
    for (const holder of this.#holders)
      count += of(holder, { ...release, maxRows: limits.sweepMaxRows - count });
    return { kind: "count", count };
  }

  #handleDue(moment: Moment): Outcome {
    let rows = this.releasedOnce.handleDue(moment, limits.dueMaxRows);
    for (const machine of [this.records, this.queues, this.sessions, this.workflows])
      rows += machine.handleDue(moment, limits.dueMaxRows - rows);
    return done;
  }
}
