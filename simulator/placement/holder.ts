/**
 * A connection at each node holds a task or session that never times out. It must keep it across
 * replica moves and other nodes' crashes, unless its own node may have been declared dead. The work
 * must be released when the connection ends, even if its node never returns.
 */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { chance } from "../../src/base/random.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "../members/member-host.ts";
import { type Connection, recoveryMs } from "./connection.ts";
import { type HeldWork, heldTask, isHeld } from "./held-work.ts";
import type { PlacementChecks } from "./placement-checks.ts";
import type { PlacementPort } from "./placement-port.ts";
import { type Scene, foreverMs, kindOf } from "./placement-shape.ts";
import { Probe } from "./probe.ts";

export const heldKind = kindOf("held", 22, foreverMs);

interface Holding {
  readonly connection: Connection;
  readonly partition: number;
  readonly work: HeldWork;
  /** The partition's voters when it was last found held. */
  voters: string;
  /** Its node may have been declared dead since the connection began. */
  readonly doubt: { isSuspected: boolean };
  endedAtMs: number;
  isChecking: boolean;
}

export class Holder extends Probe {
  readonly goal = "the tasks and sessions of ended connections return";
  readonly #checks: PlacementChecks;
  readonly #holdings = new Set<Holding>();
  /** Whether each host's newest connection may have been declared dead. */
  readonly #doubts = new Map<number, { connection: Connection; isSuspected: boolean }>();
  readonly #takes: Promise<void>[] = [];
  /** By host. A declaration of death may be committed long after it was proposed. */
  readonly #suspectedAtMs = new Map<number, number>();
  #rounds = 0;

  constructor(scene: Scene, port: PlacementPort, checks: PlacementChecks) {
    super(scene);
    this.#checks = checks;
    port.onHostSuspected((host) => {
      this.#suspectedAtMs.set(host, scene.world.time.monotonicMs());
      const doubt = this.#doubts.get(host);
      if (doubt !== undefined) doubt.isSuspected = true;
    });
  }

  protected async prepare(): Promise<void> {
    const settings = { leaseMs: foreverMs, maxDeliveries: 0, ifAbsent: true };
    const queues = this.scene.tags.map((tag) => ({ queue: `{${tag}}held`, ...settings }));
    await Promise.all(queues.map((request) => this.insist("queue.create", request)));
  }

  protected async round(): Promise<void> {
    for (const host of this.scene.outages.members)
      if (host.isReady && this.#doubts.get(host.number)?.connection.isOpen !== true)
        this.#takes.push(this.#take(host));
    const isDue = ++this.#rounds % 4 === 0;
    for (const holding of this.#holdings)
      if (!holding.isChecking && (isDue || this.#votersOf(holding) !== holding.voters))
        void this.#check(holding);
    await this.pause(500);
  }

  protected async finish(): Promise<void> {
    await Promise.all(this.#takes);
    while (this.#holdings.size > 0) {
      await Promise.all([...this.#holdings].map((holding) => this.#check(holding)));
      for (const { connection } of this.#holdings) connection.close();
      await this.pause(200);
    }
    await this.removeSessions(heldKind.name);
  }

  async #take(host: MemberHost): Promise<void> {
    const { tags, world } = this.scene;
    const connection = await this.connect(host);
    const sinceMs = world.time.monotonicMs() - (this.#suspectedAtMs.get(host.number) ?? -Infinity);
    const doubt = { connection, isSuspected: sinceMs < 1_000 };
    this.#doubts.set(host.number, doubt);
    const forwarded = connection.node.routes.filter(({ local }) => local === undefined);
    const prefersForwarded = forwarded.length > 0 && chance(this.random, 0.7);
    const partition = pick(this.random, prefersForwarded ? forwarded : connection.node.routes).id;
    const work = await this.#hold(connection, must(tags[partition]));
    if (work === undefined) return connection.close();
    const voters = this.#votersOf({ partition });
    const holding = { connection, partition, work, doubt, voters };
    const held: Holding = { ...holding, endedAtMs: Infinity, isChecking: false };
    connection.onEnd(() => (held.endedAtMs = world.time.monotonicMs()));
    this.#holdings.add(held);
    world.trace.say("client", partition, `${nameOf(held)} begins`);
  }

  async #hold(connection: Connection, tag: string): Promise<HeldWork | undefined> {
    if (chance(this.random, 0.4)) {
      const handle = await connection.call("session.new", { kind: heldKind.name, tag });
      return handle instanceof TrubaError ? undefined : handle;
    }
    const queue = `{${tag}}held`;
    void connection.call("queue.push", { queue, payload: Buffer.from("held") });
    const answer = await connection.call("queue.pop", { queue });
    const [first] = answer instanceof TrubaError ? [] : answer.tasks;
    return first && heldTask(queue, first);
  }

  async #check(holding: Holding): Promise<void> {
    const { world, outages, counts } = this.scene;
    const { connection, partition, work, doubt } = holding;
    const fail = (text: string): void =>
      world.violate(new Violation(partition, `Placement: ${nameOf(holding)} ${text}`));
    const endedMs = world.time.monotonicMs() - holding.endedAtMs;
    const isOverdue = Math.min(endedMs, outages.quietMs) > recoveryMs;
    const voters = this.#votersOf(holding);
    holding.isChecking = true;
    const other = await this.connect();
    const holds = await isHeld(other, work);
    other.close();
    holding.isChecking = false;
    if (holds === true) {
      if (isOverdue) fail(`still exists ${Math.round(endedMs)} ms after its connection has ended`);
      if (connection.isOpen && voters !== holding.voters) counts.leasesAcrossMoves++;
      holding.voters = voters;
      // Reconnect to clear the suspicion, and at random to check that closing releases the work.
      if (doubt.isSuspected || chance(this.random, 0.1)) connection.close();
    } else if (holds === false && this.#holdings.delete(holding)) {
      const isExcused = !connection.isOpen || connection.host.isStopping || doubt.isSuspected;
      if (!isExcused) fail("has ended, although its node was reachable");
      if (connection.state === "died") counts.leasesOfDeadGateways++;
      connection.close();
    }
  }

  #votersOf({ partition }: Pick<Holding, "partition">): string {
    return this.#checks.votersOf(partition).join();
  }
}

function nameOf({ connection, work }: Holding): string {
  return `the hold of a client of ${connection.host.name} on ${JSON.stringify(work)}`;
}
