/**
 * Checks that the work of a living worker is done once. Workers of the library are blocked,
 * suspended, disconnected and stopped, one scene after the other. The cluster must have no faults.
 */
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { Truba } from "../../src/client/truba.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import type { Channel } from "../../src/protocol/channel.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { HostClock } from "../cluster/host-clock.ts";
import { ClientNetwork, type ServingCluster } from "../cluster/network/client-network.ts";
import type { Trace } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import { withFixedStacks } from "../outage/fixed-stacks.ts";
import { DirectorySocket } from "./directory-socket.ts";
import { type Run, brokenRule } from "./scene-judge.ts";
import { type JobEnd, type Scene, drawScene } from "./scene.ts";
import { type StoppableWorker, type Work, workKinds } from "./work-kinds.ts";

interface DrillWorld extends ServingCluster {
  readonly trace: Trace;
  pass(ms: number): Promise<void>;
  violate(violation: Violation): void;
}

interface WorkerProcess {
  readonly name: string;
  readonly clock: HostClock;
  readonly db: Truba;
  readonly worker: StoppableWorker;
  wasKilled?: true;
}

/** What a scene has shown so far. */
interface Stage {
  readonly scene: Scene;
  readonly runs: Run[];
  /** The ids of the work for which a worker has sent `begin`. */
  readonly begun: Set<string>;
  /** Resolves when the first worker has sent one. */
  readonly firstBegin: PromiseWithResolvers<void>;
  /** Resolves with the time at which the fault begins. */
  readonly fault: PromiseWithResolvers<number>;
}

/** Enough for a job that blocks four times, and for those that wait behind it. */
const sceneMaxMs = 180_000;

export class LivingDrills {
  readonly #world: DrillWorld;
  readonly #random: Random;
  readonly #network: ClientNetwork;
  readonly #operator: Truba;
  readonly #places: Scene["place"][] = ["network"];
  readonly #socket: DirectorySocket | undefined;

  constructor(world: DrillWorld, random: Random, engine: "raft" | "database") {
    this.#world = world;
    this.#random = random;
    this.#network = new ClientNetwork(world, random);
    this.#network.openPorts();
    this.#operator = this.#network.client("operator", world.time);
    if (engine === "database") this.#places.push("instance");
    // Nobody misses a single node when it stalls together with its workers.
    else if (world.hosts.length === 1) {
      this.#socket = new DirectorySocket(world.time, random, this.#host(0));
      this.#places.push("directory", "directory", "embedded");
    }
  }

  /** Throws Violation. */
  play(scenesCount: number): Promise<void> {
    const world = this.#world;
    const playAll = async (): Promise<void> => {
      for (let number = 0; number < scenesCount; number++) {
        const place = pick(this.#random, this.#places);
        const hostsCount = world.hosts.length;
        await this.#play(drawScene(this.#random, { name: `scene${number}`, place, hostsCount }));
      }
      await this.#operator.close();
    };
    return withFixedStacks(async () => {
      const endMs = world.time.monotonicMs() + 2 * scenesCount * sceneMaxMs;
      const state = { hasEnded: false };
      playAll().then(
        () => (state.hasEnded = true),
        (error: Violation) => world.violate(error),
      );
      while (!state.hasEnded) {
        if (world.time.monotonicMs() > endMs) throw new Violation(-1, "living: a call never ends");
        await world.pass(100);
      }
    });
  }

  #host(number: number) {
    const { node, clock } = must(this.#world.machines[number]);
    return { node: must(node), clock: must(clock) };
  }

  async #play(scene: Scene): Promise<void> {
    const { time, trace } = this.#world;
    trace.say("fault", -1, `scene: ${JSON.stringify(scene)}`);
    const stage: Stage = {
      scene,
      runs: [],
      begun: new Set(),
      firstBegin: Promise.withResolvers(),
      fault: Promise.withResolvers(),
    };
    const work = workKinds[scene.kind](this.#operator, scene);
    await work.create();
    const ids: string[] = [];
    const add = async (isLate: boolean): Promise<void> => {
      for (const [number, job] of scene.jobs.entries())
        if (job.isLate === isLate) ids[number] ??= await work.add(number, job);
    };
    if (scene.hasBacklog) await add(false);
    const processes = Array.from({ length: scene.workersCount }, (_, at) => this.#start(stage, at));
    if (!scene.hasBacklog) await delay(time, 500);
    const disturbed = this.#disturb(stage, processes);
    await add(false);
    const faultMs = await stage.fault.promise;
    if (scene.jobs.some(({ isLate }) => isLate))
      await delay(time, Math.max(0, faultMs + 1.3 * scene.leaseMs - time.monotonicMs()));
    await add(true);
    await disturbed;
    const ends = await this.#ends(work, ids);
    for (const process of processes)
      if (!process.wasKilled) await inTurn(process, () => process.db.close());
    const jobs = scene.jobs.map((job, number) => ({
      job,
      runs: stage.runs.filter((run) => run.job === number),
      end: ends[number],
      wasBegun: stage.begun.has(must(ids[number])),
    }));
    const rule = brokenRule({ scene, faultMs, jobs });
    if (rule === undefined) return;
    const details = [{ ...scene, jobs: undefined, faultMs }, ...jobs].map((one) =>
      JSON.stringify(one),
    );
    const title = `living: ${scene.kind}, ${scene.place}, ${scene.fault}: ${rule}`;
    throw new Violation(-1, [title, ...details].join("\n"));
  }

  /** Returns when the time is up, too. */
  async #ends(work: Work, ids: readonly string[]): Promise<(JobEnd | undefined)[]> {
    const { time } = this.#world;
    const endMs = time.monotonicMs() + sceneMaxMs;
    const ends: JobEnd[] = [];
    while (ends.length < ids.length && time.monotonicMs() < endMs) {
      const end = await work.endOf(must(ids[ends.length]));
      if (end === undefined) await delay(time, 500);
      else ends.push(end);
    }
    return ends;
  }

  #start(stage: Stage, number: number): WorkerProcess {
    const { time, trace } = this.#world;
    const { scene, runs } = stage;
    const name = `${scene.name}-worker${number}`;
    const isOwner = scene.hasOwner && number === scene.workersCount - 1;
    const embeds = scene.place === "embedded" || scene.place === "instance";
    const host = this.#host(scene.place === "instance" ? number : 0);
    const clock =
      embeds || isOwner ? host.clock : new HostClock(time, { wallOffsetMs: 0, onTask() {} });
    const random = new SeededRandom(this.#random.u32());
    const channel = embeds
      ? new LocalChannel(host.node, clock, () => Promise.resolve())
      : this.#networkOf(scene).channel(name, clock, random);
    onBegin(channel, (id) => {
      stage.begun.add(id);
      if (number === 0) stage.firstBegin.resolve();
    });
    const db = new Truba(channel, { clock, random, logger: silentLogger });
    const nowMs = (): number => time.monotonicMs() + clock.lagMs;
    const worker = workKinds[scene.kind](db, scene).work(async (job, attempt, signal) => {
      const { waitMs, blocks } = must(scene.jobs[job]);
      const isRepeat = runs.some((run) => run.job === job);
      const run = {
        job,
        worker: number,
        attempt,
        fromMs: nowMs(),
        toMs: Infinity,
        wasAborted: false,
      };
      runs.push(run);
      trace.say("client", -1, `${name}: job ${job} starts, attempt ${attempt}`);
      if (waitMs > 0) await delay(clock, waitMs);
      if (blocks && !(isRepeat && scene.fault === "timeout")) {
        trace.say("fault", -1, `${name} is blocked for ${scene.stallMs} ms`);
        stage.fault.resolve(nowMs());
        clock.block(scene.stallMs);
      }
      run.toMs = nowMs();
      run.wasAborted = signal.aborted;
    });
    worker.finished().catch((error: unknown) => {
      this.#world.violate(new Violation(-1, `living: ${name} has stopped: ${String(error)}`));
    });
    return { name, clock, db, worker };
  }

  #networkOf({ place }: Scene): ClientNetwork | DirectorySocket {
    return place === "network" ? this.#network : must(this.#socket);
  }

  async #disturb(stage: Stage, processes: readonly WorkerProcess[]): Promise<void> {
    const { time, trace } = this.#world;
    const { scene } = stage;
    const { fault, place } = scene;
    if (fault === "block" || fault === "timeout") return;
    // The moment between a `begin` and its handler is too short to be met by chance.
    const aims = scene.attempts === 1 && chance(this.#random, 0.5);
    if (aims) await Promise.race([stage.firstBegin.promise, delay(time, 1_000)]);
    const withinMs = aims ? 4 : pick(this.#random, [10, 100, 1_000]);
    await delay(time, (withinMs * randomBelow(this.#random, 100)) / 100);
    const first = must(processes[0]);
    trace.say("fault", -1, `${first.name}: ${fault}`);
    stage.fault.resolve(time.monotonicMs());
    if (fault === "cuts") return this.#cutConnections(processes);
    if (fault === "stop") return inTurn(first, () => first.worker.stop({ timeout: 10 }));
    if (fault === "close") return inTurn(first, () => first.db.close());
    if (fault === "kill") return this.#kill(first, scene);
    const sleepers = new Set([first.clock]);
    if (fault === "sleep" && place !== "network")
      for (const { clock } of [...processes, this.#host(0)]) sleepers.add(clock);
    // Some systems stop the monotonic clock in a sleep, and others do not.
    const stopsClock = fault === "sleep" && chance(this.#random, 0.5);
    for (const clock of sleepers)
      if (stopsClock) clock.suspend(scene.stallMs);
      else {
        clock.pause();
        time.after(scene.stallMs, () => clock.resume());
      }
    if (place === "network" && chance(this.#random, 0.5))
      time.after(randomBelow(this.#random, scene.stallMs), () =>
        this.#network.disconnect(first.name),
      );
  }

  /** Three bursts, each well within the grace. In some, no new connection is accepted for a while. */
  async #cutConnections(processes: readonly WorkerProcess[]): Promise<void> {
    const { time, trace } = this.#world;
    const random = this.#random;
    for (let burst = 0; burst < 3; burst++) {
      const refusedMs = pick(random, [0, 0, 500, 5_000]);
      for (let cuts = pick(random, [1, 5]); cuts > 0; cuts--) {
        const { name } = pick(random, processes);
        trace.say("fault", -1, `${name} is disconnected`);
        this.#network.disconnect(name);
        if (cuts > 1) await delay(time, pick(random, [1, 10, 200]));
      }
      this.#network.refuseAll(refusedMs > 0);
      await delay(time, refusedMs);
      this.#network.refuseAll(false);
      await delay(time, 2_500);
    }
  }

  #kill(process: WorkerProcess, scene: Scene): void {
    this.#networkOf(scene).host(process.name).kill();
    process.clock.kill();
    process.wasKilled = true;
  }
}

/** Calls the library as its own process would, which may be blocked now. */
function inTurn({ clock }: WorkerProcess, call: () => Promise<void>): Promise<void> {
  return new Promise((resolve) => clock.soon(() => resolve(call())));
}

function onBegin(channel: Channel, listener: (id: string) => void): void {
  const call = channel.call.bind(channel);
  channel.call = (verb, request, options) => {
    const asked = { verb, request } as AnyRequest;
    if (asked.verb === "session.touch" && asked.request.begin === true)
      listener(asked.request.session);
    if (asked.verb === "queue.extend" && asked.request.begin === true)
      for (const { task } of asked.request.leases) listener(String(task));
    return call(verb, request, options);
  };
}
