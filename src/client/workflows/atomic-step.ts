/**
 * `ctx.atomic`: a group that is applied exactly once. On the run's partition, the history record is
 * written as part of the group. On another partition the group includes a receipt instead, and the
 * record is written afterward (machines/workflows/receipts.ts).
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { AnyRequest } from "../../protocol/requests.ts";
import type { CallName } from "../../protocol/workflow-history.ts";
import { isNodeFull, isTriedAgain } from "../caller.ts";
import { Group, refusalOf } from "../group.ts";
import { isSessionLoss, type SessionKeeper } from "../sessions/held-session.ts";
import { Unstored } from "../sessions/next-operation.ts";
import { placeOfGroup } from "../resp/request-place.ts";
import type { Call } from "./call-tree.ts";
import type { AtomicAsk } from "./calls.ts";
import type { HistoryWriter } from "./history-writer.ts";
import type { Turns } from "./turns.ts";

interface AtomicParts {
  readonly keeper: SessionKeeper;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  /** Returns a key for the call that is unique across all runs. */
  readonly keyOf: (call: CallName) => string;
}

/** The group itself is at fault, so the call fails with `cause`. Other errors end the delivery. */
export class GroupFailure extends Error {}

export class AtomicSteps {
  readonly #parts: AtomicParts;

  constructor(parts: AtomicParts) {
    this.#parts = parts;
  }

  /** Applies and records the group; false if the history is full. Flush the turns first. */
  async apply(call: Call<AtomicAsk>): Promise<boolean> {
    const { keeper, turns, history } = this.#parts;
    const done = { event: "done", startedAtMs: turns.nowMs } as const;
    // The longer form of its record must fit, or the group would be applied and not recorded.
    if (history.entry(call, { ...done, slot: 99_999 }) === undefined) return false;
    const requests = await requestsOf(call, keeper);
    const entry = must(history.entry(call, done));
    try {
      await turns.writeWith(entry, requests);
      await history.give(entry);
      return true;
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "CROSSSLOT") throw classifyError(error);
    }
    const receipt = this.#receipt(call, slotOfGroup(requests));
    try {
      const first = { verb: "workflow.receipt", request: receipt } as const;
      await turns.persistently(() => keeper.caller.atomic([first, ...requests]));
    } catch (error) {
      const refusal = refusalOf(error);
      if (refusal?.index !== 0 || refusal.code !== "EXISTS") throw classifyError(error);
    }
    await this.#record(call, done.startedAtMs, receipt.slot);
    return true;
  }

  /**
   * Takes over a call that has no outcome in the history. If a previous worker applied its group,
   * that is recorded. Otherwise that worker is fenced off, since the call may still fail.
   */
  async takeOver(call: Call<AtomicAsk>): Promise<void> {
    const { keeper, turns } = this.#parts;
    const requests = await requestsOf(call, keeper).catch(() => undefined);
    if (requests === undefined) return;
    const request = { ...this.#receipt(call, slotOfGroup(requests)), fence: true };
    try {
      await turns.persistently(() => keeper.caller.call("workflow.receipt", request));
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "EXISTS") throw error;
      await this.#record(call, turns.nowMs, request.slot);
    }
  }

  /** Call only once the call's record is durable, and before writing any later record. */
  async expireReceipt(call: CallName, slot: number): Promise<void> {
    const { keeper, turns } = this.#parts;
    // The expiry must count from a time at which the record was written.
    while (turns.isStale) await turns.flush();
    const request = { ...this.#receipt(call, slot), expire: true };
    await turns.persistently(() => keeper.caller.call("workflow.receipt", request));
  }

  /** Writes the history record of a group whose receipt exists. */
  async #record(call: Call, startedAtMs: number, slot: number): Promise<void> {
    const { turns, history } = this.#parts;
    const entry = history.entry(call, { event: "done", startedAtMs, slot });
    if (entry === undefined) return;
    await turns.writeWith(entry, []);
    await this.expireReceipt(call, slot);
    await history.give(entry);
  }

  #receipt(call: CallName, slot: number): { receipt: string; slot: number; untilMs: number } {
    const { turns, keyOf } = this.#parts;
    return { receipt: keyOf(call), slot, untilMs: turns.knownAtMs + limits.receiptWindowMs };
  }
}

function slotOfGroup(requests: readonly AnyRequest[]): number {
  const { slot } = placeOfGroup(requests);
  return typeof slot === "number" ? slot : 0;
}

/** Rejects with {@link GroupFailure}. */
async function requestsOf(call: Call<AtomicAsk>, keeper: SessionKeeper): Promise<AnyRequest[]> {
  try {
    const group = new Group(keeper);
    Group.record(group, call.record);
    return await Group.requestsOf(group);
  } catch (cause) {
    throw new GroupFailure("", { cause });
  }
}

/** The error as a {@link GroupFailure}, if the user's operations caused it. */
function classifyError(thrown: unknown): unknown {
  const error = thrown instanceof Unstored ? thrown.cause : thrown;
  if (!(error instanceof TrubaError)) return thrown;
  const refusal = refusalOf(error);
  // The first operation is the turn or the receipt.
  const isRunLost = refusal?.index === 0 || error.code === "CLOSED" || isSessionLoss(error.code);
  if (isRunLost || isNodeFull(error) || isTriedAgain(thrown)) return thrown;
  if (refusal === undefined) return new GroupFailure("", { cause: error });
  const text = `operation ${refusal.index - 1} was refused, nothing was applied: ${refusal.text}`;
  return new GroupFailure("", { cause: new TrubaError(refusal.code as TrubaError["code"], text) });
}
