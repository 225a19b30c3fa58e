/** In a database with one partition, any names work together. With several, they need a tag. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { minLevel } from "../../src/base/feature-level.ts";
import { session, workflow } from "../../src/index.ts";
import { partitionOfSlot, slotOfName } from "../../src/slots/slots.ts";
import { Gate, eventually, pluck } from "../support/checks.ts";
import { slowSchema } from "../support/numbered-writes.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, suiteWorld, ways } from "./ways.ts";

const users = ["ann", "bob", "cy", "dee", "eve", "flo", "gus", "max"];
const visit = session("visit");

test("the names of these tests would lie on all of four partitions", () => {
  assert.equal(new Set(users.map((user) => partitionOfSlot(slotOfName(user), 4))).size, 4);
});

test("before the upgrade has finished, a run's group must still be its tag", async () => {
  await using node = await TestNode.start({ partitions: 1, maxLevel: minLevel });
  await using db = await clientOf(node, "over RESP");
  const runs = db.workflows("pay");
  await runs.start(1, { id: "{g}ann", group: "g" });
  const tooNew = { code: "NOTSUPPORTED" };
  await assert.rejects(runs.start(1, { id: "ann", group: "g" }), tooNew);
  await assert.rejects(runs.schedules.create("daily", 1, { every: "1d", group: "g" }), tooNew);
});

for (const way of ways) {
  suite(`with one partition, ${way}`, () => {
    const here = suiteWorld(way, { partitions: 1, sessions: [visit] });
    const created = async (name: string, options = {}) => {
      const queue = here.db.queue(name, options);
      await queue.create();
      return queue;
    };

    test("an atomic group writes a record, a task, a session and a run", async () => {
      const mails = await created("mails");
      // The last two keys cannot be the tag of the new session.
      for (const user of [...users, "line\nbreak", "ü".repeat(40)])
        await here.db.atomic((group) => {
          group.records().set(user, "new");
          group.queue("mails").push(user);
          group.sessions(visit).start("first");
          group.workflows("welcome").start(user);
        });
      assert.equal((await mails.count()).waiting, users.length + 2);
      assert.equal((await here.db.workflows("welcome").list()).length, users.length + 2);
    });

    test("a session's turn pushes to any queue", async () => {
      for (const user of users) {
        const queue = await created(`turn-${user}`);
        const held = await here.db.sessions(visit).new("first");
        await here.db.atomic((group) => {
          group.session(held).append("second");
          group.queue(queue.name).push(user);
        });
        await held.delete();
        assert.equal((await queue.pop())?.text(), user);
      }
    });

    test("a run has atomic groups, tasks and children", async () => {
      const { db } = here;
      const notes = await created("notes");
      const workers = [
        (await created("print")).work((task) => `printed ${task.text()}`),
        db.workflows("greet").work((_, user) => Promise.resolve(`hello ${String(user)}`)),
        db.workflows("sign-up").work(async (ctx, user) => {
          await ctx.atomic("store", (group) => {
            group.records().set(`user/${String(user)}`, "new");
            group.queue("notes").push(String(user));
          });
          await ctx.task("card", "print", String(user));
          return ctx.child("mail", "greet", user);
        }),
      ];
      const runs = db.workflows("sign-up");
      for (const id of users) await runs.start(id, { id });
      for (const id of users) assert.equal(await runs.result(id), `hello ${id}`);
      assert.equal((await notes.count()).waiting, users.length);
      await Promise.all(workers.map((worker) => worker.stop()));
    });

    test("tasks move to any queue, and die into any queue", async () => {
      const dead = await created("failed");
      const source = await created("incoming");
      for (const user of users) {
        const queue = await created(user, { deadLetter: "failed" });
        await source.move((await source.push(user)).task, { to: user });
        await (await queue.pop())?.nack({ dead: true });
      }
      assert.deepEqual(
        (await dead.peek()).map((task) => task.text()),
        users,
      );
      assert.equal(await here.db.queue("ann").revive(), 1);
    });

    test("the runs of a group have any ids, and execute one at a time", async () => {
      const runs = here.db.workflows("pay");
      const begun: unknown[] = [];
      const gate = new Gate();
      const worker = runs.work((ctx, name) =>
        ctx.step("pay", async () => {
          begun.push(name);
          if (name === "ann") await gate.opened;
        }),
      );
      for (const id of users) await runs.start(id, { id, group: "bänk", timeout: "1h" });
      const generated = await runs.start("generated", { group: "bänk" });
      await eventually(() => begun.length > 0);
      // Its tag names the group, but it belongs to another one.
      await runs.start("free", { id: "{bänk}free", group: "shop" });
      await runs.result("{bänk}free");
      assert.deepEqual(begun, ["ann", "free"]);
      const { id, group, waitsFor } = await runs.get("bob");
      assert.deepEqual([id, group, waitsFor], ["bob", "bänk", "group"]);
      assert.deepEqual(pluck(await runs.list({ prefix: "bob" }), "id"), ["bob"]);
      assert.deepEqual(await runs.list({ prefix: "bobb" }), []);
      gate.open();
      await runs.result(generated.id);
      assert.deepEqual(begun, ["ann", "free", ...users.slice(1), "generated"]);
      await worker.stop();
    });

    test("P11: the starts of a group keep the order of their calls", async () => {
      const [slow, quick] = [workflow("line", { input: slowSchema }), workflow("line")];
      const { db } = here;
      await Promise.all([
        db.workflows(slow).start(3, { id: "ann", group: "g" }),
        db.workflows(quick).start(0, { id: "bob", group: "g" }),
      ]);
      await Promise.all([
        db.atomic((group) => group.workflows(slow).start(3, { id: "cy", group: "g" })),
        db.workflows(quick).start(0, { id: "dee", group: "g" }),
      ]);
      assert.deepEqual(pluck(await db.workflows(quick).list(), "id"), users.slice(0, 4));
    });

    test("a schedule's runs join any group", async () => {
      const runs = here.db.workflows("report");
      await runs.start(0, { id: "first", group: "books" });
      await runs.schedules.create("nightly", 1, { every: "1d", group: "books" });
      await runs.schedules.run("nightly");
      const [, fired] = await runs.list();
      const { group, waitsFor } = await runs.get(String(fired?.id));
      assert.deepEqual([group, waitsFor], ["books", "group"]);
    });
  });

  suite(`with several partitions, ${way}`, () => {
    const here = suiteWorld(way, { partitions: 4 });

    test("names without a common tag are refused, whatever their hashes", async () => {
      const { db } = here;
      const [jobs, runs] = [db.queue("jobs"), db.workflows("pay")];
      await jobs.create();
      const message = /in a database with several partitions/;
      const badValue = { code: "BADVALUE", message };
      for (const name of users) {
        await assert.rejects(jobs.move(1, { to: name }), { code: "CROSSSLOT", message });
        await assert.rejects(jobs.alter({ deadLetter: name }), badValue);
        await assert.rejects(db.queue(name, { deadLetter: "failed" }).create(), badValue);
        await assert.rejects(runs.start(1, { id: name, group: "g" }), badValue);
        await assert.rejects(runs.schedules.create(name, 1, { every: "1d", group: "g" }), badValue);
      }
    });

    test("the refusal of a dead-letter queue suggests a name that works", async () => {
      for (const [name, good] of [
        ["mails", "{mails}.dead"],
        ["{a}mails", "{a}mails.dead"],
      ] as const) {
        const create = (deadLetter: string) => here.db.queue(name, { deadLetter }).create();
        await assert.rejects(create("failed"), ({ message }: Error) =>
          message.endsWith(`use ${good}`),
        );
        await create(good);
      }
      const hopeless = here.db.queue("}", { deadLetter: "failed" }).create();
      await assert.rejects(hopeless, { message: /several partitions$/ });
    });
  });
}
