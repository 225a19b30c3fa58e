/** The workers of one process. Their handlers and hooks note all that they do in a journal. */
import type { DeadTaskHandler } from "../../src/client/queues/dead-hooks.ts";
import type { Task } from "../../src/client/queues/task.ts";
import type { Truba } from "../../src/client/truba.ts";

export interface QueuePlan {
  readonly name: string;
  readonly settings: {
    readonly lease: number;
    readonly maxDeliveries: number;
    readonly maxLosses?: number;
    readonly keepDead?: { readonly for?: number; readonly count?: number };
    readonly deadLetter?: string;
  };
  /** With `size`, the worker has a batch handler. */
  readonly work: {
    readonly concurrency: number;
    readonly prefetch?: number;
    readonly size?: number;
  };
}

/** The payload of a task. */
export interface Job {
  readonly id: string;
  /** The handler of a failing job always throws, and that of a poison job crashes its process. */
  readonly kind: "good" | "failing" | "poison";
  readonly handlerMs: number;
  readonly hookMs: number;
}

export type Note = { readonly job: string } & (
  | { readonly event: "started"; readonly deliveries: number; readonly isLast: boolean }
  | { readonly event: "hook started"; readonly reason: string }
  | { readonly event: "finished" | "failed" | "crashed" | "hook finished" | "hook failed" }
);

/** `process` is new for each start of a process. */
export type JournalLine = Note & { readonly process: number };

export interface WorkerProcess {
  note(note: Note): void;
  sleep(ms: number): Promise<void>;
  chance(probability: number): boolean;
  /** Called in each handler, which may then block its process. */
  mayBlock?(): void;
  crash(): void;
}

export function failureOf({ id }: Job): string {
  return `job ${id} is invalid`;
}

export function workOnJobs(db: Truba, queues: readonly QueuePlan[], own: WorkerProcess) {
  const onDead: DeadTaskHandler<unknown> = async ({ value }, { message: reason }) => {
    const { id: job, hookMs } = value as Job;
    own.note({ event: "hook started", job, reason });
    if (hookMs > 0) await own.sleep(hookMs);
    const fails = own.chance(0.05);
    own.note({ event: fails ? "hook failed" : "hook finished", job });
    if (fails) throw new Error("the mail server is down");
  };
  const handle = async (task: Task<unknown>): Promise<void> => {
    const job = task.json() as Job;
    own.note({ event: "started", job: job.id, deliveries: task.deliveries, isLast: task.isLast });
    if (job.handlerMs > 0) await own.sleep(job.handlerMs);
    own.mayBlock?.();
    own.note({ event: ends[job.kind], job: job.id });
    if (job.kind === "poison") own.crash();
    if (job.kind !== "good") throw new Error(failureOf(job));
  };
  const workers = queues.map(({ name, work }) => {
    const options = { ...work, backoff: { first: 50, max: 200 }, onError() {}, onDead };
    if (work.size === undefined) return db.queue(name).work(options, handle);
    return db
      .queue(name)
      .workBatches({ ...options, wait: 50 }, (tasks, { fail }) =>
        Promise.all(tasks.map((task) => handle(task).catch((error: unknown) => fail(task, error)))),
      );
  });
  // A dead letter is usually acknowledged before its hook has run.
  const letters = queues.flatMap(({ settings }) => settings.deadLetter ?? []);
  return [...workers, ...letters.map((name) => db.queue(name).work({ onError() {} }, () => {}))];
}

const ends = { good: "finished", failing: "failed", poison: "crashed" } as const;
