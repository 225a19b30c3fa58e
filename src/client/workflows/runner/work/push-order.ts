/**
 * Pushes a run's tasks to each queue in the order of their calls, and waits while a queue is full.
 *
 * Only the first unpushed call of a queue is tried, alone or at the head of a batch, so the order
 * follows from the history. A refusal changes nothing that the code can see. It is recorded only so
 * that `get` can show it, and each delivery tries again.
 */
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { without } from "../../../../base/present.ts";
import { randomBelow } from "../../../../base/random.ts";
import type { AtomicCall } from "./call-batch.ts";
import type { Call } from "../calls/call-tree.ts";
import type { TaskAsk } from "../calls/asks.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import { recordedError } from "../calls/recorded-error.ts";
import type { Replay } from "../replay/replay.ts";
import type { Turns } from "../history/turns.ts";

interface PushOrderParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  /** The recorded refusals, up to this place. */
  readonly recorded: { count: number; place: number };
  readonly report: (error: unknown, call: Call) => void;
}

export class PushOrder {
  readonly #parts: PushOrderParts;
  #refusals: Map<Call, { readonly untilMs: number; readonly seen: number }> | undefined;

  constructor(parts: PushOrderParts) {
    this.#parts = parts;
  }

  /**
   * The time of a call's next attempt. A new pending signal may be a reply, which frees capacity.
   */
  untilMsOf(call: Call): number {
    const refusal = call.begun === undefined ? this.#refusals?.get(call) : undefined;
    return refusal?.seen === this.#parts.turns.seen ? refusal.untilMs : call.untilMs;
  }

  /** Includes all work that a previous worker has not had queued. Its concurrency may be higher. */
  admittedBefore(wasRetried: boolean): Call[] {
    const { open, index } = this.#parts.replay.calls;
    // The items that a retry has queued were queued for that worker too.
    const addsQueued = index.hasHadQueued && (!wasRetried || this.#followsRetry());
    return addsQueued ? [...open.values()] : index.work.list();
  }

  /**
   * The calls that a previous worker may have applied without recording that. It cannot have passed
   * one of `startable`, except that version 0.6.0 passes a call with a recorded attempt. If it has
   * applied a push, ask again: the next one may have been in the same batch.
   */
  inDoubt(open: AtomicCall[], startable: readonly Call[]): AtomicCall[] {
    // Other calls were startable before the retry.
    if (this.#followsRetry()) return open;
    const unpassed = new Set(startable.filter(({ attempts }) => attempts === 0));
    return withoutLaterPushes(open, (call) => unpassed.has(call));
  }

  /** Postpones a push that has got QUEUEFULL. False if the history is full. */
  async postpone(call: Call<TaskAsk>, refusal: TrubaError): Promise<boolean> {
    const { replay, turns, history, report } = this.#parts;
    const { nowMs, knownAtMs, seen } = turns;
    const recorded = call.attempts > 0 ? replay.order.events[call.places.at(-1) ?? -1] : undefined;
    const lastPush = replay.calls.index.awaited.findLast(
      ({ begun }) => begun?.task?.queue === call.push.queue,
    )?.begun;
    const isShown = recorded !== undefined || (lastPush !== undefined && this.#hasManyRecords());
    const sinceMs = isShown ? Math.max(recorded?.atMs ?? 0, lastPush?.atMs ?? 0) : nowMs;
    const untilMs = nowMs + this.#delayMs(nowMs - sinceMs);
    (this.#refusals ??= new Map()).set(call, { untilMs, seen });
    // A record after a retry spares the next deliveries from checking every call again.
    if (isShown && !this.#followsRetry()) return true;
    const cause = new TrubaError("QUEUEFULL", `${refusal.message}; the run waits for capacity`);
    report(cause, call);
    const error = without(recordedError(cause), "stack");
    return history.add(call, { event: "attempt", startedAtMs: nowMs, untilMs: knownAtMs, error });
  }

  /** The random part spreads out the runs that wait for one queue. */
  #delayMs(waitedMs: number): number {
    const { fullQueueDelayMinMs: minMs, fullQueueDelayMaxMs: maxMs } = limits;
    const delayMs = Math.min(Math.max(minMs, Math.floor(waitedMs / 4)), maxMs);
    return delayMs - randomBelow(this.#parts.replay.parts.random, delayMs / 4);
  }

  #hasManyRecords(): boolean {
    const { replay, recorded } = this.#parts;
    const { events } = replay.order;
    for (const event of events.slice(recorded.place))
      if (event.event === "attempt" && event.error.code === "QUEUEFULL") recorded.count++;
    recorded.place = events.length;
    return recorded.count >= limits.fullQueueRecordsCount;
  }

  /** Whether no call has got a record since a retry. */
  #followsRetry(): boolean {
    const last = this.#parts.replay.order.events.findLast(
      (event) => "type" in event || event.event === "failed" || event.event === "rewind",
    );
    return last !== undefined && !("type" in last);
  }
}

/** Omits the tasks that come after the first blocking task of their queue. */
export function withoutLaterPushes<Each extends Call>(
  calls: Each[],
  blocks?: (call: Call) => boolean,
): Each[] {
  if (calls.length < 2) return calls;
  const blocked = new Set<string>();
  return calls.filter((call: Call) => {
    if (call.type !== "task") return true;
    if (blocked.has(call.push.queue)) return false;
    if (blocks?.(call) ?? true) blocked.add(call.push.queue);
    return true;
  });
}
