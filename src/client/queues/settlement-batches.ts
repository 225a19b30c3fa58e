/**
 * Sends the acks, nacks and extensions of one queue. Those of one event loop turn share a request
 * if all their fields are equal, apart from small results. Each gets its own outcome, since a
 * response lists the lost leases.
 */
import { must } from "../../base/assert.ts";
import { hasCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Lease, RequestOf } from "../../protocol/verbs/requests.ts";
import { type Caller, isDiskFull, isNodeFull, isUnstorable } from "../caller.ts";
import { lastRejection, unknownOutcome } from "../unknown-outcome.ts";
import { type HeldTask, leaseLost, leaseOf } from "./held-task.ts";

type SettleVerb = "queue.ack" | "queue.ackmany" | "queue.nack" | "queue.extend";

export type NackFields = Omit<RequestOf<"queue.nack">, "queue" | "leases">;

/** Receives what the responses mean for the held tasks. */
interface SettlementListener {
  lost(held: HeldTask, error: Error): void;
  /** Their workflow runs are stopping these tasks. */
  stopping(tasks: readonly number[] | undefined): void;
  extended(tasks: readonly HeldTask[], leaseEndsAtMs: number, leaseMs: number): void;
  /** The node has refused an acknowledgement for good, but the lease may still hold. */
  ackFailed(held: HeldTask, error: unknown): void;
  /** A full node has refused an acknowledgement. The returned promise becomes its outcome. */
  ackRefused(held: HeldTask, refusal: unknown, repeat: () => Promise<void>): Promise<void>;
}

/** The fields shared by all settlements of one request. */
interface Manner extends NackFields {
  readonly verb: SettleVerb;
  readonly result?: Uint8Array;
  readonly leaseMs?: number;
  readonly begin?: true;
}

interface Settlement {
  readonly held: HeldTask;
  /** Only in a batch of results. */
  readonly result?: Uint8Array | undefined;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface SettlementBatch {
  readonly manner: Manner;
  readonly settlements: Settlement[];
}

const acknowledge: Manner = { verb: "queue.ack" };
const withResults: Manner = { verb: "queue.ackmany" };
const bareDeath: Manner = { verb: "queue.nack", dead: true };

export class SettlementBatches {
  readonly #caller: Caller;
  readonly #queue: string;
  readonly #listener: SettlementListener;
  /** The batches of the current event loop turn. */
  #batches: SettlementBatch[] = [];
  #acks: SettlementBatch | undefined;
  /** Log time in this turn. */
  #turnMs = 0;
  #inFlight = 0;
  #idle: (() => void)[] = [];
  /** A settlement of these tasks got no response. Their leases make it safe to send another. */
  readonly #inDoubt = new WeakSet<HeldTask>();

  constructor(caller: Caller, queue: string, listener: SettlementListener) {
    this.#caller = caller;
    this.#queue = queue;
    this.#listener = listener;
  }

  get isIdle(): boolean {
    return this.#inFlight === 0 && this.#batches.length === 0;
  }

  ack(held: HeldTask): Promise<void> {
    this.#acks ??= this.#open(acknowledge);
    return this.#add(this.#acks, held);
  }

  /** For a task that no other can follow in this turn, so that waiting would batch nothing. */
  ackLast(held: HeldTask): Promise<void> {
    if (this.#batches.length > 0) return this.ack(held);
    return new Promise(
      (resolve, reject) => void this.#sendPart(acknowledge, [{ held, resolve, reject }]),
    );
  }

  ackWithResult(held: HeldTask, result: Uint8Array): Promise<void> {
    if (result.length <= limits.batchedResultMaxBytes)
      return this.#add(this.#batchOf(withResults), held, result);
    return this.#add(this.#open({ verb: "queue.ack", result }), held);
  }

  nack(held: HeldTask, fields: NackFields): Promise<void> {
    return this.#add(this.#batchOf({ ...fields, verb: "queue.nack" }), held);
  }

  extend(held: HeldTask, leaseMs: number): Promise<void> {
    return this.#add(this.#batchOf({ verb: "queue.extend", leaseMs }), held);
  }

  /** Like {@link extend}, and makes a provisional delivery count. */
  begin(held: HeldTask): Promise<void> {
    return this.#add(
      this.#batchOf({ verb: "queue.extend", leaseMs: held.leaseMs, begin: true }),
      held,
    );
  }

  /** Resolves when every pending settlement has its response. */
  settled(): Promise<void> {
    if (this.isIdle) return Promise.resolve();
    return new Promise((resolve) => void this.#idle.push(resolve));
  }

  #batchOf(manner: Manner): SettlementBatch {
    for (const batch of this.#batches) if (sameManner(batch.manner, manner)) return batch;
    return this.#open(manner);
  }

  #open(manner: Manner): SettlementBatch {
    const batch: SettlementBatch = { manner, settlements: [] };
    if (this.#batches.length === 0) {
      this.#turnMs = this.#caller.channel.serverNowMs();
      this.#caller.clock.soon(() => this.#send());
    }
    this.#batches.push(batch);
    return batch;
  }

  #add(batch: SettlementBatch, held: HeldTask, result?: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      batch.settlements.push({ held, result, resolve, reject });
      // After a stall, the request must reach the node before its timers fire.
      if (held.leaseEndsAtMs <= this.#turnMs) this.#send();
    });
  }

  #send(): void {
    const batches = this.#batches;
    this.#batches = [];
    this.#acks = undefined;
    for (const { manner, settlements } of batches)
      for (let at = 0; at < settlements.length; at += limits.takeMaxCount)
        void this.#sendPart(manner, settlements.slice(at, at + limits.takeMaxCount));
  }

  async #sendPart(manner: Manner, batch: readonly Settlement[]): Promise<void> {
    const { verb, leaseMs } = manner;
    if (manner === withResults && batch.length === 1) return this.#sendEach(batch);
    this.#inFlight++;
    try {
      const request = requestOf(this.#queue, batch, manner);
      let extraMs = 0;
      for (const { held } of batch) extraMs = Math.max(extraMs, held.extraRetryMs);
      const response = await this.#caller.call(verb, request, { extraMs });
      const endsAtMs = "leaseEndsAtMs" in response ? response.leaseEndsAtMs : 0;
      this.#answer(manner, batch, response.lost, endsAtMs);
      if ("leaseEndsAtMs" in response) this.#listener.stopping(response.stopping);
      if (leaseMs !== undefined && endsAtMs > 0) {
        const tasks = batch.map(({ held }) => held);
        for (const held of tasks) held.resetCountdown(leaseMs);
        this.#listener.extended(tasks, endsAtMs, leaseMs);
      }
    } catch (error) {
      this.#fail(manner, batch, error);
    }
    if (--this.#inFlight > 0 || this.#batches.length > 0) return;
    while (this.#idle.length > 0) this.#idle.shift()?.();
  }

  #sendEach(batch: readonly Settlement[]): void {
    for (const one of batch)
      void this.#sendPart({ verb: "queue.ack", result: must(one.result) }, [one]);
  }

  #answer(
    manner: Manner,
    batch: readonly Settlement[],
    lostTasks: readonly number[],
    leaseEndsAtMs: number,
  ): void {
    const lost = lostTasks.length === 0 ? undefined : new Set(lostTasks);
    for (const { held, resolve, reject } of batch) {
      if (lost?.has(held.task) === true) {
        const error = leaseLost(this.#queue, held, "its lease was lost");
        if (meansLoss(manner, held)) this.#listener.lost(held, error);
        reject(this.#failureOf(held, error));
        continue;
      }
      if (leaseEndsAtMs > 0) held.extendUntil(leaseEndsAtMs);
      resolve();
    }
  }

  #fail(manner: Manner, batch: readonly Settlement[], error: unknown): void {
    if (manner.verb !== "queue.extend" && hasCode(error, "UNKNOWNOUTCOME"))
      for (const { held } of batch) this.#inDoubt.add(held);
    // A full node admits a single result by what it frees, and one bad result must not fail others.
    if (manner === withResults && (isNodeFull(error) || isUnstorable(error)))
      return this.#sendEach(batch);
    const mustWait = manner.verb === "queue.ack" && isNodeFull(error);
    const isLost = hasCode(error, "LEASELOST");
    const isAck = manner.verb === "queue.ack" || manner === withResults;
    for (const { held, resolve, reject } of batch) {
      if (isLost && meansLoss(manner, held)) this.#listener.lost(held, error);
      if (isAck && !isLost && !mustWait && !this.#inDoubt.has(held))
        this.#listener.ackFailed(held, error);
      // A dead task must not run again, so only its reason is given up.
      if (manner.dead === true && !sameManner(manner, bareDeath) && isDiskFull(error))
        this.#add(this.#batchOf(bareDeath), held).then(resolve, reject);
      else if (!mustWait || held.waitsForSpace) reject(this.#failureOf(held, error));
      else {
        const repeat = (): Promise<void> => this.#add(this.#batchOf(manner), held);
        this.#listener
          .ackRefused(held, lastRejection(error), repeat)
          .then(resolve, (last: unknown) => reject(this.#failureOf(held, last)));
      }
    }
  }

  /** A lost lease or a refusal does not show whether an earlier settlement took effect. */
  #failureOf(held: HeldTask, error: unknown): unknown {
    const isUnknown = this.#inDoubt.has(held) && error instanceof TrubaError;
    return isUnknown && !isUnstorable(error) ? unknownOutcome(error) : error;
  }
}

/** The extension of a waiting task may follow its acknowledgement, and then finds no lease. */
function meansLoss({ verb }: Manner, held: HeldTask): boolean {
  return verb !== "queue.extend" || held.fate === "held";
}

function requestOf(
  queue: string,
  batch: readonly Settlement[],
  manner: Manner,
): RequestOf<SettleVerb> {
  const leases: Lease[] = batch.map(({ held }) => leaseOf(held));
  if (manner === withResults)
    return { queue, leases, results: batch.map(({ result }) => must(result)) };
  if (manner === acknowledge) return { queue, leases };
  if (manner.result !== undefined) return { queue, leases, result: manner.result };
  const { verb: _, ...fields } = manner;
  return { queue, leases, ...fields };
}

function sameManner(a: Manner, b: Manner): boolean {
  return (
    a.verb === b.verb &&
    a.result === b.result &&
    a.delayMs === b.delayMs &&
    a.uncounted === b.uncounted &&
    a.unstarted === b.unstarted &&
    a.reason === b.reason &&
    a.stack === b.stack &&
    a.traits === b.traits &&
    a.dead === b.dead &&
    a.begin === b.begin &&
    a.leaseMs === b.leaseMs
  );
}
