/**
 * Starts the sleeps, signal waits and children of one run, and finds the one that ends next. Log
 * time decides the order, so the outcome does not depend on when the worker runs.
 */
import { TrubaError } from "../../base/errors.ts";
import { present, without } from "../../base/present.ts";
import type { CallName, RecordedError } from "../../protocol/workflow-history.ts";
import { isOpenRun, type RunSignal } from "../../protocol/workflow-verbs.ts";
import type { Caller } from "../caller.ts";
import { type Call, callText, type ChildAsk, isWork } from "./calls.ts";
import { parsed, startRequest, type WorkflowDefinition } from "./definition.ts";
import { checkValueSize, type CallOutcome, type HistoryWriter } from "./history-writer.ts";
import { recordedError } from "./recorded-error.ts";
import type { Replay } from "./replay.ts";
import type { RunKeys } from "./run-keys.ts";
import type { Turns } from "./turns.ts";

interface WaitsParts {
  readonly caller: Caller;
  readonly definition: WorkflowDefinition;
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
  readonly report: (error: unknown, call: CallName) => void;
}

/** A wait that can end: by `signal`, or else by its deadline. */
interface EndedWait {
  readonly call: Call;
  readonly signal: RunSignal | undefined;
  readonly atMs: number;
}

export class Waits {
  readonly #parts: WaitsParts;
  /** The cached result of {@link cancelChildren}, valid until another signal arrives. */
  #cancelled: { readonly seen: number; readonly hasChildren: boolean } | undefined;

  constructor(parts: WaitsParts) {
    this.#parts = parts;
  }

  /** Begins the new waits, and ends the first one that can. Returns whether one has ended. */
  async advance(): Promise<boolean> {
    const { replay, turns } = this.#parts;
    for (const call of replay.open.values())
      if (!isWork(call) && call.begun === undefined) await this.#begin(call);
    if (replay.end !== undefined) return false;
    const ended = firstEndedWait(replay.open.values(), turns.signals, turns.knownAtMs);
    if (ended !== undefined) await this.#end(ended);
    return ended !== undefined;
  }

  /** Cancels the children that the code waits for. Returns whether any has yet to end. */
  async cancelChildren(): Promise<boolean> {
    const { caller, replay, turns, keys } = this.#parts;
    if (this.#cancelled?.seen === turns.seen) return this.#cancelled.hasChildren;
    const children = [...replay.open.values()].filter((call) => call.type === "child");
    // Flush first, or a child could start after its cancel found nothing to cancel.
    if (children.length > 0 && turns.hasUnwritten) await turns.flush();
    const { seen } = turns;
    const gone = [...turns.signals].filter(({ type }) => type === "done" || type === "cancelled");
    const goneIds = new Set(gone.map(({ name }) => name));
    const isOpen = async (call: Call<ChildAsk>): Promise<boolean> => {
      // A failed child of a failed parent exists, although the replay has skipped its start.
      const child = { workflow: call.definition.name, id: keys.ofChild(call) };
      if (goneIds.has(child.id)) return false;
      try {
        return isOpenRun((await caller.call("workflow.cancel", child)).state);
      } catch (error) {
        if (error instanceof TrubaError && error.code === "NORUN") return false;
        throw error;
      }
    };
    const hasChildren = (await Promise.all(children.map(isOpen))).includes(true);
    this.#cancelled = { seen, hasChildren };
    return hasChildren;
  }

  async #begin(call: Call): Promise<void> {
    const { replay, turns, history } = this.#parts;
    // A child that the code has not awaited still starts; other waits are dropped at its end.
    if (call.type === "child" && replay.end?.next !== "failed") await this.#beginChild(call);
    if (!("deadline" in call) || replay.end !== undefined) return;
    const untilMs = call.deadline(turns.nowMs);
    await history.add(call, { event: "begun", ...(untilMs < Infinity && { untilMs }) });
  }

  async #beginChild(call: Call<ChildAsk>): Promise<void> {
    const { replay, turns, history, keys } = this.#parts;
    const id = keys.ofChild(call);
    let request;
    try {
      request = await startRequest(call.definition, call.input, id);
      checkValueSize(request.input, `the input of ${callText(call)}`);
    } catch (error) {
      return replay.overrule(error);
    }
    const start = {
      ...request,
      parent: keys.session,
      ...present({ traceparent: keys.traceparent }),
    };
    // The failed child may have been retried before its parent, and may have expired since.
    const hasEnded = [...turns.signals].some(({ type, name }) => type !== "signal" && name === id);
    const begun = { event: "begun", child: { workflow: request.workflow, id } } as const;
    if (!(await history.add(call, begun, { child: hasEnded ? undefined : start })))
      replay.open.delete(call.key);
  }

  async #end({ call, signal, atMs }: EndedWait): Promise<void> {
    const { replay, history } = this.#parts;
    if (signal?.type === "oversized") {
      const text = `the results of the children, with ${callText(call)}, are more than the history can hold (maxBytes)`;
      return replay.fail(new TrubaError("SESSIONTOOLONG", text));
    }
    const happened: CallOutcome =
      signal === undefined
        ? { event: call.type === "sleep" ? "done" : "timeout" }
        : await this.#outcomeOf(call, signal);
    const times = { atMs: Math.max(atMs, call.begun?.atMs ?? 0) };
    await history.add(call, { ...happened, ...times }, { used: signal });
  }

  async #outcomeOf(call: Call, signal: RunSignal): Promise<CallOutcome> {
    const { type, name, data: value } = signal;
    if (type === "done") return { event: "done", value };
    if (type !== "signal") return { event: "error", error: childError(signal) };
    try {
      await this.#parts.definition.signal(name).check(parsed(value));
      return { event: "done", signal: name, value };
    } catch (error) {
      // A client without the schema can send an invalid signal, which must not fail the run.
      this.#parts.report(error, call);
      return { event: "ignored", error: without(recordedError(error), "stack") };
    }
  }
}

/** `signals` holds all unused signals sent up to `knownAtMs`, oldest first. */
function firstEndedWait(
  calls: Iterable<Call>,
  signals: ReadonlySet<RunSignal>,
  knownAtMs: number,
): EndedWait | undefined {
  const waits = [...calls].filter(({ begun }) => begun !== undefined);
  if (waits.length === 0) return undefined;
  let first: EndedWait | undefined;
  for (const call of waits) {
    const atMs = call.untilMs;
    if (atMs <= knownAtMs && atMs < (first?.atMs ?? Infinity))
      first = { call, signal: undefined, atMs };
  }
  for (const signal of signals) {
    // If a signal and a deadline fall in the same millisecond, the signal wins.
    if (signal.atMs > (first?.atMs ?? Infinity)) break;
    const call = waits.find((each) => awaits(each, signal));
    if (call !== undefined) return { call, signal, atMs: signal.atMs };
  }
  return first;
}

/** The error that a parent receives when its child failed, was cancelled or was removed. */
function childError({ type, name, data }: RunSignal): RecordedError {
  if (type === "failed") return parsed(data) as RecordedError;
  const code = type === "removed" ? "NORUN" : "RUNFAILED";
  return recordedError(new TrubaError(code, `child run "${name}" was ${type}`));
}

function awaits(call: Call, { type, name }: RunSignal): boolean {
  if (type === "signal") return call.type === "waitFor" && call.signals.includes(name);
  return call.begun?.child?.id === name;
}
