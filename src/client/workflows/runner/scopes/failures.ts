/**
 * The errors that a run's code has received, and what a plain retry must skip to repeat their calls. The
 * items of a map are independent, so each is judged on its own, by the same rules as the run.
 */
import { must } from "../../../../base/assert.ts";
import type { Call, CallTree, Scope } from "../calls/call-tree.ts";

export interface Failure {
  /** The call in which the error began. */
  readonly call?: Call | undefined;
  readonly places: readonly number[];
  /** Work was undone because of it, so it cannot be repeated. */
  readonly isFinal: boolean;
}

export interface PlainRetry {
  /** The places of the failures to repeat. */
  readonly skips: readonly number[];
  /** The code has made calls since the failure. Their records may or may not depend on it. */
  readonly hasLaterCalls: boolean;
}

/** What the run's own code, or that of one item, has received. */
class Received {
  /** Each with the number of calls that this code had made before it. */
  readonly all: { readonly failure: Failure; readonly callsCount: number }[] = [];
  errorsCount = 0;
  /** The code's own rollback has run an undo. */
  hasRolledBack = false;
  /** Set for an item that has failed: the failure that it has thrown, if it was a call's. */
  end: { readonly origin: Failure | undefined } | undefined;

  get hasAny(): boolean {
    return this.errorsCount > 0 || this.hasRolledBack;
  }

  planRetry(origin: Failure | undefined, callsCount: number): PlainRetry | undefined {
    const last = this.all.flatMap((each) => (each.callsCount === callsCount ? each.failure : []));
    // Code that throws an error of its own after a rollback has caught one too.
    const hasGivenUp = this.hasRolledBack && this.errorsCount > 0 && last.length === 0;
    if (origin?.isFinal ?? hasGivenUp) return undefined;
    const repeated = [...last.filter(({ isFinal }) => !isFinal), ...(origin ? [origin] : [])];
    const skips = [...new Set(repeated.flatMap(({ places }) => places))];
    return { skips, hasLaterCalls: origin !== undefined && !last.includes(origin) };
  }
}

export class Failures {
  readonly #calls: CallTree;
  readonly #byError = new Map<unknown, Failure>();
  readonly #ofRun = new Received();
  /** By map and item, until the item succeeds or the map ends. */
  readonly #ofItems = new Map<Scope, Map<Scope, Received>>();

  constructor(calls: CallTree) {
    this.#calls = calls;
  }

  /** Whether the code has received an error, or has undone work. */
  get hasAny(): boolean {
    return this.#ofRun.hasAny;
  }

  /** The number of errors that the code has received. */
  get count(): number {
    return this.#byError.size;
  }

  /** Whether the code of the run, or of an item, has received more than one error. */
  hasSeveral(scope = this.#calls.root): boolean {
    return this.#receivedIn(scope).errorsCount > 1;
  }

  add(scope: Scope, failure: Failure, error?: unknown): void {
    const received = this.#receivedIn(scope);
    if (error !== undefined) {
      if (!this.#byError.has(error)) received.errorsCount++;
      this.#byError.set(error, failure);
    }
    received.all.push({ failure, callsCount: itemOf(scope)?.callsCount ?? this.#calls.count });
  }

  noteRollback(scope: Scope): void {
    this.#receivedIn(scope).hasRolledBack = true;
  }

  itemSucceeded(item: Scope): void {
    this.#ofItems.get(mapOf(item))?.delete(item);
  }

  itemFailed(item: Scope, error: unknown): void {
    this.#receivedIn(item).end = { origin: this.of(error) };
  }

  /** An item that cannot be repeated keeps its error, and does not hold back the others. */
  mapFailed(map: Scope, error: unknown): void {
    const call = must(map.call);
    const skips = this.#skipsOfItems(map);
    this.#ofItems.delete(map);
    const places = [...skips, ...call.places.slice(-1)];
    this.add(call.scope, { call, places, isFinal: skips.length === 0 }, error);
  }

  /** Finds the failure that threw this error or its `cause`. */
  of(error: unknown): Failure | undefined {
    return this.#byError.get(error) ?? this.#byError.get((Object(error) as Error).cause);
  }

  /**
   * Repeats the call that threw `error`, all that failed after the code's last call, and the failed
   * items of the maps that have not ended.
   */
  planRetry(error: unknown): PlainRetry | undefined {
    const plan = this.#ofRun.planRetry(this.of(error), this.#calls.count);
    const ofItems = [...this.#ofItems.keys()].flatMap((map) =>
      map.state === "closed" ? [] : this.#skipsOfItems(map),
    );
    return plan && { ...plan, skips: [...plan.skips, ...ofItems] };
  }

  #skipsOfItems(map: Scope): number[] {
    return [...(this.#ofItems.get(map) ?? [])].flatMap(([item, received]) => {
      const skips = received.planRetry(received.end?.origin, item.callsCount)?.skips ?? [];
      // Without a failed call, the item's own code has thrown, which a deploy may have corrected.
      const isRepeated = received.end !== undefined && (skips.length > 0 || !received.hasAny);
      return isRepeated ? [...skips, ...must(item.call).places.slice(-1)] : skips;
    });
  }

  #receivedIn(scope: Scope): Received {
    const item = itemOf(scope);
    if (item === undefined) return this.#ofRun;
    const items = this.#ofItems.get(mapOf(item)) ?? new Map<Scope, Received>();
    const received = items.get(item) ?? new Received();
    this.#ofItems.set(mapOf(item), items.set(item, received));
    return received;
  }
}

function mapOf(item: Scope): Scope {
  return must(item.call).scope;
}

/** A call of a failed item may outlast the map. It then counts for the code around that. */
function itemOf({ item }: Scope): Scope | undefined {
  return item !== undefined && mapOf(item).state === "closed" ? itemOf(mapOf(item)) : item;
}
