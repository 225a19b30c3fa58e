/** Writes records at random nodes, and requires that every acknowledged one is kept. */
import { must } from "../../src/base/assert.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import type { Node } from "../../src/node/node.ts";
import { slotOfAscii } from "../../src/placement/slots.ts";
import { drawInterval, pick } from "../cluster/swarm.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "./member-host.ts";
import type { MemberWorld } from "./member-world.ts";

interface Acknowledged {
  readonly key: string;
  readonly value: string;
  readonly partition: number;
  /** The write is at this position of the log, or before. */
  readonly position: number;
}

export class MemberLoad {
  /** As the library does, the clients keep to one cluster. `undefined`: any. */
  clusterId: string | undefined;
  acknowledged: Acknowledged[] = [];
  isPaused = false;
  writes = 0;
  readonly #world: MemberWorld;
  readonly #random: Random;

  constructor(world: MemberWorld, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    this.#world.time.after(Math.ceil(drawInterval(this.#random, 60)), () => {
      const running = this.#world.hosts.filter(({ node }) => node !== undefined);
      if (!this.isPaused && running.length > 0) {
        const { node, clock } = pick(this.#random, running);
        clock?.soon(() => this.#write(must(node)));
      }
      this.start();
    });
  }

  /** The majority is lost: only the writes that one of these nodes has applied must be kept. */
  keepHeldBy(survivors: readonly Node[]): void {
    this.acknowledged = this.acknowledged.filter(({ partition, position }) =>
      survivors.some(({ partitions }) => must(partitions[partition]).position >= position),
    );
  }

  /** The host must be ready. Throws Violation. */
  async require(host: MemberHost): Promise<void> {
    const { requests } = must(host.node);
    const owner = requests.openOwner();
    const expected = [...this.acknowledged];
    const reads = expected.map(({ key }) => requests.call("record.get", { key }, { owner }));
    const read = await this.#world.outcome(Promise.all(reads));
    if (read?.status !== "fulfilled")
      throw new Violation(-1, `liveness: ${host.name} answers no reads: ${String(read?.reason)}`);
    for (const [at, { key, value, partition }] of expected.entries())
      if (Buffer.from(read.value[at]?.value ?? []).toString() !== value)
        throw new Violation(partition, `P1: the acknowledged ${key} is lost at ${host.name}`);
  }

  #write(node: Node): void {
    const { requests, identity } = node;
    if (identity.clusterId !== (this.clusterId ?? identity.clusterId)) return;
    const key = `key${++this.writes}`;
    // Large enough that logs are trimmed, and new members need checkpoints.
    const value = key.padEnd(randomBelow(this.#random, 4_000), ".");
    const request = { key, value: Buffer.from(value) };
    const done = (): void => {
      const { id: partition, position } = node.partitionOf(slotOfAscii(key));
      this.acknowledged.push({ key, value, partition, position });
    };
    requests.call("record.set", request, { owner: requests.openOwner() }).then(done, () => {});
  }
}
