/** The calls of `ctx` as validated data. The functions throw TrubaError BADVALUE. */
import { captureContext, type InContext } from "../../base/async-context.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Random } from "../../base/random.ts";
import { isDate } from "../../base/realm.ts";
import { shown } from "../../base/shown-value.ts";
import { checkKindName } from "../../protocol/text-formats.ts";
import { type CallEvent, type CallName, labelOfCall } from "../../protocol/workflow-history.ts";
import { checkedLabel } from "../../protocol/workflow-names.ts";
import { Backoff } from "../backoff.ts";
import { delayMsOf, type Duration, optionalMs } from "../duration.ts";
import type { Group } from "../group.ts";
import { functionGiven, type NamesOf, optionsOf } from "../options.ts";
import type { StepContext, StepOptions, WaitOptions } from "./context.ts";
import { type WorkflowDefinition, workflowGiven } from "./definition.ts";

export interface Retries {
  readonly maxAttempts: number;
  readonly backoff: Backoff;
  readonly timeoutMs: number | undefined;
}

export interface StepAsk extends Retries {
  readonly type: "step" | "undo";
  readonly work: (step: StepContext) => unknown;
  readonly undo: StepOptions<unknown>["undo"];
  /** The async context of the `ctx.step` call. */
  readonly inContext: InContext;
}

export interface AtomicAsk extends Retries {
  readonly type: "atomic";
  readonly record: (group: Group) => unknown;
}

export interface WaitAsk {
  readonly type: "sleep" | "waitFor";
  /** The deadline of a wait that begins now. Infinity = none. */
  readonly deadline: (nowMs: number) => number;
  /** Empty for a sleep. */
  readonly signals: readonly string[];
  /** The code gets the signal's name with its value. */
  readonly isList: boolean;
}

export interface ChildAsk {
  readonly type: "child";
  readonly definition: WorkflowDefinition;
  readonly input: unknown;
}

export type Ask = { readonly name: string } & (StepAsk | AtomicAsk | WaitAsk | ChildAsk);

/** A call whose outcome the workflow code has not received yet. */
export type Call<Asked = unknown> = Ask &
  Asked & {
    readonly occurrence: number;
    readonly key: string;
    readonly resolve: (value: unknown) => void;
    readonly reject: (error: unknown) => void;
    /** The indexes of its events in the history. */
    readonly places: number[];
    begun?: Extract<CallEvent, { event: "begun" }>;
    /** Failed attempts so far. */
    attempts: number;
    /** When its latest attempt in this delivery began. */
    startedAtMs?: number;
    /** Log time of the next attempt, or the deadline of a wait that has begun. */
    untilMs: number;
  };

const stepNames: NamesOf<StepOptions<unknown>> = {
  attempts: true,
  backoff: true,
  timeout: true,
  undo: true,
};

export function stepAsk(
  name: string,
  work: StepAsk["work"],
  options: StepOptions<unknown> | undefined,
  random: Random,
): Ask {
  const of = `step "${checkedName("a step", name)}"`;
  const { undo, ...retries } = optionsOf(options, stepNames, of);
  return {
    type: "step",
    name,
    work: functionGiven(work, `the work of ${of}`),
    undo: undo === undefined ? undo : functionGiven(undo, `undo of ${of}`),
    inContext: captureContext(),
    ...retriesOf(retries, of, random),
  };
}

export function atomicAsk(name: string, record: AtomicAsk["record"], random: Random): Ask {
  const of = `atomic "${checkedName("an atomic group", name)}"`;
  functionGiven(record, `the callback of ${of}`);
  const inContext = captureContext();
  const bound = (group: Group): unknown => inContext(() => record(group));
  return { type: "atomic", name, record: bound, ...retriesOf({}, of, random) };
}

export function sleepAsk(until: Duration | Date): Ask {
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

export function childAsk(name: string, child: WorkflowDefinition | string, input: unknown): Ask {
  const definition = workflowGiven(child);
  checkKindName("workflow", definition.name);
  return { type: "child", name: checkedName("a child", name), definition, input };
}

/** Whether the worker does the call itself, in attempts. */
export function isWork(call: Call): call is Call<StepAsk> | Call<AtomicAsk> {
  return "maxAttempts" in call;
}

/** `step "charge#2"` */
export function callText(call: CallName): string {
  return call.type === "sleep" ? labelOfCall(call) : `${call.type} "${labelOfCall(call)}"`;
}

function checkedName(of: string, name: unknown): string {
  return checkedLabel(`the name of ${of}`, name, limits.callNameMaxBytes);
}

function retriesOf(options: StepOptions<unknown>, of: string, random: Random): Retries {
  const { attempts = limits.stepAttemptsDefaultCount, backoff, timeout } = options;
  if (!Number.isInteger(attempts) || attempts < 1 || attempts > limits.stepAttemptsMaxCount) {
    const wanted = `a whole number from 1 to ${limits.stepAttemptsMaxCount}`;
    throw new TrubaError(
      "BADVALUE",
      `attempts of ${of} is ${shown(attempts)}; it must be ${wanted}`,
    );
  }
  const timeoutMs = optionalMs(timeout, `timeout of ${of}`);
  return { maxAttempts: attempts, backoff: Backoff.of(random, backoff), timeoutMs };
}

function deadlineOf(until: Duration | Date, name: string): WaitAsk["deadline"] {
  if (isDate(until)) {
    const atMs = until.getTime();
    if (Number.isNaN(atMs)) throw new TrubaError("BADVALUE", `${name} is an invalid Date`);
    return () => Math.max(0, atMs);
  }
  const delayMs = delayMsOf(until, name);
  if (delayMs <= limits.delayMaxMs) return (nowMs) => nowMs + delayMs;
  const text = `${name} is ${shown(until)}; the limit is ten years. For a moment, pass a Date`;
  throw new TrubaError("BADVALUE", text);
}
