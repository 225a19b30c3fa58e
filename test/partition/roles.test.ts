/** A partition across leader changes: admission, resending and responses. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { AbsentLog } from "../../src/partition/absent-log.ts";
import { detached } from "../../src/machines/owner.ts";
import { queueOperation } from "../../src/machines/queues/queue-operation.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { set } from "../node/node-world.ts";
import { beginning, digestBatch, foreignBatch, writeDelete } from "./foreign-batch.ts";
import { PartitionWorld } from "./partition-world.ts";
import { TermLog } from "./term-log.ts";

const nothing = { bytes: 0, operations: 0 };
const second = 1_000;

const open = () => PartitionWorld.over(new TermLog(), new SimulatedClock());

/** Commits batches until the partition sends no more. */
async function settle(world: PartitionWorld<TermLog>): Promise<void> {
  for (let i = 0; i < 4; i++) {
    world.log.takeOver();
    await world.run();
  }
}

async function openLeading(): Promise<PartitionWorld<TermLog>> {
  const world = await open();
  world.log.win();
  await settle(world);
  return world;
}

async function openFollowing(): Promise<PartitionWorld<TermLog>> {
  const world = await open();
  world.log.lose(2);
  await world.run();
  await settle(world);
  return world;
}

function loadOf({ load }: PartitionWorld<TermLog>): object {
  return { bytes: load.bytes, operations: load.operations };
}

suite("a follower", () => {
  test("P3: a follower forwards operations to the leader and responds when they commit", async () => {
    const world = await openFollowing();
    const tags = [world.issue(set(1)), world.issue(set(2))];
    await world.run();
    assert.equal(world.log.passedOn.length, 1);
    assert.equal(world.answers.length, 0);
    world.log.takeOver();
    await world.run();
    for (const tag of tags) assert.equal(world.codeOf(tag), "record");
    assert.ok(world.partition.idle);
    assert.deepEqual(loadOf(world), nothing);
  });

  test("a follower returns LOADING with a retry delay until it has registered and set its level", async () => {
    const world = await open();
    assert.equal(world.partition.serves, false);
    world.log.lose(7);
    await world.run();
    const refusal = world.partition.admission.admit();
    assert.equal(refusal?.code, "LOADING");
    assert.equal(refusal.retryAfterMs, limits.notLeaderRetryAfterMs);
    world.log.takeOver();
    await world.run();
    assert.equal(world.partition.admission.admit()?.code, "LOADING");
    world.log.takeOver();
    await world.run();
    assert.equal(world.partition.admission.admit(), undefined);
  });

  test("P5: a follower applies other writers' batches and proposes nothing on its own", async () => {
    const world = await openFollowing();
    const { position, number } = world.partition;
    for (let i = 1; i <= 5; i++)
      world.log.receive(
        position + i - 1,
        foreignBatch({ writer: 2, sequence: i, timestamp: second }, writeDelete),
      );
    world.log.commit();
    await world.run();
    assert.equal(world.partition.number, number + 5);
    await world.clock.advanceSettled(100 * second);
    assert.equal(world.batches.length, 0);
    assert.equal(world.answers.length, 0);
  });

  test("P5: a follower stops when its digest differs from the one in the log", async () => {
    const world = await open();
    world.log.lose(2);
    world.log.receive(0, digestBatch(1, 0, 0));
    world.log.receive(1, digestBatch(2, 1, 12_345));
    world.log.commit();
    await assert.rejects(world.run(), {
      code: "DATADAMAGED",
      message: /operation 1 has digest 0; this node logged 12345 earlier/,
    });
  });

  test("a follower's log time is the last timestamp plus the time elapsed since", async () => {
    const world = await openFollowing();
    const behind = world.clock.wallMs() - 500 * second;
    const header = { writer: 2, sequence: 1, timestamp: behind };
    world.log.receive(world.partition.position, foreignBatch(header, writeDelete));
    world.log.commit();
    await world.run();
    world.clock.advance(second);
    assert.equal(world.partition.time.now(), behind + second);
  });
});

suite("P3: a batch is applied once, whatever the network does", () => {
  test("a duplicated batch is applied once", async () => {
    const world = await openFollowing();
    const tag = await world.send(set(1));
    const [batch] = world.log.passedOn;
    world.log.passedOn.push(must(batch), must(batch));
    const { number } = world.partition;
    await settle(world);
    assert.equal(world.partition.number, number + 1);
    assert.equal(world.codeOf(tag), "record");
  });

  test("batches after a lost batch are skipped, and all are resent in order", async () => {
    const world = await openFollowing();
    const tags = [set(1, 1), set(1, 2), set(1, 3)].map((operation) => {
      const tag = world.issue(operation);
      world.partition.seal();
      return tag;
    });
    await world.run();
    assert.equal(world.log.passedOn.length, 3);
    world.log.passedOn.shift();
    const { number } = world.partition;
    world.log.takeOver();
    await world.run();
    assert.equal(world.partition.number, number);
    assert.equal(world.log.passedOn.length, 3);
    await settle(world);
    assert.deepEqual(
      tags.map((tag) => world.answer(tag)),
      ["created", "updated", "updated"].map((status, i) => ({
        kind: "record",
        status,
        version: number + 1 + i,
      })),
    );
  });

  test("a lost batch is resent after a timeout if no batch follows it", async () => {
    const world = await openFollowing();
    const tag = await world.send(set(1));
    world.log.passedOn = [];
    await world.clock.advanceSettled(2.5 * second);
    await settle(world);
    assert.equal(world.codeOf(tag), "record");
  });

  test("resends a batch after a leader change and applies it once", async () => {
    for (const survives of [false, true]) {
      const world = await openLeading();
      const { position } = world.partition;
      const tag = await world.send(set(1));
      world.log.lose(2);
      // The next leader either has the batch, or has another entry at its position.
      if (!survives) world.log.receive(position, Buffer.alloc(0));
      await world.run();
      assert.equal(world.answers.length, 0);
      assert.equal(world.log.passedOn.length, 1);
      const { number } = world.partition;
      await settle(world);
      assert.equal(world.partition.number, number + 1);
      assert.equal(world.codeOf(tag), "record");
      assert.deepEqual(loadOf(world), nothing);
    }
  });

  test("a writer that was presumed dead registers again and resends its unapplied batches", async () => {
    const world = await openFollowing();
    const tag = await world.send(set(1));
    const [late] = world.log.passedOn.splice(0);
    world.log.passedOn.push(beginning({ node: 1, name: 77 }));
    world.log.takeOver();
    await world.run();
    // Its earlier batch must never be applied.
    world.log.passedOn.unshift(must(late));
    const { number } = world.partition;
    await settle(world);
    assert.equal(world.partition.number, number + 1);
    assert.equal(world.codeOf(tag), "record");
  });
});

suite("a partition without a leader", () => {
  test("an operation waits for the election of a leader and is then applied", async () => {
    const world = await openFollowing();
    world.log.lose();
    await world.run();
    const tag = world.issue(set(1));
    await world.clock.advanceSettled(second);
    assert.equal(world.answers.length, 0);
    world.log.win();
    await settle(world);
    assert.equal(world.codeOf(tag), "record");
  });

  test("P7: after 3 s without a leader, unsent writes get NOQUORUM and sent ones UNKNOWNOUTCOME", async () => {
    const world = await openFollowing();
    const left = await world.send(set(1));
    world.log.passedOn = [];
    world.log.lose();
    await world.run();
    const gathered = world.issue(set(2));
    await world.clock.advanceSettled(4 * second);
    assert.equal(world.codeOf(gathered), "NOQUORUM");
    assert.equal(world.partition.admission.admit()?.code, "NOQUORUM");
    assert.equal(world.codeOf(left), "UNKNOWNOUTCOME");
    world.log.lose(3);
    await world.clock.advanceSettled(1.5 * second);
    await settle(world);
    assert.equal(world.answers.length, 2);
    assert.equal(world.partition.admission.admit(), undefined);
    assert.equal(world.partition.stack.records.count, 1);
  });
});

suite("a new leader", () => {
  test("a new leader accepts operations only after applying the first entry of its term", async () => {
    const world = await open();
    world.log.lose(2);
    world.log.receive(0, foreignBatch({ writer: 2, sequence: 1 }, writeDelete));
    world.log.win();
    await world.run();
    assert.equal(world.partition.admission.admit()?.code, "LOADING");
    world.log.commit(1);
    await world.run();
    assert.equal(world.partition.admission.admit()?.code, "LOADING");
    await settle(world);
    assert.ok(world.partition.ledTerm > 0);
  });

  test("P4: before serving, a new leader releases only the leases of its node's earlier runs", async () => {
    const world = await open();
    world.log.lose(2);
    const queue = "q";
    const task = { queue, payload: Buffer.from("x") };
    const operations = [
      queueOperation("queue.create", { queue }, detached),
      queueOperation("queue.push", task, detached),
      queueOperation("queue.push", task, detached),
      queueOperation("queue.pop", { queue }, { node: 1, incarnation: 99, connection: 1 }),
      queueOperation("queue.pop", { queue }, { node: 2, incarnation: 99, connection: 1 }),
    ];
    world.log.receive(
      0,
      foreignBatch(
        { writer: 99, sequence: 1, timestamp: world.clock.wallMs() },
        (writer) => {
          for (const operation of operations) writer.write(operation, undefined);
        },
        operations.length,
      ),
    );
    world.log.win();
    world.log.commit();
    await world.run();
    assert.equal(world.partition.stack.queues.totals.leased, 2);
    assert.equal(world.partition.admission.admit()?.code, "LOADING");
    await settle(world);
    const { waiting, leased } = world.partition.stack.queues.totals;
    assert.deepEqual([waiting, leased], [1, 1]);
    assert.equal(world.partition.admission.admit(), undefined);
    assert.equal(world.clock.monotonicMs(), 0);
  });

  test("a new leader's log time continues from the last timestamp if that is ahead of its clock", async () => {
    const world = await open();
    const ahead = world.clock.wallMs() + 500 * second;
    world.log.lose(2);
    world.log.receive(0, foreignBatch({ writer: 2, sequence: 1, timestamp: ahead }, writeDelete));
    world.log.win();
    await settle(world);
    const tag = world.issue(set(1));
    await settle(world);
    assert.equal(world.codeOf(tag), "record");
    assert.equal(world.partition.timestamp, ahead);
  });

  test("P4, Q29: a new leader proposes a deadline that the previous leader did not handle", async () => {
    const world = await openLeading();
    world.issue(set(1, 10, second));
    await settle(world);
    world.log.lose(2);
    await world.clock.advanceSettled(10 * second);
    assert.equal(world.batches.length, 1);
    assert.equal(world.partition.stack.records.count, 1);
    world.log.win();
    world.log.commit();
    await world.clock.advanceSettled(10);
    await settle(world);
    assert.equal(world.partition.stack.records.count, 0);
  });

  test("P4: a deadline whose proposal was lost with the leadership is proposed again", async () => {
    const world = await openLeading();
    world.issue(set(1, 10, second));
    await settle(world);
    const { position } = world.partition;
    await world.clock.advanceSettled(1.1 * second);
    assert.equal(world.batches.length, 2);
    world.log.lose(2);
    world.log.receive(position, Buffer.alloc(0));
    world.log.win();
    world.log.commit();
    await world.clock.advanceSettled(10);
    await settle(world);
    assert.equal(world.partition.stack.records.count, 0);
  });
});

suite("P2: a barrier resolves when all that was acknowledged before it is applied", () => {
  test("barriers wait until committed entries are applied, and resolve in call order", async () => {
    const world = await openLeading();
    const passed: string[] = [];
    const read = (name: string): void => {
      void world.partition
        .barrier()
        .then(() => passed.push(`${name} at ${world.partition.position}`));
    };
    world.issue(set(1));
    world.partition.seal();
    const { position } = world.partition;
    world.log.commit();
    read("first");
    await Promise.resolve();
    world.issue(set(2));
    world.partition.seal();
    world.log.commit();
    read("second");
    assert.equal(world.partition.position, position);
    await world.run();
    assert.deepEqual(passed, [`first at ${position + 2}`, `second at ${position + 2}`]);
  });

  test("a pending barrier rejects with STOPPED when the node stops", async () => {
    const world = await openLeading();
    world.issue(set(1));
    world.partition.seal();
    const barrier = assert.rejects(world.partition.barrier(), { code: "STOPPED" });
    await Promise.resolve();
    world.partition.end("stop");
    await barrier;
  });
});

suite("a removed replica", () => {
  test("a removed replica fails all operations in flight and applies nothing more", async () => {
    const world = await openLeading();
    const inFlight = world.issue(set(1));
    world.partition.seal();
    const gathered = world.issue(set(2));
    world.partition.end("retire");
    world.log.commit();
    await world.run();
    assert.equal(world.codeOf(inFlight), "UNKNOWNOUTCOME");
    assert.equal(world.codeOf(gathered), "NOTLEADER");
    assert.equal(world.partition.admission.admit()?.code, "STOPPED");
    assert.equal(world.partition.stack.records.count, 0);
    assert.deepEqual(loadOf(world), nothing);
    assert.equal(await world.clock.drive(world.partition.checkpointer.run()), false);
  });

  test("a partition without a replica rejects operations and barriers with NOTLEADER", async () => {
    const world = await PartitionWorld.over(new AbsentLog(), new SimulatedClock());
    await world.clock.advanceSettled(10 * second);
    assert.equal(world.partition.admission.admit()?.code, "NOTLEADER");
    await assert.rejects(world.partition.barrier(), { code: "NOTLEADER" });
  });

  test("a partition without a replica sends NOTLEADER to the sink while its node refuses writes", async () => {
    const world = await PartitionWorld.over(new AbsentLog(), new SimulatedClock());
    const outcome = { kind: "error", code: "SHUTTINGDOWN", text: "draining" } as const;
    world.partition.setRefusal({ outcome, admits: undefined });
    world.partition.submit(queueOperation("queue.pop", { queue: "default" }, detached), world, 0);
    assert.equal(world.codeOf(0), "NOTLEADER");
  });

  test("a removed replica frees its share of the request id budget", async () => {
    const world = await openLeading();
    world.idRoom.note(1, (limits.requestIdsBytes * 7) / 8 - 1);
    world.issue(set(1), "order-17");
    world.partition.seal();
    world.log.commit();
    await world.run();
    assert.equal(world.idRoom.isTight, true);
    world.partition.end("retire");
    assert.equal(world.idRoom.isTight, false);
  });
});
