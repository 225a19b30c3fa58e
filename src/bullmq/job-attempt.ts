/** What a processor changes in its job while it holds the task's lease. */
import { hasCode } from "../base/errors.ts";
import type { Task } from "../client/queues/task.ts";
import { movedReason } from "./job-errors.ts";
import { dataText } from "./job-options.ts";
import type { JobStore } from "./job-store.ts";
import type { AttemptCalls, Job } from "./job.ts";
import type { JobProgress, StoredOptions } from "./option-types.ts";

export type Delivered = Task<unknown, string>;

interface AttemptWorker {
  readonly store: JobStore;
  readonly emit: (event: "progress" | "error", ...values: unknown[]) => void;
}

export class JobAttempt implements AttemptCalls {
  hasEnded = false;
  /** When the job is due again, if the processor has moved it back. */
  dueAtMs: number | undefined;
  /** Resolves after all updates of the data. A settlement could overtake them. */
  updates: Promise<unknown> | undefined;
  readonly #worker: AttemptWorker;
  readonly #task: Delivered;

  constructor(worker: AttemptWorker, task: Delivered) {
    this.#worker = worker;
    this.#task = task;
  }

  /** A report that comes too late, or is too large, must not fail the job or end the process. */
  async storeProgress(job: Job, progress: JobProgress): Promise<void> {
    const { emit } = this.#worker;
    const value: unknown = JSON.parse(JSON.stringify(progress) ?? "null");
    await this.#task.progress(value).catch((error: unknown) => {
      if (hasCode(error, "BADVALUE") || hasCode(error, "TOOLARGE")) emit("error", error);
    });
    emit("progress", job, progress);
  }

  /** The worker also emits a failure, in case the processor does not await the result. */
  storeData(data: unknown): Promise<void> {
    const { store, emit } = this.#worker;
    const stored = this.#task.update({ value: dataText(data) }).catch((error: unknown) => {
      throw store.logger.noted(error);
    });
    const earlier = this.updates;
    this.updates = stored.catch((error: unknown) => emit("error", error)).then(() => earlier);
    return stored;
  }

  /**
   * Only notes the time. Processors go on to call `updateData`, which needs the lease, and which
   * the next attempt must see.
   */
  moveBack(atMs: number): void {
    this.dueAtMs = atMs;
  }

  /** Gives the task back without counting its delivery. */
  async storeMove({ repeatJobKey }: Job, dueAtMs: number): Promise<void> {
    const task = this.#task;
    // The count is not worth a failure, as with a producer's own metadata.
    await this.#countMove().catch(() => {});
    // Without a reason, a schedule would take the task for one that has not begun, and may replace it.
    // And a stall would stay the last failure, which the next run reports as a new one.
    const why = (repeatJobKey !== undefined || task.losses > 0) && { reason: movedReason };
    await task.nack({ uncounted: true, delay: Math.max(0, dueAtMs - Date.now()), ...why });
  }

  /** Without the count, the next delivery would look like the first, and lack the job's progress. */
  async #countMove(): Promise<void> {
    const { metadata = "{}" } = this.#task;
    if (!metadata.startsWith("{")) return;
    const opts: StoredOptions = JSON.parse(metadata);
    opts["truba:moves"] = (opts["truba:moves"] ?? 0) + 1;
    await this.#task.update({ metadata: JSON.stringify(opts) });
  }
}
