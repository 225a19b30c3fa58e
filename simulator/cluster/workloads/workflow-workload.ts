/** The load of a run with `--workflows`: the programs, ledger and operator of `simulator/ledger/`. */
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { drawCaches, eagerCacheLimits } from "../../ledger/cache-modes.ts";
import { LedgerCheck } from "../../ledger/ledger-check.ts";
import type { Desk } from "../../ledger/desk.ts";
import { randomPlan } from "../../ledger/program.ts";
import type { Cluster } from "../cluster.ts";
import type { Swarm } from "../swarm.ts";
import { Violation } from "../violation.ts";
import { ClientProcesses, clientSwarm } from "./client-processes.ts";

const programsCount = 8;
/** Longer than the faults, a silence timeout and the isolation of a run together. */
const patienceMs = 400_000;

export function workflowSwarm(swarm: Swarm): Swarm {
  const limits = {
    ...swarm.limits,
    ...eagerCacheLimits,
    // The ten attempts of a failing undo would leave the cluster idle for minutes.
    stepAttemptsDefaultCount: 2,
    // Finished runs move to disk in several parts, while the faults last.
    offloadEveryMs: 1_000,
    offloadMaxRows: 8,
  };
  return clientSwarm({ ...swarm, limits });
}

export class WorkflowWorkload {
  /** The number of payments and refunds of the programs that have ended. */
  jobs = 0;
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #clients: ClientProcesses;
  readonly #check = new LedgerCheck();

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = new ClientProcesses(cluster, random, (db, clock) => {
      // Any fault can take a run from its worker. So only a recorded result must be undone.
      const sender = { clock, mayHaveLost: () => true };
      return [
        ...drawCaches(random).map((cache) => this.#check.workOnRuns(db, sender, cache)),
        ...this.#check.workOnTasks(db, sender),
      ];
    });
  }

  /** Throws Violation. */
  play(): Promise<void> {
    return this.#clients.play((db) => this.#runPrograms(db));
  }

  async #runPrograms(db: Truba): Promise<void> {
    const clients = this.#clients;
    const desk: Desk = {
      db,
      clock: this.#cluster.time,
      isInstant: false,
      patienceMs,
      persist: (send) => clients.persist(send),
    };
    await desk.persist(() => this.#check.createQueues(db));
    clients.startWorkers();
    const programs = Array.from({ length: programsCount }, (_, at) => this.#run(`r${at}`, desk));
    void clients.disturb((fault) => this.#check.note(fault));
    await Promise.all(programs);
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
  }
}
