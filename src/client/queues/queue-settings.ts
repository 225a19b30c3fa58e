/** The public types of a queue's settings. `settings-check.ts` compares them with their table. */
import type { QueueOrder } from "../../protocol/results/queue-results.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { Duration } from "../duration.ts";
import type { SchemaOrNone } from "../values.ts";

/**
 * At most `max` deliveries per period. `per` defaults to 1 s, or in `alter` to the current period.
 */
export interface Rate {
  readonly max: number;
  readonly per?: Duration | undefined;
}

/** Limits for the dead tasks of a queue. Those that died first are removed. Give one or both. */
export interface KeepDead {
  /** How long a task is kept after its death. Default: no limit. */
  readonly for?: Duration | undefined;
  /** How many dead tasks are kept. Default: no limit. */
  readonly count?: number | undefined;
}

/**
 * Settings of a queue, for `queue`. `create` and `work` apply those that are named. A setting that
 * is left out stays as it is; `null` removes it.
 */
export interface QueueOptions<
  S extends SchemaOrNone = undefined,
  R extends SchemaOrNone = undefined,
> {
  /** The schema of tasks. Default: objects and arrays, unchecked. */
  readonly schema?: S;
  /**
   * The schema of results. If it is set, workers store what their handlers return. Default: none.
   */
  readonly result?: R;
  /**
   * The allowed priorities: any signed 64-bit number, or a range. A queue can gain priorities, but
   * never loses any. Default: none, so FIFO.
   */
  readonly priorities?: "any" | { readonly min: Int64; readonly max: Int64 } | undefined;
  /**
   * Whether the `"lowest"` or `"highest"` priority goes first. Tasks of equal priority go in push
   * order. Default `"lowest"`.
   */
  readonly order?: QueueOrder | undefined;
  /** The maximum number of waiting, delayed and leased tasks (QUEUEFULL). Default: no limit. */
  readonly maxSize?: number | null | undefined;
  /** The maximum size of a task, in bytes (PAYLOADTOOLARGE). Default 1 MiB. */
  readonly maxPayload?: number | null | undefined;
  /** How long a consumer may hold a task, at least 100 ms. Default 30 s. */
  readonly lease?: Duration | undefined;
  /** The number of deliveries after which a task is dead; 0 = unlimited. Default 20. */
  readonly maxDeliveries?: number | undefined;
  /**
   * How often a task may lose its worker or lease without using up an attempt. One more loss makes
   * the task dead. Default: each loss counts towards `maxDeliveries`.
   */
  readonly maxLosses?: number | null | undefined;
  /**
   * Limits the age and number of dead tasks, as in `{ for: "7d", count: 1000 }`. The oldest are
   * removed. Not with `deadLetter`. Default: all stay.
   */
  readonly keepDead?: KeepDead | null | undefined;
  /**
   * The queue that a task moves to atomically when it dies. `true` derives a name from the
   * queue's own. Default: dead tasks stay.
   */
  readonly deadLetter?: string | true | null | undefined;
  /** How long the dedup id of a push is remembered. Default 5 min. */
  readonly dedupWindow?: Duration | undefined;
  /** The maximum number of tasks leased at a time, across all consumers. Default: no limit. */
  readonly concurrency?: number | null | undefined;
  /**
   * The maximum number of tasks of one `group` that are leased at a time. With this option, a
   * delayed or failed task does not block its group. Default: one at a time, strictly in push
   * order.
   */
  readonly groupConcurrency?: number | null | undefined;
  /** The maximum number of deliveries per period, across all consumers. Default: no limit. */
  readonly rate?: Rate | null | undefined;
  /** How long events and results are kept, 1 s to 30 days. Default: none; 1 h with `result`. */
  readonly keep?: Duration | null | undefined;
  /**
   * Keeps done tasks and their values until `keep` has passed. With this option, `keep` defaults to
   * 1 h. Default false.
   */
  readonly keepValues?: boolean | undefined;
  /**
   * How many of the newest events and results are kept, 2 to a million. A done task that is kept
   * retains its event beyond this limit. Default: a million.
   */
  readonly maxEvents?: number | null | undefined;
}

/** The settings that `alter` may change; `undefined` keeps a setting, `null` removes it. */
export interface QueueChanges {
  /** They must include those that the queue has, which for a FIFO queue is 0. */
  readonly priorities?: "any" | { readonly min: Int64; readonly max: Int64 } | undefined;
  /** Only for a FIFO queue that gains `priorities`. */
  readonly order?: QueueOrder | undefined;
  readonly maxSize?: number | null | undefined;
  readonly maxPayload?: number | null | undefined;
  readonly lease?: Duration | undefined;
  readonly maxDeliveries?: number | undefined;
  readonly deadLetter?: string | null | undefined;
  readonly dedupWindow?: Duration | undefined;
  readonly concurrency?: number | null | undefined;
  readonly groupConcurrency?: number | null | undefined;
  readonly rate?: Rate | null | undefined;
  readonly keep?: Duration | null | undefined;
  readonly keepValues?: boolean | undefined;
  readonly maxEvents?: number | null | undefined;
  readonly maxLosses?: number | null | undefined;
  /** Replaces both limits. */
  readonly keepDead?: KeepDead | null | undefined;
  /** Set it to false once no worker has that hook any more, so that `keepDead` spares no task. */
  readonly onDead?: boolean | undefined;
}
