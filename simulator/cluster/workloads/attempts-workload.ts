/**
 * The load of a run with `--attempts`: the rule of docs/reference/attempts.md. Tasks and sessions
 * go to HTTP handlers and to workers on every node, among poison jobs, throttling, outages and
 * orderly restarts. No process crashes, since a crash counts as an attempt.
 *
 *   A1  work that never failed is never dead, and an HTTP handler gets it as attempt 1
 *   A2  poison work ends dead, with a reason
 *   A3  good work keeps making progress
 *   A4  work with one attempt starts once; if a stop interrupts it, it is dead in spite of A1
 */
import { text as asText } from "../../../src/client/definitions.ts";
import { must } from "../../../src/base/assert.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { Deliveries } from "../../../src/delivery/deliveries.ts";
import { detached } from "../../../src/machines/owner.ts";
import { kindDefaults } from "../../../src/machines/sessions/kinds.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { workerStopped } from "../../../src/protocol/reason.ts";
import { pick } from "../../draws.ts";
import {
  AttemptsHandler,
  type Job,
  type Nature,
  graceMs,
  isPoison,
  timeoutMs,
} from "./attempts-handler.ts";
import type { Cluster } from "../cluster.ts";
import type { Host } from "../host.ts";
import { fairWeather } from "../network/paths.ts";
import { type Swarm } from "../swarm.ts";
import { Violation } from "../violation.ts";

/** Each name is used for both a queue and a session kind. */
const names = ["posted", "worked"] as const;
const delayMs = 100;
const jobEveryMs = 200;
/** The time limit for a good job, from its submission or the end of the last outage. */
const goodMaxMs = 45_000;
const burstCount = 6;
const poisonMaxMs = 240_000;

export function attemptsSwarm(swarm: Swarm): Swarm {
  const hosts = swarm.hosts > 3 ? 3 : 1;
  const maxRepeats = 1 + (swarm.hosts % 3);
  const kinds = names.map((name, number) => ({ ...kindDefaults, name, number, maxRepeats }));
  const calm = { faultEveryMs: {}, weather: fairWeather, limits: {}, wallOffsetMaxMs: 0 };
  const members = { hosts, replicationFactor: hosts, changeEveryMs: 0, deadAfterMs: 10_000 };
  return { ...swarm, ...calm, ...members, kinds, safetyMs: 40_000 };
}

export interface DeadJob {
  readonly text: string;
  readonly reason: string | undefined;
}

export class AttemptsWorkload {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #handler: AttemptsHandler;
  readonly #deliveries = new WeakMap<Node, Deliveries>();
  /** Acknowledged jobs that are neither done nor dead. */
  readonly #open = new Set<Job>();
  /** Found dead, and not checked yet. */
  readonly #dead: DeadJob[] = [];
  #isInjectingFaults = true;
  #hasEnded = false;
  #acknowledged = 0;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#handler = new AttemptsHandler(cluster.time, random);
  }

  get jobs(): number {
    return this.#acknowledged;
  }

  /** Throws Violation. */
  async play(): Promise<void> {
    const cluster = this.#cluster;
    cluster.start();
    await cluster.pass(15_000);
    for (const loop of [this.#produce(), this.#restartNodes(), this.#causeOutages()])
      loop.catch((error: Violation) => cluster.violate(error));
    const calmAtMs = cluster.time.monotonicMs() + cluster.swarm.safetyMs;
    // Keep submitting good jobs: only their success distinguishes a bad job's 503 from an outage.
    for (let oldest: Job | undefined; (oldest?.enteredMs ?? 0) <= calmAtMs;) {
      await cluster.pass(1_000);
      this.#isInjectingFaults = cluster.time.monotonicMs() < calmAtMs;
      this.#check(calmAtMs);
      oldest = [...this.#open][0];
      if (oldest === undefined && !this.#isInjectingFaults) break;
    }
    this.#hasEnded = true;
    // The last restart may still be going on.
    await cluster.pass(15_000);
  }

  #check(calmAtMs: number): void {
    const nowMs = this.#cluster.time.monotonicMs();
    const hasOneAttempt = this.#cluster.swarm.kinds[0]?.maxRepeats === 1;
    const repeated = hasOneAttempt && this.#handler.jobs.find(({ startsCount }) => startsCount > 1);
    if (repeated) throw violation("A4", repeated, "has one attempt, and has started twice");
    for (const { node } of this.#cluster.machines)
      for (const partition of node?.partitions ?? [])
        if (partition.hasState) findDead(partition, this.#dead);
    for (const { text, reason } of this.#dead.splice(0)) {
      const job = this.#handler.jobOf(text);
      if (hasOneAttempt && reason === workerStopped) {
        // A post may be interrupted before its answer shows that the handler has rejected it.
        if (job.startsCount === 0 && job.attempt === undefined)
          throw violation("A4", job, "is dead after a stop, and no handler has seen it");
        this.#open.delete(job);
        continue;
      }
      if (!isPoison(job)) throw violation("A1", job, `never failed, and is dead: ${reason}`);
      // A job already suspected for its own 503 may hit an outage before the breaker opens.
      const metOutage = job.nature === "unavailable" && /answered (410|502)/.test(reason ?? "");
      if (!metOutage && !/poison|answered 50[034]|took longer/.test(reason ?? ""))
        throw violation("A2", job, `is dead with the reason ${reason}`);
      this.#open.delete(job);
    }
    for (const job of this.#open) {
      const waitedMs = nowMs - Math.max(job.enteredMs, this.#handler.downUntilMs);
      if (!isPoison(job) && (job.attempt ?? 1) > 1)
        throw violation("A1", job, "never failed, and has used up an attempt");
      if (job.isDone) this.#open.delete(job);
      else if (!isPoison(job) && waitedMs > goodMaxMs)
        throw violation("A3", job, `has waited ${waitedMs} ms for a handler that works`);
      else if (nowMs > calmAtMs + poisonMaxMs) throw violation("A2", job, "is not dead");
    }
  }

  async #produce(): Promise<void> {
    const random = this.#random;
    const { time, machines } = this.#cluster;
    for (;;) {
      await delay(time, jobEveryMs);
      if (this.#hasEnded) return;
      for (const host of machines) this.#maybeWork(host);
      const target = { name: pick(random, names), isTask: chance(random, 0.5) };
      const poison = pick<Nature>(random, ["throws", "hangs", "late", "unavailable"]);
      const draw = this.#isInjectingFaults ? randomBelow(random, 100) : Infinity;
      // Six bad jobs in a row open a breaker, and twenty good ones meet the rate limit.
      const [nature, count]: [Nature, number] =
        draw < 12
          ? draw < 2
            ? [poison, burstCount]
            : [draw < 6 ? poison : "slow", 1]
          : ["good", 1];
      const { node, clock } = pick(random, machines);
      if (node === undefined) continue;
      for (let i = draw === 99 ? 20 : count; i > 0; i--)
        // A rejected or unanswered job may or may not exist.
        clock?.soon(() => void this.#enter(node, target, nature).catch(() => {}));
    }
  }

  async #enter(
    { requests }: Node,
    { name, isTask }: { name: string; isTask: boolean },
    nature: Nature,
  ): Promise<void> {
    const { jobs } = this.#handler;
    const { time, swarm, trace } = this.#cluster;
    const job = {
      id: jobs.length,
      nature,
      enteredMs: time.monotonicMs(),
      isDone: false,
      startsCount: 0,
    };
    jobs.push(job);
    trace.say("client", -1, `job ${job.id}, ${nature}: ${isTask ? "queue" : "kind"} ${name}`);
    const data = Buffer.from(String(job.id));
    const context = { owner: detached };
    if (isTask) {
      const maxDeliveries = swarm.kinds[0]?.maxRepeats ?? 0;
      await requests.call("queue.create", { queue: name, maxDeliveries, ifAbsent: true }, context);
      await requests.call("queue.push", { queue: name, payload: data }, context);
    } else await requests.call("session.new", { kind: name, data, afterMs: 0 }, context);
    this.#acknowledged++;
    this.#open.add(job);
  }

  /** Starts the deliveries and workers of a node, as `truba serve` and a program would. */
  #maybeWork({ node, clock }: Host): void {
    if (node === undefined || clock === undefined || this.#deliveries.has(node)) return;
    if (!node.partitions.every(({ serves }) => serves)) return;
    const world = { clock, random: new SeededRandom(this.#random.u32()), logger: silentLogger };
    const channel = () => new LocalChannel(node, clock, () => Promise.resolve());
    const endpoint = this.#handler.endpoint(clock);
    const route = { name: "posted", keys: [], timeoutMs, concurrency: 8, delayMs, endpoint };
    const { silenceMs, maxRepeats } = must(this.#cluster.swarm.kinds[0]);
    const deliveries = new Deliveries(world, channel(), [
      { ...route, source: "kind", silenceMs, maxRepeats },
      { ...route, source: "queue" },
    ]);
    this.#deliveries.set(node, deliveries);
    const options = { concurrency: 2, backoff: { first: delayMs }, onError() {} };
    const db = new Truba(channel(), world);
    const work = async (): Promise<void> => {
      deliveries.run();
      db.sessions("worked", { record: asText() }).handle(options, async ({ records }) => {
        await this.#handler.work(clock, records.join());
        return { delete: true };
      });
      const created = { queue: "worked", maxDeliveries: maxRepeats, ifAbsent: true };
      await node.requests.call("queue.create", created, { owner: detached });
      db.queue("worked").work(options, (task) => this.#handler.work(clock, task.text()));
    };
    clock.soon(() => void work().catch(() => {}));
  }

  /** Stops one node at a time, in the order of `truba serve`. */
  async #restartNodes(): Promise<void> {
    const { time, machines, trace } = this.#cluster;
    for (;;) {
      await delay(time, 4_000 + randomBelow(this.#random, 6_000));
      if (!this.#isInjectingFaults) return;
      const host = pick(this.#random, machines);
      const deliveries = machines.map(({ node }) => node && this.#deliveries.get(node));
      const { node } = host;
      if (node === undefined || deliveries.includes(undefined)) continue;
      trace.say("fault", -1, `h${host.number} stops in order`);
      await node.peers.transferLeadership();
      await Promise.all([deliveries[host.number]?.stop(graceMs), node.finishWork(graceMs)]);
      await node.drain();
      host.die("kill");
    }
  }

  async #causeOutages(): Promise<void> {
    const { time, trace } = this.#cluster;
    for (let pauseMs = 3_000; ; pauseMs = 25_000) {
      await delay(time, pauseMs + randomBelow(this.#random, 10_000));
      if (!this.#isInjectingFaults) return;
      this.#handler.beginOutage(this.#cluster.swarm.kinds[0]?.maxRepeats === 1);
      trace.say("fault", -1, `the handler is down until ${this.#handler.downUntilMs}`);
    }
  }
}

/** Adds a replica's dead tasks and sessions to `found`, once their values have been read. */
export function findDead(
  { stack: { queues, sessions }, answers }: Partition,
  found: DeadJob[],
): void {
  const page = { state: "dead", count: 1_000 } as const;
  const { answer, reads } = answers.collect(() => [
    ...names
      .flatMap((queue) =>
        queues.has(queue) ? queues.read("queue.peek", { queue, ...page }).tasks : [],
      )
      .map(({ payload, failures }) => ({
        values: [must(payload)],
        reason: failures?.at(-1)?.reason,
      })),
    ...sessions.read("session.list", page).sessions.map(({ session, lastError }) => ({
      values: sessions.read("session.get", { session }).records,
      reason: lastError,
    })),
  ]);
  const add = (error?: Error): void => {
    for (const { values, reason } of error === undefined ? answer : [])
      found.push({ text: values.map((value) => Buffer.from(value)).join(), reason });
  };
  if (reads === undefined) add();
  else reads.start("query", add);
}

function violation(invariant: string, { id, nature }: Job, text: string): Violation {
  return new Violation(-1, `attempts ${invariant}: job ${id} (${nature}) ${text}`);
}
