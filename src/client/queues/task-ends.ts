/**
 * Waits for tasks of one queue to end. All waiters share one event reader, which runs while there
 * are waiters. A waiter checks its task only after the reader has its cursor, so it cannot miss the
 * end.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import {
  isPending,
  type QueueEvent,
  type ResponseOf,
  type RequestOf,
} from "../../protocol/verbs/requests.ts";
import type { Caller, CallLimits } from "../caller.ts";
import { eventPages, readWithRetry } from "./queue-events.ts";
import { jsonOrText } from "../values.ts";

/** Options of `result`. */
export interface ResultOptions extends CallLimits {
  /** Called with the current progress, if any, and on each change. */
  readonly onProgress?: ((progress: unknown) => void) | undefined;
}

type TaskReport = ResponseOf<"queue.task">;

interface ResultWaiter extends ResultOptions {
  readonly task: number;
  /** The last progress passed to `onProgress`. */
  lastProgress?: string;
  resolve(end: TaskReport): void;
  reject(error: unknown): void;
}

export class TaskEnds {
  readonly #caller: Caller;
  readonly #queue: string;
  readonly #waiters = new Map<number, Set<ResultWaiter>>();
  #reader: AbortController | undefined;
  #hasCursor = false;

  constructor(caller: Caller, queue: string) {
    this.#caller = caller;
    this.#queue = queue;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /** Rejects with TrubaError, with the signal's reason, or with an error of `onProgress`. */
  async wait(request: RequestOf<"queue.task">, options: ResultOptions): Promise<TaskReport> {
    if (request.task !== undefined) return this.#waitFor(request.task, options);
    let end: TaskReport | undefined;
    // A replaced task ends as cancelled, and its key then names the replacement.
    while (end === undefined || end.state === "cancelled") {
      const { task } = await readWithRetry(this.#caller, "queue.task", request, options);
      if (task === end?.task) break;
      end = await this.#waitFor(task, options);
    }
    return end;
  }

  async #waitFor(task: number, options: ResultOptions): Promise<TaskReport> {
    const { signal } = options;
    signal?.throwIfAborted();
    const waiter: ResultWaiter = { ...options, task, resolve() {}, reject() {} };
    const end = new Promise<TaskReport>((resolve, reject) => {
      Object.assign(waiter, { resolve, reject });
    });
    const abort = (): void => waiter.reject(signal?.reason);
    onAbort(signal, abort);
    const waiters = this.#waiters.get(task) ?? new Set();
    this.#waiters.set(task, waiters.add(waiter));
    if (this.#reader === undefined) void this.#read();
    else if (this.#hasCursor) void this.#checkTask(waiter);
    try {
      return await end;
    } finally {
      offAbort(signal, abort);
      waiters.delete(waiter);
      if (waiters.size === 0) this.#waiters.delete(task);
      if (this.#waiters.size === 0) this.#stop();
    }
  }

  get #all(): ResultWaiter[] {
    return [...this.#waiters.values()].flatMap((waiters) => [...waiters]);
  }

  async #read(): Promise<void> {
    const queue = this.#queue;
    this.#reader = new AbortController();
    const { signal } = this.#reader;
    try {
      const { last: after } = await readWithRetry(
        this.#caller,
        "queue.events",
        { queue },
        { signal },
      );
      signal.throwIfAborted();
      this.#hasCursor = true;
      for (const waiter of this.#all) void this.#checkTask(waiter);
      for await (const page of eventPages(this.#caller, { queue, after }, { signal })) {
        for (const event of page.events)
          for (const waiter of this.#waiters.get(event.task) ?? []) this.#notify(waiter, event);
        if (page.missed > 0) for (const waiter of this.#all) void this.#checkTask(waiter);
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#stop();
      for (const waiter of this.#all) waiter.reject(error);
    }
  }

  #stop(): void {
    this.#reader?.abort();
    this.#reader = undefined;
    this.#hasCursor = false;
  }

  #notify(waiter: ResultWaiter, event: QueueEvent): void {
    if (event.type === "done") waiter.resolve({ ...event, state: "done" });
    else if (event.type === "progress") reportProgress(waiter, event.progress);
    // Other outcomes can be undone, perhaps before the wait began, so check the current state.
    else if (event.type !== "failed") void this.#checkTask(waiter);
  }

  async #checkTask(waiter: ResultWaiter): Promise<void> {
    try {
      const request = { queue: this.#queue, task: waiter.task };
      const status = await readWithRetry(this.#caller, "queue.task", request, waiter);
      if (!isPending(status.state)) waiter.resolve(status);
      else if (waiter.lastProgress === undefined) reportProgress(waiter, status.progress);
    } catch (error) {
      waiter.reject(error);
    }
  }
}

function reportProgress(waiter: ResultWaiter, progress: string | undefined): void {
  if (progress === undefined || progress === waiter.lastProgress) return;
  waiter.lastProgress = progress;
  try {
    waiter.onProgress?.(jsonOrText(progress));
  } catch (error) {
    waiter.reject(error);
  }
}
