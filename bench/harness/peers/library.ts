/** What the cells need from each library. */
import type * as bullmq from "bullmq";
import type { Job } from "../job-ledger.ts";

export const loopback = "127.0.0.1";
/** The jobs that a tuned worker fetches ahead, in every library that can. */
export const prefetchCount = 500;

export interface Server {
  readonly pid: number;
  readonly port: number;
  readonly adminPort?: number;
}

/** Where a library finds its code and its data. */
export interface Place {
  /** The URL of a built Truba, or the directory of the peers' packages. */
  readonly code: string;
  /** An empty directory. */
  readonly data: string;
  readonly server: Server | undefined;
}

export type Tuning = "tuned" | "default";

export interface JobQueue {
  /** Resolves when the store has acknowledged the job. */
  push(job: Job): Promise<unknown>;
  pushMany(jobs: Job[]): Promise<unknown>;
  /** Starts a worker, and resolves with the function that stops it. */
  work(tuning: Tuning, handle: (job: Job) => void): Promise<() => Promise<unknown>>;
  /** Whether the store has recorded the completion of every job. */
  isDrained(): Promise<boolean>;
  /** Updates a query planner's statistics after a backlog was pushed. It is not timed. */
  analyze?(): Promise<unknown>;
  /** Removes finished jobs, so that their cleanup disturbs no later turn. It is not timed. */
  clear?(): Promise<unknown>;
}

type Step = (name: string, work: () => Promise<number>) => Promise<number>;
export type Workflow = (step: Step, input: number) => Promise<number>;
/** Starts a run, and resolves with its result once that is durable. */
export type RunWorkflow = (input: number) => Promise<unknown>;

export type BullMqClasses = Pick<typeof bullmq, "Queue" | "Worker"> &
  Pick<bullmq.QueueOptions, "connection">;

export type ItemKind = "plain task" | "step" | "task" | "atomic";
/** Resolves with the double of each number. All but plain tasks are the items of one map. */
export type DoubleAll = (kind: ItemKind, numbers: number[], width: number) => Promise<unknown>;

export type WriteKind = "many records" | "one record" | "push with an id";
/** Makes one write of 200 bytes. No two calls have the same `number`. */
export type Write = (kind: WriteKind, number: number) => Promise<unknown>;

export interface Library {
  openQueue?(place: Place): Promise<JobQueue>;
  openEngine?(place: Place, workflow: Workflow): Promise<RunWorkflow>;
  openBullMq?(place: Place): Promise<BullMqClasses>;
  openWrites?(place: Place): Promise<Write>;
  openMaps?(place: Place): Promise<DoubleAll>;
}
