/**
 * The load of a simulated cluster: clients that send the requests of the machines' workloads, with
 * pauses. Draws its shape and everything else from one seed. For another machine, add its workload
 * to the list.
 */
import { must } from "../../../src/base/assert.ts";
import { type Clock, delay } from "../../../src/base/time/clock.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Client, repeatMaxMs } from "./client.ts";
import type { ClientShape } from "./client.ts";
import { KeyWorkload } from "./key-workload.ts";
import type { Request } from "./request.ts";
import type { FeatureUse } from "./feature-use.ts";
import type { ClusterPort } from "../cluster-port.ts";
import { textOfCall } from "../checkers/history.ts";
import { HostLives } from "../host-lives.ts";
import type { CheckReport, EndState, MachineWorkload } from "./machine-workload.ts";
import type { QueueShape } from "./queue-shape.ts";
import { ReadWatch } from "../checkers/read-watch.ts";
import { RecordWorkload } from "./record-workload.ts";
import type { RecordShape } from "./record-shape.ts";
import { ScheduleWorkload } from "./schedule-workload.ts";
import type { SessionShape } from "./session-shape.ts";
import { textOfCall as textOfState } from "./state-call.ts";
import { StateBook } from "./state-book.ts";
import { StateWorkload } from "./state-workload.ts";
import { TaskWorkload } from "./task-workload.ts";
import type { KindSettings } from "../../../src/machines/sessions/kinds.ts";
import { AbsentLog } from "../../../src/partition/absent-log.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { pick } from "../../draws.ts";

export interface WorkloadShape extends ClientShape {
  readonly clients: number;
  /** The maximum pause between a response and the next request. */
  readonly thinkMaxMs: number;
  /**
   * All clients alternate between `busyMs` of activity and `restMs` of rest; 0 disables resting.
   */
  readonly busyMs: number;
  readonly restMs: number;
  /** The share of actions for queues and sessions; the rest is for records. */
  readonly states: number;
  /** The polling interval of {@link ReadWatch}; 0 disables it. */
  readonly watchEveryMs: number;
}

export interface WorkloadOptions {
  readonly random: Random;
  readonly clock: Clock;
  readonly cluster: ClusterPort;
  /** Receives each request's outcome. */
  readonly trace: (line: string, partition?: number) => void;
  /** Overrides the drawn values. */
  readonly shape?: Partial<WorkloadShape>;
  readonly records?: Partial<RecordShape>;
  readonly queues?: Partial<QueueShape>;
  readonly sessions?: Partial<SessionShape>;
  /** The sessions' share of the actions for queues and sessions. */
  readonly sessionShare?: number;
  /** The session kinds that the nodes are configured with. */
  readonly kinds?: readonly KindSettings[];
  /** The earliest wall clock among all hosts. If set, a third of the runs have schedules. */
  readonly slowestWallMs?: () => number;
  /** Default: all features are used throughout. */
  readonly features?: FeatureUse;
}

/** Clients slow down after this many requests, because checking them takes real time. */
const requestsMaxCount = 5_000;
const slowMs = 1_000;
/** The number of concurrent final reads. */
const lastAtOnce = 16;
const lastPatienceMs = 30_000;
const pollMs = 50;
const lastTimeoutMs = 1_000;

export class Workload {
  readonly shape: WorkloadShape;
  /** Requests that were answered. */
  readonly counts = { reads: 0, writes: 0 };
  readonly records: RecordWorkload;
  readonly states: StateWorkload;
  readonly #schedules: ScheduleWorkload | undefined;
  readonly #tasks: TaskWorkload | KeyWorkload | undefined;
  readonly #options: WorkloadOptions;
  readonly #machines: readonly MachineWorkload[];
  readonly #clients: {
    readonly number: number;
    readonly client: Client;
    readonly random: Random;
  }[];
  readonly #lives: HostLives;
  #moment = 0;
  #requests = 0;
  #running = 0;
  /** Reads the final state, through any host. */
  readonly #reader: Client;
  #stopped: (() => void) | undefined;
  readonly #watch: ReadWatch | undefined;

  constructor(options: WorkloadOptions) {
    const { random, clock, cluster, trace } = options;
    this.#options = options;
    this.shape = { ...drawShape(random), ...options.shape };
    this.records = new RecordWorkload({
      random,
      clock,
      partitions: cluster.partitions,
      listener: (request) => {
        if (request.fate === "answered") this.counts[request.isRead ? "reads" : "writes"]++;
        trace(textOfCall(request), request.partition);
      },
      shape: options.records,
    });
    this.states = new StateWorkload({
      random,
      clock,
      partitions: cluster.partitions,
      kinds: options.kinds ?? [],
      listener: (request) => {
        if (request.fate === "answered") this.counts.writes++;
        trace(textOfState(request), request.partition);
      },
      queues: options.queues,
      sessions: options.sessions,
      sessionShare: options.sessionShare,
      features: options.features,
    });
    const tick = (): number => ++this.#moment;
    this.#lives = new HostLives(cluster, tick);
    const surroundings = { clock, cluster, shape: this.shape, lives: this.#lives, tick };
    this.#clients = Array.from({ length: this.shape.clients }, (_, index) => {
      const own = new SeededRandom(random.u32());
      return { number: index + 1, client: new Client(surroundings, own), random: own };
    });
    const { oracle } = cluster;
    // Each replica asks, and its leader asks all the others.
    const replicas = cluster.hosts.length * cluster.partitions;
    const everyMs = this.shape.watchEveryMs * Math.max(1, replicas / 3);
    if (oracle !== undefined && everyMs > 0)
      this.#watch = new ReadWatch({ clock, cluster, oracle, lives: this.#lives, everyMs });
    const patient = { ...this.shape, loss: 0, loyalty: 0, timeoutMs: lastTimeoutMs };
    this.#reader = new Client({ ...surroundings, shape: patient }, new SeededRandom(random.u32()));
    if (options.slowestWallMs !== undefined && chance(random, 1 / 3))
      this.#schedules = new ScheduleWorkload(random, cluster.partitions, options.slowestWallMs);
    const newBook = (): StateBook =>
      new StateBook(clock, cluster.partitions, (request) =>
        trace(textOfState(request), request.partition),
      );
    if (oracle !== undefined && chance(random, 1 / 3))
      this.#tasks = new TaskWorkload(random, newBook());
    else if (oracle !== undefined && chance(random, 1 / 2))
      this.#tasks = new KeyWorkload(random, newBook(), cluster.upgrades !== undefined);
    this.#machines = [this.records, this.states, this.#schedules ?? [], this.#tasks ?? []].flat();
    if (this.#schedules !== undefined) trace("the run has schedules");
    trace(`clients: ${JSON.stringify(this.shape)}, records: ${JSON.stringify(this.records.shape)}`);
  }

  start(): void {
    this.#watch?.start();
    this.#running = this.#clients.length;
    for (let index = 0; index < this.#clients.length; index++) this.#think(index);
  }

  /** Stops sending requests. Resolves when all have finished and the final state has been read. */
  async stop(): Promise<void> {
    this.#watch?.stop();
    await new Promise<void>((resolve) => {
      this.#stopped = resolve;
      if (this.#running === 0) resolve();
    });
    await this.#waitUntilIdle();
    const last = this.#machines.flatMap((machine) => machine.last());
    await new Promise<void>((resolve) => this.#readLast(last, resolve));
    for (const machine of this.#machines) {
      await new Promise<void>((resolve) => {
        if (machine.drain === undefined) resolve();
        else
          machine.drain(
            (request, done) => this.#reader.perform(request, done, lastPatienceMs),
            resolve,
          );
      });
    }
  }

  /** Waits for abandoned and repeated requests that are still in flight. */
  async #waitUntilIdle(): Promise<void> {
    const { clock, cluster } = this.#options;
    await delay(clock, repeatMaxMs + pollMs);
    const isIdle = (host: number): boolean =>
      cluster.nodeOn(host)?.partitions.every(({ idle }) => idle) === true;
    while (!cluster.hosts.every(isIdle)) await delay(clock, pollMs);
  }

  /** After `stop`. Throws SimulationError on an impossible history. */
  check(): CheckReport {
    const end = this.#end();
    const reports = this.#machines.map((machine) => machine.check(end));
    const sum = (of: (report: CheckReport) => number): number =>
      reports.reduce((total, report) => total + of(report), 0);
    return {
      calls: sum(({ calls }) => calls),
      answered: sum(({ answered }) => answered),
      refused: sum(({ refused }) => refused),
      unknown: sum(({ unknown }) => unknown),
      histories: sum(({ histories }) => histories),
      undecided: sum(({ undecided }) => undecided),
    };
  }

  #think(index: number): void {
    const { clock } = this.#options;
    const { random } = must(this.#clients[index]);
    const { thinkMaxMs, busyMs, restMs } = this.shape;
    let waitMs = (thinkMaxMs * randomBelow(random, 1_001)) / 1_000;
    if (this.#requests > requestsMaxCount) waitMs += slowMs;
    const phaseMs = (clock.monotonicMs() + waitMs) % (busyMs + restMs || 1);
    if (restMs > 0 && phaseMs > busyMs) waitMs += busyMs + restMs - phaseMs;
    clock.after(waitMs, () => this.#ask(index));
  }

  #ask(index: number): void {
    if (this.#stopped !== undefined) {
      this.#running--;
      if (this.#running === 0) this.#stopped();
      return;
    }
    const { number, client, random } = must(this.#clients[index]);
    let machine: MachineWorkload = chance(random, this.shape.states) ? this.states : this.records;
    if (this.#schedules !== undefined && chance(random, 0.05)) machine = this.#schedules;
    if (this.#tasks !== undefined && chance(random, 0.3)) machine = this.#tasks;
    const requests = this.#isOn(machine) ? machine.next(number, random) : [];
    if (requests.length === 0) {
      this.#options.clock.after(pollMs, () => this.#think(index));
      return;
    }
    if (requests === "leave") {
      client.leave();
      for (const each of this.#machines) each.left?.(number, random);
      this.#think(index);
      return;
    }
    this.#requests += requests.length;
    let open = requests.length;
    for (const request of requests) {
      client.perform(request, () => {
        open--;
        if (open === 0) this.#think(index);
      });
    }
  }

  #isOn(machine: MachineWorkload): boolean {
    const { features } = this.#options;
    // That workload serves two features, and checks them itself.
    if (features === undefined || machine === this.states) return true;
    if (machine === this.records) return features.isOn("records");
    return features.isOn(machine === this.#tasks ? "queues" : "schedules");
  }

  #end(): EndState {
    const { cluster } = this.#options;
    return {
      replicas: (partition) => newestReplicas(cluster, partition),
      times: cluster.oracle?.times,
      lifeEnded: (life) => this.#lives.endOf(life),
      ownerStopped: ({ detached, lives }) =>
        !detached && lives.some((life) => this.#lives.hasStopped(life)),
      leftAfter: (number, moment) =>
        this.#clients[number - 1]?.client.leftAfter(moment) ?? Infinity,
    };
  }

  #readLast(requests: readonly Request[], done: () => void): void {
    const client = this.#reader;
    let next = 0;
    let open = 0;
    const sendMore = (): void => {
      if (next === requests.length && open === 0) done();
      while (open < lastAtOnce && next < requests.length) {
        open++;
        client.perform(
          must(requests[next++]),
          () => {
            open--;
            sendMore();
          },
          lastPatienceMs,
        );
      }
    };
    sendMore();
  }
}

function newestReplicas(cluster: ClusterPort, partition: number): Partition[] {
  const copies: Partition[] = [];
  for (const host of cluster.hosts) {
    const node = cluster.nodeOn(host);
    const copy = node?.partitions[partition];
    if (copy === undefined || copy.log instanceof AbsentLog) continue;
    copies.push(copy);
  }
  const newest = Math.max(...copies.map(({ position }) => position));
  return copies.filter(({ position }) => position === newest);
}

function drawShape(random: Random): WorkloadShape {
  const rests = chance(random, 0.4);
  return {
    clients: pick(random, [1, 2, 4, 4, 8, 8, 16]),
    thinkMaxMs: pick(random, [0, 5, 50, 500]),
    busyMs: rests ? pick(random, [200, 2_000]) : 0,
    restMs: rests ? pick(random, [500, 3_000]) : 0,
    latencyMaxMs: pick(random, [0, 1, 5, 20]),
    loss: chance(random, 0.5) ? randomBelow(random, 10) / 100 : 0,
    timeoutMs: pick(random, [300, 1_000, 4_000]),
    patienceMs: pick(random, [2_000, 8_000, 15_000]),
    loyalty: pick(random, [0, 0.8, 0.98]),
    repeats: chance(random, 0.5) ? 0.1 : 0,
    states: pick(random, [0, 0.5, 0.5, 0.9]),
    watchEveryMs: pick(random, [0, 0, 100, 20]),
  };
}
