/**
 * A rolling upgrade while faults strike. All nodes begin as the previous release. Once all have
 * joined, an operator restarts one after the other with the highest level, and tries to finish at
 * random moments.
 *
 *     No node applies a level that it does not support.
 *     No operation exceeds its partition's level.
 *     Levels never fall.
 */
import { must } from "../../src/base/assert.ts";
import { maxLevel, minLevel } from "../../src/base/feature-level.ts";
import type { Random } from "../../src/base/random.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import { type Operation, operationCodes } from "../../src/machines/operation.ts";
import type { Node } from "../../src/node/node.ts";
import { execute } from "../../src/partition/answer.ts";
import { pick } from "../draws.ts";
import type { Host } from "./host.ts";
import type { JoinedWorld } from "./joined-nodes.ts";
import { drawInterval } from "./swarm.ts";
import { Violation } from "./violation.ts";

const stepsPerRun = 40;

/** A read that pretends to have a field of the highest level. */
const newerOperation: Operation = {
  code: operationCodes.recordGet,
  level: maxLevel,
  slot: 0,
  encode(writer) {
    writer.u8(0);
    writer.short(Buffer.alloc(16));
  },
};

export interface UpgradePlan {
  readonly random: Random;
}

export class Upgrades {
  readonly #world: JoinedWorld & { violate(error: Violation): void };
  readonly #random: Random;
  readonly #upgraded = new Set<number>();
  /** By partition: the lowest position that was seen at the highest level. */
  readonly #raisedAt = new Map<number, number>();
  #isOver = false;

  constructor(world: JoinedWorld & { violate(error: Violation): void }, { random }: UpgradePlan) {
    this.#world = world;
    this.#random = random;
  }

  get isFinished(): boolean {
    return this.#raisedAt.size > 0;
  }

  /**
   * The highest feature level of the version that the host starts. A host with a replaced disk gets
   * the new version.
   */
  maxLevelOf(host: Host): number {
    return this.#upgraded.has(host.number) || host.disks > 1 ? maxLevel : minLevel;
  }

  start(): void {
    const { time, machines, swarm } = this.#world;
    time.after(drawInterval(this.#random, swarm.safetyMs / stepsPerRun), () => {
      if (this.#isOver) return;
      const host = pick(this.#random, machines);
      host.arrive(() => void (host.node && this.#step(host, host.node)));
      this.start();
    });
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Checks a node after it may have changed. Throws Violation. */
  look(host: Host, node: Node): void {
    for (const { id, level, position } of node.partitions) {
      const at = `Levels: partition ${id} on h${host.number} is at level ${level}`;
      const raisedAt = this.#raisedAt.get(id) ?? Infinity;
      if (level > node.build.maxLevel)
        throw new Violation(id, `${at}, which its version does not support`);
      if (level === maxLevel) this.#raisedAt.set(id, Math.min(raisedAt, position));
      else if (position >= raisedAt)
        throw new Violation(id, `${at} at position ${position}; it was raised at ${raisedAt}`);
    }
  }

  async #step(host: Host, node: Node): Promise<void> {
    if (node.cluster.nodes().length < this.#world.machines.length) return;
    if (node.build.maxLevel < maxLevel) {
      await node.peers.transferLeadership();
      if (host.node !== node) return;
      this.#upgraded.add(host.number);
      this.#world.trace.say("host", -1, `h${host.number} is upgraded`);
      return host.die("kill");
    }
    const partition = must(pick(this.#random, node.partitions));
    const { id, level } = partition;
    const accepted = (): void => {
      if (level === maxLevel) return;
      this.#world.violate(
        new Violation(id, `Levels: a newer operation was done at level ${level}`),
      );
    };
    execute(partition, newerOperation).then(accepted, () => {});
    // A delayed proposal of an earlier upgrade names a lower level.
    if (level === maxLevel) execute(partition, levelOperation(minLevel)).catch(() => {});
    await node.upgrade.finish().catch(() => {});
  }
}
