/** The options of `workBatches`. */
import type { BackoffOptions } from "../backoff.ts";
import { counterparts, taskCounterparts } from "../counterparts.ts";
import type { Duration } from "../duration.ts";
import type { NamesOf } from "../options.ts";
import type { DeadTaskHandler } from "./dead-hooks.ts";
import type { Task } from "./task.ts";

/** Options of `workBatches`. */
export interface BatchOptions<Out = unknown> {
  /** The maximum number of tasks in one call of the handler. Default 100. */
  readonly size?: number | undefined;
  /** How long a call that is not full waits for more tasks. Default 100 ms. */
  readonly wait?: Duration | undefined;
  /**
   * The maximum number of calls at a time. `concurrency` × `size` may be up to 10,000. Default 1.
   */
  readonly concurrency?: number | undefined;
  /**
   * After a call has run this long, its signal aborts and the attempts of its tasks fail. Default:
   * no limit.
   */
  readonly timeout?: Duration | undefined;
  /** As in `work`. */
  readonly name?: string | undefined;
  /** As in `work`. Leases are also extended while the tasks wait for their call. */
  readonly lease?: Duration | undefined;
  /** As in `work`. */
  readonly detached?: boolean | undefined;
  /** As in `work`. */
  readonly isolate?: boolean | undefined;
  /** As in `work`. Each task has its own delay. */
  readonly backoff?: BackoffOptions | undefined;
  /** Stops the worker: it takes no more tasks, and finishes those that it holds. */
  readonly signal?: AbortSignal | undefined;
  /** As in `work`. It is called for each task that fails. */
  readonly onError?: ((error: unknown, task: Task<Out> | undefined) => void) | undefined;
  /** As in `work`. It gets one task at a time. */
  readonly onDead?: DeadTaskHandler<Out> | undefined;
}

export const batchNames: NamesOf<BatchOptions> = {
  [counterparts]: {
    ...taskCounterparts,
    prefetch: "this worker holds size times concurrency tasks, so raise one of those",
    batchSize: "use size",
  },
  size: true,
  wait: true,
  concurrency: true,
  timeout: true,
  name: true,
  lease: true,
  detached: true,
  isolate: true,
  backoff: true,
  signal: true,
  onError: true,
  onDead: true,
};
