/** Several nodes on one simulated database: their faults, and the checks after every event. */
import { must } from "../../src/base/assert.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import { markOfToken } from "../../src/log/database/database-token.ts";
import type { Node } from "../../src/node/node.ts";
import type { Partition } from "../../src/partition/partition.ts";
import type { ClusterPort, Oracle } from "../cluster/cluster-port.ts";
import { LogTimes } from "../cluster/checkers/log-times.ts";
import { lastOperationMs } from "../cluster/checkers/operation-time.ts";
import { drawInterval } from "../cluster/swarm.ts";
import type { Trace } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { SimulationError } from "../node-state.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import { auditValues, damageReport } from "../values/value-audit.ts";
import { SimulatedDatabase } from "./simulated-database.ts";
import type { DatabaseWeather } from "./database-connection.ts";
import { DatabaseHost, type DatabaseWorld } from "./database-host.ts";
import type { DatabaseFault, DatabaseSwarm } from "./database-swarm.ts";

const stepMs = 50;
/** The maximum error that a fault gives the database's clock. */
const databaseOffMaxMs = 2_000;

export class DatabaseCluster implements ClusterPort, DatabaseWorld {
  readonly time: SimulatedClock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: DatabaseSwarm;
  readonly weather: DatabaseWeather;
  readonly database: SimulatedDatabase;
  readonly partitions: number;
  readonly hosts: readonly number[];
  readonly machines: readonly DatabaseHost[];
  readonly oracle: Oracle;
  /**
   * `snapshots`: states that were replaced while their node ran. `losses`: reports of lost writes.
   */
  readonly counts = { deaths: 0, snapshots: 0, losses: 0 };
  /** Digests by partition, position and mark. */
  readonly #digests = new Map<string, number>();
  readonly #seen = new WeakMap<Node, { replica: Partition; position: number }[]>();
  readonly #downListeners: ((host: number) => void)[] = [];
  readonly #suspectedListeners: ((host: number) => void)[] = [];
  /** The ends of the logs in each dump that will be restored. A read may miss later entries. */
  readonly #dumps = new Set<readonly number[]>();
  #violation: SimulationError | undefined;
  /** The pauses and cuts that have not ended. They may outlast {@link heal}. */
  activeFaultsCount = 0;
  #isHealed = false;

  constructor(parts: Pick<DatabaseWorld, "time" | "random" | "trace" | "swarm">) {
    const { time, swarm } = parts;
    this.time = time;
    this.random = parts.random;
    this.trace = parts.trace;
    this.swarm = swarm;
    this.weather = { ...swarm.weather };
    this.database = new SimulatedDatabase(time);
    this.database.onViolation = (text) => this.violate(new Violation(-1, text));
    this.partitions = swarm.partitions;
    this.hosts = Array.from({ length: swarm.hosts }, (_, host) => host);
    this.machines = this.hosts.map((number) => new DatabaseHost(number, this));
    this.oracle = {
      committed: (partition) =>
        Math.min(
          this.database.tables(partition).replicated,
          ...[...this.#dumps].map((ends) => must(ends[partition])),
        ),
      times: new LogTimes(),
      violate: (error) => this.violate(error),
    };
  }

  start(): void {
    for (const host of this.machines) host.start();
    for (const [fault, meanMs] of this.swarm.faults)
      this.#repeat(meanMs, () => this.#strikeAnyHost(fault));
    if (!this.weather.isSynchronous) this.#repeat(1_000, () => this.database.replicate());
  }

  /** Stops injecting faults. Ongoing ones end on their own. */
  heal(): void {
    this.trace.say("fault", -1, "all is healed");
    this.#isHealed = true;
    this.weather.failures = 0;
  }

  /** Lets time pass. Throws the first violation. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.#reportSilentHosts();
      await this.time.advanceSettled(stepMs);
      if (this.#violation !== undefined) throw this.#violation;
    }
  }

  nodeOn(host: number): Node | undefined {
    return this.machines[host]?.node;
  }

  arrive(host: number, task: () => void): void {
    const clock = this.machines[host]?.process?.clock;
    if (clock === undefined) task();
    else clock.soon(task);
  }

  onHostDown(listener: (host: number) => void): void {
    this.#downListeners.push(listener);
  }

  onHostSuspected(listener: (host: number) => void): void {
    this.#suspectedListeners.push(listener);
  }

  ranTask({ node, number }: DatabaseHost): void {
    if (node === undefined) return;
    const seen = this.#seen.getOrInsert(node, []);
    for (const replica of node.partitions) {
      const { id, position } = replica;
      // Its log is ahead of its state, so the mark is not that of this position.
      if (node.database?.logs[id]?.point.position !== position) continue;
      if (seen[id]?.replica !== replica)
        auditValues(node).catch((error: Violation) => this.violate(error));
      if (seen[id] !== undefined && seen[id].replica !== replica) this.counts.snapshots++;
      else if (seen[id]?.position === position) continue;
      seen[id] = { replica, position };
      this.#check(number, replica);
    }
  }

  complained(host: DatabaseHost, text: string): void {
    this.trace.say("host", -1, `h${host.number}: ${text}`);
    const isLoss = text.startsWith("the database has lost");
    if (isLoss) this.counts.losses++;
    const isForbidden = text.startsWith("replicas have diverged") || damageReport.test(text);
    if ((isLoss && this.weather.isSynchronous) || isForbidden)
      this.violate(new Violation(-1, `host ${host.number} says: ${text}`));
  }

  died(host: DatabaseHost): void {
    this.counts.deaths++;
    for (const listener of this.#downListeners) listener(host.number);
    this.time.after(this.#isHealed ? 10 : drawInterval(this.random, 1_000), () => host.start());
  }

  violate(error: SimulationError): void {
    this.#violation ??= error;
  }

  /** A node without heartbeats may be declared dead while it runs, which releases its work. */
  #reportSilentHosts(): void {
    const sinceMs = this.time.monotonicMs() - this.swarm.deadAfterMs;
    for (const { number, process } of this.machines)
      if (process !== undefined && process.connection.heartbeatAtMs <= sinceMs)
        for (const listener of this.#suspectedListeners) listener(number);
  }

  #check(host: number, replica: Partition): void {
    if (!replica.hasState) return;
    const { id, position, number, timestamp, digest, log } = replica;
    this.oracle.times.note(id, number, lastOperationMs(replica), { level: replica.level });
    this.trace.mix("host", host, id, position, number);
    const place = `partition ${id} at position ${position}`;
    const key = `${place} ${markOfToken(log.status().token)}`;
    const known = this.#digests.getOrInsert(key, digest);
    if (known !== digest)
      this.violate(
        new Violation(id, `P5: ${place} has digest ${digest} on host ${host}; it had ${known}`),
      );
    const aheadMs = timestamp - this.time.wallMs();
    // A blocked process is slightly ahead of simulated time.
    if (aheadMs > databaseOffMaxMs + stepMs)
      this.violate(new Violation(id, `log time: ${place} is ${aheadMs} ms ahead of the true time`));
  }

  #repeat(meanMs: number, task: () => void): void {
    this.time.after(drawInterval(this.random, meanMs), () => {
      if (this.#isHealed) return;
      task();
      this.#repeat(meanMs, task);
    });
  }

  #restoreAfter(delayMs: number): void {
    const { ends } = this.database;
    // There is nothing to dump until the first node has created the logs.
    if (ends.length === 0) return;
    const restore = this.database.dump();
    this.#dumps.add(ends);
    this.time.after(delayMs, () => {
      this.#dumps.delete(ends);
      if (!this.#isHealed) restore();
    });
  }

  #strikeAnyHost(fault: DatabaseFault): void {
    const host = pick(this.random, this.machines);
    if (host.process !== undefined)
      this.strike(fault, host, pick(this.random, [200, 2_000, 6_000]));
  }

  /** The host must be running. `forMs` is the length of a pause or cut, or a restored dump's age. */
  strike(fault: DatabaseFault, host: DatabaseHost, forMs: number): void {
    const { random, time, database } = this;
    const { clock, connection } = must(host.process);
    const offBy = (maxMs: number): number => randomBelow(random, 2 * maxMs) - maxMs;
    this.trace.say("fault", -1, `${fault}, h${host.number}, ${forMs} ms`);
    const endLater = (end: () => void): void => {
      this.activeFaultsCount++;
      time.after(forMs, () => {
        this.activeFaultsCount--;
        end();
      });
    };
    if (fault === "pause") {
      clock.pause();
      endLater(() => clock.resume());
    } else if (fault === "cut") {
      connection.isCut = true;
      endLater(() => (connection.isCut = false));
    } else if (fault === "failover") database.failOver();
    else if (fault === "restore") this.#restoreAfter(forMs);
    else if (fault === "redeploy") host.redeploy();
    else if (fault === "nodeClock") clock.jumpWall(offBy(86_400_000));
    else if (fault === "databaseClock") database.offsetMs = offBy(databaseOffMaxMs);
    else host.die(fault);
  }
}
