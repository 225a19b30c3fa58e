/** The calls of `ctx` as validated data. The functions throw TrubaError BADVALUE. */
import { captureContext, type InContext } from "../../../../base/async-context.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { present } from "../../../../base/present.ts";
import type { Random } from "../../../../base/random.ts";
import { shown } from "../../../../base/shown-value.ts";
import { epochMsOf } from "../../../../base/time/temporal.ts";
import type { AnyRequest, RequestOf } from "../../../../protocol/verbs/requests.ts";
import { checkKindName } from "../../../../protocol/text-formats.ts";
import {
  type CallName,
  labelOfCall,
  type MapFacts,
} from "../../../../protocol/workflow-history.ts";
import { checkedLabel } from "../../../../protocol/workflow-names.ts";
import { Backoff } from "../../../backoff.ts";
import { definitionOf, queue, type QueueDefinition } from "../../../definitions.ts";
import { delayMsOf, type Duration, optionalMs, type Time } from "../../../duration.ts";
import type { Group } from "../../../group.ts";
import { functionGiven, type NamesOf, optionsOf } from "../../../options.ts";
import { pushFields } from "../../../queues/queue-options.ts";
import type {
  ChildOptions,
  ScopeOptions,
  StepContext,
  StepOptions,
  UnfinishedStepOptions,
  UnfinishedTaskOptions,
  WaitOptions,
} from "../../context.ts";
import { type WorkflowDefinition, workflowGiven } from "../../definition.ts";
import { type OnExhausted, onExhaustedGiven } from "../../on-exhausted.ts";

export interface Retries {
  readonly maxAttempts: number;
  readonly backoff: Backoff;
  readonly timeoutMs: number | undefined;
  /** `onExhausted` is "fail". */
  readonly failsRun: boolean;
}

/** What the retries of a call get from its workflow. */
interface RetryDefaults {
  readonly random: Random;
  readonly definition: { readonly onExhausted: OnExhausted | undefined };
}

/** How steps are stopped. A scope passes these on to the steps and scopes in it. */
export interface StopRules {
  readonly graceMs: number | undefined;
  readonly undoesUnfinished: boolean;
}

export interface UndoAsk extends Retries {
  readonly work: NonNullable<StepOptions<unknown>["undo"]>;
  readonly inContext: InContext;
}

export interface StepAsk extends Retries, StopRules {
  readonly type: "step" | "undo";
  readonly work: (step: StepContext) => unknown;
  readonly undo: UndoAsk | undefined;
  /** The async context of the `ctx.step` call. */
  readonly inContext: InContext;
  /** For the undo of an unfinished step: that step, whose key it gets. For a task: its key. */
  readonly keyed?: CallName | string | undefined;
}

interface Encodes<Input> {
  /** Set by `call-inputs.ts`. */
  encoded?: Promise<Input> | undefined;
}

export interface AtomicAsk extends Encodes<AnyRequest[]>, Retries {
  readonly type: "atomic";
  readonly record: (group: Group) => unknown;
}

/** Its attempts are those of the push. */
export interface TaskAsk extends Encodes<Uint8Array>, Retries, StopRules {
  readonly type: "task";
  readonly hasOwnGrace: boolean;
  readonly definition: QueueDefinition<unknown, unknown>;
  readonly value: unknown;
  readonly push: Omit<RequestOf<"queue.push">, "payload">;
  readonly undo: UndoAsk | undefined;
}

export interface WaitAsk {
  readonly type: "sleep" | "waitFor" | "question";
  /** The deadline of a wait that begins now. Infinity = none. */
  readonly deadline: (nowMs: number) => number;
  /** Empty for a sleep. */
  readonly signals: readonly string[];
  /** The code gets the signal's name with its value. */
  readonly isList: boolean;
}

/** The function of `ctx.answer` has ended (answers.ts). */
export interface AnswerAsk {
  readonly type: "answer";
  readonly question: string;
  readonly outcome: { readonly encoded: Promise<string | undefined> } | { readonly error: unknown };
}

export interface ChildAsk extends Encodes<RequestOf<"workflow.start">> {
  readonly type: "child";
  readonly definition: WorkflowDefinition;
  readonly input: unknown;
  readonly undo: UndoAsk | undefined;
}

/** Completes the undos of a child that has failed during its cancel (child-undos.ts). */
export interface ChildUndoAsk {
  readonly type: "undo";
  readonly workflow: string;
  readonly child: CallName;
  /** `Undos.round` when the child was cancelled. */
  readonly round: number;
}

export interface ScopeAsk extends StopRules {
  readonly type: "scope";
  readonly deadline: WaitAsk["deadline"];
  readonly map?: MapFacts;
  readonly isItem?: true;
}

/** The start of a map's next item. */
interface ItemAsk {
  readonly type: "item";
  readonly hasCapacity: (maxCount: number) => boolean;
}

export type Ask = { readonly name: string } & (
  | StepAsk
  | AtomicAsk
  | TaskAsk
  | WaitAsk
  | AnswerAsk
  | ChildAsk
  | ChildUndoAsk
  | ScopeAsk
  | ItemAsk
);

const stepNames: NamesOf<UnfinishedStepOptions<unknown>> = {
  attempts: true,
  backoff: true,
  onExhausted: true,
  timeout: true,
  undo: true,
  grace: true,
  undoUnfinished: true,
};

export function stepAsk(
  name: string,
  work: StepAsk["work"],
  options: Partial<UnfinishedStepOptions<unknown>> | undefined,
  { defaults, inherited }: { readonly defaults: RetryDefaults; readonly inherited: StopRules },
): Ask {
  const of = `step "${checkedName("a step", name)}"`;
  const given = optionsOf(options, stepNames, of);
  if (given.undoUnfinished === true) functionGiven(given.undo, `undo of ${of}`);
  const retries = retriesOf(given, of, defaults);
  const { graceMs, undoesUnfinished } = stopRulesOf(given, of, inherited);
  return {
    type: "step",
    name,
    work: functionGiven(work, `the work of ${of}`),
    undo: undoAsk(given.undo, of, retries),
    inContext: captureContext(),
    graceMs,
    undoesUnfinished: undoesUnfinished && given.undo !== undefined,
    ...retries,
  };
}

export function atomicAsk(name: string, record: AtomicAsk["record"], defaults: RetryDefaults): Ask {
  const of = `atomic "${checkedName("an atomic group", name)}"`;
  functionGiven(record, `the callback of ${of}`);
  const inContext = captureContext();
  const bound = (group: Group): unknown => inContext(() => record(group));
  return { type: "atomic", name, record: bound, ...retriesOf({}, of, defaults) };
}

const taskNames: NamesOf<UnfinishedTaskOptions<unknown>> = {
  name: true,
  metadata: true,
  maxDeliveries: true,
  backoff: true,
  onExhausted: true,
  priority: true,
  group: true,
  delay: true,
  at: true,
  expiry: true,
  undo: true,
  grace: true,
  undoUnfinished: true,
};

export function taskAsk(
  name: string,
  target: TaskAsk["definition"] | string,
  value: unknown,
  {
    options,
    defaults,
    inherited,
  }: {
    readonly options: Partial<UnfinishedTaskOptions<unknown>> | undefined;
    readonly inherited: StopRules;
    readonly defaults: RetryDefaults;
  },
): Ask {
  const of = `task "${checkedName("a task", name)}"`;
  const definition = definitionOf<TaskAsk["definition"]>(target, queue);
  const given = optionsOf(options, taskNames, of);
  if (given.undoUnfinished === true) functionGiven(given.undo, `undo of ${of}`);
  const retries = retriesOf(present({ onExhausted: given.onExhausted }), of, defaults);
  const push = pushFields({ queue: definition.name }, given);
  return {
    type: "task",
    name,
    definition,
    value,
    push,
    hasOwnGrace: given.grace !== undefined,
    // The undos of tasks in existing scopes expect a result.
    ...stopRulesOf(given, of, { graceMs: inherited.graceMs, undoesUnfinished: false }),
    undo: undoAsk(given.undo, of, retries),
    ...retries,
  };
}

export function sleepAsk(until: Duration | Time): Ask {
  const deadline = deadlineOf(until, "the time of sleep");
  return { type: "sleep", name: "sleep", deadline, signals: [], isList: false };
}

export function waitAsk(
  names: string | readonly string[],
  options: WaitOptions | undefined,
  definition: WorkflowDefinition,
): Ask {
  const signals = [names].flat().map((name) => checkedName("a signal", name));
  if (signals.length === 0) throw new TrubaError("BADVALUE", "waitFor needs the name of a signal");
  for (const signal of signals) definition.signal(signal);
  const name = signals.join(",");
  const { timeout } = optionsOf(options, { timeout: true }, `waitFor "${name}"`);
  const deadline =
    timeout === undefined ? () => Infinity : deadlineOf(timeout, `timeout of waitFor "${name}"`);
  return { type: "waitFor", name, deadline, signals, isList: typeof names !== "string" };
}

export function childAsk(
  name: string,
  child: WorkflowDefinition | string,
  input: unknown,
  {
    options,
    defaults,
  }: { readonly options: ChildOptions<unknown> | undefined; readonly defaults: RetryDefaults },
): Ask {
  const definition = workflowGiven(child);
  checkKindName("workflow", definition.name);
  const of = `child "${checkedName("a child", name)}"`;
  const undo = undoAsk(
    optionsOf(options, { undo: true }, of).undo,
    of,
    retriesOf({}, of, defaults),
  );
  return { type: "child", name, definition, input, undo };
}

export function scopeAsk(
  name: string,
  options: ScopeOptions | undefined,
  inherited: StopRules,
): Ask & ScopeAsk {
  const of = `scope "${checkedName("a scope", name)}"`;
  const given = optionsOf(options, { timeout: true, grace: true, undoUnfinished: true }, of);
  const { timeout } = given;
  const deadline = timeout === undefined ? () => Infinity : deadlineOf(timeout, `timeout of ${of}`);
  const { graceMs = limits.stepGraceDefaultMs, undoesUnfinished } = stopRulesOf(
    given,
    of,
    inherited,
  );
  return { type: "scope", name, deadline, graceMs, undoesUnfinished };
}

/** `step "charge#2"` */
export function callText(call: CallName): string {
  const type = "map" in call || "items" in call ? "map" : "isItem" in call ? "item" : call.type;
  return type === "sleep" ? labelOfCall(call) : `${type} "${labelOfCall(call)}"`;
}

export function checkedName(of: string, name: unknown): string {
  return checkedLabel(`the name of ${of}`, name, limits.callNameMaxBytes);
}

function undoAsk(
  undo: UndoAsk["work"] | undefined,
  of: string,
  retries: Retries,
): UndoAsk | undefined {
  if (undo === undefined) return undefined;
  return { work: functionGiven(undo, `undo of ${of}`), inContext: captureContext(), ...retries };
}

function stopRulesOf(options: ScopeOptions, of: string, inherited: StopRules): StopRules {
  const { grace, undoUnfinished = inherited.undoesUnfinished } = options;
  if (typeof undoUnfinished !== "boolean") {
    const text = `undoUnfinished of ${of} is ${shown(undoUnfinished)}; it must be true or false`;
    throw new TrubaError("BADVALUE", text);
  }
  const graceMs = optionalMs(grace, `grace of ${of}`) ?? inherited.graceMs;
  return { graceMs, undoesUnfinished: undoUnfinished };
}

function retriesOf(
  options: StepOptions<unknown>,
  of: string,
  { random, definition }: RetryDefaults,
): Retries {
  const { attempts = limits.stepAttemptsDefaultCount, backoff, timeout } = options;
  if (!Number.isInteger(attempts) || attempts < 1 || attempts > limits.stepAttemptsMaxCount) {
    const wanted = `a whole number from 1 to ${limits.stepAttemptsMaxCount}`;
    throw new TrubaError(
      "BADVALUE",
      `attempts of ${of} is ${shown(attempts)}; it must be ${wanted}`,
    );
  }
  const timeoutMs = optionalMs(timeout, `timeout of ${of}`);
  const failsRun = (onExhaustedGiven(options.onExhausted, of) ?? definition.onExhausted) === "fail";
  return { maxAttempts: attempts, backoff: Backoff.of(random, backoff), timeoutMs, failsRun };
}

export function deadlineOf(until: Duration | Time, name: string): WaitAsk["deadline"] {
  const atMs = epochMsOf(until, name);
  if (atMs !== undefined) {
    if (Number.isNaN(atMs)) throw new TrubaError("BADVALUE", `${name} is an invalid Date`);
    return () => Math.max(0, atMs);
  }
  const delayMs = delayMsOf(until as Duration, name);
  if (delayMs <= limits.delayMaxMs) return (nowMs) => nowMs + delayMs;
  const text = `${name} is ${shown(until)}; the limit is ten years. For a moment, pass a Date`;
  throw new TrubaError("BADVALUE", text);
}
