/** A queue's events as an async iterator. A cursor lets it resume after a reconnect or failover. */
import { hasCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { QueueEventFields } from "../../protocol/results/queue-results.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { type Caller, type CallLimits, isTriedAgain } from "../caller.ts";
import type { QueueDefinition } from "../definitions.ts";
import { decoded } from "./seen-task.ts";

/** Below the idle timeout of common proxies. */
export const waitMs = 25_000;

/** Options of `events`. */
export interface EventsOptions {
  /** Start after the event with this number; 0 = start with the oldest retained event. */
  readonly after?: number | undefined;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

/** A queue event. Event numbers are consecutive, so a gap means that events were discarded. */
export interface SeenEvent<Result, Out = unknown> extends QueueEventFields {
  /** The value of a done task, if the queue has `keepValues`. */
  readonly value?: Out;
  /** The result of a done task, if it has one. */
  readonly result?: Result;
  /** The progress that a consumer has reported. */
  readonly progress?: unknown;
}

/** The events of a queue, in order. */
export interface SeenEvents<Result, Out = unknown> extends AsyncIterableIterator<
  SeenEvent<Result, Out>
> {
  /** Resolves once the start is fixed, with the number of the event before it. */
  readonly ready: Promise<number>;
}

/** Retries a read through outages of any length, as a worker does. */
export async function readWithRetry<
  V extends "queue.events" | "queue.task" | "workflow.result" | "workflow.events",
>(caller: Caller, verb: V, request: RequestOf<V>, { signal }: CallLimits): Promise<ResponseOf<V>> {
  for (;;) {
    try {
      return await caller.call(verb, request, { signal });
    } catch (error) {
      if (!isTriedAgain(error)) throw error;
      await caller.pause(caller.waitMs(1, error), signal);
    }
  }
}

/** Yields consecutive pages of events forever. */
export async function* eventPages(
  caller: Caller,
  from: { readonly queue: string; readonly after: number },
  limited: CallLimits,
): AsyncGenerator<ResponseOf<"queue.events">> {
  let request = { ...from, count: limits.listMaxCount, waitMs };
  for (;;) {
    const page = await readWithRetry(caller, "queue.events", request, limited);
    request = { ...request, after: page.last };
    yield page;
  }
}

export function eventsOf<Result, Out>(
  caller: Caller,
  definition: QueueDefinition<never, Out, Result>,
  { after, signal }: EventsOptions,
): SeenEvents<Result, Out> {
  const queue = definition.name;
  // Fetch the cursor now, since a generator starts only at its first `next`, which reports errors.
  const start =
    after === undefined
      ? readWithRetry(caller, "queue.events", { queue }, { signal })
      : Promise.resolve({ last: after });
  const ready = start.then(({ last }) => last);
  ready.catch(() => {});
  async function* iterate(): AsyncGenerator<SeenEvent<Result, Out>> {
    try {
      const from = { queue, after: await ready };
      for await (const { events } of eventPages(caller, from, { signal })) {
        for (const event of events) {
          signal?.throwIfAborted();
          yield await decoded<SeenEvent<Result, Out>>(event, definition);
        }
      }
    } catch (error) {
      const isClosed = hasCode(error, "CLOSED");
      if (signal?.aborted !== true && !isClosed) throw error;
    }
  }
  return Object.assign(iterate(), { ready });
}
