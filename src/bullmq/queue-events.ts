/** Reports how the jobs of a queue end, whichever process runs them. */
import { hasCode, TrubaError } from "../base/errors.ts";
import type { SeenEvent } from "../client/queues/queue-events.ts";
import { alreadyRunning, failedReasonOf } from "./job-errors.ts";
import { idOf } from "./job-store.ts";
import { keepRunning } from "./keep-running.ts";
import { QueueBase } from "./queue-base.ts";
import type { JobProgress, QueueEventsOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

export interface QueueEventsListener<Result = Untyped> {
  completed: (event: { jobId: string; returnvalue: Result; prev?: string }, id: string) => void;
  error: (error: Error) => void;
  /** After the last attempt only. */
  failed: (event: { jobId: string; failedReason: string; prev?: string }, id: string) => void;
  progress: (event: { jobId: string; data: JobProgress }, id: string) => void;
}

const refusedEvents = [
  "active",
  "added",
  "cleaned",
  "debounced",
  "deduplicated",
  "delayed",
  "drained",
  "duplicated",
  "paused",
  "removed",
  "resumed",
  "retries-exhausted",
  "stalled",
  "waiting",
  "waiting-children",
];

export class QueueEvents<Result = Untyped> extends QueueBase<
  QueueEventsOptions,
  QueueEventsListener<Result>
> {
  readonly #closed = new AbortController();
  #isRunning = false;
  #started: Promise<unknown> | undefined;
  /** 0 once it has started: if the queue is then created again, all of its events are new. */
  #from: { after?: number } = {};

  constructor(name: string, opts?: QueueEventsOptions) {
    super(name, { ...opts }, { options: ["lastEventId"], events: refusedEvents });
    if (opts?.autorun !== false) this.run().catch(this.reportError);
  }

  /** Every event after this has resolved is emitted, or else `error` is. */
  override async waitUntilReady(): Promise<void> {
    await (this.#started ?? super.waitUntilReady());
  }

  /** Resolves when this object or its database is closed. */
  async run(): Promise<void> {
    if (this.#isRunning) throw alreadyRunning("Queue Events");
    this.#isRunning = true;
    try {
      await keepRunning(() => this.#follow(), this.#closed.signal, this.reportError);
    } finally {
      this.#isRunning = false;
    }
  }

  close(): Promise<void> {
    this.#closed.abort();
    return (this.closing ??= Promise.resolve());
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closed;
    const started = this.jobStore.use(async (tasks) => {
      const events = tasks.events({ ...this.#from, signal });
      // With `after`, only the count finds out that the queue must be created.
      await Promise.all([events.ready, tasks.count()]);
      return events;
    });
    this.#started = started;
    const events = await started;
    this.#from = { after: 0 };
    let last = await events.ready;
    let isBehind = false;
    try {
      for await (const event of events) {
        const hasGap = event.event > last + 1;
        // Old kept jobs may each have a gap before their event. Those are all one loss.
        if (hasGap && !isBehind) this.reportError(missedEvents(this.name, last));
        isBehind = hasGap;
        last = event.event;
        this.#report(event);
      }
    } catch (error) {
      if (hasCode(error, "NOEVENTS")) {
        // Native code has turned the events off, so some may be missed.
        this.#from = {};
        this.reportError(error);
      }
      // The queue was created again between two reads, so the cursor is beyond its last event.
      else if (!hasCode(error, "BADVALUE")) throw error;
      await this.#follow();
    }
  }

  #report(event: SeenEvent<unknown>): void {
    const jobId = idOf(event);
    const report = (name: string, fields: object): void => {
      for (const each of [name, `${name}:${jobId}`])
        this.emit(each, { jobId, ...fields }, `${event.atMs}-${event.event}`);
    };
    const prev = "active";
    if (event.type === "done") report("completed", { returnvalue: event.result ?? null, prev });
    if (event.type === "dead")
      report("failed", { failedReason: failedReasonOf(event.reason), prev });
    if (event.type === "progress") report("progress", { data: event.progress });
  }
}

function missedEvents(queue: string, after: number): TrubaError {
  return new TrubaError(
    "NOEVENTS",
    `QueueEvents of queue "${queue}" has missed events after number ${after}, which were dropped before it read them; raise streams.events.maxLen of the Queue`,
  );
}
