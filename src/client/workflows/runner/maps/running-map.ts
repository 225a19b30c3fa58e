/**
 * `ctx.map` in a replay. A map is a scope, and so is each of its items.
 *
 * An item starts by a recorded event: the outcome of a call of the type `item`, of which a map has
 * one open at a time. So no item depends on the end of another, a retry can reopen any of them, and
 * a deploy can change the concurrency. If more items are then open than that allows, the later ones
 * are *queued*: they get their recorded outcomes, but start no call.
 */
import { must } from "../../../../base/assert.ts";
import { Fifo } from "../../../../base/fifo.ts";
import { nameOfItem } from "../../../../protocol/item-names.ts";
import { labelOfCall } from "../../../../protocol/workflow-history.ts";
import {
  type CallTree,
  isDelegated,
  type ItemQueue,
  type Scope,
  type ScopeOutcome,
} from "../calls/call-tree.ts";
import type { MapItems } from "./map-items.ts";
import type { Scopes } from "../scopes/scopes.ts";

interface MapParts {
  readonly calls: CallTree;
  readonly scopes: Scopes;
  readonly items: MapItems;
  /** Runs the function of the map in an item's scope. Settles with the scope. */
  runItem(scope: Scope, index: number): Promise<unknown>;
}

export class RunningMap implements ItemQueue {
  readonly promise: Promise<unknown>;
  readonly #parts: MapParts;
  readonly #name: string;
  readonly #scope: Scope;
  readonly #outcomes: ScopeOutcome[] = [];
  readonly #queued = new Fifo<Scope>();
  /** The items that {@link rebalance} has sent back to the queue. They come first. */
  readonly #requeued: Scope[] = [];
  readonly #running = new Set<Scope>();
  /** The queued items for which it has not found an idle one yet. */
  readonly #maybeAtWork = new Set<Scope>();
  #endedCount = 0;

  constructor(name: string, outer: Scope, parts: MapParts) {
    const { values, keys } = parts.items;
    const map = { items: values.length, ...(keys === undefined && { isIndexed: true as const }) };
    this.#parts = parts;
    this.#name = name;
    this.#scope = parts.scopes.open({ ...plainScope(name, outer), map }, outer);
    this.promise = must(this.#scope.call).promise;
    this.#offer(0);
    this.#maybeEnd();
  }

  /** Exchanges the queued items that have a child or task at work with running ones that have none. */
  rebalance(changed: Scope): void {
    const { calls } = this.#parts;
    if (changed.isQueued) this.#maybeAtWork.add(changed);
    for (const item of this.#maybeAtWork) {
      if (item.isQueued && this.#isAtWork(item)) {
        const idle = [...this.#running].findLast((each) => !this.#isAtWork(each));
        if (idle === undefined) return;
        this.#running.delete(idle);
        this.#requeued.push(idle);
        calls.queue(idle);
        this.#running.add(item);
        calls.admit(item);
      }
      this.#maybeAtWork.delete(item);
    }
  }

  #isAtWork(item: Scope): boolean {
    return this.#parts.calls.within(item).some(isDelegated);
  }

  readonly #hasCapacity = (maxCount = Infinity): boolean =>
    this.#running.size < Math.min(maxCount, this.#parts.items.concurrency);

  get #isOpen(): boolean {
    return this.#scope.state === "open" && !this.#parts.scopes.isCodeOver;
  }

  #offer(index: number): void {
    const { calls, items } = this.#parts;
    if (index === items.values.length) return;
    const name = nameOfItem(this.#name, this.#keyOf(index));
    const start = calls.add({ type: "item", name, hasCapacity: this.#hasCapacity }, this.#scope);
    // Whatever drops the call also rejects the map.
    start.promise.then(() => this.#start(index, start), ignore);
  }

  #start(index: number, { name, occurrence }: { name: string; occurrence: number }): void {
    if (!this.#isOpen) return;
    const { calls, scopes } = this.#parts;
    const ask = { ...plainScope(name, this.#scope), isItem: true } as const;
    const item = scopes.open(ask, this.#scope, { occurrence, queue: this });
    if (this.#hasCapacity()) this.#running.add(item);
    else {
      calls.queue(item);
      this.#queued.push(item);
    }
    this.#offer(index + 1);
    calls.currentItem = item;
    this.#parts.runItem(item, index).then(
      (value) => this.#ended(item, index, { value }),
      (error: unknown) => this.#ended(item, index, { error }),
    );
  }

  #ended(item: Scope, index: number, outcome: ScopeOutcome): void {
    if (!this.#isOpen) return;
    const { calls } = this.#parts;
    this.#outcomes[index] = outcome;
    this.#endedCount++;
    // A failed item may have calls that are still open.
    if (item.isQueued) calls.admit(item);
    else this.#running.delete(item);
    for (let next; this.#hasCapacity() && (next = this.#requeued.pop() ?? this.#queued.shift());) {
      if (!next.isQueued) continue;
      this.#running.add(next);
      calls.admit(next);
    }
    this.#maybeEnd();
  }

  #maybeEnd(): void {
    const { scopes, items } = this.#parts;
    if (this.#endedCount < items.values.length) return;
    const results: unknown[] = [];
    const errors = new Map<string, unknown>();
    for (const [index, outcome] of this.#outcomes.entries())
      if ("value" in outcome) results.push(outcome.value);
      else errors.set(this.#keyOf(index), outcome.error);
    if (errors.size === 0) return scopes.end(this.#scope, { value: results });
    const label = labelOfCall(must(this.#scope.call));
    const message = `map "${label}" has failed for ${errors.size} of ${this.#endedCount} items`;
    const error = new AggregateError(errors.values(), message);
    scopes.abandon(this.#scope, Object.assign(error, { keys: [...errors.keys()] }));
  }

  #keyOf(index: number): string {
    return this.#parts.items.keys?.[index] ?? String(index);
  }
}

/** Unlike `ctx.scope` it has no default grace, so a plain cancel waits for its steps. */
function plainScope(name: string, { rules: { graceMs, undoesUnfinished } }: Scope) {
  return { type: "scope", name, deadline: noDeadline, graceMs, undoesUnfinished } as const;
}

function noDeadline(): number {
  return Infinity;
}

function ignore(): void {}
