/**
 * The load of a run with `--workflows`: the programs, ledger and operator of `simulator/ledger/`.
 * Workers and operators use the library over RESP. Besides the faults of the cluster, workers are
 * killed and paused, and connections break.
 */
import { without } from "../../../src/base/present.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { isNodeFull, isTriedAgain } from "../../../src/client/caller.ts";
import { pick } from "../../draws.ts";
import { LedgerCheck } from "../../ledger/ledger-check.ts";
import type { Desk } from "../../ledger/operator.ts";
import { randomPlan } from "../../ledger/program.ts";
import { withFixedStacks } from "../../outage/fixed-stacks.ts";
import { ProcessClock } from "../../process-clock.ts";
import { Liveness } from "../checkers/liveness.ts";
import type { Cluster } from "../cluster.ts";
import { ClientNetwork } from "../network/client-network.ts";
import { type Swarm, drawInterval } from "../swarm.ts";
import { Violation } from "../violation.ts";

const workerNames = ["worker1", "worker2"];
const programsCount = 8;
const tickMs = 50;
/** Longer than the faults, a silence timeout and the isolation of a run together. */
const patienceMs = 400_000;
/** How long the programs may take once all faults are healed. */
const endMaxMs = 3_600_000;

/** An operator repeats a request for as long as a fault lasts, so its id must not expire. */
export function workflowSwarm(swarm: Swarm): Swarm {
  return {
    ...swarm,
    limits: {
      ...without(without(swarm.limits, "onceWindowMs"), "requestAheadMaxMs"),
      // The ten attempts of a failing undo would leave the cluster idle for minutes.
      stepAttemptsDefaultCount: 2,
    },
    faultEveryMs: without(swarm.faultEveryMs, "setClock"),
    // A batch of several programs must fit in half a segment.
    segmentBytes: Math.max(swarm.segmentBytes, 262_144),
  };
}

export class WorkflowWorkload {
  /** The number of payments and refunds of the programs that have ended. */
  jobs = 0;
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #network: ClientNetwork;
  readonly #check = new LedgerCheck();
  readonly #workers = new Map<string, ProcessClock>();
  #endedCount = 0;
  #isCalm = false;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#network = new ClientNetwork(cluster, random);
  }

  /** Throws Violation. */
  play(): Promise<void> {
    const cluster = this.#cluster;
    return withFixedStacks(async () => {
      cluster.start();
      this.#runPrograms().catch((error: Violation) => cluster.violate(error));
      await this.#pass(cluster.swarm.safetyMs);
      this.#isCalm = true;
      cluster.heal();
      await this.#pass(endMaxMs);
      if (this.#endedCount < programsCount)
        throw new Violation(
          -1,
          `workflows: only ${this.#endedCount} of ${programsCount} programs end`,
        );
      await new Liveness(cluster).require(async () => {
        for (const name of workerNames) this.#kill(name);
      });
    });
  }

  /** Returns early when all programs have ended. */
  async #pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && this.#endedCount < programsCount; leftMs -= tickMs) {
      this.#network.openPorts();
      await this.#cluster.pass(tickMs);
    }
  }

  async #runPrograms(): Promise<void> {
    const { time: clock } = this.#cluster;
    const db = this.#network.client("operator", clock);
    const desk: Desk = {
      db,
      clock,
      isInstant: false,
      patienceMs,
      persist: (send) => this.#persist(send),
    };
    await desk.persist(() => this.#check.createQueues(db));
    for (const name of workerNames) this.#startWorker(name);
    const programs = Array.from({ length: programsCount }, (_, at) => this.#run(`r${at}`, desk));
    await Promise.all([...programs, this.#disturbClients()]);
  }

  async #run(id: string, desk: Desk): Promise<void> {
    const { time, swarm, trace } = this.#cluster;
    const plan = randomPlan(this.#random.u32());
    await delay(time, randomBelow(this.#random, swarm.safetyMs) * 0.8);
    trace.say("client", -1, `program ${id} starts`);
    const evidence = await this.#check.play(id, plan, desk);
    const { violations, counts, story } = evidence;
    trace.say("client", -1, `program ${id} ends after ${story.length} events`);
    for (const [property, detail] of violations)
      throw new Violation(-1, `workflows: ${property}: ${detail}\n${String(evidence)}`);
    this.jobs += (counts.get("payments") ?? 0) + (counts.get("refunds") ?? 0);
    this.#endedCount++;
  }

  async #persist<T>(send: () => Promise<T>): Promise<T> {
    for (; ; await delay(this.#cluster.time, 200))
      try {
        return await send();
      } catch (error) {
        if (!isTriedAgain(error) && !isNodeFull(error)) throw error;
      }
  }

  #startWorker(name: string): void {
    const cluster = this.#cluster;
    const clock = new ProcessClock(cluster.time);
    const db = this.#network.client(name, clock);
    // Any fault can take a run from its worker. So only a recorded result must be undone.
    const sender = { clock, mayHaveLost: () => true };
    this.#workers.set(name, clock);
    for (const worker of [
      this.#check.workOnRuns(db, sender),
      ...this.#check.workOnTasks(db, sender),
    ])
      worker
        .finished()
        .catch((error: unknown) =>
          cluster.violate(new Violation(-1, `workflows: ${name} has stopped: ${String(error)}`)),
        );
  }

  #kill(name: string): void {
    this.#network.host(name).kill();
    this.#workers.get(name)?.kill();
  }

  async #disturbClients(): Promise<void> {
    const { time, trace } = this.#cluster;
    const random = this.#random;
    const everyMs = pick(random, [500, 2_000, 8_000]);
    for (;;) {
      await delay(time, drawInterval(random, everyMs));
      if (this.#isCalm) return;
      const fault = pick(random, ["killed", "paused", "disconnected"] as const);
      const name = pick(
        random,
        fault === "disconnected" ? [...workerNames, "operator"] : workerNames,
      );
      trace.say("fault", -1, `${name} is ${fault}`);
      this.#check.note(`${name} is ${fault}`);
      if (fault === "disconnected") this.#network.disconnect(name);
      else if (fault === "killed") {
        this.#kill(name);
        this.#startWorker(name);
      } else {
        const clock = this.#workers.get(name);
        clock?.pause();
        time.after(drawInterval(random, 500), () => clock?.resume());
      }
    }
  }
}
