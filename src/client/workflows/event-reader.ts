/** A run's events as an async iterator. Their numbers let it resume after any outage. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { TrubaError } from "../../base/errors.ts";
import type { RequestOf, ResponseOf } from "../../protocol/requests.ts";
import type { OutputEvent } from "../../protocol/workflow-verbs.ts";
import { pause } from "../backoff.ts";
import { type Caller, isTriedAgain } from "../caller.ts";
import type { Subscription } from "../channel.ts";
import { readWithRetry, waitMs } from "../queues/queue-events.ts";
import { withValue } from "../values.ts";
import { parsed, type WorkflowValue } from "./definition.ts";

/** Options of `Workflows.events`. */
export interface RunEventsOptions {
  /** Start after the event with this number. Default 0, which is the beginning. */
  readonly after?: number | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

type OfAttempt = Omit<OutputEvent, "type" | "data"> & { readonly missed?: undefined };

/**
 * An event of a run. On `discard`, drop the values that have the same `first`. `missed` stands for
 * the events up to its `number`, which are no longer kept.
 */
export type RunEvent<Value = unknown> =
  | (OfAttempt & { readonly type: "value"; readonly value: Value })
  | (OfAttempt & { readonly type: "commit" | "discard"; readonly value?: undefined })
  | (Partial<Readonly<Record<"step" | "attempt" | "first" | "value", undefined>>> & {
      readonly type: "missed";
      readonly number: number;
      readonly missed: number;
    });

type Request = RequestOf<"workflow.events">;
type Page = ResponseOf<"workflow.events">;

/** A subscription may be this many pages ahead of its reader. */
const aheadCount = 8;

export async function* runEvents(
  caller: Caller,
  run: Request,
  schema: WorkflowValue,
  { after = 0, signal }: RunEventsOptions,
): AsyncGenerator<RunEvent> {
  const pages = new EventPages(caller, run, after, signal);
  try {
    for (;;) {
      const { events, last, missed, ended } = await pages.next();
      if (missed > 0) yield { number: last - events.length, type: "missed", missed };
      for (const { number, type, step, attempt, first, data } of events) {
        signal?.throwIfAborted();
        if (type !== "value") yield { number, type, step, attempt, first };
        else if (!schema.hasSchema)
          yield { number, type, step, attempt, first, value: parsed(data) };
        else
          yield await withValue({ number, type, step, attempt, first }, "value", () =>
            schema.checkNow(parsed(data)),
          );
      }
      if (ended !== undefined) return;
    }
  } catch (error) {
    const isClosed = error instanceof TrubaError && error.code === "CLOSED";
    if (signal?.aborted !== true && !isClosed) throw error;
  } finally {
    pages.close();
  }
}

class EventPages {
  readonly #caller: Caller;
  readonly #run: Request;
  readonly #signal: AbortSignal | undefined;
  readonly #received: (Page | { readonly error: unknown })[] = [];
  #after: number;
  #subscription: Subscription | undefined;
  /** The last request has succeeded, so the node knows the run and can follow it. */
  #maySubscribe = false;
  #usedCredit = 0;
  #wake: (() => void) | undefined;

  constructor(caller: Caller, run: Request, after: number, signal: AbortSignal | undefined) {
    this.#caller = caller;
    this.#run = run;
    this.#after = after;
    this.#signal = signal;
  }

  async next(): Promise<Page> {
    const page = await (this.#maySubscribe ? this.#nextPushed() : this.#request());
    this.#after = page.last;
    return page;
  }

  close(): void {
    offAbort(this.#signal, this.#abort);
    this.#subscription?.close();
    this.#subscription = undefined;
  }

  async #request(): Promise<Page> {
    const subscribes = this.#caller.channel.output !== undefined;
    const request = { ...this.#run, after: this.#after, ...(!subscribes && { waitMs }) };
    const page = await readWithRetry(this.#caller, "workflow.events", request, {
      signal: this.#signal,
    });
    this.#maySubscribe = subscribes;
    return page;
  }

  async #nextPushed(): Promise<Page> {
    this.#signal?.throwIfAborted();
    if (this.#subscription === undefined) this.#subscribe();
    let next;
    while ((next = this.#received.shift()) === undefined)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    if ("events" in next) {
      if (++this.#usedCredit % (aheadCount / 2) === 0) this.#subscription?.credit(aheadCount / 2);
      return next;
    }
    this.close();
    if (!isTriedAgain(next.error)) throw next.error;
    await pause(this.#caller.clock, this.#caller.waitMs(1, next.error), this.#signal);
    return this.#request();
  }

  #subscribe(): void {
    this.#received.length = this.#usedCredit = 0;
    onAbort(this.#signal, this.#abort);
    this.#subscription = this.#caller.channel.output?.(
      { ...this.#run, after: this.#after, credit: aheadCount },
      { items: (pages) => this.#receive(pages), ended: (error) => this.#receive([{ error }]) },
    );
  }

  #receive(items: readonly (Page | { readonly error: unknown })[]): void {
    this.#received.push(...items);
    this.#wake?.();
  }

  readonly #abort = (): void => {
    this.close();
    this.#receive([{ error: this.#signal?.reason }]);
  };
}
