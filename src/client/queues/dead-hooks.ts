/**
 * Runs a worker's `onDead` hook. It waits for unreported deaths, and competes with other workers for
 * their leases. So a death is reported in the same way whoever has caused it, and whenever.
 */
import { must } from "../../base/assert.ts";
import type { InContext } from "../../base/async-context.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { nextTurn, type Timer } from "../../base/time/clock.ts";
import { noReason } from "../../protocol/reason.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import type { HandlerContext } from "../attempt.ts";
import { type Caller, isNodeFull, isTriedAgain } from "../caller.ts";
import type { Suspect } from "../isolation.ts";
import { waitMs } from "./queue-events.ts";
import type { SeenTask } from "./seen-task.ts";

/** Receives a dead task, and an error with the recorded name, reason and stack of its last failure. */
export type DeadTaskHandler<Out> = (
  task: SeenTask<Out>,
  error: Error,
  context: HandlerContext,
) => unknown;

export type UnreportedTask = ResponseOf<"queue.deaths">["tasks"][number];
type Step = RequestOf<"queue.report">["step"];
export type HookEnd = Exclude<Step, "start" | "extend">;

interface HookWorker {
  readonly inContext: InContext;
  /** How many hooks may run now. */
  concurrency(): number;
  /** Runs the hook, and reports its failure. It never rejects. */
  run(task: UnreportedTask): Promise<HookEnd>;
  runAlone(suspect: Suspect): Promise<void>;
  /** The queue keeps its dead tasks for the hook, so tasks may start. */
  registered(): void;
  missing(error: Error): void;
  ended(error: Error): void;
  /** {@link DeadHooks.isBusy} may have become false. */
  settled(): void;
}

/** After a hook this quick, further deaths share the write that leases the next one. */
const quickMs = 5;
const aheadCount = 255;
/** A leased death goes back if its hook has not begun by then. */
const startWithinMs = 100;

export class DeadHooks {
  readonly #caller: Caller;
  readonly #queue: string;
  readonly #worker: HookWorker;
  readonly #closed = new AbortController();
  readonly #running = new Set<UnreportedTask>();
  /** The ends of this event loop turn, which share requests. */
  readonly #ends = new Map<Step, UnreportedTask[]>();
  #waiting: UnreportedTask[] = [];
  #writeCount = 0;
  #isRegistered = false;
  #isQuick = false;
  #leaseMs = 0;
  #startByMs = 0;
  #startTimer: Timer | undefined;
  #renewal: Timer | undefined;
  #wake: (() => void) | undefined;

  constructor(caller: Caller, queue: string, worker: HookWorker) {
    this.#caller = caller;
    this.#queue = queue;
    this.#worker = worker;
    this.#follow().catch((error: Error) => this.#closed.signal.aborted || worker.ended(error));
  }

  get isWorking(): boolean {
    return this.#running.size > 0;
  }

  get isBusy(): boolean {
    return this.isWorking || this.#writeCount > 0;
  }

  /** Starts or gives back the leased deaths. Call it when the worker's concurrency has changed. */
  fill(): void {
    const isLate = this.#caller.clock.monotonicMs() >= this.#startByMs;
    if (isLate || this.#concurrency === 0) this.#release();
    while (this.#waiting.length > 0 && this.#running.size < this.#concurrency)
      void this.#worker.inContext(() => this.#run(must(this.#waiting.shift())));
    if (this.#waiting.length === 0) this.#startTimer?.cancel();
    this.#wake?.();
  }

  /** Running hooks go on. */
  close(): void {
    this.#closed.abort();
    this.fill();
  }

  /** Call after {@link close}. Other workers repeat the running hooks after their leases. */
  stopRenewals(): void {
    this.#renewal?.cancel();
  }

  get #concurrency(): number {
    return this.#closed.signal.aborted ? 0 : this.#worker.concurrency();
  }

  get #freeCount(): number {
    return Math.max(0, this.#concurrency - this.#running.size - this.#waiting.length);
  }

  async #follow(): Promise<void> {
    const caller = this.#caller;
    const { signal } = this.#closed;
    for (let isIdle = false, failures = 0; !signal.aborted;) {
      try {
        const tasks = await this.#read(isIdle);
        isIdle = tasks.length === 0;
        const chosen = this.#choose(tasks);
        if (chosen.length > 0) await caller.trackResult(this.#start(chosen));
        else if (!isIdle && !signal.aborted) await this.#changed();
        while (this.#freeCount === 0 && !signal.aborted) await this.#changed();
        failures = 0;
      } catch (error) {
        if (!(error instanceof TrubaError)) throw error;
        const isMissing = error.code === "NOQUEUE";
        if (!(isMissing || isNodeFull(error) || isTriedAgain(error))) throw error;
        if (isMissing && !this.#isRegistered) this.#worker.missing(error);
        await caller.pause(caller.waitMs(++failures, error), signal);
      }
    }
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }

  async #read(mayWait: boolean): Promise<readonly UnreportedTask[]> {
    const queue = this.#queue;
    const { signal } = this.#closed;
    const wanted = Math.max(1, this.#freeCount) + (this.#isQuick ? aheadCount : 0);
    const count = Math.min(wanted, limits.takeMaxCount);
    const request = { queue, count, waitMs: mayWait ? waitMs : 0 };
    const { tasks, leaseMs, onDead } = await this.#caller.call("queue.deaths", request, { signal });
    if (!onDead) await this.#caller.call("queue.ondead", { queue }, { signal });
    this.#leaseMs = leaseMs;
    if (!this.#isRegistered) this.#worker.registered();
    this.#isRegistered = true;
    return tasks;
  }

  /** Hooks that were lost go one at a time, so that one that crashes uses up only its own starts. */
  #choose(tasks: readonly UnreportedTask[]): readonly UnreportedTask[] {
    if (this.#freeCount === 0) return [];
    const lost = [...this.#running].some(wasLost) ? undefined : tasks.find(wasLost);
    return lost === undefined ? tasks.filter((task) => !wasLost(task)) : [lost];
  }

  async #start(tasks: readonly UnreportedTask[]): Promise<void> {
    const { clock, random } = this.#caller;
    let lost: readonly number[];
    this.#writeCount++;
    try {
      ({ lost } = await this.#report("start", tasks));
      this.#waiting = tasks.filter(({ task }) => !lost.includes(task));
      this.#startByMs = clock.monotonicMs() + startWithinMs;
      this.#startTimer = clock.after(startWithinMs, () => this.#release());
      this.fill();
    } finally {
      this.#writeCount--;
      this.#worker.settled();
    }
    // Otherwise every worker would write for every death.
    if (lost.length === tasks.length)
      await this.#caller.pause(random.u32() % (5 * startWithinMs), this.#closed.signal);
  }

  #release(): void {
    if (this.#waiting.length > 0) this.#isQuick = false;
    for (const task of this.#waiting.splice(0)) this.#end("release", task);
  }

  async #run(task: UnreportedTask): Promise<void> {
    const { clock } = this.#caller;
    const beganMs = clock.monotonicMs();
    if (this.#running.add(task).size === 1) this.#scheduleRenewal();
    if (isSuspect(task)) await this.#runAlone(task);
    else this.#end(await this.#worker.run(task), task);
    this.#isQuick = clock.monotonicMs() - beganMs < quickMs;
    this.#running.delete(task);
    if (this.#running.size === 0) this.#renewal?.cancel();
    this.fill();
  }

  /** The hook keeps its lease while it waits, so that only this process pauses for it. */
  #runAlone(task: UnreportedTask): Promise<void> {
    let isWithdrawn = false;
    return this.#worker.runAlone({
      name: `onDead for task ${task.task}`,
      // A loss in the line does cost it a start, but it has enough of them.
      mayStart: () => !isWithdrawn,
      begin: async (signal) => {
        isWithdrawn = (await this.#report("extend", [task], signal)).lost.length > 0;
      },
      run: async () => this.#end(await this.#worker.run(task), task),
      giveBack: () => this.#end("release", task),
    });
  }

  #scheduleRenewal(): void {
    this.#renewal = this.#caller.clock.after(this.#leaseMs / 3, () => {
      this.#scheduleRenewal();
      for (const part of partsOf([...this.#running]))
        this.#report("extend", part).catch(() => {
          // The next renewal is still in time. After that, another worker repeats the hook.
        });
    });
  }

  #end(step: Step, task: UnreportedTask): void {
    if (this.#ends.get(step)?.push(task) !== undefined) return;
    const tasks = [task];
    this.#ends.set(step, tasks);
    this.#writeCount++;
    void this.#caller.trackResult(this.#writeEnds(step, tasks));
  }

  async #writeEnds(step: Step, tasks: UnreportedTask[]): Promise<void> {
    await nextTurn(this.#caller.clock);
    this.#ends.delete(step);
    // A hook whose end is not stored runs again after its lease.
    await Promise.allSettled(partsOf(tasks).map((part) => this.#report(step, part)));
    this.#writeCount--;
    this.#worker.settled();
  }

  #report(
    step: Step,
    tasks: readonly UnreportedTask[],
    signal?: AbortSignal,
  ): Promise<ResponseOf<"queue.report">> {
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    return this.#caller.call("queue.report", { queue: this.#queue, step, leases }, { signal });
  }
}

/** The second argument of the hook. */
export function lastErrorOf({ failures }: UnreportedTask): Error {
  const { reason = noReason, stack } = failures?.at(-1) ?? {};
  const error = new Error(reason);
  const name = /^[\w$]+/.exec(stack ?? "")?.[0] ?? error.name;
  return Object.assign(error, { name, stack: stack ?? `${name}: ${reason}` });
}

/** One loss proves too little, because a crash takes all the hooks that were leased ahead. */
export function isSuspect({ hookLosses }: UnreportedTask): boolean {
  return hookLosses >= limits.onDeadLossesBeforeIsolationCount;
}

function wasLost({ hookLosses }: UnreportedTask): boolean {
  return hookLosses > 0;
}

function partsOf<T>(items: T[]): T[][] {
  const parts: T[][] = [];
  while (items.length > 0) parts.push(items.splice(0, limits.takeMaxCount));
  return parts;
}
