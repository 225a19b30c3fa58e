/** A worker's requests for the receipts of its run (machines/workflows/receipts.ts). */
import { assert } from "../../../../base/assert.ts";
import { hasCode } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import type { AnyRequest } from "../../../../protocol/verbs/requests.ts";
import type { CallEvent, HistoryEvent } from "../../../../protocol/workflow-history.ts";
import type { Caller } from "../../../caller.ts";
import { refusalOf } from "../../../group.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import type { Turns } from "../history/turns.ts";

export interface Receipt {
  /** The idempotency key of its call. */
  readonly key: string;
  readonly slot: number;
}

interface ReceiptsParts {
  readonly caller: Caller;
  readonly turns: Turns;
  readonly keys: RunKeys;
}

export class Receipts {
  readonly #parts: ReceiptsParts;

  constructor(parts: ReceiptsParts) {
    this.#parts = parts;
  }

  /** Applies the groups as one, each after its receipt. False if the first was applied before. */
  async applyWith(groups: readonly (Receipt & { requests: AnyRequest[] })[]): Promise<boolean> {
    const { caller, turns } = this.#parts;
    const requests = groups.flatMap((each) => [this.#request(each), ...each.requests]);
    try {
      await turns.persistently((fullWait) => caller.atomic(requests, { fullWait }));
      return true;
    } catch (error) {
      const refusal = refusalOf(error);
      if (refusal?.index === 0 && refusal.code === "EXISTS") return false;
      throw error;
    }
  }

  /** Returns whether the receipt exists. If not, no previous worker can create it any more. */
  async existsOrFence(receipt: Receipt): Promise<boolean> {
    try {
      await this.#send([this.#request(receipt, "fence")]);
      return false;
    } catch (error) {
      if (hasCode(error, "EXISTS")) return true;
      throw error;
    }
  }

  /** Call only once the records of their calls are durable, and before writing any later record. */
  async expire(receipts: readonly Receipt[]): Promise<void> {
    const { turns } = this.#parts;
    assert(!turns.hasUnwritten, "a receipt expires while a record is unwritten");
    // The expiry must count from a time at which the records were written.
    while (turns.isStale) await turns.flush();
    const bySlot = [...Map.groupBy(receipts, ({ slot }) => slot).values()];
    await Promise.all(
      bySlot.map((some) => this.#send(some.map((each) => this.#request(each, "expire")))),
    );
  }

  /** The previous worker may have stopped right after its last write, whose records have one time. */
  async expireLast(events: readonly HistoryEvent[]): Promise<void> {
    const receipts: Receipt[] = [];
    for (const event of events.slice(-limits.callBatchMaxCount).toReversed()) {
      if (!("slot" in event) || event.slot === undefined || event.atMs !== events.at(-1)?.atMs)
        break;
      receipts.push({ key: this.#keyOf(event), slot: event.slot });
    }
    await this.expire(receipts);
  }

  #keyOf(event: CallEvent): string {
    return (event.event === "begun" && event.task?.call) || this.#parts.keys.ofCall(event);
  }

  #request({ key, slot }: Receipt, action?: "expire" | "fence"): AnyRequest {
    const untilMs = this.#parts.turns.knownAtMs + limits.receiptWindowMs;
    const request = { receipt: key, slot, untilMs, ...(action && { [action]: true }) };
    return { verb: "workflow.receipt", request };
  }

  #send(requests: readonly AnyRequest[]): Promise<unknown> {
    const { caller, turns } = this.#parts;
    const [first] = requests;
    const isAlone = requests.length === 1 && first?.verb === "workflow.receipt";
    return turns.persistently<unknown>((fullWait) =>
      isAlone
        ? caller.call(first.verb, first.request, { fullWait })
        : caller.atomic(requests, { fullWait }),
    );
  }
}
