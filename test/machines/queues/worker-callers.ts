/**
 * Adds the requests of feature level 4 to those of {@link Callers}. They aim at the model's current
 * tasks, because a third loss or a hook's tenth start would hardly ever happen by chance.
 */
import { reportSteps } from "../../../src/protocol/verbs/queue-fields.ts";
import type { Draws } from "../../state/draws.ts";
import { type Callers, keys } from "./queue-callers.ts";
import type { QueueModel } from "./queue-model.ts";
import { dayMs, hookLease, mayStartHook } from "./queue-model-deaths.ts";
import { type AnyQueueRequest, type Step, ask } from "./queue-world.ts";

type HookStep = (typeof reportSteps)[number];

const deadLetter = "{jobs}.dead";
const fair = "tenants";
const owner = { node: 1, incarnation: 1, connection: 1 };

export class WorkerCallers {
  readonly #others: Callers;
  readonly #model: QueueModel;
  readonly #draws: Draws;
  /** What follows the start of a hook. In some histories, all hooks fail or hang. */
  readonly #hookSteps: readonly HookStep[];
  /** Whether this history has dedup rules, and changes that depend on a state. */
  readonly #selects: boolean;
  /** Whether its tasks have keep rules. */
  readonly #keeps: boolean;
  /** Whether it has a queue with `groupConcurrency`. */
  readonly #isFair: boolean;
  #pushed = 0;

  constructor(others: Callers, model: QueueModel, isFair: boolean) {
    this.#isFair = isFair;
    this.#others = others;
    this.#model = model;
    this.#draws = others.draws;
    this.#selects = others.draws.seed % 2 === 0;
    this.#keeps = others.draws.seed % 4 >= 2;
    this.#hookSteps = others.draws.pick<readonly HookStep[]>([
      reportSteps,
      reportSteps,
      ["done"],
      ["failed"],
      ["start"],
    ]);
  }

  /** Makes the busiest queue accept all tasks, and draws its policies. */
  settings(): Step[] {
    const queue = "jobs";
    const letters = { deadLetter: this.#draws.oneIn(3) ? deadLetter : null };
    return [
      ask("queue.alter", {
        queue,
        implementation: "priority",
        maxSize: null,
        maxPayloadBytes: null,
        ...letters,
      }),
      ...Array.from({ length: 6 }, () => this.#alter(queue)),
      ...(this.#isFair ? [this.#createFair()] : []),
    ];
  }

  next(): Step {
    const draws = this.#draws;
    if (draws.oneIn(4)) return this.#others.next();
    if (draws.oneIn(8)) return { verb: "due" };
    if (draws.oneIn(12)) return { verb: "disconnected", owner };
    if (!draws.oneIn(6)) return this.#request();
    const requests = Array.from({ length: 1 + draws.below(4) }, () => this.#request());
    if (draws.oneIn(2)) requests.push(ask("queue.pause", { queue: "missing" }));
    return { verb: "group", requests };
  }

  #request(): AnyQueueRequest {
    const draws = this.#draws;
    if (this.#isFair && !draws.oneIn(5)) return this.#fairRequest();
    const queue = draws.oneIn(5) ? draws.pick([deadLetter, "mail"]) : "jobs";
    if (draws.oneIn(20)) return this.#alter(queue);
    if (draws.oneIn(12)) return this.#admin(queue);
    if (this.#selects && draws.oneIn(2))
      return draws.oneIn(3) ? this.#selection(queue) : this.#dedupPush(queue);
    if (this.#keeps && draws.oneIn(3)) return this.#keeping(queue);
    const aimed = draws.oneIn(2) ? this.#settle(queue) : this.#report(queue);
    if (aimed !== undefined && !draws.oneIn(3)) return aimed;
    return draws.oneIn(2) ? this.#pop(queue) : this.#push(queue);
  }

  #createFair(): AnyQueueRequest {
    const draws = this.#draws;
    return ask("queue.create", {
      queue: fair,
      implementation: draws.pick(["fifo", "priority", "priority"] as const),
      groupConcurrency: 1 + draws.below(3),
      maxDeliveries: 3,
      deadLetter: draws.oneIn(3) ? `{${fair}}.dead` : null,
    });
  }

  #fairRequest(): AnyQueueRequest {
    const draws = this.#draws;
    const queue = fair;
    const own = (["waiting", "delayed", "leased", "dead"] as const).flatMap((state) =>
      this.#model.tasksOf(queue, state),
    );
    const task = own.length === 0 ? 1 : draws.pick(own).number;
    const priority = draws.oneIn(3) ? draws.below(3) - 1 : 0;
    if (draws.oneIn(200)) return ask("queue.delete", { queue });
    if (!this.#model.content.queues.some(({ name }) => name === queue)) return this.#createFair();
    if (draws.oneIn(8))
      return draws.pick([
        ask("queue.alter", { queue, groupConcurrency: 1 + draws.below(3) }),
        ask("queue.alter", { queue, groupConcurrency: draws.oneIn(4) ? 2 : null }),
        ask("queue.alter", { queue, implementation: "priority", order: "highest" }),
        ask("queue.cancel", { queue, task }),
        ask("queue.move", { queue, task, priority, delayMs: draws.pick([0, 500]) }),
        ask(draws.oneIn(4) ? "queue.purge" : "queue.revive", { queue }),
        ask("queue.retry", { queue }),
      ]);
    const leased = this.#leasesIn(queue);
    if (leased.length > 0 && draws.oneIn(3)) {
      const { number, lease } = draws.pick(leased);
      const request = { queue, leases: [{ task: number, lease }] };
      const delayMs = draws.pick([0, 500]);
      if (draws.oneIn(5))
        return ask("queue.update", { queue, task: number, lease, payload: Buffer.from("u") });
      return draws.oneIn(2)
        ? ask("queue.ack", request)
        : ask("queue.nack", { ...request, delayMs });
    }
    if (draws.oneIn(2)) return this.#pop(queue);
    return ask("queue.push", {
      queue,
      payload: Buffer.from(`w${++this.#pushed}`),
      priority,
      ...(!draws.oneIn(8) && { group: draws.pick(["a", "a", "b", "é", `g${this.#pushed}`]) }),
      ...draws.pick([{}, {}, {}, {}, { delayMs: 500 }, { expiryMs: 30_000 }]),
      ...(draws.oneIn(6) && { key: draws.pick(keys), ifExists: "replace" }),
    });
  }

  #push(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    return ask("queue.push", {
      queue,
      payload: Buffer.from(`w${++this.#pushed}`),
      ...(draws.oneIn(4) && { name: "resize" }),
      ...(draws.oneIn(4) && { maxDeliveries: draws.pick([0, 1, 3]) }),
      ...this.#keepRules(),
    });
  }

  #dedupPush(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const timed = {
      dedupForMs: draws.pick([500, 60_000, 90 * dayMs]),
      dedupExtend: draws.oneIn(2),
    };
    return ask("queue.push", {
      queue,
      payload: Buffer.from(`w${++this.#pushed}`),
      dedup: draws.pick([...keys, `id${this.#pushed >> 3}`]),
      ...(draws.oneIn(2) ? timed : { dedupUntilEnd: true }),
      dedupReplace: draws.oneIn(2),
      ...this.#keepRules(),
      ...draws.pick([{}, { delayMs: 500 }, { delayMs: 60_000 }, { expiryMs: 400 }]),
      ...(draws.oneIn(4) && {
        key: draws.pick(keys),
        ifExists: draws.oneIn(2) ? "keep" : "replace",
      }),
    });
  }

  #keepRules() {
    if (!this.#keeps) return {};
    const draws = this.#draws;
    const ruleOf = (name: string): object => {
      const age = { [`${name}ForMs`]: draws.pick([0, 1_000, 60_000]) };
      const count = { [`${name}Count`]: draws.below(4) };
      return draws.pick([
        {},
        { [name]: false },
        { [name]: true },
        age,
        count,
        { ...age, ...count },
      ]);
    };
    const keyed = { key: draws.pick(keys), ifExists: draws.pick(["keep", "replace"] as const) };
    return { ...ruleOf("keepDone"), ...ruleOf("keepDead"), ...(draws.oneIn(2) && keyed) };
  }

  /** Ends a task, or removes ended ones. */
  #keeping(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const [leased] = this.#model.tasksOf(queue, "leased");
    if (leased !== undefined)
      return ask("queue.ack", { queue, leases: [{ task: leased.number, lease: leased.lease }] });
    if (!draws.oneIn(4)) return draws.oneIn(2) ? this.#pop(queue) : this.#push(queue);
    const state = draws.pick(["done", "dead"] as const);
    const task = draws.pick([1, ...this.#model.content.done.map(({ number }) => number)]);
    return draws.pick([
      ask("queue.cancel", { queue, state, task }),
      ask("queue.cancel", { queue, state, key: draws.pick(keys) }),
      ask("queue.revive", { queue }),
      ask("queue.purge", { queue, state }),
    ]);
  }

  #selection(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const task = draws.pick([1, ...this.#model.content.tasks.map(({ number }) => number)]);
    const named = draws.oneIn(3) ? { queue, key: draws.pick(keys) } : { queue, task };
    const state = draws.pick(["waiting", "delayed", "dead"] as const);
    const to = queue === "jobs" ? draws.pick([queue, deadLetter]) : queue;
    return draws.pick([
      ask("queue.cancel", { ...named, state: draws.oneIn(4) ? "leased" : state }),
      ask("queue.move", { ...named, state, to, priority: 0, delayMs: draws.pick([0, 500]) }),
      ask("queue.revive", { ...(draws.oneIn(2) ? named : { queue }), keepDeliveries: true }),
      ask("queue.purge", { queue, keepDelayed: true }),
    ]);
  }

  #pop(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const worker = {
      startable: draws.below(3),
      cautiousBytes: draws.oneIn(4) ? undefined : draws.pick([7, 1_000]),
      isolates: draws.oneIn(2),
      confirms: draws.oneIn(2),
      outlastsOwner: draws.oneIn(4),
    };
    return { verb: "queue.pop", request: { queue, count: 1 + draws.below(4) }, owner, worker };
  }

  /** The current leases, and those that a late request may resume. */
  #leasesIn(queue: string): { number: number; lease: number }[] {
    const lapsed = [
      ...this.#model.tasksOf(queue, "waiting"),
      ...this.#model.tasksOf(queue, "delayed"),
    ].flatMap(({ number, lapsed: late }) =>
      late === undefined ? [] : { number, lease: late.lease },
    );
    return [...this.#model.tasksOf(queue, "leased"), ...lapsed];
  }

  #settle(queue: string): AnyQueueRequest | undefined {
    const leased = this.#leasesIn(queue);
    if (leased.length === 0) return undefined;
    const { number: task, lease } = this.#draws.pick(leased);
    const request = { queue, leases: [{ task, lease }] };
    return this.#draws.pick([
      ask("queue.nack", this.#draws.oneIn(3) ? request : { ...request, delayMs: 0 }),
      ask("queue.nack", { ...request, dead: true }),
      ask("queue.nack", { ...request, unstarted: true }),
      ask("queue.extend", { ...request, begin: true }),
      ask("queue.update", { queue, task, lease, metadata: "m" }),
      ask("queue.update", { queue, task, lease, payload: Buffer.from(`u${++this.#pushed}`) }),
    ]);
  }

  #report(queue: string): AnyQueueRequest | undefined {
    const draws = this.#draws;
    const deaths = this.#model
      .deathsOf(queue)
      .filter(({ isReported }) => !isReported || draws.oneIn(10));
    if (deaths.length === 0) return undefined;
    const death = draws.pick(deaths.slice(0, draws.pick([1, Infinity])));
    const step = mayStartHook(death) && !draws.oneIn(8) ? "start" : draws.pick(this.#hookSteps);
    const offset = draws.oneIn(5) ? draws.pick([-1, 0, 1]) : Number(step === "start");
    const leases = [
      { task: death.task, lease: Math.max(1, hookLease(death, death.starts + offset)) },
    ];
    return ask("queue.report", { queue, step, leases });
  }

  #admin(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const task = draws.pick([1, ...this.#model.deathsOf(queue).map((death) => death.task)]);
    const to = queue === "jobs" ? draws.pick([queue, deadLetter]) : queue;
    return draws.pick([
      ask("queue.ondead", { queue }),
      ask("queue.retry", { queue }),
      ask("queue.purge", { queue }),
      ask(draws.oneIn(4) ? "queue.pause" : "queue.resume", { queue }),
      ask(draws.pick(["queue.cancel", "queue.revive"] as const), { queue, task }),
      ask("queue.move", { queue, task, to, priority: 0, delayMs: 0 }),
    ]);
  }

  #alter(queue: string): AnyQueueRequest {
    const draws = this.#draws;
    const change = draws.pick([
      { maxLosses: draws.oneIn(4) ? null : draws.pick([0, 1, 2, 5]) },
      { maxDeliveries: draws.pick([1, 2, 3, 6]), maxEvents: draws.oneIn(3) ? null : 2 },
      { keepDeadCount: draws.oneIn(4) ? null : draws.pick([0, 1, 3]) },
      { keepDeadMs: draws.oneIn(4) ? null : draws.pick([1_500, 60_000, 2 * dayMs]) },
      { onDead: !draws.oneIn(3), leaseMs: draws.pick([1_000, 60_000]) },
      draws.pick([
        { implementation: "priority", order: "highest" },
        { implementation: "range", priorityMin: -1, priorityMax: 5 },
      ] as const),
    ]);
    return ask("queue.alter", { queue, ...change });
  }
}
