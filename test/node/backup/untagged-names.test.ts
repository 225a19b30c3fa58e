/** What a restore into more partitions lists and refuses. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { errorText, hasCode } from "../../../src/base/errors.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { recordKinds } from "../../../src/node/backup/backup-format.ts";
import { encodePage } from "../../../src/node/backup/inbox-pages.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { partitionOfSlot, slotOfName } from "../../../src/slots/slots.ts";
import { numerals } from "../../support/numbered.ts";
import { RequestsWorld, turn } from "../requests/requests-world.ts";
import { bytesOf, environmentOf, forged, restored } from "./backup-world.ts";

const payload = Buffer.from("x");

function backupOf({ node }: RequestsWorld): Promise<Buffer> {
  return bytesOf(node.backups.stream());
}

/** Returns the notices, and the indented lines of a refusal. */
async function split(source: RequestsWorld | Buffer, partitions = 8) {
  const chunks = [source instanceof RequestsWorld ? await backupOf(source) : source];
  const files = new MemoryFileSystem();
  files.makeDirectorySync("data");
  const notices: string[] = [];
  const onUntagged = (text: string): void => void notices.push(text);
  const options = { chunks, directory: "data", partitions, onUntagged };
  try {
    await restoreBackup(environmentOf({ files }), options);
    return { notices, ties: [] };
  } catch (error) {
    if (!hasCode(error, "CROSSSLOT")) throw error;
    return { notices, ties: [...must(errorText(error).match(/(?<=^ {2}).*/gm) ?? undefined)] };
  }
}

async function killOne(world: RequestsWorld, queue: string): Promise<void> {
  await world.call("queue.push", { queue, payload });
  await settleOne(world, queue, "dead");
}

async function settleOne(world: RequestsWorld, queue: string, end: "dead" | "done"): Promise<void> {
  const { task, lease } = must((await world.call("queue.pop", { queue })).tasks[0]);
  const leases = [{ task, lease }];
  if (end === "dead") await world.call("queue.nack", { queue, leases, dead: true });
  else await world.call("queue.ack", { queue, leases });
}

async function takeRun(world: RequestsWorld) {
  const { sessions } = await world.call("session.take", { kinds: ["workflow w"], waitMs: 1_000 });
  const { session, epoch } = must(sessions[0]);
  return { session, epoch, seen: 0, records: [] };
}

/** Starts a run, and pushes a task for it. */
async function taskOfRun(world: RequestsWorld, queue: string): Promise<number> {
  await world.call("workflow.start", { workflow: "w", id: "run", create: true });
  const { session } = await takeRun(world);
  const push = { queue, payload, call: "call", session, restarts: 0 };
  return (await world.call("workflow.pushtask", push)).task;
}

suite("names without a tag in a restore into more partitions", () => {
  test("a dead-letter queue of another slot is refused, even if it would stay in the same partition", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    assert.equal(partitionOfSlot(slotOfName("b"), 2), partitionOfSlot(slotOfName("c"), 2));
    await world.call("queue.create", { queue: "b", deadLetter: "c" });
    assert.deepEqual((await split(world, 2)).ties, [
      `truba queue alter b --dead-letter '{b}.dead'  # now "c"`,
    ]);
    assert.deepEqual(await split(world, 1), { notices: [], ties: [] });
    await world.call("queue.alter", { queue: "b", deadLetter: "{b}.dead" });
    assert.deepEqual((await split(world, 2)).ties, []);
  });

  test("dead letters are refused after the setting has changed, until they are revived", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    await world.call("queue.create", { queue: "a", deadLetter: "b", onDead: true });
    await killOne(world, "a");
    await world.call("queue.alter", { queue: "a", deadLetter: null });
    assert.deepEqual((await split(world)).ties, ['truba queue revive a  # from "b"']);
    await settleOne(world, "b", "dead");
    assert.deepEqual((await split(world)).ties, ['truba queue revive a  # from "b"']);
    await world.call("queue.revive", { queue: "a" });
    assert.deepEqual((await split(world)).ties, []);
  });

  test("the dead letters of a deleted queue, and moved tasks, are carried over", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    await world.call("queue.create", { queue: "a", deadLetter: "b" });
    await killOne(world, "a");
    await world.call("queue.delete", { queue: "a" });
    await world.call("queue.create", { queue: "a" });
    const push = { queue: "a", payload, key: "k", dedup: "d" };
    const { task } = await world.call("queue.push", push);
    await world.call("queue.move", { queue: "a", task, to: "b" });
    await using eight = await restored(await backupOf(world), { partitions: 8 });
    assert.equal((await eight.call("queue.push", push)).duplicate, true);
    for (let n = 0; n < 2; n++) await settleOne(eight, "b", "done");
  });

  test("a run's task is refused while it is in a queue of another slot", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    for (const queue of ["a", "b"]) await world.call("queue.create", { queue });
    const task = await taskOfRun(world, "a");
    await world.call("queue.move", { queue: "a", task, to: "b" });
    assert.deepEqual((await split(world)).ties, [`task ${task} in queue "b"`]);
    await world.call("queue.move", { queue: "b", task, to: "a" });
    assert.deepEqual((await split(world)).ties, []);
  });

  test("a run's task in a deleted queue is carried over, and then cancelled", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    await world.call("queue.create", { queue: "a" });
    await taskOfRun(world, "a");
    // No task is swept before the backup.
    const backup = await withLimits({ dueMaxRows: 0 }, async () => {
      await world.call("queue.delete", { queue: "a" });
      return backupOf(world);
    });
    await using eight = await restored(backup, { partitions: 8 });
    for (let n = 0; n < 5; n++) {
      eight.clock.advance(1_000);
      await turn();
    }
    const { sessions } = await eight.call("session.take", { kinds: ["workflow w"], waitMs: 0 });
    assert.match(JSON.stringify(sessions[0]?.run?.signals), /its queue was deleted/);
    assert.ok(eight.node.partitions.every(({ stack }) => stack.messages.count === 0));
  });

  test("the open and failed runs of a group are refused, and finished ones are carried over", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    const start = (id: string) =>
      world.call("workflow.start", { workflow: "w", id, group: "g", create: true });
    for (const id of ["done", "failed", "open", "{g}tagged"]) await start(id);
    await world.call("workflow.turn", { ...(await takeRun(world)), next: "done" });
    const data = '{"name":"Error","message":"declined"}';
    await world.call("workflow.turn", { ...(await takeRun(world)), next: "failed", data });
    const ids = ["failed", "open"];
    assert.deepEqual(
      (await split(world)).ties.toSorted(),
      ids.map((id) => `run "${id}" of workflow "w", in group "g"`),
    );
    for (const id of ids) await world.call("workflow.remove", { workflow: "w", id });
    await using eight = await restored(await backupOf(world), { partitions: 8 });
    assert.equal((await eight.call("workflow.get", { workflow: "w", id: "done" })).state, "done");
    await eight.call("workflow.remove", { workflow: "w", id: "done" });
  });

  test("a schedule and a row of the inbox are refused if their runs would lack the group's tag", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    await world.call("workflow.define", { workflow: "w" });
    for (const schedule of ["s", "{g}s", "g"])
      await world.call("schedule.create", {
        schedule,
        workflow: "w",
        group: "g",
        cron: "0 0 1 1 *",
      });
    const rows = [
      '{"id":"r","group":"g"}',
      '{"id":"{g}r","group":"g"}',
      '{"group":"g"}',
      "null",
      "{",
    ].map((options) => ({
      id: "0190a0a0-0000-7000-8000-000000000000",
      verb: "workflow.timed",
      target: "workflow w",
      options,
      payload: undefined,
    }));
    const page = { kind: recordKinds.inbox, body: encodePage(rows) };
    const backup = forged(await backupOf(world), (all) => all.splice(1, 0, page));
    assert.deepEqual((await split(backup)).ties, [
      'run "r" of workflow "w", in group "g"',
      'schedule "s" of workflow "w" becomes "{g}s"',
    ]);
  });

  test("each list is bounded", async () => {
    await using world = await RequestsWorld.open({ partitions: 1 });
    for (const queue of numerals(25)) await world.call("queue.create", { queue, deadLetter: "d" });
    const { notices, ties } = await split(world);
    assert.deepEqual(ties.slice(20), ["and 5 more"]);
    assert.match(notices.join(), /queues without a tag: ("\d+", ){20}and 5 more$/);
  });

  test("four partitions become eight, after one list of the names of all", async () => {
    await using world = await RequestsWorld.open({ partitions: 4 });
    for (const name of ["a", "b", "c", "{a}tagged"]) {
      await world.call("queue.create", { queue: name });
      await world.call("record.set", { key: name, value: payload });
    }
    const { notices, ties } = await split(world);
    assert.deepEqual([notices.length, ties], [1, []]);
    const [text, ...lists] = must(notices[0]).split("\n");
    assert.match(must(text), /^With 8 partitions, an atomic group.* CROSSSLOT/);
    assert.deepEqual(lists, [
      '  queues without a tag: "b", "c", "a"',
      '  records without a tag: "b", "c", "a"',
    ]);
  });
});
