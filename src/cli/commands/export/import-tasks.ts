/**
 * Creates queues, and their tasks in batches. No verb creates a dead or done task, so such a task is
 * pushed, taken and settled. That must happen while its queue has no other task that is due.
 */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import type { Caller } from "../../../client/caller.ts";
import { nextHookLease } from "../../../machines/queues/operations/dead-tasks.ts";
import type { Pushed } from "../../../protocol/results/queue-results.ts";
import type { Lease, RequestOf } from "../../../protocol/verbs/requests.ts";
import type { TaskItem } from "./import-items.ts";
import type { ImportPlan } from "./import-plan.ts";

/** The settings that would refuse, delay or divert a task. A queue gets them after its tasks. */
const unlimited = {
  maxSize: null,
  maxPayloadBytes: null,
  deadLetter: null,
  concurrency: null,
  rate: null,
} as const;

export class TaskImport {
  /** The tasks that were left out because an earlier one has their key. */
  duplicatesCount = 0;
  readonly #caller: Caller;
  readonly #queues: ImportPlan["queues"];
  readonly #deadLetterQueues: ReadonlySet<unknown>;
  #batch: TaskItem[] = [];
  #bytes = 0;
  /** The keys in the batch. Several dead tasks may have had one, but not at the same time. */
  readonly #keys = new Set<string>();
  #hasSettled = false;

  constructor(caller: Caller, { queues }: ImportPlan) {
    this.#caller = caller;
    this.#queues = queues;
    this.#deadLetterQueues = new Set([...queues.values()].map(({ create }) => create.deadLetter));
  }

  async createQueues(): Promise<void> {
    for (const { create } of this.#queues.values())
      await this.#caller.call("queue.create", { ...create, ...unlimited });
  }

  /**
   * Whether the task will wait in a dead-letter queue. Such tasks are created after that queue's own
   * dead tasks. If its own queue also receives dead letters, a pop there could take one of those. So
   * it stays a dead task of its own queue.
   */
  isLetter(task: TaskItem): boolean {
    const hasTarget = this.#queues.has(this.#settingsOf(task).deadLetter ?? "");
    return task.inDeadLetter && hasTarget && !this.#deadLetterQueues.has(task.push.queue);
  }

  async add(task: TaskItem): Promise<void> {
    const [first = task] = this.#batch;
    const { queue, key, payload, metadata = "" } = task.push;
    // A character takes up to three bytes.
    const bytes = payload.length + 3 * metadata.length;
    // If a worker is running after all, it gets only the first dead task.
    const maxCount = task.end === undefined || this.#hasSettled ? limits.pushPartMaxCount : 1;
    const isFull = this.#batch.length >= maxCount || this.#bytes + bytes > limits.pushPartMaxBytes;
    if (isFull || first.push.queue !== queue || (key !== undefined && this.#keys.has(key)))
      await this.flush();
    this.#batch.push(task);
    this.#bytes += bytes;
    if (key !== undefined) this.#keys.add(key);
  }

  async flush(): Promise<void> {
    const batch = this.#batch;
    [this.#batch, this.#bytes] = [[], 0];
    this.#keys.clear();
    const [first] = batch;
    if (first === undefined) return;
    const group = batch.map(({ push }) => ({ verb: "queue.push", request: push }) as const);
    const pushed = (await this.#caller.atomic(group)) as readonly Pushed[];
    const added = new Map<number, TaskItem>();
    for (const [at, { task, duplicate }] of pushed.entries())
      if (!duplicate) added.set(task, must(batch[at]));
    this.duplicatesCount += batch.length - added.size;
    if (first.end !== undefined) await this.#settleAll(first, added);
  }

  /** From now on, no worker gets a task before the import has ended. */
  async pauseQueues(): Promise<void> {
    for (const queue of this.#queues.keys()) await this.#caller.call("queue.pause", { queue });
  }

  async finishQueues(): Promise<void> {
    for (const [queue, { create, isPaused }] of this.#queues) {
      const { maxSize, maxPayloadBytes, deadLetter = null, concurrency, rate } = create;
      const limited = present({ maxSize, maxPayloadBytes, deadLetter, concurrency, rate });
      await this.#caller.call("queue.alter", { queue, ...limited });
      if (!isPaused) await this.#caller.call("queue.resume", { queue });
    }
  }

  async #settleAll(first: TaskItem, added: Map<number, TaskItem>): Promise<void> {
    const { queue } = first.push;
    const { deadLetter = null } = this.#settingsOf(first);
    if (this.isLetter(first)) await this.#caller.call("queue.alter", { queue, deadLetter });
    // A group delivers only some of its tasks at a time.
    while (added.size > 0) {
      const request = { queue, count: added.size, leaseMs: limits.leaseMaxMs };
      const { tasks } = await this.#caller.call("queue.pop", request);
      if (tasks.length === 0 || tasks.some(({ task }) => !added.has(task))) {
        const text = `another client is using the queue "${queue}", and may have run a task that had ended; stop its workers, handlers and producers`;
        throw new TrubaError("BADCHANGE", text);
      }
      await Promise.all(tasks.map((lease) => this.#settle(must(added.get(lease.task)), lease)));
      for (const { task } of tasks) added.delete(task);
    }
    this.#hasSettled = true;
  }

  async #settle(item: TaskItem, { task, lease }: Lease): Promise<void> {
    const { push, end, reason, result } = item;
    const held = { queue: push.queue, leases: [{ task, lease }] };
    if (end === "done") await this.#caller.call("queue.ack", { ...held, ...present({ result }) });
    else await this.#caller.call("queue.nack", { ...held, dead: true, ...present({ reason }) });
    if (end === "done" || this.#settingsOf(item).onDead !== true || item.awaitsOnDead) return;
    // Its onDead hook has run, and must not run again.
    const hook = {
      ...held,
      leases: [{ task, lease: nextHookLease({ lastLease: lease, hookStarts: 0 }) }],
    };
    for (const step of ["start", "done"] as const)
      await this.#caller.call("queue.report", { ...hook, step });
  }

  #settingsOf({ push }: TaskItem): RequestOf<"queue.create"> {
    return must(this.#queues.get(push.queue)).create;
  }
}
