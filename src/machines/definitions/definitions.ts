/**
 * Applies what the definitions of programs declare for queues, session kinds and workflows.
 *
 * 1. A part of a definition, such as a rate or the set of schedules, is applied only if it differs
 *    from the part that was *declared* before. So a change by an operator survives a restart, and a
 *    part that a definition does not name stays as it is.
 * 2. The set of schedules is exact. Those that it no longer has are retired (see schedules.ts).
 * 3. The process that starts last decides, but only for as long as it runs. An old process that
 *    restarts during a deploy looks just like a rollback, until one of the releases has gone.
 *
 * Rule 3 costs no writes while all processes agree. A declaration that replaces a part marks its
 * row as *contested*, and processes renew their declarations of contested rows
 * (client/declarations.ts). A renewal with another value puts the part in *doubt*, one with the
 * same value ends the doubt, and a part that has stayed in doubt for long enough is replaced.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { without } from "../../base/present.ts";
import type { Steps } from "../../base/time/steps.ts";
import type { State } from "../../state/state.ts";
import type { Machine, Moment } from "../machine.ts";
import { codesOf, type OperationReader } from "../operation.ts";
import type { ErrorOutcome, Outcome } from "../outcome.ts";
import type { QueueMachine } from "../queues/queues.ts";
import type { TableSlots } from "../row-slots.ts";
import { type Definition, keyOf } from "../schedules/schedule-row.ts";
import type { ScheduleMachine } from "../schedules/schedules.ts";
import type { SessionMachine } from "../sessions/sessions.ts";
import type { WorkflowMachine } from "../workflows/workflows.ts";
import { type Declaration, declarationLayout, scheduleName } from "./declaration-operation.ts";
import {
  DeclarationRows,
  type Declared,
  type Parts,
  type Settings,
  type Target,
} from "./declaration-rows.ts";

export interface Targets {
  readonly queues: QueueMachine;
  readonly sessions: SessionMachine;
  readonly workflows: WorkflowMachine;
  readonly schedules: ScheduleMachine;
}

export class DefinitionMachine implements Machine {
  readonly codes = codesOf("definition");
  readonly rows: DeclarationRows;
  readonly #state: State;
  readonly #targets: Targets;

  constructor(state: State, targets: Targets) {
    this.rows = new DeclarationRows(state);
    this.#state = state;
    this.#targets = targets;
  }

  apply(operation: OperationReader, moment: Moment): Outcome {
    const declaration = declarationLayout.read(operation);
    const { target, mode } = declaration.head;
    const stored = this.rows.get(target);
    // The target has been deleted since the process declared it.
    if (stored === undefined && mode === "renew") return { kind: "count", count: 0 };
    const before = stored ?? { target, parts: {}, doubts: {}, contestedAtMs: 0 };
    const { after, changed } = decide(before, declaration, moment.timestamp);
    const schedules = this.#schedulesToCreate(before, changed, declaration);
    const refusal = this.#refusalOf(declaration, changed, schedules, moment);
    if (refusal !== undefined) return refusal;
    this.#applySettings(declaration, changed, moment);
    this.#retire(before, after.parts, moment);
    for (const schedule of schedules) {
      // A schedule that fires at once gives its task, session or run the operation's number.
      moment.number++;
      this.#targets.schedules.define(schedule, moment);
    }
    if (JSON.stringify(after) !== JSON.stringify(before)) this.rows.put(after);
    return { kind: "count", count: Number(Object.keys(changed).length + schedules.length > 0) };
  }

  /** Called when a queue or workflow is deleted, or a kind is closed. */
  forget(target: Target, moment: Moment): void {
    const declared = this.rows.get(target);
    if (declared === undefined) return;
    this.#retire(declared, {}, moment);
    this.rows.remove(target);
  }

  rowSlots(): TableSlots[] {
    return [this.rows.slots()];
  }

  *loaded(): Steps {}

  /** A schedule that an operator has edited is left alone, but one that is missing returns. */
  #schedulesToCreate(before: Declared, changed: Parts, declaration: Declaration): Definition[] {
    const { mode, parts } = declaration.head;
    if (mode === "renew" && changed.schedules === undefined) return [];
    const [known, wanted] = [new Map(before.parts.schedules), new Map(parts.schedules)];
    return declaration.schedules.filter(
      (each) =>
        mode === "alter" ||
        known.get(each.schedule) !== wanted.get(each.schedule) ||
        this.#targets.schedules.table.get(keyOf(each)) === undefined,
    );
  }

  /** Tries the declaration and rolls it back, so that a refused one changes nothing. */
  #refusalOf(
    declaration: Declaration,
    changed: Parts,
    schedules: readonly Definition[],
    moment: Moment,
  ): ErrorOutcome | undefined {
    const { number } = moment;
    this.#state.undo.begin();
    const outcome = this.#applySettings(declaration, changed, moment);
    let refusal = outcome.kind === "error" ? outcome : undefined;
    refusal ??= this.#targets.schedules.refusalOf(schedules, moment);
    this.#state.undo.rollback();
    moment.number = number;
    return refusal;
  }

  #applySettings({ head }: Declaration, changed: Parts, moment: Moment): Outcome {
    const { target, mode, version, parts } = head;
    const { queues, sessions, workflows } = this.#targets;
    const settings = settingsOf(changed);
    if (target.type === "queue") return queues.applyDeclared(target.name, settings, moment);
    if (target.type === "kind") return sessions.applyDeclared(target.name, settings);
    // Each start of a worker counts, even with the same version: it may have mended the code.
    const worker = mode === "renew" ? undefined : (parts["version"] as Settings | undefined);
    const start = { version: must(version), workerNumber: worker && moment.number };
    return workflows.applyDeclared(target.name, { ...settings, ...worker }, start);
  }

  #retire({ target, parts }: Declared, kept: Parts, moment: Moment): void {
    const names = new Map(kept.schedules);
    for (const [name] of parts.schedules ?? [])
      if (!names.has(name)) this.#targets.schedules.retire(scheduleName(target, name), moment);
  }
}

/** The settings of these parts together. */
export function settingsOf(parts: Parts): Settings {
  return Object.assign({}, ...Object.values(without(parts, "schedules"))) as Settings;
}

/** Returns the parts that must be applied, and the row that results. */
function decide(
  before: Declared,
  { head: { mode, parts } }: Declaration,
  nowMs: number,
): { after: Declared; changed: Parts } {
  const changed: Record<string, Parts[string]> = {};
  const doubts = new Map(Object.entries(before.doubts));
  let { contestedAtMs } = before;
  for (const [name, value] of Object.entries(parts)) {
    const known = before.parts[name];
    const isSame = JSON.stringify(known) === JSON.stringify(value);
    if (!isSame && known !== undefined) {
      contestedAtMs = nowMs;
      const sinceMs = doubts.getOrInsert(name, nowMs);
      if (mode === "renew" && nowMs - sinceMs < limits.declarationDoubtMs) continue;
    }
    doubts.delete(name);
    if (!isSame || mode === "alter") changed[name] = value;
  }
  const after = { parts: { ...before.parts, ...changed }, doubts: Object.fromEntries(doubts) };
  return { after: { ...before, ...after, contestedAtMs }, changed };
}
