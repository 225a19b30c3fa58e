/**
 * The load of a run with `--handlers`. Every node runs the shipped delivery, and jobs enter at any
 * node as sessions or tasks. After the faults each acknowledged job must be finished by the
 * handler.
 */
import { must } from "../../../src/base/assert.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type Random, chance } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { CallOptions } from "../../../src/protocol/channel.ts";
import { Deliveries } from "../../../src/delivery/deliveries.ts";
import { detached } from "../../../src/machines/owner.ts";
import { kindDefaults } from "../../../src/machines/sessions/kinds.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { Node } from "../../../src/node/node.ts";
import type {
  RequestOf,
  ResponseOf,
  SessionHandle,
  Verb,
} from "../../../src/protocol/verbs/requests.ts";
import { pick } from "../../draws.ts";
import type { Cluster } from "../cluster.ts";
import { HandlerChecks } from "../checkers/handler-checks.ts";
import type { Host } from "../host.ts";
import { SimulatedEndpoint } from "./simulated-endpoint.ts";
import {
  type Conduct,
  type Posted,
  SimulatedHandler,
  holdMs,
  timeoutMs,
} from "./simulated-handler.ts";
import { type Swarm } from "../swarm.ts";
import { Violation } from "../violation.ts";

const name = "jobs";
const delayMs = 100;
const jobEveryMs = 150;
/** Twice the longest back-off. */
const finishMaxMs = 600_000;

/** A cluster in which every node keeps its replicas. */
export function handlerSwarm(swarm: Swarm): Swarm {
  const hosts = Math.min(swarm.hosts, 3);
  const { rot: _rot, wipe: _wipe, ...faultEveryMs } = swarm.faultEveryMs;
  const kinds = [{ ...kindDefaults, name, number: 1, delayMs, maxRepeats: 0, silenceMs: holdMs }];
  const members = { hosts, replicationFactor: hosts, changeEveryMs: 0 };
  const safetyMs = Math.min(swarm.safetyMs, 30_000);
  return { ...swarm, ...members, faultEveryMs, kinds, safetyMs };
}

export class HandlerWorkload {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #handler: SimulatedHandler;
  readonly #checks = new HandlerChecks();
  readonly #delivering = new WeakSet<Node>();
  readonly #acknowledged: number[] = [];
  #producing = true;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#handler = new SimulatedHandler(cluster.time, random);
  }

  /** Jobs that were acknowledged. */
  get jobs(): number {
    return this.#acknowledged.length;
  }

  /** Plays the faults, heals, and waits for the last job. Throws Violation. */
  async play(): Promise<void> {
    const cluster = this.#cluster;
    cluster.start();
    void this.#produce();
    await cluster.pass(cluster.swarm.safetyMs);
    this.#producing = false;
    this.#handler.heal();
    cluster.heal();
    for (let waitedMs = 0; !cluster.machines.every(isDrained); waitedMs += 1_000) {
      if (waitedMs > finishMaxMs)
        throw new Violation(-1, `handlers: jobs are left ${waitedMs} ms after all was healed`);
      await cluster.pass(1_000);
    }
    const lost = this.#acknowledged.find((job) => !this.#handler.finished.has(job));
    if (lost !== undefined)
      throw new Violation(-1, `handlers: job ${lost} is gone, but its handler never finished it`);
    this.#checks.checkNoneEarly();
  }

  async #produce(): Promise<void> {
    const { time, machines } = this.#cluster;
    for (let job = 1; ; job++) {
      await delay(time, jobEveryMs);
      for (const host of machines) this.#maybeDeliver(host);
      const { node, clock } = pick(this.#random, machines);
      // A rejected or unanswered job may or may not exist.
      if (this.#producing && node !== undefined)
        clock?.soon(() => void this.#enter(node, job).catch(() => {}));
    }
  }

  async #enter({ requests }: Node, job: number): Promise<void> {
    const data = Buffer.from(`${job} 0`);
    const context = { owner: detached };
    if (chance(this.#random, 0.7))
      await requests.call("session.new", { kind: name, data, afterMs: 0 }, context);
    else {
      const settings = { queue: name, leaseMs: holdMs, maxDeliveries: 0, ifAbsent: true };
      await requests.call("queue.create", settings, context);
      await requests.call("queue.push", { queue: name, payload: data }, context);
    }
    this.#acknowledged.push(job);
  }

  #maybeDeliver({ node, clock }: Host): void {
    if (node === undefined || clock === undefined || this.#delivering.has(node)) return;
    this.#delivering.add(node);
    const concurrency = pick(this.#random, [1, 4, 8]);
    const answer = (id: string, posted: Posted): Conduct => this.#answer(node, id, posted);
    const route = () => {
      const endpoint = new SimulatedEndpoint({
        cluster: this.#cluster,
        clock,
        concurrency,
        answer,
      });
      return { name, keys: [], timeoutMs, concurrency, delayMs, endpoint };
    };
    const channel = new WatchedChannel(node, clock, () => Promise.resolve());
    channel.checks = this.#checks;
    const world = { clock, random: new SeededRandom(this.#random.u32()), logger: silentLogger };
    const deliveries = new Deliveries(world, channel, [
      { ...route(), source: "kind", silenceMs: holdMs, maxRepeats: 0 },
      { ...route(), source: "queue" },
    ]);
    clock.soon(() => deliveries.run());
  }

  #answer(node: Node, id: string, posted: Posted): Conduct {
    const conduct = this.#handler.answer(posted);
    const line = `${node.identity.name} posts ${JSON.stringify(posted)}: ${JSON.stringify(conduct)}`;
    this.#cluster.trace.say("client", -1, line);
    try {
      this.#checks.posted(node, id, posted, "storeMs" in conduct ? conduct.storeMs : 0);
    } catch (error) {
      this.#cluster.violate(error as Violation);
    }
    return conduct;
  }
}

/** Reports successful stores to the checks, since only those guarantee a delay. */
class WatchedChannel extends LocalChannel {
  checks: HandlerChecks | undefined;

  override async call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options?: CallOptions,
  ): Promise<ResponseOf<V>> {
    const response = await super.call(verb, request, options);
    if (verb === "session.store" || ("next" in request && request.next === "retry"))
      must(this.checks).stored(
        request as SessionHandle,
        "reason" in request ? delayMs / 2 : undefined,
      );
    return response;
  }
}

export function isDrained({ node }: Pick<Host, "node">): boolean {
  return (
    node?.partitions.every((partition) => {
      if (!partition.hasState) return false;
      const { serves, stack } = partition;
      const { active, stored } = stack.sessions.totals;
      const { waiting, delayed, leased } = stack.queues.totals;
      return serves && active + stored + waiting + delayed + leased === 0;
    }) ?? false
  );
}
