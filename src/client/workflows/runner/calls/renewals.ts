/**
 * Counts how often the idempotency key of each call has been renewed. The count is a suffix of the
 * key, so a renewed call acts again, and any other repeated call is recognized as a duplicate.
 */
import {
  type CallName,
  type HistoryEvent,
  idempotencyKeyOfPush,
  keyOfCall,
} from "../../../../protocol/workflow-history.ts";

export class Renewals {
  /** By the key of a call. Each push of a task counts, since it needs a receipt of its own. */
  readonly #counts = new Map<string, number>();
  /** The last push of each task that has not succeeded. */
  readonly #pushes = new Map<string, { readonly place: number; readonly key: string }>();
  #hasRules3 = false;

  /** Also gets the events that a retry skips. */
  observe(event: HistoryEvent, place: number): void {
    this.#hasRules3 ||= event.rules === 3;
    if (event.event === "rewind" || event.event === "renew")
      for (const call of event.renews) this.#renew(call);
    if (!("type" in event) || event.type !== "task") return;
    const call = keyOfCall(event);
    if (event.event === "done") this.#pushes.delete(call);
    if (event.event !== "begun") return;
    this.#renew(call);
    this.#pushes.set(call, { place, key: event.task?.call ?? "" });
  }

  /** Whether the next push of this task keeps its idempotency key only after an event of rules 3. */
  needsRules3(call: CallName): boolean {
    return !this.#hasRules3 && this.#pushes.has(keyOfCall(call));
  }

  suffixOf(call: CallName): string {
    const count = this.#counts.size === 0 ? undefined : this.#counts.get(keyOfCall(call));
    return count === undefined ? "" : `-${count}`;
  }

  /**
   * The key for the next push of a task that may have acted. Its handler gets the part before the
   * plus sign, which stays the same. Before rules 3, each push has a key of its own.
   */
  repeatedPushOf(call: CallName): string | undefined {
    const push = call.type === "task" ? this.#pushes.get(keyOfCall(call)) : undefined;
    return push && this.#hasRules3 ? `${idempotencyKeyOfPush(push.key)}+${push.place}` : undefined;
  }

  #renew(call: string): void {
    this.#counts.set(call, (this.#counts.get(call) ?? 0) + 1);
    this.#pushes.delete(call);
  }
}
