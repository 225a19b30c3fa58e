/**
 * A simple model of a partition's queues, built from lists. It shares only the request types and the
 * jitter with the real machine. All priorities are bigints. It begins at feature level 1, and may
 * be upgraded to the newest.
 */
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../src/base/assert.ts";
import { present } from "../../../src/base/present.ts";
import { jitterOf } from "../../../src/machines/jitter.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { QueueSettings, TaskState } from "../../../src/protocol/results/queue-results.ts";
import { type Lease, type RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { policyDefaults } from "../../../src/protocol/verbs/queue-policies.ts";
import {
  type DeliveryEnd,
  awaitsBegin,
  countEnd,
  leaseMsOf,
  mayPrefetch,
  noLosses,
  ownLimitOf,
  warningsOf,
} from "./queue-model-attempts.ts";
import {
  type Content,
  type ModelDeath,
  type ModelQueue,
  type ModelTask,
  changed,
  error,
  idempotencyKeyOf,
  isFree,
  limitsDeadLetters,
  short,
  takes,
  widens,
} from "./queue-model-content.ts";
import {
  dropReportedCopies,
  handleDueDeaths,
  maybeReport,
  nextDeathDue,
} from "./queue-model-deaths.ts";
import { freeId, hasRule, recordId, takenId } from "./queue-model-dedup.ts";
import {
  deliverable,
  forgetFinishedGroups,
  hasSpaceInGroup,
  maybePassTurn,
  successorOf,
} from "./queue-model-groups.ts";
import {
  applyRule,
  keepTimes,
  keeperOf,
  maybeExpire,
  removeKept,
  ruleOf,
} from "./queue-model-keeping.ts";
import type { AnyQueueRequest, Step } from "./queue-world.ts";

const sweepRows = 1_024;

export class QueueModel {
  number = 0;
  timestamp = 0;
  isUpgraded = false;
  content: Content = {
    queues: [],
    tasks: [],
    done: [],
    dedup: [],
    deaths: [],
    turns: [],
    recalls: [],
    lastQueue: 0,
  };

  apply(timestamp: number, steps: readonly Step[]): Outcome[] {
    this.timestamp = Math.max(this.timestamp, timestamp);
    this.content.recalls = [];
    return steps.map((step) => this.#step(step));
  }

  /** Returns waiting tasks in delivery order, and tasks in other states by number. */
  tasksOf(name: string, state: TaskState): ModelTask[] {
    const queue = this.#named(name);
    const tasks = this.content.tasks.filter(
      (task) => task.queue === queue?.number && task.state === state,
    );
    return tasks.sort((a, b) =>
      state === "waiting" ? this.#inOrder(queue, a, b) : a.number - b.number,
    );
  }

  nextOf(name: string): ModelTask | undefined {
    return deliverable(this.content, must(this.#named(name)), this.tasksOf(name, "waiting"))[0];
  }

  doneOf(name: string): ModelTask[] {
    return this.content.done.filter(({ queue }) => queue === this.#named(name)?.number);
  }

  lettersOf(name: string): ModelTask[] {
    const number = this.#named(name)?.number ?? 0;
    return this.content.tasks.filter(({ origin }) => origin?.queue === number);
  }

  deathsOf(name: string): ModelDeath[] {
    const number = this.#named(name)?.number;
    return this.content.deaths.filter(({ queue }) => queue === number);
  }

  /** The task that a number or a key names in this queue. */
  find({
    queue,
    task: number,
    key,
    state: only,
  }: RequestOf<"queue.cancel">): ModelTask | undefined {
    const all = (["waiting", "delayed", "leased", "dead"] as const)
      .filter((state) => state === (only ?? state))
      .flatMap((state) =>
        state === "dead" ? this.#deadOf(queue).toReversed() : this.tasksOf(queue, state),
      );
    if (only === "done") all.push(...this.doneOf(queue));
    const keeper = keeperOf(this.content, this.#named(queue)?.number, key);
    if (keeper && (only === undefined || all.includes(keeper))) return keeper;
    if (key === undefined) return all.find((task) => task.number === number);
    return all.find((task) => this.#hasKey(task, queue, key));
  }

  get nextDue(): number {
    const { tasks, dedup, done } = this.content;
    const rows = this.isUpgraded ? [...tasks, ...dedup, ...done] : tasks;
    if (rows.some((row) => this.#isGone(row))) return this.timestamp;
    const dues = tasks.flatMap((task) => [
      ...(task.due > 0 && task.waitsFor === undefined ? [task.due] : []),
      ...(task.expiresAtMs > 0 && isFree(task) ? [task.expiresAtMs] : []),
    ]);
    return Math.min(
      nextDeathDue(this.content, this.timestamp),
      ...dues,
      ...keepTimes(this.content).map(({ endMs }) => 1_000 * Math.ceil(endMs / 1_000)),
      ...dedup.map(({ end }) => end),
    );
  }

  #step(step: Step): Outcome {
    if (step.verb === "upgrade") {
      this.isUpgraded = true;
      return { kind: "done" };
    }
    this.number++;
    if (step.verb === "group") return this.#group(step.requests);
    if (step.verb === "due") {
      this.#due();
      return { kind: "done" };
    }
    if (step.verb === "disconnected")
      return this.#release(
        ({ owner }) =>
          owner !== undefined &&
          owner.node === step.owner.node &&
          owner.incarnation === step.owner.incarnation &&
          owner.connection === step.owner.connection,
      );
    if (step.verb === "restarted")
      return this.#release(
        ({ owner }) => owner?.node === step.node && owner.incarnation !== step.run,
      );
    return this.#request(step);
  }

  #group(requests: readonly AnyQueueRequest[]): Outcome {
    const before = structuredClone(this.content);
    const outcomes: Outcome[] = [];
    for (const [index, request] of requests.entries()) {
      this.number++;
      const outcome = this.#request(request);
      const lost = outcome.kind === "settled" && outcome.lost.length > 0;
      if (outcome.kind === "error" || lost) {
        this.content = before;
        const code = outcome.kind === "error" ? outcome.code : "LEASELOST";
        return { kind: "aborted", index, code, text: "" };
      }
      outcomes.push(outcome);
    }
    return { kind: "group", outcomes };
  }

  #request(asked: AnyQueueRequest): Outcome {
    switch (asked.verb) {
      case "queue.create":
        return this.#create(asked.request);
      case "queue.alter":
        return this.#alter(asked.request);
      case "queue.delete": {
        const queue = this.#named(asked.request.queue);
        this.#recall(asked.request.queue);
        this.content.queues = this.content.queues.filter((each) => each !== queue);
        return changed(queue !== undefined);
      }
      case "queue.pause":
      case "queue.resume":
        return this.#pause(asked.request.queue, asked.verb === "queue.pause");
      case "queue.push":
        return this.#push(asked.request);
      case "queue.pop":
        return this.#pop(asked);
      case "queue.ack":
      case "queue.nack":
      case "queue.extend":
      case "queue.check":
        return this.#settle(asked);
      case "queue.ackmany":
        return this.#settle({ verb: "queue.ack", request: asked.request });
      case "queue.update":
        return this.#update(asked.request);
      case "queue.purge":
        return this.#purge(asked.request);
      case "queue.revive":
        return this.#revive(asked.request);
      case "queue.retry":
        return this.#retry(asked.request.queue);
      case "queue.cancel":
        return this.#cancel(asked.request);
      case "queue.move":
        return this.#move(asked.request);
      case "queue.ondead":
        return this.#alter({ ...asked.request, onDead: true });
      case "queue.report":
        return this.#report(asked.request);
      case "queue.peek":
      case "queue.deaths":
      case "queue.count":
      case "queue.stats":
      case "queue.list":
      case "queue.task":
      case "queue.events":
      case "queue.pushmany":
      case "queue.pushbatch":
      case "queue.progress":
      case "queue.reclaim":
        throw new Error(`${asked.verb} is not in this model`);
      default:
        return asked satisfies never;
    }
  }

  #create(request: RequestOf<"queue.create">): Outcome {
    const { queue: name, ifAbsent, ...settings } = request;
    if (limitsDeadLetters(settings)) return error("BADVALUE");
    const known = this.#named(name);
    if (known === undefined) {
      this.#make(name, { implementation: "fifo", ...settings });
      return changed(true);
    }
    const old = known.settings;
    const same =
      (settings.implementation ?? "fifo") === old.implementation &&
      (settings.order ?? "lowest") === (old.order ?? "lowest") &&
      String(settings.priorityMin) === String(old.priorityMin) &&
      String(settings.priorityMax) === String(old.priorityMax);
    const fits = this.isUpgraded ? widens(old, { implementation: "fifo", ...settings }) : same;
    return ifAbsent === true && fits ? changed(false) : error("QUEUEEXISTS");
  }

  #alter({ queue: name, ...policies }: RequestOf<"queue.alter">): Outcome {
    const queue = this.#orDefault(name);
    if (queue === undefined) return error("NOQUEUE");
    const old: QueueSettings = { ...policyDefaults, order: "lowest", ...queue.settings };
    const { priorityMin: _, priorityMax: __, ...unbounded } = old;
    const settings = { ...(policies.implementation === undefined ? old : unbounded), ...policies };
    if (!widens(settings, old)) return error("BADPRIORITYRANGE");
    if (limitsDeadLetters(settings)) return error("BADVALUE");
    queue.settings = settings;
    return changed(!this.isUpgraded || !isDeepStrictEqual(settings, old));
  }

  #pause(name: string, paused: boolean): Outcome {
    if (!paused && name === "default" && this.#named(name) === undefined) return changed(false);
    const queue = this.#orDefault(name);
    if (queue === undefined) return error("NOQUEUE");
    const was = queue.paused;
    queue.paused = paused;
    if (paused && !was) this.#recall(name);
    return changed(was !== paused);
  }

  /** Q64: notifies each holder of the queue's tasks once, or the holder of one task. */
  #recall(queue: string, one?: ModelTask): void {
    const tasks = one === undefined ? this.tasksOf(queue, "leased") : [one];
    const notice = { type: "recalled", queue, ...(one && { tasks: [one.number] }) } as const;
    for (const owner of new Map(
      tasks.map((task) => [JSON.stringify(task.owner), task.owner]),
    ).values())
      if (owner !== undefined) this.content.recalls.push({ owner, notice });
  }

  #push(request: RequestOf<"queue.push">): Outcome {
    if (this.isUpgraded && (request.expiryMs ?? Infinity) <= (request.delayMs ?? 0))
      return error("BADVALUE");
    const queue = this.#orDefault(request.queue);
    if (queue === undefined) return error("NOQUEUE");
    const { settings } = queue;
    // The end of another task may use up operation numbers.
    const { number } = this;
    const push = { queue, request, nowMs: this.timestamp };
    const known = takenId(this.content, push);
    if (known !== undefined && !hasRule(push))
      return { kind: "pushed", task: known.task, duplicate: true };
    const { queued, running } = this.#holders(queue.number, request.key);
    const keeper = this.#keeper(queue.number, request.key);
    const holder = queued ?? running ?? keeper;
    if (holder !== undefined && request.ifExists !== "replace")
      return { kind: "pushed", task: holder.number, duplicate: true };
    const replaced = this.tasksOf(request.queue, "delayed").find(
      (task) => request.dedupReplace && task.number === known?.task,
    );
    if (known !== undefined && replaced === undefined) {
      if (request.dedupExtend && !request.dedupReplace)
        recordId(this.content, push, known.task, known);
      return { kind: "pushed", task: known.task, duplicate: true };
    }
    if (request.payload.length > (settings.maxPayloadBytes ?? 1_048_576))
      return error("PAYLOADTOOLARGE");
    const priority = BigInt(request.priority ?? 0);
    if (!takes(settings, priority)) return error("PRIORITYOUTOFRANGE");
    if ((queued ?? replaced) === undefined && this.#isFull(queue)) return error("QUEUEFULL");
    recordId(this.content, push, number, known);
    if (request.ifExists === "replace") this.#replaceDead(request.queue, request.key);
    if (keeper !== undefined) removeKept(this.content, keeper.number);
    if (running !== undefined) this.#recall(request.queue, running);
    const delayMs = request.delayMs ?? 0;
    this.content.tasks.push({
      number,
      queue: queue.number,
      priority,
      pushedAtMs: this.timestamp,
      isSalted: this.isUpgraded,
      expiresAtMs: request.expiryMs === undefined ? 0 : this.timestamp + request.expiryMs,
      payload: Buffer.from(request.payload).toString("latin1"),
      key: request.key,
      group: request.group,
      waitsFor: running?.number,
      state: delayMs > 0 || running !== undefined ? "delayed" : "waiting",
      name: request.name,
      maxDeliveries: request.maxDeliveries,
      keepDone: ruleOf(request.keepDone, request.keepDoneForMs, request.keepDoneCount),
      keepDead: ruleOf(request.keepDead, request.keepDeadForMs, request.keepDeadCount),
      deliveries: 0,
      ...noLosses,
      due: delayMs > 0 ? this.timestamp + delayMs : 0,
      lease: 0,
      owner: undefined,
    });
    // Only now, so that a replacement keeps its group's turn.
    for (const old of new Set([queued, replaced])) if (old !== undefined) this.#drop(old);
    return { kind: "pushed", task: number, duplicate: false };
  }

  #pop({ request, owner, worker }: Extract<AnyQueueRequest, { verb: "queue.pop" }>): Outcome {
    const queue = this.#orDefault(request.queue);
    if (queue === undefined) return error("NOQUEUE");
    if (queue.paused) return { kind: "tasks", tasks: [] };
    const askedMs = request.leaseMs ?? queue.settings.leaseMs ?? 30_000;
    const { startable = Infinity, cautiousBytes, isolates = false } = worker ?? {};
    const taken: ModelTask[] = [];
    const lease = this.number;
    while (taken.length < (request.count ?? 1)) {
      const task = this.nextOf(request.queue);
      if (task === undefined) break;
      const bytes = [...taken, task].reduce((sum, { payload }) => sum + payload.length, 0);
      const mayWait =
        bytes <= (cautiousBytes ?? Infinity) &&
        mayPrefetch(task, queue.settings, cautiousBytes !== undefined);
      if (task.expiresAtMs > 0 && task.expiresAtMs <= this.timestamp) this.#drop(task);
      else if (taken.length < startable || mayWait) {
        taken.push(task);
        task.state = "leased";
        if (maybePassTurn(this.content, task, this.number + 1)) this.number++;
      } else break;
    }
    const held = owner !== undefined && owner.connection !== 0;
    const tasks = taken.map((task) => {
      const warnings = warningsOf(task, queue.settings);
      const leaseMs = leaseMsOf(task, askedMs);
      const due = this.timestamp + leaseMs;
      Object.assign(task, { due, lease, wasPurged: false, lapsed: undefined });
      const isIsolated = isolates && warnings.alone === true;
      const awaits = !isIsolated && worker?.confirms === true && awaitsBegin(task, queue.settings);
      task.isProvisional = isIsolated || awaits;
      if (isIsolated && task.losses === 1) delete warnings.alone;
      task.outlastsOwner = worker?.outlastsOwner === true;
      task.deliveries++;
      task.owner = held ? owner : undefined;
      return {
        task: task.number,
        lease: task.lease,
        priority: short(task.priority),
        deliveries: task.deliveries,
        pushedAtMs: task.pushedAtMs,
        leaseEndsAtMs: due,
        payload: Buffer.from(task.payload, "latin1"),
        leaseMs,
        ...present({
          group: task.group,
          key: task.key,
          name: task.name,
          metadata: task.metadata,
          maxDeliveries: ownLimitOf(task),
        }),
        ...(this.isUpgraded && task.expiresAtMs > 0 && { expiresAtMs: task.expiresAtMs }),
        ...(this.isUpgraded && warnings),
        ...(task.isProvisional && { provisional: true }),
        ...(awaits && { awaitsBegin: true }),
        uid: idempotencyKeyOf(task, request.queue),
      };
    });
    return { kind: "tasks", tasks };
  }

  #settle(
    asked: Extract<
      AnyQueueRequest,
      { verb: "queue.ack" | "queue.nack" | "queue.extend" | "queue.check" }
    >,
  ): Outcome {
    const name = asked.request.queue;
    const queue = this.#named(name);
    if (queue === undefined && name !== "default") return error("NOQUEUE");
    const leaseMs = asked.verb === "queue.extend" ? asked.request.leaseMs : undefined;
    const askedMs = leaseMs ?? queue?.settings.leaseMs ?? 30_000;
    const end = this.timestamp + askedMs;
    const lost: number[] = [];
    const ends: number[] = [];
    const { leases } = asked.request;
    for (const lease of leases) {
      const task = this.#held(queue, lease, ["queue.ack", "queue.nack"].includes(asked.verb));
      if (task === undefined) lost.push(lease.task);
      else if (asked.verb === "queue.ack") this.#ack(task);
      else if (asked.verb === "queue.nack") this.#nack(task, asked.request);
      else if (asked.verb === "queue.extend") {
        task.due = leaseMs === undefined ? this.timestamp + leaseMsOf(task, askedMs) : end;
        ends.push(task.due);
        if (asked.request.begin === true) task.isProvisional = false;
      }
    }
    if (leases.length === 1 && lost.length === 1) return error("LEASELOST");
    const firstEnd = ends.length === 0 ? end : Math.min(...ends);
    const leaseEndsAtMs = asked.verb === "queue.extend" && queue !== undefined ? firstEnd : 0;
    return { kind: "settled", settled: leases.length - lost.length, lost, leaseEndsAtMs };
  }

  #update({ queue: name, payload, metadata, ...lease }: RequestOf<"queue.update">): Outcome {
    const queue = this.#named(name);
    if (queue === undefined) return error("NOQUEUE");
    const task = this.#held(queue, lease, false);
    if (task === undefined) return error("LEASELOST");
    if ((payload?.length ?? 0) > (queue.settings.maxPayloadBytes ?? Infinity))
      return error("PAYLOADTOOLARGE");
    for (const view of [task, task.origin ?? {}])
      Object.assign(
        view,
        present({ payload: payload && Buffer.from(payload).toString(), metadata }),
      );
    return changed(true);
  }

  /** Q106: resumes a lapsed delivery. */
  #held(queue: ModelQueue | undefined, named: Lease, endsDelivery: boolean): ModelTask | undefined {
    const task = this.content.tasks.find(({ number }) => number === named.task);
    if (queue === undefined || task?.queue !== queue.number) return undefined;
    if (task.state === "leased") return task.lease === named.lease ? task : undefined;
    if (task.state !== "waiting" || task.lapsed?.lease !== named.lease) return undefined;
    if (!endsDelivery && !hasSpaceInGroup(this.content, queue, task)) return undefined;
    const due = this.timestamp + leaseMsOf(task, queue.settings.leaseMs ?? 30_000);
    const resumed = { state: "leased", due, lapsed: undefined, isProvisional: false };
    return Object.assign(task, task.lapsed, resumed, { turn: undefined });
  }

  #ack(task: ModelTask): void {
    this.#drop(task);
    applyRule(this.content, task, this.timestamp);
  }

  #nack(task: ModelTask, { delayMs, uncounted, unstarted, dead }: RequestOf<"queue.nack">): void {
    if (unstarted && task.wasPurged) this.#drop(task, "removed");
    else if (unstarted || uncounted) this.#giveBack(task, "uncounted", delayMs);
    else this.#giveBack(task, dead ? "fatal" : "failed", delayMs ?? this.#backoffMs(task));
  }

  #backoffMs({ number, deliveries }: ModelTask): number {
    if (!this.isUpgraded) return 0;
    const moment = { number: this.number, timestamp: this.timestamp, position: 0, seed: 0 };
    const fullMs = Math.min(1_000 * 2 ** (deliveries - 1), 300_000);
    return Math.round(fullMs * (0.5 + jitterOf(moment, number) / 2));
  }

  #lose(task: ModelTask, isExpiry: boolean): void {
    const { queue, lease, deliveries, losses, lossesInRow } = task;
    const owner = isExpiry ? task.owner : undefined;
    const excused = task.losses === 1 ? "forgiven" : "uncounted";
    const counted = this.isUpgraded ? "lost" : "failed";
    const end = task.isProvisional ? excused : counted;
    this.#giveBack(task, end, 0, task.wasPurged);
    const isBack = task.state === "waiting" && task.queue === queue;
    if (!this.isUpgraded || !isBack || end === "uncounted") return;
    task.lapsed = { lease, deliveries, owner, losses, lossesInRow };
    if (isExpiry) task.expiries++;
  }

  #giveBack(task: ModelTask, end: DeliveryEnd, delayMs = 0, isPurged = false): void {
    const queue = this.content.queues.find(({ number }) => number === task.queue);
    const lastLease = queue?.settings.onDead === true ? task.lease : 0;
    Object.assign(task, { due: 0, lease: 0, owner: undefined });
    if (queue === undefined) {
      this.#drop(task);
      return;
    }
    const dies = countEnd(task, queue.settings, end);
    // Below level 4, a lowered limit also kills a task that returns uncounted.
    if (dies || (!this.isUpgraded && countEnd(task, queue.settings, "failed"))) {
      const key = task.origin === undefined && this.isUpgraded ? task.key : undefined;
      this.#kill(task, queue.settings, lastLease);
      if (this.#holders(queue.number, key).queued) this.#replaceDead(queue.name, key);
    } else if (isPurged) this.#drop(task, "removed");
    else if (task.expiresAtMs > 0 && task.expiresAtMs <= this.timestamp) this.#drop(task);
    else if (task.origin === undefined && this.#holders(task.queue, task.key).queued)
      this.#drop(task);
    else if (delayMs > 0) Object.assign(task, { state: "delayed", due: this.timestamp + delayMs });
    else task.state = "waiting";
  }

  #replaceDead(name: string, key: string | undefined): void {
    for (const task of this.isUpgraded ? this.#deadOf(name) : []) {
      if (!this.#hasKey(task, name, key)) continue;
      if (task.state === "dead" && !this.#isGone(task)) removeKept(this.content, task.number);
      else this.#drop(task);
    }
  }

  #kill(task: ModelTask, { deadLetter, onDead }: QueueSettings, lastLease: number): void {
    this.#unblock(task);
    freeId(this.content, task.number, "ended");
    Object.assign(task, { state: "dead", expiresAtMs: 0, ...noLosses });
    const { queue, number, payload, deliveries } = task;
    const isCopy = typeof deadLetter === "string";
    if (isCopy) this.#bury(task, deadLetter);
    forgetFinishedGroups(this.content);
    if (isCopy && onDead !== true) return;
    // A copy uses up an operation number.
    if (isCopy) this.number++;
    const atMs = this.isUpgraded ? this.timestamp : undefined;
    const hook = { lastLease, starts: 0, failures: 0, isReported: false };
    this.content.deaths.push({ queue, task: number, payload, deliveries, isCopy, atMs, ...hook });
    applyRule(this.content, task, this.timestamp);
  }

  #report({ queue: name, step, leases }: RequestOf<"queue.report">): Outcome {
    const queue = this.#orDefault(name);
    if (queue === undefined) return error("NOQUEUE");
    const terms = { step, nowMs: this.timestamp, leaseMs: queue.settings.leaseMs ?? 30_000 };
    const lost = leases.flatMap(({ task, lease }) => {
      const death = this.deathsOf(name).find((each) => each.task === task);
      return death !== undefined && maybeReport(death, { ...terms, lease }) ? [] : task;
    });
    dropReportedCopies(this.content);
    return { kind: "settled", settled: leases.length - lost.length, lost, leaseEndsAtMs: 0 };
  }

  /** The task is no longer dead where it is, nor in the queue `also`. */
  #withdrawHooks({ number, queue: own }: ModelTask, also = own): void {
    this.content.deaths = this.content.deaths.filter(
      ({ task, queue }) => task !== number || (queue !== own && queue !== also),
    );
  }

  #bury(task: ModelTask, name: string): void {
    const grave = this.#named(name) ?? this.#make(name, { implementation: "priority" });
    task.origin = { ...task, origin: undefined };
    task.state = "waiting";
    task.deliveries = 0;
    task.queue = grave.number;
    if (takes(grave.settings, task.priority)) return;
    const min = BigInt(grave.settings.priorityMin ?? 0);
    const max = BigInt(grave.settings.priorityMax ?? 0);
    task.priority = min > 0n ? min : max < 0n ? max : 0n;
  }

  #purge({ queue: name, state, keepDelayed }: RequestOf<"queue.purge">): Outcome {
    if (this.#named(name) === undefined)
      return name === "default" ? { kind: "count", count: 0 } : error("NOQUEUE");
    if (state === "done") return { kind: "count", count: this.#dropDone(this.doneOf(name)) };
    const withdrawn = this.deathsOf(name).filter((death) => state === "dead" && death.wasRemoved);
    this.content.deaths = this.content.deaths.filter((death) => !withdrawn.includes(death));
    const waiting = this.tasksOf(name, "waiting");
    // Groups have no order of delivery in advance, so a purge takes their tasks by number.
    if (waiting.some(({ group }) => group !== undefined))
      waiting.sort((a, b) => a.number - b.number);
    const all =
      state === "dead"
        ? this.tasksOf(name, "dead")
        : [...waiting, ...(keepDelayed ? [] : this.tasksOf(name, "delayed"))];
    const gone = all.slice(0, sweepRows);
    for (const task of gone) this.#drop(task, "removed");
    if (state !== "dead" && this.isUpgraded) {
      for (const task of this.tasksOf(name, "leased")) task.wasPurged = true;
      this.#recall(name);
    }
    return { kind: "count", count: gone.length };
  }

  #retry(name: string): Outcome {
    if (this.#named(name) === undefined)
      return name === "default" ? { kind: "count", count: 0 } : error("NOQUEUE");
    const retrying = this.tasksOf(name, "delayed").filter(({ deliveries }) => deliveries > 0);
    for (const task of retrying) Object.assign(task, { state: "waiting", due: 0 });
    return { kind: "count", count: retrying.length };
  }

  #revive({ queue: name, task: one, key, keepDeliveries }: RequestOf<"queue.revive">): Outcome {
    if (this.#named(name) === undefined)
      return name === "default" ? { kind: "count", count: 0 } : error("NOQUEUE");
    const { number: queue } = must(this.#named(name));
    const newest = (of: string | undefined) =>
      of === undefined ? undefined : this.find({ queue: name, key: of, state: "dead" });
    const named = key === undefined ? one : (newest(key)?.number ?? 0);
    const dead = this.#deadOf(name).filter(
      ({ number, state }) => state !== "leased" && number === (named ?? number),
    );
    let count = 0;
    for (const task of dead.slice(0, sweepRows)) {
      if (named === undefined && (newest(task.key)?.number ?? 0) > task.number) continue;
      if (this.#hasKey(task, name, task.key) && this.#isTaken(queue, task)) {
        if (named === undefined) continue;
        return error("EXISTS");
      }
      this.#withdrawHooks(task, queue);
      if (task.queue !== queue) Object.assign(task, task.origin);
      task.state = "waiting";
      if (!keepDeliveries) task.deliveries = 0;
      count++;
    }
    return { kind: "count", count };
  }

  #cancel(request: RequestOf<"queue.cancel">): Outcome {
    const queue = this.#orDefault(request.queue);
    if (queue === undefined) return error("NOQUEUE");
    const task = this.find(request);
    const replaced = this.content.tasks.find(({ number }) => number === task?.waitsFor);
    if (replaced !== undefined && request.key !== undefined && request.state === undefined)
      this.#drop(replaced, "removed");
    if (task === undefined) return changed(false);
    if (!this.content.tasks.includes(task))
      return changed(request.state === "done" && this.#dropDone([task]) > 0);
    this.#withdrawHooks(task, queue.number);
    this.#drop(task, "removed");
    return changed(true);
  }

  /** Requires a priority and a delay. */
  #move(request: RequestOf<"queue.move">): Outcome {
    const to = this.#orDefault(request.queue) && this.#named(request.to ?? request.queue);
    if (to === undefined) return error("NOQUEUE");
    const task = this.find(request);
    if (task === undefined || !this.content.tasks.includes(task)) return error("NOTASK");
    if (task.state === "leased") return error("TASKLEASED");
    const stays = task.queue === to.number;
    const priority = BigInt(must(request.priority));
    if (!stays && task.payload.length > (to.settings.maxPayloadBytes ?? Infinity))
      return error("PAYLOADTOOLARGE");
    if (!takes(to.settings, priority)) return error("PRIORITYOUTOFRANGE");
    if (!stays && this.#isFull(to)) return error("QUEUEFULL");
    const due = request.delayMs === 0 ? 0 : this.timestamp + must(request.delayMs);
    if (this.isUpgraded && due >= (task.expiresAtMs || Infinity)) return error("BADVALUE");
    const takesKey = !stays || (task.state === "dead" && task.origin === undefined);
    if (takesKey && this.#isTaken(to.number, task)) return error("EXISTS");
    this.#withdrawHooks(task, to.number);
    if (!stays) freeId(this.content, task.number, "ended");
    if (!stays || task.state === "dead") task.deliveries = 0;
    if (!stays)
      Object.assign(task, { queue: to.number, origin: undefined, waitsFor: undefined }, noLosses);
    forgetFinishedGroups(this.content);
    task.priority = priority;
    task.turn = undefined;
    task.due = due;
    task.state = task.due > 0 || task.waitsFor !== undefined ? "delayed" : "waiting";
    return changed(true);
  }

  #release(of: (task: ModelTask) => boolean): Outcome {
    const held = this.content.tasks.filter((task) => task.state === "leased" && of(task));
    held.sort((a, b) => a.number - b.number);
    for (const task of held.slice(0, sweepRows)) {
      if (task.outlastsOwner) task.owner = undefined;
      else this.#lose(task, false);
    }
    return { kind: "count", count: Math.min(held.length, sweepRows) };
  }

  #due(): void {
    const now = this.timestamp;
    handleDueDeaths(this.content, now);
    const inState = (state: TaskState): ModelTask[] =>
      this.content.tasks
        .filter((task) => task.state === state && task.due <= now && task.waitsFor === undefined)
        .sort((a, b) => a.due - b.due || a.number - b.number);
    for (const task of inState("leased")) this.#lose(task, true);
    for (const task of inState("delayed")) Object.assign(task, { state: "waiting", due: 0 });
    const expired = this.content.tasks.filter(
      (each) => isFree(each) && each.expiresAtMs > 0 && each.expiresAtMs <= now,
    );
    for (const task of expired.sort((a, b) => a.expiresAtMs - b.expiresAtMs)) this.#drop(task);
    this.content.done = this.content.done.filter((task) => !this.#isGone(task));
    for (const task of this.content.tasks.filter((each) => this.#isGone(each))) this.#drop(task);
    for (const { number } of keepTimes(this.content)) maybeExpire(this.content, number, now);
    this.content.dedup = this.content.dedup.filter(
      (id) => id.end > now && !(this.isUpgraded && this.#isGone(id)),
    );
  }

  #isGone({ queue }: { readonly queue: number }): boolean {
    return !this.content.queues.some(({ number }) => number === queue);
  }

  #isFull({ number, settings }: ModelQueue): boolean {
    const { length } = this.content.tasks.filter(
      (task) => task.queue === number && task.state !== "dead",
    );
    return length >= (settings.maxSize ?? Infinity);
  }

  /** The task that keeps a key, after removing one whose time has passed. */
  #keeper(queue: number, key: string | undefined): ModelTask | undefined {
    const keeper = keeperOf(this.content, queue, key);
    return keeper && maybeExpire(this.content, keeper.number, this.timestamp) ? undefined : keeper;
  }

  /** The pending tasks of a key, after dropping an expired one. */
  #holders(queue: number, key: string | undefined) {
    const own = this.content.tasks.filter(
      (task) =>
        key !== undefined && task.key === key && task.queue === queue && task.origin === undefined,
    );
    const queued = own.find(isFree);
    const hasExpired =
      queued !== undefined && queued.expiresAtMs > 0 && queued.expiresAtMs <= this.timestamp;
    if (hasExpired) this.#drop(queued);
    return {
      queued: hasExpired ? undefined : queued,
      running: own.find(({ state }) => state === "leased"),
    };
  }

  #isTaken(queue: number, { key, number }: ModelTask): boolean {
    const isOwn = keeperOf(this.content, queue, key)?.number === number;
    if (!isOwn && this.#keeper(queue, key) !== undefined) return true;
    const { queued, running } = this.#holders(queue, key);
    return (queued ?? running) !== undefined;
  }

  /** The key of a dead letter belongs to the queue in which it died. */
  #hasKey(task: ModelTask, name: string, key: string | undefined): boolean {
    return (
      key !== undefined &&
      task.key === key &&
      (task.origin ?? task).queue === this.#named(name)?.number
    );
  }

  #deadOf(name: string): ModelTask[] {
    return [...this.tasksOf(name, "dead"), ...this.lettersOf(name)].sort(
      (a, b) => a.number - b.number,
    );
  }

  /** Advances the key and the serial group of a task that ends. */
  #unblock(task: ModelTask): void {
    const next = this.content.tasks.find(({ waitsFor }) => waitsFor === task.number);
    if (next !== undefined) {
      next.waitsFor = undefined;
      if (next.due <= this.timestamp) Object.assign(next, { state: "waiting", due: 0 });
    }
    const successor = successorOf(this.content, task);
    if (successor !== undefined) successor.turn = ++this.number;
  }

  #drop(task: ModelTask, cause: "ended" | "removed" = "ended"): void {
    if (!this.#isGone(task)) freeId(this.content, task.number, cause);
    this.#unblock(task);
    this.#withdrawHooks(task);
    this.content.tasks = this.content.tasks.filter((each) => each !== task);
    forgetFinishedGroups(this.content);
  }

  #dropDone(tasks: readonly ModelTask[]): number {
    for (const { number } of tasks) {
      freeId(this.content, number, "removed");
      removeKept(this.content, number);
    }
    return tasks.length;
  }

  #make(name: string, settings: QueueSettings): ModelQueue {
    const number = ++this.content.lastQueue;
    const createdAtMs = this.timestamp;
    this.content.queues.push({ name, number, createdAtMs, settings, paused: false });
    return must(this.#named(name));
  }

  #orDefault(name: string): ModelQueue | undefined {
    const known = this.#named(name);
    if (known !== undefined || name !== "default") return known;
    return this.#make(name, { implementation: "priority" });
  }

  #named(name: string): ModelQueue | undefined {
    return this.content.queues.find((queue) => queue.name === name);
  }

  #inOrder(queue: ModelQueue | undefined, a: ModelTask, b: ModelTask): number {
    if (a.priority === b.priority) return a.number - b.number;
    return a.priority < b.priority === (queue?.settings.order === "highest") ? 1 : -1;
  }
}
