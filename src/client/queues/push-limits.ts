/**
 * Checks a push with `tx` against its queue's limits. The queue itself sees the push only after the
 * commit, when a refusal can no longer reach the caller.
 *
 * A definition may be partial, or older than an `alter`. So a push that breaks it is judged by the
 * queue's real settings. All other pushes need no node.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { priorityAdvice } from "../../protocol/priority-advice.ts";
import { checkExpiry } from "../../protocol/push-rules.ts";
import type { QueueSettings } from "../../protocol/results/queue-results.ts";
import type { AnyRequest, Int64, RequestOf } from "../../protocol/verbs/requests.ts";
import type { Channel } from "../../protocol/channel.ts";
import { failAt } from "./push-each-error.ts";

type Limits = {
  readonly [Name in "implementation" | "priorityMin" | "priorityMax" | "maxPayloadBytes"]?:
    | QueueSettings[Name]
    | null
    | undefined;
};

interface Push {
  readonly queue: string;
  readonly priority?: Int64 | undefined;
  readonly payloads: readonly Uint8Array[];
}

export class PushLimits {
  readonly #channel: Channel;
  readonly #clock: Clock;
  /** The limits of the queues that accept more than their definitions. */
  readonly #wider = new Map<string, Limits>();
  /** The read in progress for each queue. Later pushes wait for it too, to keep their order. */
  readonly #reads = new Map<string, Promise<Limits | undefined>>();

  constructor({ channel, clock }: { channel: Channel; clock: Clock }) {
    this.#channel = channel;
    this.#clock = clock;
  }

  /** Rejects with TrubaError BADVALUE, PAYLOADTOOLARGE or PRIORITYOUTOFRANGE. */
  async check({ verb, request }: AnyRequest, defined: Limits): Promise<void> {
    if (verb !== "queue.push" && verb !== "queue.pushmany") return;
    checkExpiry(request, this.#clock.wallMs());
    const { queue, priority } = request;
    const push = {
      queue,
      priority,
      payloads: verb === "queue.push" ? [request.payload] : request.payloads,
    };
    if (!this.#reads.has(queue)) {
      if (refusalOf(push, this.#wider.get(queue) ?? defined) === undefined) return;
      this.#reads.set(queue, this.#read(queue));
    }
    // If the queue cannot be asked, only stated limits count: FIFO is merely the default.
    const known = (await this.#reads.get(queue)) ?? { ...defined, implementation: undefined };
    this.#reads.delete(queue);
    const refusal = refusalOf(push, known);
    if (refusal !== undefined) throw refusal;
    // A program may have a queue for each tenant. A forgotten queue costs only one more read.
    if (this.#wider.size >= limits.unusedQueuesKeptCount) this.#wider.clear();
    this.#wider.set(queue, known);
  }

  /** Like {@link check}, but rejects with PushEachError. */
  async checkEach(requests: readonly RequestOf<"queue.push">[], defined: Limits): Promise<void> {
    for (const [index, request] of requests.entries())
      await this.check({ verb: "queue.push", request }, defined).catch((error: unknown) =>
        failAt(index, error),
      );
  }

  #read(queue: string): Promise<Limits | undefined> {
    let timer: Timer | undefined;
    return new Promise<Limits | undefined>((resolve, reject) => {
      timer = this.#clock.after(limits.inboxSettingsWaitMs, () => resolve(undefined));
      this.#channel.call("queue.stats", { queue }, {}).then(resolve, reject);
    })
      .catch(() => undefined)
      .finally(() => timer?.cancel());
  }
}

/** Throws PushEachError for the first item that a queue with these limits would refuse. */
export function checkItems(
  requests: readonly RequestOf<"queue.push">[],
  known: Limits,
  nowMs: number,
): void {
  for (const [index, request] of requests.entries())
    try {
      checkExpiry(request, nowMs);
      const { queue, priority, payload } = request;
      const refusal = refusalOf({ queue, priority, payloads: [payload] }, known);
      if (refusal !== undefined) throw refusal;
    } catch (error) {
      failAt(index, error);
    }
}

export function payloadTooLarge(queue: string, payload: Uint8Array, maxBytes: number): TrubaError {
  const text = `payload is ${payload.length} bytes; queue "${queue}" allows ${maxBytes}`;
  return new TrubaError("PAYLOADTOOLARGE", text);
}

function refusalOf({ queue, priority = 0, payloads }: Push, known: Limits): TrubaError | undefined {
  const { implementation, priorityMin, priorityMax, maxPayloadBytes } = known;
  const maxBytes = maxPayloadBytes ?? Infinity;
  const large = payloads.find(({ length }) => length > maxBytes);
  if (large !== undefined) return payloadTooLarge(queue, large, maxBytes);
  const isFifo = implementation === "fifo";
  const [min, max] = isFifo ? [0, 0] : [priorityMin ?? -Infinity, priorityMax ?? Infinity];
  if (priority >= min && priority <= max) return undefined;
  const allowed = isFifo ? "has no priorities, and allows only 0" : `allows ${min} to ${max}`;
  return new TrubaError(
    "PRIORITYOUTOFRANGE",
    `priority is ${priority}; queue "${queue}" ${allowed}; ${priorityAdvice}`,
  );
}
