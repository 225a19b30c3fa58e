/** Runs a processor for the jobs of a queue, on a native worker. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { hasCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Placed, PlacedSet } from "../base/placed-set.ts";
import { present } from "../base/present.ts";
import type { SeenTask } from "../client/queues/seen-task.ts";
import type { Worker as NativeWorker } from "../client/queues/worker.ts";
import { saysTooManyLosses } from "../protocol/reason.ts";
import { loggerOf } from "./binding.ts";
import { alreadyRunning } from "./job-errors.ts";
import { keepRunning } from "./keep-running.ts";
import {
  type Processing,
  processJob,
  type Processor,
  reportStalled,
  type WorkerListener,
} from "./processing.ts";
import { QueueBase } from "./queue-base.ts";
import { defineRefusals, refusedMembers, ways } from "./refusals.ts";
import { settingsCheckMs, SharedSettings } from "./shared-settings.ts";
import type { WorkerOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";
import {
  checkedConcurrency,
  settingsOf,
  workerDefaults,
  type WorkerSettings,
} from "./worker-options.ts";

const deliveryMs = 100;
const refused = {
  options: [
    "maxStartedAttempts",
    "removeOnComplete",
    "removeOnFail",
    "skipLockRenewal",
    "skipStalledCheck",
    // BullMQ Pro has these.
    "batch",
    "group",
    "ttl",
  ],
  events: ["lockRenewalFailed", "locksRenewed"],
};

export class Worker<
  Data = Untyped,
  Result = Untyped,
  Name extends string = string,
> extends QueueBase<WorkerOptions, WorkerListener<Data, Result, Name>> {
  static {
    defineRefusals(this.prototype, refusedMembers.worker, loggerOf);
    defineRefusals(this, refusedMembers.workerClass, loggerOf);
  }

  readonly id: string = randomUUID();
  readonly #processing: Processing;
  readonly #settings: WorkerSettings;
  readonly #shared: SharedSettings;
  readonly #closed = new AbortController();
  /** The running jobs. After `obliterate`, some may belong to an earlier native worker. */
  readonly #jobs = new PlacedSet<
    Placed & { ended: Promise<void>; native: NativeWorker<unknown> }
  >();
  #native: NativeWorker<unknown> | undefined;
  #concurrency: number;
  #isRunning = false;
  #isPaused = false;
  #isDrained = false;
  /** How often `drained` was asked for since the current check began. */
  #drainChecks = 0;

  constructor(name: string, processor: Processor<Data, Result, Name>, opts?: WorkerOptions) {
    super(name, { ...workerDefaults, ...present(opts ?? {}) }, refused);
    const store = this.jobStore;
    if (!processor) throw store.refusal("a Worker without a processor", ways.manual);
    if (typeof processor !== "function")
      throw store.refusal("sandboxed processors", ways.sandboxes);
    this.#settings = store.logger.watch(() => settingsOf(this.opts));
    this.#shared = new SharedSettings(this.jobStore, this.#settings);
    this.#concurrency = checkedConcurrency(this.opts.concurrency);
    this.#processing = {
      store: this.jobStore,
      opts: this.opts,
      processor: processor.bind(this),
      emit: (...event) => this.emit(...event),
    };
    this.waitUntilReady().then(
      () => this.emit("ready"),
      () => {},
    );
    if (this.opts.autorun) this.run().catch(this.reportError);
  }

  get concurrency(): number {
    return this.#concurrency;
  }

  set concurrency(concurrency: number) {
    this.#concurrency = checkedConcurrency(concurrency);
    this.#applyCapacity();
  }

  isRunning(): boolean {
    return this.#isRunning && !this.#isPaused;
  }

  isPaused(): boolean {
    return this.#isPaused;
  }

  /** Resolves when the worker or its database is closed. */
  async run(): Promise<void> {
    if (this.#isRunning) throw alreadyRunning("Worker");
    this.#isRunning = true;
    const checks = setInterval(() => this.closing ?? this.#shared.check(), settingsCheckMs).unref();
    try {
      await keepRunning(() => this.#work(), this.#closed.signal, this.reportError);
    } finally {
      clearInterval(checks);
      this.#isRunning = false;
    }
  }

  /** Starts no more jobs in this worker, and waits for the running ones. */
  async pause(doNotWaitActive?: boolean): Promise<void> {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#applyCapacity();
    // A processor may call this before its own job is tracked.
    if (!doNotWaitActive) await Promise.resolve().then(() => Promise.allSettled(this.#jobEnds()));
    this.emit("paused");
  }

  async resume(): Promise<void> {
    if (this.isRunning()) return;
    this.#isPaused = false;
    // A paused worker may not have noticed `obliterate`.
    if (this.#settings.rate !== null && this.#isRunning)
      await this.#shared.apply().catch(this.reportError);
    this.#applyCapacity();
    if (!this.#isRunning) this.run().catch(this.reportError);
    this.emit("resumed");
  }

  /** Waits for the running jobs. With `force`, their locks are left to expire instead. */
  close(force?: boolean): Promise<void> {
    return (this.closing ??= this.#close(force));
  }

  async #close(force = false): Promise<void> {
    this.#closed.abort();
    this.emit("closing", "closing queue");
    if (force) this.#native?.close();
    else await Promise.allSettled([this.#native?.stop(), ...this.#jobEnds()]);
    this.#isRunning = false;
    this.emit("closed");
  }

  /** Rejects with NOQUEUE as soon as the queue is deleted, since a running job may never end. */
  async #work(): Promise<void> {
    const tasks = await this.#shared.apply();
    await new Promise<void>((resolve, reject) => {
      const options = {
        lease: this.#settings.lease,
        // As in BullMQ, a worker holds only the jobs that it runs, whatever its connection does.
        prefetch: 1,
        detached: true,
        // With one stall allowed, any crash would make all running jobs repeat one at a time.
        isolate: false,
        signal: this.#closed.signal,
        onDead: (task: SeenTask<unknown>, { message }: Error) => this.#onDead(task, message),
        onError: (error: unknown, task: unknown) => {
          if (task !== undefined || !hasCode(error, "NOQUEUE")) return this.reportError(error);
          native.close();
          reject(error);
        },
      };
      const native: NativeWorker<unknown> = tasks.work(options, (task) =>
        this.#track(native, processJob(this.#processing, task)),
      );
      native.finished().then(resolve, reject);
      this.#native = native;
      this.#applyCapacity();
      void this.#checkDrained();
    });
  }

  #jobEnds(): Promise<void>[] {
    return Array.from(this.#jobs, ({ ended }) => ended);
  }

  async #track(native: NativeWorker<unknown>, ended: Promise<void>): Promise<void> {
    const job = { place: 0, ended, native };
    this.#jobs.add(job);
    this.#isDrained = false;
    try {
      await ended;
    } finally {
      this.#jobs.delete(job);
      if (native !== this.#native) this.#applyCapacity();
      void this.#checkDrained();
    }
  }

  #applyCapacity(): void {
    const earlier = [...this.#jobs].filter(({ native }) => native !== this.#native);
    const free = Math.min(Math.ceil(this.#concurrency), limits.creditMaxCount) - earlier.length;
    if (this.#isPaused || free < 1) return this.#native?.pause();
    this.#native?.setConcurrency(free);
    this.#native?.resume();
  }

  /** The worker of any other dead job has emitted its failure. */
  #onDead(task: SeenTask<unknown>, reason: string): void {
    if (saysTooManyLosses(reason)) reportStalled(this.#processing, task);
  }

  /** The node does not tell a worker that nothing waits, so it asks if somebody listens. */
  async #checkDrained(): Promise<void> {
    if (this.listenerCount("drained") === 0 || this.#drainChecks++ > 0) return;
    for (let asked = 0; asked < this.#drainChecks && !this.closing && !this.#isPaused;) {
      asked = this.#drainChecks;
      const counts = await this.jobStore.use((tasks) => tasks.count()).catch(this.reportError);
      if (counts?.waiting !== 0) continue;
      if (counts.leased > this.#jobs.size) {
        // The count can overtake the delivery of the last job to this worker.
        await sleep(deliveryMs);
        if (asked < this.#drainChecks || this.#closed.signal.aborted) continue;
      }
      if (this.#isDrained || this.#jobs.size >= this.#concurrency) continue;
      this.#isDrained = true;
      this.emit("drained");
    }
    this.#drainChecks = 0;
  }
}
