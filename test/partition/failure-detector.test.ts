/** Clients of a silent node lose their leases (docs/reference/queues-and-sessions.md#holders). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { OperationWriter } from "../../src/machines/operation.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { detached } from "../../src/machines/owner.ts";
import { queueOperation } from "../../src/machines/queues/queue-operation.ts";
import { ended } from "../../src/partition/own-operations.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { CommonLog, CommonDatabase } from "./common-log.ts";
import { PartitionWorld } from "./partition-world.ts";

const queue = "default";
const deadAfterTicks = 10;
/** A node without a replica. Node 1 writes for it. */
const gateway = 9;

class Nodes {
  readonly clock = new SimulatedClock();
  readonly worlds: PartitionWorld<CommonLog>[] = [];
  readonly #silent = new Set<number>();

  static async open(count: number): Promise<Nodes> {
    const nodes = new Nodes();
    const database = new CommonDatabase(nodes.clock, new SeededRandom(1));
    const watch = { heard: (node: number) => !nodes.#silent.has(node), deadAfterTicks };
    for (let node = 1; node <= count; node++) {
      const log = new CommonLog(database);
      nodes.worlds.push(await PartitionWorld.over(log, nodes.clock, node * 100, node, watch));
    }
    await nodes.clock.advanceSettled(2_000);
    return nodes;
  }

  world(node: number): PartitionWorld<CommonLog> {
    return must(this.worlds[node === gateway ? 0 : node - 1]);
  }

  cut(node: number, isCut = true): void {
    if (node !== gateway) this.world(node).log.isCut = isCut;
    if (isCut) this.#silent.add(node);
    else this.#silent.delete(node);
  }

  /** Pushes a task at the node and waits for the outcome. */
  async push(node: number): Promise<void> {
    const push = { queue, payload: Buffer.from("x") };
    await this.#submit(node, queueOperation("queue.push", push, detached));
  }

  /** Pops a task as a client of the node. */
  async pop(node: number): Promise<{ task: number; lease: number }[]> {
    const owner = { node, incarnation: node * 100, connection: 1 };
    const outcome = await this.#submit(node, queueOperation("queue.pop", { queue }, owner));
    assert.equal(outcome.kind, "tasks");
    return outcome.kind === "tasks"
      ? outcome.tasks.map(({ task, lease }) => ({ task, lease }))
      : [];
  }

  async ack(node: number, lease: { task: number; lease: number }): Promise<Outcome> {
    return this.#submit(node, queueOperation("queue.ack", { queue, leases: [lease] }, detached));
  }

  async #submit(node: number, operation: ReturnType<typeof queueOperation>): Promise<Outcome> {
    const outcomes: Outcome[] = [];
    const sink = { settle: (_tag: number, outcome: Outcome) => void outcomes.push(outcome) };
    this.world(node).partition.submit(operation, sink, 0);
    await this.clock.advanceSettled(200);
    return must(outcomes[0]);
  }
}

suite("silent nodes (P4)", () => {
  test("the leases of a dead node's clients are released after dead-after, not before", async () => {
    const nodes = await Nodes.open(3);
    await nodes.push(1);
    assert.equal((await nodes.pop(3)).length, 1);
    nodes.cut(3);
    await nodes.clock.advanceSettled((deadAfterTicks - 2) * 1_000);
    assert.deepEqual(await nodes.pop(1), []);
    await nodes.clock.advanceSettled(3_000);
    assert.equal((await nodes.pop(1)).length, 1);
  });

  test("a node that is repeatedly silent for less than dead-after keeps its clients' leases", async () => {
    const nodes = await Nodes.open(2);
    await nodes.push(1);
    const [lease] = await nodes.pop(2);
    for (let i = 0; i < 3; i++) {
      nodes.cut(2);
      await nodes.clock.advanceSettled((deadAfterTicks - 2) * 1_000);
      nodes.cut(2, false);
      await nodes.clock.advanceSettled(1_500);
    }
    assert.deepEqual(await nodes.pop(1), []);
    assert.notEqual((await nodes.ack(2, must(lease))).kind, "error");
  });

  test("a node that was presumed dead can write again, but its clients have lost their leases", async () => {
    const nodes = await Nodes.open(3);
    await nodes.push(1);
    const [lease] = await nodes.pop(3);
    nodes.cut(3);
    await nodes.clock.advanceSettled((deadAfterTicks + 2) * 1_000);
    nodes.cut(3, false);
    await nodes.clock.advanceSettled(3_000);
    const late = await nodes.ack(3, must(lease));
    assert.equal(late.kind === "error" && late.code, "LEASELOST");
    await nodes.push(3);
    assert.equal((await nodes.pop(3)).length, 1);
    const states = nodes.worlds.map(({ partition }) => `${partition.position} ${partition.digest}`);
    assert.equal(new Set(states).size, 1, states.join());
  });

  test("a late declaration of a gateway's death spares its new leases", async () => {
    const nodes = await Nodes.open(2);
    await nodes.push(1);
    await nodes.pop(gateway);
    nodes.cut(gateway);
    nodes.cut(2);
    await nodes.clock.advanceSettled((deadAfterTicks + 1) * 1_000);
    nodes.cut(gateway, false);
    assert.equal((await nodes.pop(gateway)).length, 1);
    await nodes.clock.advanceSettled(deadAfterTicks * 1_000);
    nodes.cut(2, false);
    await nodes.clock.advanceSettled(3_000);
    await nodes.push(2);
    assert.equal((await nodes.pop(1)).length + (await nodes.pop(1)).length, 1);
  });

  test("a declaration with an expiry keeps the bytes of feature level 3", () => {
    const writer = new OperationWriter();
    ended({ node: 9, number: 2, sequence: 5 }, 1_800_000_000_000).encode(writer);
    assert.deepEqual(writer.take().toString("hex").match(/.{16}/g), [
      "0000000000002240",
      "0000000000000040",
      "0000000000001440",
      "000000c585317a42",
    ]);
  });
});
