/**
 * The load of a run with `--deaths`: the scenario of `simulator/deaths/`, first under all faults,
 * and then with poison jobs as the only ones.
 */
import { must } from "../../../src/base/assert.ts";
import { type Random, chance } from "../../../src/base/random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { type JournalLine, type QueuePlan, workOnJobs } from "../../deaths/job-workers.ts";
import { RecallDrills } from "../../deaths/recall-drills.ts";
import { DeathScenario } from "../../deaths/scenario.ts";
import { pick } from "../../draws.ts";
import type { Cluster } from "../cluster.ts";
import type { HostClock } from "../host-clock.ts";
import { drawInterval } from "../swarm.ts";
import { ClientProcesses } from "./client-processes.ts";

export type DeathCounts = DeathScenario["counts"] & { readonly recalled: number };

/** Longer than all back-offs of a hook together. */
const patienceMs = 200_000;
/** The time in which nodes restart, leaders move back and reservations end. */
const recoveryMs = 12_000;

export class DeathWorkload {
  /** Known at the end. */
  counts: DeathCounts | undefined;
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #clients: ClientProcesses;
  readonly #queues: readonly QueuePlan[];
  /** Its tasks survive no loss, so it is used only while good tasks may die anyway. */
  readonly #onceQueue: QueuePlan;
  readonly #journal: JournalLine[] = [];
  #processesCount = 0;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = new ClientProcesses(cluster, random, (...process) => this.#work(...process));
    this.#queues = ["images", "mail"].map((name) => drawQueue(random, name));
    const { settings, ...plan } = drawQueue(random, "payments");
    this.#onceQueue = { ...plan, settings: { lease: settings.lease, maxDeliveries: 1 } };
  }

  get jobs(): number {
    return this.counts?.jobs ?? 0;
  }

  /** Throws Violation. */
  play(): Promise<void> {
    return this.#clients.play((db) => this.#operate(db));
  }

  async #operate(db: Truba): Promise<void> {
    const { time: clock } = this.#cluster;
    const [clients, random, queues] = [this.#clients, this.#random, this.#queues];
    const scenario = new DeathScenario({
      db,
      clock,
      random,
      queues: [...queues, this.#onceQueue],
      patienceMs,
      journal: () => this.#journal,
      persist: (send) => clients.persist(send),
    });
    await scenario.createQueues();
    clients.startWorkers();
    void clients.disturb();
    while (!clients.isCalm) await this.#act(scenario, pick(random, scenario.site.queues));
    await delay(clock, recoveryMs);
    await scenario.judge({ isCalm: false, mayBeLost: true });

    await Promise.all(queues.map((queue) => scenario.pushMix(queue, { hasPoison: true })));
    await scenario.judge({ isCalm: true, mayBeLost: false });
    // A hook that outlasts its lease. Among frequent kills it would use up its starts.
    const first = must(queues[0]);
    await scenario.push(first, [
      { kind: "failing", handlerMs: 0, hookMs: 1.5 * first.settings.lease },
    ]);
    await scenario.judge({ isCalm: true, mayBeLost: false });
    const drills = new RecallDrills(scenario);
    // A batch handler prefetches nothing.
    for (const queue of queues) if (queue.work.size === undefined) await drills.play(queue);
    await scenario.judge({ isCalm: true, mayBeLost: false });
    await scenario.judgeKeptTasks();
    this.counts = { ...scenario.counts, recalled: drills.recalledCount };
  }

  async #act(scenario: DeathScenario, queue: QueuePlan): Promise<void> {
    const { db, clock, random } = scenario.site;
    const handle = db.queue(queue.name);
    await scenario.pushMix(queue, { hasPoison: chance(random, 0.15) });
    await delay(clock, drawInterval(random, 100));
    const pauses = chance(random, 0.15);
    if (pauses) await scenario.write((id) => handle.pause(id));
    if (chance(random, 0.1)) await scenario.purge(queue);
    await delay(clock, drawInterval(random, 1_000));
    if (pauses) await scenario.write((id) => handle.resume(id));
  }

  #work(db: Truba, clock: HostClock, name: string) {
    const process = ++this.#processesCount;
    // The microtasks of a killed process still run.
    let hasCrashed = false;
    return workOnJobs(db, [...this.#queues, this.#onceQueue], {
      note: (note) => {
        if (hasCrashed) return;
        this.#journal.push({ ...note, process });
        this.#cluster.trace.say(
          "client",
          -1,
          `${name}, process ${process}: ${note.job} ${note.event}`,
        );
      },
      sleep: (ms) => delay(clock, ms),
      chance: (probability) => chance(this.#random, probability),
      mayBlock: () => {
        if (hasCrashed || this.#clients.isCalm || !chance(this.#random, 0.01)) return;
        this.#cluster.trace.say("fault", -1, `${name} is blocked`);
        clock.block(pick(this.#random, [4_000, 8_000]));
      },
      crash: () => {
        if (!hasCrashed) this.#clients.replace(name);
        hasCrashed = true;
      },
    });
  }
}

/** Each queue lets a task survive one loss at least, because no first crash can be foreseen. */
function drawQueue(random: Random, name: string): QueuePlan {
  const attempts = chance(random, 0.7)
    ? { maxDeliveries: pick(random, [1, 1, 3]), maxLosses: pick(random, [1, 2, 5]) }
    : { maxDeliveries: pick(random, [2, 3, 6]) };
  const dead = pick(random, [
    { keepDead: { count: 0 } },
    { keepDead: { count: 3 } },
    { keepDead: { for: 1_000 } },
    { keepDead: { for: 5_000, count: 2 } },
    { deadLetter: `{${name}}.dead` },
    {},
  ]);
  return {
    name,
    settings: { lease: pick(random, [3_000, 6_000]), ...attempts, ...dead },
    work: {
      concurrency: pick(random, [1, 4]),
      ...pick(random, [{ prefetch: 8 }, { prefetch: 8 }, {}, {}, { size: 3 }]),
    },
  };
}
