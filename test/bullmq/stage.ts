/**
 * What a scenario runs on. A scenario is written against BullMQ's own types, and asserts nothing:
 * it records what it observes, and the records of BullMQ and Truba are compared.
 */
import { randomUUID } from "node:crypto";
import { type EventEmitter, once } from "node:events";
import type * as bullmq from "bullmq";
import { must } from "../../src/base/assert.ts";
import { Gate, until } from "../support/checks.ts";
import { Deadline } from "../support/durations.ts";
import { type Observation, snapshot } from "./observation.ts";

export type Classes = Pick<
  typeof bullmq,
  | "Queue"
  | "Worker"
  | "QueueEvents"
  | "Job"
  | "UnrecoverableError"
  | "DelayedError"
  | "WaitingError"
>;

/** BullMQ on Redis, or Truba on one engine. */
export interface System extends AsyncDisposable {
  readonly classes: Classes;
  readonly connection: bullmq.ConnectionOptions;
  /** BullMQ's QueueEvents is ready before it reads, and misses the events in between. */
  readonly untilListening?: (queue: string) => Promise<void>;
  /** Removes the accepted differences of its version from an observed value. */
  readonly adapt?: (value: unknown) => unknown;
}

export type Scenario = (stage: Stage) => Promise<void>;

/** Scenarios by their titles. */
export type Scenarios = Readonly<Record<string, Scenario>>;

/** A time that does not pass during a test. */
export const hourMs = 3_600_000;

export const states = [
  "waiting",
  "prioritized",
  "delayed",
  "active",
  "completed",
  "failed",
] as const;

/** The events that every scenario records. Those of one job and class keep their order. */
const recorded = {
  Queue: ["waiting", "removed", "cleaned", "paused", "resumed", "error"],
  Worker: ["active", "progress", "completed", "failed", "stalled", "error"],
  QueueEvents: ["progress", "completed", "failed", "error"],
} as const;

type Emitter = keyof typeof recorded;
type EventName = { [Name in Emitter]: `${Name} ${(typeof recorded)[Name][number]}` }[Emitter];

/** A processor that fails if the job's name begins with "bad", and otherwise returns its data. */
export async function byName(job: bullmq.Job): Promise<unknown> {
  if (job.name.startsWith("bad")) throw new Error(`${job.name} broke`);
  return job.data;
}

/** A processor for a worker that is closed by force. Only Truba aborts its signal then. */
export async function endless(
  _job: bullmq.Job,
  _token?: string,
  signal?: AbortSignal,
): Promise<never> {
  await once(must(signal), "abort");
  throw signal?.reason;
}

export class Stage {
  /** The name of the scenario's own queue. */
  readonly name = `queue-${randomUUID()}`;
  readonly classes: Classes;
  readonly connection: bullmq.ConnectionOptions;
  readonly #untilListening: System["untilListening"];
  readonly #seen: Observation[] = [];
  readonly #events: { name: string; subject: string; values: unknown }[] = [];
  readonly #opened: { close(): Promise<void> }[] = [];
  readonly #gates: Gate[] = [];
  #nextEvent = new Gate();
  #areErrorsMuted = false;
  #areEventsMuted = false;

  private constructor({ classes, connection, untilListening }: System) {
    this.#untilListening = untilListening;
    this.classes = classes;
    this.connection = connection;
  }

  /** Plays a scenario. If it throws or hangs, `failure` says so, beside what it had observed. */
  static async play(
    scenario: Scenario,
    system: System,
  ): Promise<{ observed: Observation[]; failure?: unknown }> {
    const stage = new Stage(system);
    try {
      await stage.#unlessStuck(scenario(stage).then(() => stage.#close()));
      return { observed: [...stage.#seen, ...stage.#eventsByJob()] };
    } catch (failure) {
      const observed = [...stage.#seen];
      await stage.#unlessStuck(stage.#close()).catch(() => {});
      return { observed, failure };
    }
  }

  queue(options: Partial<bullmq.QueueOptions> = {}): bullmq.Queue {
    const all = { connection: this.connection, ...options };
    return this.#watch("Queue", new this.classes.Queue(this.name, all));
  }

  worker(
    processor: bullmq.Processor = byName,
    options: Partial<bullmq.WorkerOptions> = {},
  ): bullmq.Worker {
    const all = { connection: this.connection, ...options };
    return this.#watch("Worker", new this.classes.Worker(this.name, processor, all));
  }

  /** Wait with {@link emitted} for the last event that it should report. */
  async queueEvents(options: Partial<bullmq.QueueEventsOptions> = {}): Promise<bullmq.QueueEvents> {
    const all = { connection: this.connection, ...options };
    const events = this.#watch("QueueEvents", new this.classes.QueueEvents(this.name, all));
    if (options.autorun === false) void events.run();
    await events.waitUntilReady();
    await this.#untilListening?.(this.name);
    return events;
  }

  /** Stops recording the event `error`. */
  muteErrors(): void {
    this.#areErrorsMuted = true;
  }

  /** Stops comparing events. They can still be awaited. */
  muteEvents(): void {
    this.#areEventsMuted = true;
  }

  /** A gate that opens at the end of the scenario at the latest. */
  gate(): Gate {
    const gate = new Gate();
    this.#gates.push(gate);
    return gate;
  }

  /** Records a value as it is now, and returns it. */
  see<Value>(label: string, value: Value): Value {
    this.#seen.push([label, snapshot(value)]);
    return value;
  }

  /** Records the result of a call, or its error and whether that was thrown or a rejection. */
  async outcome(label: string, call: () => unknown): Promise<void> {
    let how = "throws";
    try {
      const result = call();
      how = "rejects";
      this.see(label, await result);
    } catch (error) {
      this.see(label, { [how]: error });
    }
  }

  /** Records the counts, and the names of the jobs in each state. */
  async seeQueue(label: string, queue: bullmq.Queue): Promise<void> {
    const [counts, ...lists] = await Promise.all([
      queue.getJobCounts(),
      ...states.map((state) => queue.getJobs(state)),
    ]);
    const names = lists.map((jobs, at) => [states[at], jobs.map((job) => job.name).toSorted()]);
    this.see(label, { counts, ...Object.fromEntries(names) });
  }

  /** Records the stored state and fields of a job. */
  async seeJob(label: string, queue: bullmq.Queue, { id = "" }: { id?: string }): Promise<void> {
    this.see(label, await Promise.all([queue.getJobState(id), queue.getJob(id)]));
  }

  /** Waits until the events have fired `count` times together since the scenario began. */
  async emitted(count: number, ...names: EventName[]): Promise<void> {
    const wanted = new Set<string>(names);
    while (this.#events.filter(({ name }) => wanted.has(name)).length < count)
      await this.#nextEvent.opened;
  }

  /** Waits until the workers have ended `count` attempts since the scenario began. */
  attempts(count: number): Promise<void> {
    return this.emitted(count, "Worker completed", "Worker failed");
  }

  /** Runs a worker until {@link attempts} reaches `count`. No further job may be waiting. */
  async work(count: number, processor: bullmq.Processor = byName): Promise<void> {
    const worker = this.worker(async (job) => {
      await nextMillisecond();
      return processor(job);
    });
    await this.attempts(count);
    await worker.close();
  }

  #watch<Made extends { close(): Promise<void> }>(emitter: Emitter, made: Made): Made {
    this.#opened.push(made);
    for (const event of recorded[emitter])
      (made as unknown as EventEmitter).on(event, (...values: unknown[]) => {
        if (event === "error" && this.#areErrorsMuted) return;
        const first = values[0] as string | { id?: string; jobId?: string } | undefined;
        const id = typeof first === "string" ? first : (first?.id ?? first?.jobId);
        const subject = id === undefined ? emitter : `${emitter} for job ${id}`;
        // The second argument of QueueEvents is the event's position, in the system's own format.
        if (emitter === "QueueEvents") values[1] = typeof values[1];
        this.#events.push({ name: `${emitter} ${event}`, subject, values: snapshot(values) });
        this.#nextEvent.open();
        this.#nextEvent = new Gate();
      });
    return made;
  }

  #eventsByJob(): Observation[] {
    if (this.#areEventsMuted) return [];
    const { compare } = new Intl.Collator("en", { numeric: true });
    return this.#events
      .toSorted((a, b) => compare(a.subject, b.subject))
      .map(({ name, subject, values }) => [`event of ${subject}`, { [name]: values }]);
  }

  async #close(): Promise<void> {
    for (const gate of this.#gates) gate.open();
    for (const made of this.#opened.splice(0).toReversed()) await made.close();
  }

  /** Rejects if the scenario observes nothing for a long time. */
  async #unlessStuck(work: Promise<void>): Promise<void> {
    for (let before = -1; before < this.#seen.length;) {
      before = this.#seen.length;
      const over = new Gate();
      using _ = new Deadline(15_000, over.open);
      if (await Promise.race([work.then(() => true), over.opened])) return;
    }
    const last = this.#events.slice(-8).map(({ name }) => name);
    throw new Error(`stuck after "${this.#seen.at(-1)?.[0]}" and the events ${last.join(", ")}`);
  }
}

/** Waits until the clock shows a later time. BullMQ orders the jobs of one millisecond by id. */
export function nextMillisecond(): Promise<void> {
  return clockPasses(Date.now() + 1);
}

/** Waits until a time is over. A scenario may rely on that, but never on a time not being over. */
export function clockPasses(timeMs: number): Promise<void> {
  return until(() => Date.now() > timeMs);
}
