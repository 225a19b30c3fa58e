/** P8: a node with a full disk rejects new data, but workers can drain the backlog. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { growthOf, growthRanks } from "../../src/machines/growth.ts";
import { operationCodes } from "../../src/machines/operation.ts";
import { errorOutcome } from "../../src/machines/outcome.ts";
import { NodeCondition } from "../../src/node/condition.ts";
import { enough, none, short } from "./disk-space.ts";
import { RequestsWorld } from "./requests/requests-world.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const queue = "default";
const payload = Buffer.from("x");

suite("a full disk (P8)", () => {
  test("a full disk allows removing records, tasks and sessions, but rejects new data", async () => {
    await using world = await RequestsWorld.open();
    const owner = world.owner();
    const { requests } = world.node;
    await world.call("record.set", { key, value: payload }, owner);
    for (let i = 0; i < 6; i++) await world.push(queue, `task ${i}`, owner);
    const opened = await world.call("session.new", { kind: "job" }, owner);
    world.node.setDiskSpace(short);

    const full = {
      code: "DISKFULL",
      message: /^1 bytes are free .* needs 2 \(see disk-reserve-bytes\)/,
    };
    await assert.rejects(world.call("record.set", { key, value: payload }, owner), full);
    await assert.rejects(world.push(queue, "more", owner), full);
    await assert.rejects(world.call("session.new", { kind: "job" }, owner), full);

    const { tasks } = await world.call("queue.pop", { queue, count: 3 }, owner);
    const [first, second, third] = tasks;
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    await world.call("queue.ack", { queue, leases: [first] }, owner);
    await world.call("queue.nack", { queue, leases: [second] }, owner);
    const acknowledged = { verb: "queue.ack", request: { queue, leases: [third] } } as const;
    const pushed = { verb: "queue.push", request: { queue, payload } } as const;
    await assert.rejects(requests.atomic([acknowledged, pushed], { owner }), full);
    await requests.atomic([acknowledged], { owner });
    await world.call("session.delete", opened, owner);
    await world.call("record.delete", { key }, owner);
    await world.call("queue.purge", { queue }, owner);
    await world.call("queue.purge", { queue, state: "done" }, owner);

    world.node.setDiskSpace({ ...short, freeBytes: 3 });
    const message = /^3 bytes are free .* a quota is exceeded or no inodes are left/;
    await assert.rejects(world.push(queue, "more", owner), { code: "DISKFULL", message });

    world.node.setDiskSpace(none);
    await assert.rejects(world.call("record.delete", { key }, owner), { code: "DISKFULL" });
    assert.equal((await world.call("record.get", { key }, owner)).value, null);
    world.node.setDiskSpace(enough);
    await world.push(queue, "again", owner);
  });

  test("on a full disk, a closed connection's task is released and delivered to a waiting pop", async () => {
    await using world = await RequestsWorld.open();
    const [first, second] = [world.owner(), world.owner()];
    await world.push(queue, "a task", first);
    await world.call("queue.pop", { queue }, first);
    const waiting = world.call("queue.pop", { queue, waitMs: 60_000 }, second);
    world.node.setDiskSpace(short);
    world.node.requests.closeOwner(first);
    await world.clock.advance(100);
    assert.equal((await waiting).tasks.length, 1);
  });

  test("a short disk does not hide a stricter refusal for lack of memory", () => {
    const condition = new NodeCondition({ phase: "serving", hasEnded: false }, () => {});
    const outcome = errorOutcome("MEMORYFULL", "full");
    condition.setMemoryFull({ anywhere: { outcome, admits: growthRanks.settings } });
    condition.setDiskSpace({ ...short, fitsResults: true, leasesMaxCount: 16 });
    const refusal = condition.refusalIn(0);
    assert.deepEqual([refusal?.outcome, refusal?.admits], [outcome, growthRanks.settings]);
    assert.equal(refusal?.disk?.leasesMaxCount, 16);
  });

  test("no operation that carries client data may use the whole disk reserve", () => {
    const { recordSet, queueCreate, queueAlter, queuePush, sessionNew } = operationCodes;
    const { sessionAppend, sessionReplace } = operationCodes;
    for (const code of [recordSet, queueCreate, queueAlter, queuePush, sessionNew])
      assert.ok(growthOf(code) > growthRanks.none);
    for (const code of [sessionAppend, sessionReplace])
      assert.ok(growthOf(code) > growthRanks.none);
  });
});
