/** Queue reads. They bypass the log and read the current tables synchronously. */
import { must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import type { QueueStats, TaskState } from "../../protocol/results/queue-results.ts";
import {
  type PeekedTask,
  type QueueEvent,
  type RequestOf,
  type ResponseOf,
  type VerbOf,
  isSearch,
  targetOf,
} from "../../protocol/verbs/requests.ts";
import { markDamaged } from "../damaged-items.ts";
import { dead, delayed, leased, taskStates, waiting } from "./rows/delivery-row.ts";
import { hookLeaseMs } from "./operations/dead-tasks.ts";
import { taskOfKey } from "./operations/key-rules.ts";
import { defaultName } from "./operations/queue-admin.ts";
import { stats } from "../../protocol/verbs/queue-fields.ts";
import { isShown, policies } from "../../protocol/verbs/queue-policies.ts";
import { type QueueRules, defaultRules } from "./rows/queue-rules.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";
import { searchTasks } from "./task-search.ts";
import { deathView, eventView, holderView, statusView, taskView } from "./task-view.ts";

export type QueueReadVerb = VerbOf<"queue", "read">;

const listDefaultCount = 100;

type Readers = { readonly [V in QueueReadVerb]: (request: RequestOf<V>) => ResponseOf<V> };

export class QueueReader {
  readonly #tables: QueueTables;
  readonly #readers: Readers = {
    "queue.peek": (request) => this.#peek(request),
    "queue.count": (request) => this.#count(request),
    "queue.stats": (request) => this.#stats(request.queue, this.#queue(request.queue)),
    "queue.list": (request) => this.#list(request),
    "queue.task": (request) => this.#task(request),
    "queue.deaths": (request) => this.#deaths(request),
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

  #count({ queue: name, priority }: RequestOf<"queue.count">): ResponseOf<"queue.count"> {
    const queue = this.#queue(name);
    if (queue === undefined || priority === undefined) return countsOf(queue);
    return { ...countsOf(queue), waiting: queue.waitingWith(canonicalInt64(priority)) };
  }

  #peek(request: RequestOf<"queue.peek">): ResponseOf<"queue.peek"> {
    const queue = this.#queue(request.queue);
    const count = request.count ?? limits.peekDefaultCount;
    const tasks: PeekedTask[] = [];
    if (queue === undefined) return { tasks };
    const found = isSearch(request)
      ? searchTasks(this.#tables, queue, { ...request, count })
      : undefined;
    // Peeking at large tasks costs no more than a pop, and searching them no more than a slice.
    const maxBytes = found === undefined ? limits.takeMaxBytes : limits.taskSearchMaxBytes;
    let bytes = 0;
    let next = found?.next;
    for (const number of found?.numbers ?? this.#numbers(queue, request, count)) {
      const task = must(taskView(this.#tables, queue, number, request.previewBytes));
      bytes += valueBytes(task) + this.#tables.notes.bytesOf(number);
      if (tasks.length > 0 && bytes > maxBytes) {
        next = found && tasks.at(-1)?.task;
        break;
      }
      const showsHolder = request.holders === true && task.state === "leased";
      tasks.push(showsHolder ? Object.assign(task, holderView(this.#tables, number)) : task);
    }
    const page = { tasks, ...present({ next }) };
    const { answers } = this.#tables.context;
    if (answers.mustWait)
      answers.afterReads((damageOf) => {
        markDamaged(tasks, damageOf);
        const hasMatch = (value: Buffer): boolean =>
          damageOf([value]) === undefined && value.includes(must(request.match));
        const matching = tasks.filter(
          ({ task }) => found?.undecided.get(task)?.some(hasMatch) !== false,
        );
        page.tasks = matching.slice(0, count);
        if (matching.length > count) page.next = must(page.tasks.at(-1)).task;
      });
    return page;
  }

  #numbers(
    queue: QueueState,
    { state = "waiting", after = 0 }: RequestOf<"queue.peek">,
    count: number,
  ): number[] {
    const own: number[] = [];
    const collect = (number: number): boolean => own.push(number) < count;
    if (state === "waiting") this.#walkWaiting(queue, after, collect);
    else queue.walk(taskStates.indexOf(state as TaskState), after, collect);
    if (state !== "dead") return own;
    const letters: number[] = [];
    this.#tables.deadLetters.get(queue.number)?.each(after, (each) => letters.push(each) < count);
    return [...own, ...letters].sort((a, b) => a - b).slice(0, count);
  }

  /**
   * With several priorities, delivery order differs from number order. If the position of the task
   * `after` is unknown, the walk begins again, because comparing numbers would skip tasks.
   */
  #walkWaiting(queue: QueueState, after: number, visit: (number: number) => boolean): void {
    const { tasks, deliveries } = this.#tables;
    const bundled = queue.bundledTask(after);
    if (bundled !== undefined) return queue.resumeWalk(bundled, visit);
    const task = tasks.find(after);
    const isOwn = task !== 0 && tasks.queueOf(task) === queue.number;
    const isWaiting = isOwn && deliveries.stateAt(deliveries.find(after)) === waiting;
    const priority = isOwn && !tasks.isGrouped(task) ? tasks.priorityOf(task) : undefined;
    if (isWaiting || (priority !== undefined && queue.order.listOf(priority)?.size))
      queue.resumeWalk({ number: after, ...present({ priority }) }, visit);
    else queue.walkWaiting(queue.rules.implementation === "fifo" ? after : 0, Infinity, visit);
  }

  #task(request: RequestOf<"queue.task">): ResponseOf<"queue.task"> {
    const tables = this.#tables;
    const target = targetOf(request);
    const isNumber = typeof target === "number";
    const queue = this.#queue(request.queue);
    if (queue !== undefined) {
      const number = isNumber ? target : taskOfKey(tables, queue, Buffer.from(target));
      const view = statusView(tables, queue, number);
      if (view !== undefined) return view;
    }
    const which = isNumber ? target : `with the key ${JSON.stringify(target)}`;
    throw new TrubaError(
      "NOTASK",
      `queue "${request.queue}" has no task ${which}; finished tasks are retained only for the queue's keep time`,
    );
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
    const isAll = this.#tables.events.each(queue.number, after, (stored) => {
      const event = eventView(this.#tables, stored, request.previewBytes);
      bytes += valueBytes(event);
      return events.push(event) < count && bytes < limits.takeMaxBytes;
    });
    const last = isAll ? newest : must(events.at(-1)).event;
    const page = { events, last, missed: last - after - events.length };
    const { answers } = this.#tables.context;
    // Without its result, a damaged event would look like that of a task that has none. Clients
    // that miss an event read their task instead, and so get the error.
    if (answers.mustWait)
      answers.afterReads((damageOf) => {
        page.events = events.filter(
          ({ payload, result }) => damageOf([payload, result]) === undefined,
        );
        page.missed = last - after - page.events.length;
      });
    return page;
  }

  #deaths(request: RequestOf<"queue.deaths">): ResponseOf<"queue.deaths"> {
    const { deaths, notes, context } = this.#tables;
    const queue = this.#queue(request.queue);
    const rules = queue?.rules ?? defaultRules;
    const tasks: ReturnType<typeof deathView>[] = [];
    let bytes = 0;
    for (const number of deaths.ready(queue?.number ?? 0, request.count ?? 1)) {
      const task = deathView(this.#tables, must(queue), number);
      bytes += valueBytes(task) + notes.bytesOf(number);
      if (tasks.length > 0 && bytes > limits.takeMaxBytes) break;
      tasks.push(task);
    }
    if (context.answers.mustWait)
      context.answers.afterReads((damageOf) => markDamaged(tasks, damageOf));
    return { tasks, leaseMs: hookLeaseMs(rules), onDead: rules.onDead };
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
    const rules = queue?.rules ?? defaultRules;
    const { implementation, order, priorityMin, priorityMax } = rules;
    const values: Partial<QueueStats> = {
      queue: name,
      implementation,
      order,
      priorityMin,
      priorityMax,
      paused: queue?.paused ?? false,
      createdAtMs: queue?.row.createdAtMs ?? 0,
      ...countsOf(queue),
      payloadBytes: queue?.payloadBytes ?? 0,
      nextPushedAtMs: next === 0 ? 0 : this.#tables.tasks.pushedAtMs(this.#tables.tasks.find(next)),
      ...(queue && this.#optionalCounts(queue)),
    };
    return withPolicies(values, rules);
  }

  #optionalCounts({ groups, number }: QueueState): Partial<QueueStats> {
    return present({
      groups: groups?.count || undefined,
      deadLetters: this.#tables.deadLetters.get(number)?.size,
      done: this.#tables.done.byQueue.get(number)?.size,
    });
  }
}

const statsFields = Object.keys(stats).map((name) => ({
  name: name as keyof QueueStats,
  policy: policies.find((each) => each.name === name),
}));

/** Adds the policies that stats show. Responses have the order of the verb's fields. */
function withPolicies(values: Partial<QueueStats>, rules: QueueRules): QueueStats {
  const all: Partial<Record<keyof QueueStats, unknown>> = {};
  for (const { name, policy } of statsFields) {
    const value =
      policy !== undefined && isShown(policy, rules) ? rules[policy.name] : values[name];
    if (value !== undefined) all[name] = value;
  }
  return all as QueueStats;
}

function valueBytes({ payload, result }: PeekedTask | QueueEvent): number {
  return (payload?.length ?? 0) + (result?.length ?? 0);
}

function countsOf(queue: QueueState | undefined): ResponseOf<"queue.count"> {
  return {
    waiting: queue?.count(waiting) ?? 0,
    delayed: queue?.count(delayed) ?? 0,
    leased: queue?.count(leased) ?? 0,
    dead: queue?.count(dead) ?? 0,
  };
}
