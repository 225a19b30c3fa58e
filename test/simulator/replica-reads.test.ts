/** The checkers that read a replica's state directly. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { HandlerChecks } from "../../simulator/cluster/checkers/handler-checks.ts";
import { type DeadJob, findDead } from "../../simulator/cluster/workloads/attempts-workload.ts";
import { isDrained } from "../../simulator/cluster/workloads/handler-workload.ts";
import { tasksOf } from "../../simulator/cluster/workloads/state-workload.ts";
import { must } from "../../src/base/assert.ts";
import { kindDefaults } from "../../src/machines/sessions/kinds.ts";
import { Machines } from "../cluster/machines.ts";
import { ValueWorld } from "../values/value-world.ts";

/** A queue and a session kind that the workload of attempts uses. */
const name = "posted";

async function openUncached() {
  const kinds = [{ ...kindDefaults, name, number: 1 }];
  const world = await ValueWorld.open({ kinds, values: { minBytes: 1, cacheBytes: 0 } });
  return { world, replica: must(world.node.partitions[0]) };
}

async function killNextTask(world: ValueWorld, queue: string): Promise<void> {
  const { tasks } = await world.call("queue.pop", { queue });
  const leases = tasks.map(({ task, lease }) => ({ task, lease }));
  await world.call("queue.nack", { queue, leases, dead: true, reason: "poison" });
}

function newSession(world: ValueWorld, text: string) {
  return world.call("session.new", { kind: name, data: Buffer.from(text) });
}

suite("checkers that read a replica", () => {
  test("a task that dies again in the dead-letter queue is not counted in two queues", async () => {
    const world = await ValueWorld.open();
    const replica = must(world.node.partitions[0]);
    await world.call("queue.create", { queue: "{jobs}.dead" });
    await world.call("queue.create", { queue: "jobs", deadLetter: "{jobs}.dead" });
    await world.call("queue.push", { queue: "jobs", payload: Buffer.from("task") });
    await killNextTask(world, "jobs");
    await killNextTask(world, "{jobs}.dead");
    const tasks = ["jobs", "{jobs}.dead"].flatMap((queue) => tasksOf(replica, queue));
    assert.deepEqual(
      tasks.map(({ queue, state }) => `${state} in ${queue}`),
      ["dead in {jobs}.dead"],
    );
  });

  test("the checks of handlers wait for a node that lacks a replica", async () => {
    const world = new Machines();
    const founder = await world.machine("a").start({ placement: "spread", replicationFactor: 1 });
    await world.pass(1_000);
    assert.equal(isDrained(founder), true);
    const joined = await world.join("b");
    assert.ok(joined.node.partitions.some(({ isAbsent }) => isAbsent));
    assert.equal(isDrained(joined), false);
  });

  test("the checks of handlers compare a posted session with records that are not cached", async () => {
    const { world } = await openUncached();
    const { session, epoch } = await newSession(world, "7 0");
    const post = (...texts: string[]): void => {
      const records = texts.map((text) => ({ text }));
      new HandlerChecks().posted(world.node, "id", { session, epoch, attempt: 1, records }, 0);
    };
    post("7 0");
    assert.throws(() => post("7 0", "7 1"), /is posted with 7 0,7 1, but the log has/);
  });

  test("the checks of attempts find dead tasks and sessions whose values are not cached", async () => {
    const { world, replica } = await openUncached();
    await world.call("queue.create", { queue: name });
    await world.call("queue.push", { queue: name, payload: Buffer.from("task") });
    await killNextTask(world, name);
    const { session, epoch } = await newSession(world, "session");
    await world.call("session.turn", { session, epoch, next: "dead", reason: "took longer" });
    const found: DeadJob[] = [];
    findDead(replica, found);
    assert.equal(found.length, 0, "the values must come from the disk");
    await world.clock.advanceSettled(100);
    assert.deepEqual(found, [
      { text: "task", reason: "poison" },
      { text: "session", reason: "took longer" },
    ]);
  });
});
