/**
 * An operator and two worker processes, which use the library over RESP. Besides the faults of the
 * cluster, workers are killed, paused and suspended, and connections break.
 */
import { without } from "../../../src/base/present.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { isNodeFull, isTriedAgain } from "../../../src/client/caller.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { pick } from "../../draws.ts";
import { withFixedStacks } from "../../outage/fixed-stacks.ts";
import { Liveness } from "../checkers/liveness.ts";
import type { Cluster } from "../cluster.ts";
import { HostClock } from "../host-clock.ts";
import { ClientNetwork } from "../network/client-network.ts";
import { type Swarm, drawInterval } from "../swarm.ts";
import { Violation } from "../violation.ts";

const workerNames = ["worker1", "worker2"];
const tickMs = 50;
const faults = [
  "killed",
  "paused",
  "disconnected",
  "killed",
  "paused",
  "disconnected",
  "suspended",
] as const;
/** How long the operator may take once all faults are healed. */
const endMaxMs = 3_600_000;

/** An operator repeats a request for as long as a fault lasts, so its id must not expire. */
export function clientSwarm(swarm: Swarm): Swarm {
  return {
    ...swarm,
    limits: without(without(swarm.limits, "onceWindowMs"), "requestAheadMaxMs"),
    faultEveryMs: without(swarm.faultEveryMs, "setClock"),
    // A batch of several clients must fit in half a segment.
    segmentBytes: Math.max(swarm.segmentBytes, 262_144),
  };
}

/** Starts the workers of a new process. */
type Program = (db: Truba, clock: HostClock, name: string) => { finished(): Promise<void> }[];

export class ClientProcesses {
  /** Whether all faults have ended. */
  isCalm = false;
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #program: Program;
  readonly #network: ClientNetwork;
  readonly #workers = new Map<string, HostClock>();
  #hasEnded = false;

  constructor(cluster: Cluster, random: Random, program: Program) {
    this.#cluster = cluster;
    this.#random = random;
    this.#program = program;
    this.#network = new ClientNetwork(cluster, random);
  }

  /** Runs the cluster until the operator has ended. Throws Violation. */
  play(operate: (db: Truba) => Promise<void>): Promise<void> {
    const cluster = this.#cluster;
    return withFixedStacks(async () => {
      cluster.start();
      operate(this.#network.client("operator", cluster.time)).then(
        () => (this.#hasEnded = true),
        (error: Violation) => cluster.violate(error),
      );
      await this.#pass(cluster.swarm.safetyMs);
      this.isCalm = true;
      cluster.heal();
      await this.#pass(endMaxMs);
      if (!this.#hasEnded) throw new Violation(-1, "liveness: the operator's work never ends");
      await new Liveness(cluster).require(async () => {
        for (const name of workerNames) this.#kill(name);
      });
    });
  }

  /** Repeats a request for as long as a fault lasts. */
  async persist<T>(send: () => Promise<T>): Promise<T> {
    for (; ; await delay(this.#cluster.time, 200))
      try {
        return await send();
      } catch (error) {
        if (!isTriedAgain(error) && !isNodeFull(error)) throw error;
      }
  }

  startWorkers(): void {
    for (const name of workerNames) this.#start(name);
  }

  /** Kills a worker process, and starts another. */
  replace(name: string): void {
    this.#kill(name);
    this.#start(name);
  }

  /** Injects faults until the cluster's have ended. */
  async disturb(onFault?: (text: string) => void): Promise<void> {
    const { time, trace } = this.#cluster;
    const random = this.#random;
    const everyMs = pick(random, [500, 2_000, 8_000]);
    for (;;) {
      await delay(time, drawInterval(random, everyMs));
      if (this.isCalm) return;
      const fault = pick(random, faults);
      const name = pick(
        random,
        fault === "disconnected" ? [...workerNames, "operator"] : workerNames,
      );
      trace.say("fault", -1, `${name} is ${fault}`);
      onFault?.(`${name} is ${fault}`);
      if (fault === "disconnected") this.#network.disconnect(name);
      else if (fault === "killed") this.replace(name);
      else if (fault === "suspended") this.#workers.get(name)?.suspend(randomBelow(random, 10_000));
      else {
        const clock = this.#workers.get(name);
        clock?.pause();
        time.after(drawInterval(random, 500), () => clock?.resume());
      }
    }
  }

  async #pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && !this.#hasEnded; leftMs -= tickMs) {
      this.#network.openPorts();
      await this.#cluster.pass(tickMs);
    }
  }

  #start(name: string): void {
    const cluster = this.#cluster;
    const clock = new HostClock(cluster.time, { wallOffsetMs: 0, onTask() {} });
    this.#workers.set(name, clock);
    for (const worker of this.#program(this.#network.client(name, clock), clock, name))
      worker
        .finished()
        .catch((error: unknown) =>
          cluster.violate(new Violation(-1, `${name} has stopped: ${String(error)}`)),
        );
  }

  #kill(name: string): void {
    this.#network.host(name).kill();
    this.#workers.get(name)?.kill();
  }
}
