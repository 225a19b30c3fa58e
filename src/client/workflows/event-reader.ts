/** A run's events as an async iterator. Their numbers let it resume after any outage. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { TrubaError } from "../../base/errors.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { type Caller, isTriedAgain } from "../caller.ts";
import type { Subscription } from "../../protocol/channel.ts";
import type { RunEventSource } from "../../protocol/results/workflow-results.ts";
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

/**
 * An event of a run. On `discard`, drop the values that have the same `first`. `missed` stands for
 * the events up to its `number`, which are no longer kept.
 */
export type RunEvent<Value = unknown> =
  | (RunEventSource & {
      readonly type: "value";
      readonly value: Value;
      readonly missed?: undefined;
    })
  | (RunEventSource & {
      readonly type: "commit" | "discard";
      readonly value?: undefined;
      readonly missed?: undefined;
    })
  | {
      readonly type: "missed";
      readonly number: number;
      /** How many events are no longer kept. */
      readonly missed: number;
      readonly step?: undefined;
      readonly attempt?: undefined;
      readonly first?: undefined;
      readonly value?: undefined;
    };

type Request = RequestOf<"workflow.events">;
type Page = ResponseOf<"workflow.events">;

/** A subscription may be this many pages ahead of its reader. */
const aheadCount = 32;

export async function* runEvents(
  caller: Caller,
  run: Request,
  schema: WorkflowValue,
  { after = 0, signal }: RunEventsOptions,
): AsyncGenerator<RunEvent> {
  const pages = new EventPages(caller, run, after, signal);
  try {
    for (;;) {
      let page;
      while ((page = pages.take()) === undefined) await pages.more();
      const { events, last, missed, ended } = page;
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
  readonly #received: Page[] = [];
  /** Why the subscription has ended. */
  #failure: { readonly error: unknown } | undefined;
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

  take(): Page | undefined {
    const page = this.#received.shift();
    if (page === undefined) return undefined;
    this.#after = page.last;
    if (++this.#usedCredit % (aheadCount / 2) === 0) this.#subscription?.credit(aheadCount / 2);
    return page;
  }

  /** Resolves when there may be a page. Most readers wait most of the time, with one promise. */
  more(): Promise<void> {
    this.#signal?.throwIfAborted();
    if (this.#failure !== undefined) return this.#resume(this.#failure.error);
    if (!this.#maySubscribe) return this.#request();
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.#subscription === undefined) this.#subscribe();
    });
  }

  close(): void {
    offAbort(this.#signal, this.#abort);
    this.#subscription?.close();
    this.#subscription = undefined;
  }

  async #request(): Promise<void> {
    const subscribes = this.#caller.channel.output !== undefined;
    const request = { ...this.#run, after: this.#after, ...(!subscribes && { waitMs }) };
    const options = { signal: this.#signal };
    this.#received.push(await readWithRetry(this.#caller, "workflow.events", request, options));
    this.#maySubscribe = subscribes;
  }

  async #resume(error: unknown): Promise<void> {
    this.close();
    this.#failure = undefined;
    if (!isTriedAgain(error)) throw error;
    await this.#caller.pause(this.#caller.waitMs(1, error), this.#signal);
    await this.#request();
  }

  #subscribe(): void {
    this.#usedCredit = 0;
    onAbort(this.#signal, this.#abort);
    this.#subscription = this.#caller.channel.output?.(
      { ...this.#run, after: this.#after, credit: aheadCount },
      {
        items: (pages) => {
          this.#received.push(...pages);
          this.#wake?.();
        },
        ended: (error) => {
          this.#failure = { error };
          this.#wake?.();
        },
      },
    );
  }

  readonly #abort = (): void => {
    this.close();
    this.#wake?.();
  };
}
