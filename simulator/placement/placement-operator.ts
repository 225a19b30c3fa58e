/**
 * Grows and shrinks a spread cluster, and destroys its machines one at a time. It rarely waits for
 * a step's moves to finish, so steps overlap.
 */
import { must } from "../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import type { ClusterView } from "../../src/cluster/cluster-view.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "../members/member-host.ts";
import { imbalance } from "./balance.ts";
import type { PlacementChecks } from "./placement-checks.ts";
import { type Scene, nodesMinCount, segmentBytes } from "./placement-shape.ts";

interface OperatorParts {
  readonly scene: Scene;
  readonly random: Random;
  readonly checks: PlacementChecks;
  /** The session kinds configured on every node. */
  readonly kinds: readonly KindSettings[];
}

const steps = ["add", "add", "remove", "lose", "lose", "wipe", "restart", "switch"] as const;

export class PlacementOperator {
  readonly #parts: OperatorParts;
  readonly #scene: Scene;
  /** Node ids of destroyed machines that are still in the roster. */
  readonly #lost = new Map<MemberHost, number>();
  #isSpread = true;

  constructor(parts: OperatorParts) {
    this.#parts = parts;
    this.#scene = parts.scene;
  }

  /** Some clusters begin with full replication, and are spread under load. */
  async create(): Promise<void> {
    const { world, shape, outages } = this.#scene;
    const hosts = world.hosts.slice(0, shape.nodes);
    this.#isSpread = chance(this.#parts.random, 0.85);
    for (const host of hosts) this.#startMember(host, hosts);
    await outages.until("all nodes are ready", () => hosts.every(({ isReady }) => isReady));
  }

  async step(): Promise<void> {
    const { random } = this.#parts;
    const { outages, shape } = this.#scene;
    const host = pick(random, outages.members);
    const step = this.#isSpread || chance(random, 0.3) ? pick(random, steps) : "switch";
    const mayShrink = outages.members.length > Math.max(nodesMinCount, shape.factor);
    // With factor 1, no other node has the data of a destroyed disk.
    const mayDestroy = shape.factor > 1;
    if (step === "switch") await this.#switchPlacement();
    else if (step === "restart") await this.#restart(host);
    else if (step === "wipe" && mayDestroy) await this.#wipe(host);
    else if (step === "lose" && mayDestroy && mayShrink) await this.#lose(host);
    else if (step !== "add" && mayShrink) await this.#remove(host);
    else await this.#add();
  }

  /** Without faults: removes the lost members, and waits until all moves have ended. */
  async settle(): Promise<void> {
    await this.#removeLost();
    const missing = (): string | undefined =>
      imbalance(this.#scene, { roster: must(this.#parts.checks.roster), isSpread: this.#isSpread });
    const goal = (): string => `the moves end: ${missing()}`;
    await this.#scene.outages.until(goal, () => missing() === undefined, 0);
  }

  async #add(): Promise<void> {
    const { world, outages, counts } = this.#scene;
    const host = world.hosts.find((each) => !outages.targets.has(each) && !this.#lost.has(each));
    if (host === undefined) return this.#restart(pick(this.#parts.random, outages.members));
    counts.joins++;
    this.#startMember(host, [...outages.members, host]);
    await outages.until(`the new ${host.name} is ready`, () => host.isReady);
  }

  async #restart(host: MemberHost): Promise<void> {
    const { world, outages } = this.#scene;
    await this.#takeDown(host, true);
    const downMs = randomBelow(this.#parts.random, 1_000);
    outages.note(downMs);
    await world.pass(downMs);
    outages.targets.add(host);
    host.start();
  }

  async #wipe(host: MemberHost): Promise<void> {
    const { outages, counts } = this.#scene;
    counts.wipes++;
    await this.#takeDown(host, chance(this.#parts.random, 0.5));
    host.wipe();
    this.#startMember(host, [...outages.members, host]);
    await outages.until(`the wiped ${host.name} is ready`, () => host.isReady);
  }

  async #lose(host: MemberHost): Promise<void> {
    const { random, checks } = this.#parts;
    const { outages, counts } = this.#scene;
    counts.lostNodes++;
    const nodeId = await this.#nodeIdOf(host);
    await this.#takeDown(host, false);
    host.wipe();
    this.#lost.set(host, nodeId);
    // With full replication, its replicas stay in the roster until it is removed.
    if (!this.#isSpread || chance(random, 0.3)) return this.#removeLost();
    const isRebuilt = (): boolean =>
      must(checks.roster).members.every(
        ({ node, replicas }) => node !== nodeId || replicas.every((replica) => replica === 0),
      );
    await outages.until(`the replicas of ${host.name} are rebuilt`, isRebuilt);
  }

  async #removeLost(): Promise<void> {
    for (const [host, nodeId] of this.#lost) await this.#removeMember(host, nodeId);
    this.#lost.clear();
  }

  /**
   * Removes a member, and destroys its disk as soon as the cluster reports that it is not needed.
   */
  async #remove(host: MemberHost): Promise<void> {
    const { outages, counts } = this.#scene;
    counts.removals++;
    const nodeId = await this.#nodeIdOf(host);
    // A service manager does not restart a removed node, so its refusal to start is expected.
    outages.targets.delete(host);
    await this.#removeMember(host, nodeId);
    if (chance(this.#parts.random, 0.5)) {
      outages.note();
      host.end("powerLoss");
    }
    await outages.until(`the removed ${host.name} stops`, () => !host.isRunning);
    host.wipe();
  }

  async #removeMember(host: MemberHost, nodeId: number): Promise<void> {
    const { world, outages } = this.#scene;
    const ask = this.#retrying((view) => view.removeMember({ name: host.name, force: false }));
    await outages.until(`${host.name} is removed`, () => {
      if (!this.#lost.has(host) && !host.wasRemoved && host.refusal === undefined) host.start();
      ask();
      return world.rosters.isRemoved(nodeId);
    });
  }

  async #switchPlacement(): Promise<void> {
    const { outages, counts, world } = this.#scene;
    counts.placementChanges++;
    this.#isSpread = !this.#isSpread;
    const placement = this.#isSpread ? "spread" : "full";
    world.trace.say("members", -1, `the operator sets placement ${placement}`);
    await outages.until(
      `the placement is ${placement}`,
      this.#retrying((view) => view.setPlacement(placement)),
    );
  }

  /**
   * Returns a function that repeats a command at any members, and says whether it has succeeded.
   * It waits for each answer, since a late repetition could undo a later command.
   */
  #retrying(command: (view: ClusterView) => Promise<unknown>): () => boolean {
    const { random } = this.#parts;
    let isDone = false;
    let isPending: (() => boolean) | undefined;
    return () => {
      if (isDone || isPending?.() === true || !chance(random, 0.1)) return isDone;
      const host = pick(random, this.#scene.outages.members);
      const { node, clock } = host;
      if (node === undefined) return false;
      let isAnswered = false;
      isPending = () => !isAnswered && host.node === node;
      const run = async (): Promise<void> => {
        const [{ status }] = await Promise.allSettled([command(node.cluster)]);
        isAnswered = true;
        isDone ||= status === "fulfilled";
      };
      clock?.soon(() => void run());
      return false;
    };
  }

  async #nodeIdOf(host: MemberHost): Promise<number> {
    await this.#scene.outages.until(`${host.name} runs`, () => host.node !== undefined);
    return must(host.node).identity.nodeId;
  }

  async #takeDown(host: MemberHost, isOrderly: boolean): Promise<void> {
    const { outages } = this.#scene;
    outages.targets.delete(host);
    if (isOrderly) host.stop();
    else host.end(chance(this.#parts.random, 0.5) ? "kill" : "powerLoss");
    await outages.until(`${host.name} has stopped`, () => {
      outages.note(10);
      return !host.isRunning;
    });
  }

  #startMember(host: MemberHost, join: readonly MemberHost[]): void {
    const { shape, outages } = this.#scene;
    const { partitions, factor, rebuildAfterMs, rebalanceAfterMs } = shape;
    host.options = {
      partitions,
      replicationFactor: factor,
      placement: this.#isSpread ? "spread" : undefined,
      kinds: this.#parts.kinds,
      walSegmentBytes: segmentBytes,
      cluster: { join: join.map(({ address }) => address), rebuildAfterMs, rebalanceAfterMs },
    };
    outages.targets.add(host);
    host.start();
  }
}
