/**
 * Waits for the ends of tasks of one queue. All waiters share one reader of its events, which runs
 * while anybody waits. A waiter looks at its task after the reader has its cursor, so it misses no
 * end.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { isPending, type QueueEvent, type ResponseOf } from "../../protocol/requests.ts";
import type { Caller, CallLimits } from "../caller.ts";
import { eventPages, lastingRead } from "./queue-events.ts";
import { progressOf } from "./seen-task.ts";

/** Options of `result`. */
export interface ResultOptions extends CallLimits {
  /** Told the present progress, if there is one, and each change of it. */
  readonly onProgress?: (progress: unknown) => void;
}

type TaskReport = ResponseOf<"queue.task">;

interface ResultWaiter extends ResultOptions {
  readonly task: number;
  /** The progress that it was told last. */
  told?: string;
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

  /** Rejects with TrubaError, with the signal's reason, or with an error of `onProgress`. */
  async wait(task: number, options: ResultOptions): Promise<TaskReport> {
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
    else if (this.#hasCursor) void this.#look(waiter);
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
      const { last: after } = await lastingRead(
        this.#caller,
        "queue.events",
        { queue },
        { signal },
      );
      signal.throwIfAborted();
      this.#hasCursor = true;
      for (const waiter of this.#all) void this.#look(waiter);
      for await (const page of eventPages(this.#caller, { queue, after }, { signal })) {
        for (const event of page.events)
          for (const waiter of this.#waiters.get(event.task) ?? []) this.#tell(waiter, event);
        if (page.missed > 0) for (const waiter of this.#all) void this.#look(waiter);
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

  #tell(waiter: ResultWaiter, event: QueueEvent): void {
    if (event.type === "done") waiter.resolve({ ...event, state: "done" });
    else if (event.type === "progress") tellProgress(waiter, event.progress);
    // Other ends can be undone, perhaps before the waiter came: the present state decides.
    else if (event.type !== "failed") void this.#look(waiter);
  }

  async #look(waiter: ResultWaiter): Promise<void> {
    try {
      const request = { queue: this.#queue, task: waiter.task };
      const status = await lastingRead(this.#caller, "queue.task", request, waiter);
      if (!isPending(status.state)) waiter.resolve(status);
      else if (waiter.told === undefined) tellProgress(waiter, status.progress);
    } catch (error) {
      waiter.reject(error);
    }
  }
}

function tellProgress(waiter: ResultWaiter, progress: string | undefined): void {
  if (progress === undefined || progress === waiter.told) return;
  waiter.told = progress;
  try {
    waiter.onProgress?.(progressOf(progress));
  } catch (error) {
    waiter.reject(error);
  }
}
