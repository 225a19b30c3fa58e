/**
 * `ctx.atomic`, and the push of `ctx.task`: a group that is applied exactly once. On the run's
 * partition, the history record is written as part of the group. On another partition the group
 * includes a receipt instead, and the record is written afterward (machines/workflows/receipts.ts).
 */
import { assert, must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { present } from "../../../../base/present.ts";
import type { AnyRequest } from "../../../../protocol/verbs/requests.ts";
import type { CallEvent } from "../../../../protocol/workflow-history.ts";
import { isNodeFull, isTriedAgain } from "../../../caller.ts";
import { refusalOf } from "../../../group.ts";
import { withLibraryAdvice } from "../../../library-advice.ts";
import { isSessionLoss, type SessionKeeper } from "../../../sessions/session-keeper.ts";
import { Unstored } from "../../../sessions/next-operation.ts";
import { placeOfAtomic } from "../../../resp/request-place.ts";
import { requestsOfAtomic } from "../calls/call-inputs.ts";
import type { Call } from "../calls/call-tree.ts";
import type { AtomicAsk, TaskAsk } from "../calls/asks.ts";
import type { CallOutcome, EventEncoder } from "../history/event-encoder.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import { checkTask, pushRequestOf } from "../calls/tasks.ts";
import type { Turns } from "../history/turns.ts";

interface AtomicParts {
  readonly keeper: SessionKeeper;
  readonly turns: Turns;
  readonly encoder: EventEncoder;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
}

export type AtomicCall = Call<AtomicAsk> | Call<TaskAsk>;

/** Whether the call has a group that is still to be applied. */
export function isAtomic(call: Call): call is AtomicCall {
  return call.type === "atomic" || (call.type === "task" && call.begun === undefined);
}

/** The group itself is at fault, so the call fails with `cause`. Other errors end the delivery. */
export class AtomicFailure extends Error {}

export class AtomicSteps {
  readonly #parts: AtomicParts;

  constructor(parts: AtomicParts) {
    this.#parts = parts;
  }

  /** Applies and records the group; false if the history is full. Flush the turns first. */
  async apply(call: AtomicCall): Promise<boolean> {
    const { keeper, turns, encoder, history, keys } = this.#parts;
    const done = this.#outcomeOf(call);
    if (!history.maybeAdmit(call)) return false;
    const requests = await requestsOf(call, this.#parts);
    const entry = must(encoder.entry(call, done));
    try {
      await turns.writeWith(entry, requests);
      await history.give(entry);
      return true;
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "CROSSSLOT")
        throw classifyError(error, call);
    }
    const receipt = this.#receipt(keys.ofCall(call), slotOfAtomic(requests));
    try {
      const first = { verb: "workflow.receipt", request: receipt } as const;
      await turns.persistently((fullWait) =>
        keeper.caller.atomic([first, ...requests], { fullWait }),
      );
    } catch (error) {
      const refusal = refusalOf(error);
      if (refusal?.index !== 0 || refusal.code !== "EXISTS") throw classifyError(error, call);
      await this.#maybeCheckTask(done);
    }
    await this.#record(call, done, receipt.slot);
    return true;
  }

  /**
   * Takes over a call that has no outcome in the history. If a previous worker applied its group,
   * that is recorded. Otherwise that worker is fenced off, since the call may still fail.
   */
  async takeOver(call: AtomicCall): Promise<void> {
    const { keeper, turns, keys } = this.#parts;
    const requests = await requestsOf(call, this.#parts).catch(() => undefined);
    if (requests === undefined) return;
    const request = { ...this.#receipt(keys.ofCall(call), slotOfAtomic(requests)), fence: true };
    try {
      await turns.persistently((fullWait) =>
        keeper.caller.call("workflow.receipt", request, { fullWait }),
      );
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "EXISTS") throw error;
      const done = this.#outcomeOf(call);
      await this.#maybeCheckTask(done);
      await this.#record(call, done, request.slot);
    }
  }

  /** The previous worker may have stopped right after it wrote this last event. */
  async expireLastReceipt(event: CallEvent): Promise<void> {
    const key = (event.event === "begun" && event.task?.call) || this.#parts.keys.ofCall(event);
    if (event.slot !== undefined) await this.#expireReceipt(key, event.slot);
  }

  #outcomeOf(call: AtomicCall): CallOutcome {
    const { keeper, turns, keys } = this.#parts;
    if (call.type === "atomic") return { event: "done", startedAtMs: turns.nowMs };
    const grace = keeper.caller.supports("taskStops") && present({ graceMs: call.graceMs });
    return { event: "begun", ...grace, task: { queue: call.push.queue, call: keys.ofCall(call) } };
  }

  /** A restored backup may have the receipt of a task whose reply it lacks. */
  async #maybeCheckTask(outcome: CallOutcome): Promise<void> {
    const { keeper, keys } = this.#parts;
    if (outcome.event === "begun") await checkTask(keeper.caller, keys, must(outcome.task));
  }

  /** Call only once the call's record is durable, and before writing any later record. */
  async #expireReceipt(key: string, slot: number): Promise<void> {
    const { keeper, turns } = this.#parts;
    assert(!turns.hasUnwritten, "a receipt expires while a record is unwritten");
    // The expiry must count from a time at which the record was written.
    while (turns.isStale) await turns.flush();
    const request = { ...this.#receipt(key, slot), expire: true };
    await turns.persistently((fullWait) =>
      keeper.caller.call("workflow.receipt", request, { fullWait }),
    );
  }

  /** Writes the history record of a group whose receipt exists. */
  async #record(call: Call, done: CallOutcome, slot: number): Promise<void> {
    const { turns, encoder, history, keys } = this.#parts;
    const entry = must(encoder.entry(call, { ...done, slot }));
    await turns.writeWith(entry, []);
    await this.#expireReceipt(keys.ofCall(call), slot);
    await history.give(entry);
  }

  #receipt(receipt: string, slot: number): { receipt: string; slot: number; untilMs: number } {
    return { receipt, slot, untilMs: this.#parts.turns.knownAtMs + limits.receiptWindowMs };
  }
}

function slotOfAtomic(requests: readonly AnyRequest[]): number {
  const { slot } = placeOfAtomic(requests);
  return typeof slot === "number" ? slot : 0;
}

/** Rejects with {@link AtomicFailure}. */
async function requestsOf(call: AtomicCall, { keeper, keys }: AtomicParts): Promise<AnyRequest[]> {
  try {
    if (call.type === "task")
      return [{ verb: "workflow.pushtask", request: await pushRequestOf(call, keys) }];
    return await requestsOfAtomic(call, keeper);
  } catch (cause) {
    throw new AtomicFailure("", { cause });
  }
}

/** The error as an {@link AtomicFailure}, if the user's operations caused it. */
function classifyError(thrown: unknown, { type }: AtomicCall): unknown {
  const error = thrown instanceof Unstored ? thrown.cause : thrown;
  if (!(error instanceof TrubaError)) return thrown;
  const refusal = refusalOf(error);
  // The first operation is the turn or the receipt.
  const isRunLost = refusal?.index === 0 || error.code === "CLOSED" || isSessionLoss(error.code);
  if (isRunLost || isNodeFull(error) || isTriedAgain(thrown)) return thrown;
  if (refusal === undefined) return new AtomicFailure("", { cause: error });
  const text =
    type === "task"
      ? withLibraryAdvice(refusal.code, refusal.text)
      : `operation ${refusal.index - 1} was refused, nothing was applied: ${refusal.text}`;
  return new AtomicFailure("", { cause: new TrubaError(refusal.code as TrubaError["code"], text) });
}
