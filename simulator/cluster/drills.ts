/**
 * The last phase of a seed checks the guarantees of a healthy cluster. A short absence causes no
 * checkpoint transfer or lease loss, and a closed connection returns its task. A killed leader is
 * replaced within a second, and a connection's writes stay in order.
 */
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import type { Cluster } from "./cluster.ts";
import type { Host } from "./host.ts";
import { Liveness } from "./checkers/liveness.ts";
import { submitProbe } from "./workloads/probe.ts";
import { Violation } from "./violation.ts";

const pollEveryMs = 20;
/** Long enough for one of the leader's checks to find the node silent. */
const pauseMs = 2_200;

export class Drills {
  readonly #cluster: Cluster;
  #hasSettled = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * Waits until leadership is stable: no disk has stalled recently, and one node leads all
   * partitions.
   */
  async settle(): Promise<void> {
    const { directory, machines, swarm } = this.#cluster;
    const { slowDisk, strandLeader } = swarm.faultEveryMs;
    if ((slowDisk ?? strandLeader) !== undefined && !this.#hasSettled)
      await this.#cluster.pass(limits.walSyncWaryMs);
    this.#hasSettled = true;
    const knowsAll = ({ node }: Host): boolean =>
      node?.cluster.nodes().filter(({ isUp }) => isUp).length === machines.length;
    await this.#until("all nodes are linked", 20_000, () => machines.every(knowsAll));
    await this.#until("one node leads all partitions", 20_000, () =>
      directory.partitions.every((id) => this.#leader?.node?.partitions[id]?.ledTerm),
    );
    await this.#cluster.pass(1_000);
  }

  /** Throws Violation. */
  async require(): Promise<void> {
    await this.settle();
    const leader = must(this.#leader);
    const follower = this.#cluster.machines.findLast((host) => host !== leader);
    if (follower === undefined) return;
    await this.#closedConnection(follower);
    await this.#shortAbsence(leader, follower);
    const { nemesis, swarm } = this.#cluster;
    if (swarm.faultEveryMs.rot !== undefined)
      await this.#damage(follower, () => nemesis.rot(follower));
    if (swarm.faultEveryMs.wipe !== undefined && this.#cluster.keepsNames)
      await this.#damage(follower, () => nemesis.wipe(follower));
    if (this.#cluster.joined.voters > 1) await this.#failover(leader, follower);
  }

  /**
   * Damage requires all other replicas to be intact, so it rarely happens among the random faults.
   */
  async #damage(follower: Host, strike: () => boolean): Promise<void> {
    await this.settle();
    if (!strike()) return;
    follower.die("kill");
    await new Liveness(this.#cluster).require(() => Promise.resolve());
  }

  async #closedConnection(follower: Host): Promise<void> {
    const { requests } = must(follower.node);
    const owner = requests.openOwner();
    const queue = "drill";
    const calls = { done: false };
    void (async () => {
      await requests.call("queue.create", { queue }, { owner });
      await requests.call("queue.push", { queue, payload: Buffer.of(1) }, { owner });
      await requests.call("queue.pop", { queue }, { owner });
      calls.done = true;
    })();
    await this.#until("a follower has handed a task out", 5_000, () => calls.done);
    if (this.#cluster.swarm.deadAfterMs > pauseMs) {
      follower.clock?.pause();
      await this.#cluster.pass(pauseMs);
      follower.clock?.resume();
      if (this.#leader?.node?.partitions.some(({ stack }) => stack.heldBy(owner) > 0) !== true)
        throw new Violation(-1, `h${follower.number} paused for ${pauseMs} ms, and lost its lease`);
    }
    requests.closeOwner(owner);
    await this.#until("the task of a closed connection is back", 2_000, () =>
      follower.node?.partitions.every((each) => each.hasState && each.stack.heldBy(owner) === 0),
    );
  }

  async #shortAbsence(leader: Host, follower: Host): Promise<void> {
    const node = must(leader.node);
    follower.die("kill");
    await this.#until("the follower starts", 1_000, () => follower.clock !== undefined);
    follower.clock?.pause();
    for (const partition of node.partitions) submitProbe(partition, () => {});
    await this.#cluster.pass(200);
    void node.checkpoint();
    await this.#cluster.pass(800);
    follower.clock?.resume();
    await this.#until("the follower serves again", 20_000, () =>
      follower.node?.partitions.every(({ serves }) => serves),
    );
    const hasRoom = this.#cluster.swarm.segmentBytes > 1_048_576;
    if (hasRoom && must(follower.node).peers.checkpoints.installed > 0)
      throw new Violation(-1, `h${follower.number} was away for a second, and got a checkpoint`);
  }

  async #failover(leader: Host, follower: Host): Promise<void> {
    await this.settle();
    const answers: { readonly sent: number; readonly outcome: Outcome }[] = [];
    const count = 10;
    for (let sent = 0; sent < count; sent++) {
      submitProbe(must(follower.node?.partitions[0]), (outcome) => answers.push({ sent, outcome }));
      await this.#cluster.pass(0.5);
      if (sent === count / 2) leader.die("kill");
    }
    await this.#until(
      "writes resume after the leader's death",
      1_000,
      () => answers.length === count,
    );
    if (answers.some(({ sent, outcome }, at) => sent !== at || outcome.kind === "error"))
      throw new Violation(
        0,
        `writes of one connection through a failover: ${JSON.stringify(answers)}`,
      );
  }

  get #leader(): Host | undefined {
    return this.#cluster.machines.find(({ node }) => (node?.partitions[0]?.ledTerm ?? 0) > 0);
  }

  async #until(what: string, maxMs: number, holds: () => unknown): Promise<void> {
    for (let waitedMs = 0; !holds(); waitedMs += pollEveryMs) {
      if (waitedMs >= maxMs)
        throw new Violation(-1, `after ${maxMs} ms this is still false: ${what}`);
      await this.#cluster.pass(pollEveryMs);
    }
  }
}
