/** One seed of the outage scenario. The library reaches simulated nodes through their client ports. */
import { must } from "../../src/base/assert.ts";
import type { Environment } from "../../src/base/environment.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";
import * as library from "../../src/client/public-names.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import type { Node } from "../../src/node/node.ts";
import { healthError } from "../../src/node/readiness.ts";
import type { DatabaseOptions } from "../../src/node/database/database-start.ts";
import { ClientPort } from "../../src/server/resp/client-port.ts";
import { CommandIndex } from "../../src/server/resp/command-index.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import { ServerContext } from "../../src/server/server-context.ts";
import { type RunOptions, type SeedReport, describe } from "../cluster/run.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import { MemberWorld } from "../members/member-world.ts";
import { SimulatedDatabase } from "../database/simulated-database.ts";
import { DatabaseConnection } from "../database/database-connection.ts";
import { pick } from "../draws.ts";
import { auditValues } from "../values/value-audit.ts";
import { withFixedStacks } from "./fixed-stacks.ts";
import { type OutageShape, drawShape } from "./outage-shape.ts";
import { type Gauges, Outage, type Site } from "./scenario.ts";

export type OutageReport = Outage["counts"] &
  Pick<SeedReport, "seed" | "hash" | "events" | "virtualMs" | "deaths" | "violation">;

export async function runOutageSeed(
  seed: number,
  { onLine }: Pick<RunOptions, "onLine"> = {},
): Promise<OutageReport> {
  const shape = drawShape(seed);
  const world = new OutageWorld(seed, shape, onLine);
  const outage = new Outage(world, shape);
  const play = (): Promise<void> => withFixedStacks(() => world.play(outage));
  const violation = await withLimits(shape.limits, play).then(() => undefined, describe);
  const { trace, time, deaths } = world;
  const { hash, events } = trace;
  return { seed, hash, events, virtualMs: time.monotonicMs(), deaths, ...outage.counts, violation };
}

class OutageWorld extends MemberWorld implements Site {
  readonly library = library;
  readonly clock = this.time;
  readonly db: Truba;
  readonly #shape: OutageShape;
  readonly #database = new SimulatedDatabase(this.time);
  /** By partition and position. */
  readonly #digests = new Map<string, number>();

  constructor(seed: number, shape: OutageShape, onLine: RunOptions["onLine"]) {
    super(seed, { hosts: shape.disksBytes.length, onLine, latencyMaxMs: 1 });
    this.#shape = shape;
    this.#database.onViolation = (text) => this.violate(new Violation(-1, text));
    const { clock, random } = this;
    const addresses = this.hosts.map(({ address }) => address);
    const network = this.network.host("client");
    const timeoutMs = limits.clientTimeoutMs;
    const channel = new RespChannel({ network, clock, random, addresses, timeoutMs });
    this.db = new Truba(channel, { clock, random, logger: silentLogger });
  }

  async play(outage: Outage): Promise<void> {
    const { resource, layout, partitions, disksBytes, loads } = this.#shape;
    this.say(`${resource}, ${layout}, ${partitions} partitions: ${JSON.stringify(loads)}`);
    const join = layout === "single" ? [] : this.hosts.map(({ address }) => address);
    const maxBytes = resource === "memory" ? limits.memoryEmbeddedMinBytes : undefined;
    for (const host of this.hosts) {
      host.files.capacityBytes = must(disksBytes[host.number]);
      host.diskMaxMs = 2;
      host.options = {
        partitions,
        walSegmentBytes: limits.walSegmentMinBytes,
        memory: { maxBytes, machineBytes: 2 ** 34 },
        placement: layout === "spread" ? layout : undefined,
        cluster: { join, rebalanceAfterMs: 500, deadAfterMs: limits.deadAfterMs },
      };
      host.start();
    }
    const outcome = await this.outcome(
      this.checkReplicas().then(() => outage.play()),
      3_600_000,
    );
    if (outcome === undefined) throw new Violation(-1, "liveness: a call never ends");
    if (outcome.status === "rejected") throw outcome.reason;
  }

  /** No document is written, so the nodes need no links for them. */
  override opened(_host: MemberHost, node: Node): void {
    this.rosters.opened(node);
  }

  logOf(clock: Clock): DatabaseOptions | undefined {
    if (this.#shape.layout !== "database") return undefined;
    const { time, random } = this;
    const weather = { latencyMs: 2, failures: 0, newsMs: 2, isSynchronous: true };
    return {
      database: new DatabaseConnection({ database: this.#database, time, clock, random, weather }),
    };
  }

  async listen({ address }: MemberHost, node: Node, { clock, logger, network }: Environment) {
    const context = new ServerContext({ node, clock, logger, advertised: address, version: "1" });
    await new ClientPort(context, new CommandIndex(commandTable())).listen(network, address);
    context.eventLoopDelay.stop();
  }

  async measure(): Promise<Gauges[]> {
    this.#compareDigests();
    return this.hosts.flatMap(({ node, files }) => {
      if (node === undefined) return [];
      const { memory, condition } = node;
      const isFull = this.#shape.resource === "memory" ? memory.refuses : condition === "diskfull";
      return { fillRatio: memory.ratio, freeBytes: files.freeBytesSync("/srv"), isFull };
    });
  }

  async kill(): Promise<void> {
    const host = pick(this.random, this.hosts);
    host.end("kill");
    await delay(this.clock, pick(this.random, [100, 2_000]));
    host.start();
    await this.#until(() => (host.node === undefined ? `${host.name} does not start` : undefined));
  }

  async checkReplicas(): Promise<void> {
    await this.#until(() => this.#problem());
    this.#compareDigests();
    for (const { node } of this.hosts) await auditValues(must(node));
  }

  say(text: string): void {
    this.trace.say("client", -1, text);
  }

  #problem(): string | undefined {
    const positions: number[] = [];
    for (const { name, node } of this.hosts) {
      if (node === undefined) return `${name} does not run`;
      const error = healthError(node);
      if (error !== undefined) return `${name} is not healthy: ${error.message}`;
      for (const { id, position } of node.replicas)
        if ((positions[id] ??= position) !== position) return `a replica of partition ${id} lags`;
    }
    return undefined;
  }

  #compareDigests(): void {
    for (const { name, node } of this.hosts)
      for (const { id, position, number, digest } of node?.replicas ?? []) {
        const place = `partition ${id} at position ${position}, operation ${number}`;
        if ((this.#digests.get(place) ?? digest) !== digest)
          throw new Violation(id, `P5: ${name} has another digest of ${place}`);
        this.#digests.set(place, digest);
        this.trace.mix("host", id, position, number, digest);
      }
  }

  async #until(problemOf: () => string | undefined): Promise<void> {
    const endMs = this.clock.monotonicMs() + this.#shape.phaseMaxMs;
    for (let problem = problemOf(); problem !== undefined; problem = problemOf()) {
      if (this.clock.monotonicMs() > endMs) throw new Violation(-1, `liveness: ${problem}`);
      await delay(this.clock, 70);
    }
  }
}
