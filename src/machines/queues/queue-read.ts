/** Queue reads. They bypass the log and read the current tables synchronously. */
import { assert, must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import type {
  PeekedTask,
  QueueEvent,
  QueueStats,
  RequestOf,
  ResponseOf,
  TaskState,
  VerbOf,
} from "../../protocol/requests.ts";
import { dead, delayed, leased, taskStates, waiting } from "./delivery-row.ts";
import { defaultName } from "./queue-admin.ts";
import { type QueueRules, defaultRules } from "./queue-rules.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

export type QueueReadVerb = VerbOf<"queue", "read">;

const peekDefaultCount = 10;
const listDefaultCount = 100;

type Readers = { readonly [V in QueueReadVerb]: (request: RequestOf<V>) => ResponseOf<V> };

export class QueueReader {
  readonly #tables: QueueTables;
  readonly #readers: Readers = {
    "queue.peek": (request) => this.#peek(request),
    "queue.count": (request) => countsOf(this.#queue(request.queue)),
    "queue.stats": (request) => this.#stats(request.queue, this.#queue(request.queue)),
    "queue.list": (request) => this.#list(request),
    "queue.task": (request) => this.#task(request),
    "queue.events": (request) => this.#events(request),
  };

  constructor(tables: QueueTables) {
    this.#tables = tables;
  }

  read<V extends QueueReadVerb>(verb: V, request: RequestOf<V>): ResponseOf<V> {
    return this.#readers[verb](request);
  }

  /** Returns `undefined` if the default queue does not exist yet; it then reads as empty. */
  #queue(name: string): QueueState | undefined {
    const queue = this.#tables.named(name);
    if (queue === undefined && name !== defaultName)
      throw new TrubaError("NOQUEUE", `there is no queue "${name}"`);
    return queue;
  }

  #peek(request: RequestOf<"queue.peek">): ResponseOf<"queue.peek"> {
    const queue = this.#queue(request.queue);
    const count = request.count ?? peekDefaultCount;
    const state = request.state ?? "waiting";
    const after = request.after ?? 0;
    const tasks: PeekedTask[] = [];
    if (queue === undefined) return { tasks };
    let bytes = 0;
    // Apply the byte limit of a pop, so that peeking at large tasks costs no more than a pop.
    for (const number of this.#numbers(queue, state, { after, count })) {
      const task = this.#tables.tasks.find(number);
      bytes += this.#tables.tasks.payloadBytes(task) + this.#tables.notes.bytesOf(number);
      if (tasks.length > 0 && bytes > limits.takeMaxBytes) break;
      tasks.push(this.#peeked(queue, number, task));
    }
    return { tasks };
  }

  #numbers(
    queue: QueueState,
    state: TaskState,
    { after, count }: { after: number; count: number },
  ): number[] {
    const own: number[] = [];
    const collect = (number: number): boolean => own.push(number) < count;
    if (state === "waiting") this.#walkWaiting(queue, after, collect);
    else queue.walk(taskStates.indexOf(state), after, collect);
    if (state !== "dead") return own;
    const letters: number[] = [];
    this.#tables.deadLetters.get(queue.number)?.each(after, (each) => letters.push(each) < count);
    return [...own, ...letters].sort((a, b) => a - b).slice(0, count);
  }

  /**
   * With several priorities, delivery order differs from number order, so the walk starts at the
   * front and skips to `after`. If that task is no longer waiting, its position is unknown and the
   * walk compares task numbers instead.
   */
  #walkWaiting(queue: QueueState, after: number, visit: (number: number) => boolean): void {
    const { tasks, deliveries } = this.#tables;
    const task = tasks.find(after);
    const isOwn = task !== 0 && tasks.queueOf(task) === queue.number;
    let prioritiesCount = 0;
    queue.order.each(() => ++prioritiesCount < 2);
    if (prioritiesCount < 2 || !isOwn || deliveries.stateAt(deliveries.find(after)) !== waiting)
      return queue.walkWaiting(after, Infinity, visit);
    let isPassed = false;
    queue.walkWaiting(0, Infinity, (number) => {
      if (isPassed) return visit(number);
      isPassed = number === after;
      return true;
    });
  }

  /** Viewed from its original queue, a dead letter is dead, with its former priority and count. */
  #peeked(queue: QueueState, number: number, task: number): PeekedTask {
    const { tasks, deliveries, notes } = this.#tables;
    const delivery = deliveries.find(number);
    const origin = tasks.queueOf(task) === queue.number ? undefined : tasks.originOf(task);
    const state = origin === undefined ? deliveries.stateAt(delivery) : dead;
    return {
      task: number,
      state: must(taskStates[state]),
      priority: origin?.priority ?? tasks.priorityOf(task),
      deliveries: origin?.deliveries ?? deliveries.deliveriesAt(delivery),
      pushedAtMs: tasks.pushedAtMs(task),
      dueAtMs: state === delayed || state === leased ? deliveries.dueAt(delivery) : 0,
      expiresAtMs: tasks.expiresAtMs(task),
      payload: tasks.payload(task),
      ...tasks.labelsOf(task),
      ...notes.of(number),
    };
  }

  #task(request: RequestOf<"queue.task">): ResponseOf<"queue.task"> {
    const queue = this.#queue(request.queue);
    const number = request.task;
    const task = queue === undefined ? 0 : this.#tables.taskOf(queue, number);
    if (task !== 0) return this.#peeked(must(queue), number, task);
    const end = queue && this.#tables.events.endOf(queue.number, number);
    if (end === undefined)
      throw new TrubaError(
        "NOTASK",
        `queue "${request.queue}" has no task ${number}; finished tasks are retained only for the queue's keep time`,
      );
    const { event: _, task: __, type: state, atMs, ...details } = end;
    assert(
      state !== "failed" && state !== "progress" && state !== "empty",
      "the event does not end a task",
    );
    return { task: number, state, endedAtMs: atMs, ...details };
  }

  #events(request: RequestOf<"queue.events">): ResponseOf<"queue.events"> {
    const queue = this.#queue(request.queue);
    const count = request.count ?? listDefaultCount;
    if (queue === undefined || queue.rules.keepMs === null)
      throw new TrubaError(
        "NOEVENTS",
        `queue "${request.queue}" does not keep events; create or alter it with the keep option, such as KEEP 1h`,
      );
    const newest = this.#tables.events.lastOf(queue.number);
    const after = checkedCount("after", request.after ?? newest, 0, newest);
    const events: QueueEvent[] = [];
    let bytes = 0;
    const isAll = this.#tables.events.each(queue.number, after, (event) => {
      bytes += event.result?.length ?? 0;
      return events.push(event) < count && bytes < limits.takeMaxBytes;
    });
    const last = isAll ? newest : must(events.at(-1)).event;
    return { events, last, missed: last - after - events.length };
  }

  #list(request: RequestOf<"queue.list">): ResponseOf<"queue.list"> {
    const count = request.count ?? listDefaultCount;
    const after = request.after ?? "";
    const { names } = this.#tables;
    const from = prefixLength(names, (name) => name <= after);
    const queues = names
      .slice(from, from + count)
      .map((name) => this.#stats(name, this.#tables.named(name)));
    return { queues };
  }

  #stats(name: string, queue: QueueState | undefined): QueueStats {
    const next = queue?.next() ?? 0;
    return {
      queue: name,
      ...settingsOf(queue?.rules ?? defaultRules),
      paused: queue?.paused ?? false,
      createdAtMs: queue?.row.createdAtMs ?? 0,
      ...countsOf(queue),
      payloadBytes: queue?.payloadBytes ?? 0,
      nextPushedAtMs: next === 0 ? 0 : this.#tables.tasks.pushedAtMs(this.#tables.tasks.find(next)),
      ...(queue && this.#optionalStats(queue)),
    };
  }

  #optionalStats({ rules, groups, number }: QueueState): Partial<QueueStats> {
    const { concurrency, rate, ratePeriodMs, keepMs } = rules;
    const deadLetters = this.#tables.deadLetters.get(number)?.size;
    return {
      ...(concurrency === null ? {} : { concurrency }),
      ...(rate === null ? {} : { rate, ratePeriodMs }),
      ...(keepMs === null ? {} : { keepMs }),
      ...(groups === undefined || groups.count === 0 ? {} : { groups: groups.count }),
      ...(deadLetters === undefined ? {} : { deadLetters }),
    };
  }
}

function countsOf(queue: QueueState | undefined): ResponseOf<"queue.count"> {
  return {
    waiting: queue?.count(waiting) ?? 0,
    delayed: queue?.count(delayed) ?? 0,
    leased: queue?.count(leased) ?? 0,
    dead: queue?.count(dead) ?? 0,
  };
}

function settingsOf(rules: QueueRules) {
  const { implementation, order, priorityMin, priorityMax, maxSize, maxPayloadBytes } = rules;
  const { leaseMs, maxDeliveries, deadLetter, dedupMs } = rules;
  return {
    implementation,
    order,
    priorityMin,
    priorityMax,
    maxSize,
    maxPayloadBytes,
    leaseMs,
    maxDeliveries,
    deadLetter,
    dedupMs,
  };
}
