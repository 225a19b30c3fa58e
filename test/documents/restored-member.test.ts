/** A member whose data directory is restored from an old copy never reuses an Id. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { assertSettled, MemberWorld } from "./links/member-world.ts";

/** Stops member `a` and restores a copy that lacks its changes `lost1`, `lost2` and `lost`. */
async function restored(world: MemberWorld) {
  const [a, b, c] = await world.three();
  await a.writeFinal("notes", "copied");
  await a.stop();
  const copy = a.copyOfFolder();
  await a.start();
  await a.write("notes", "lost1");
  await a.write("later", "lost");
  await a.writeFinal("notes", "lost2");
  await a.stop();
  a.files = copy;
  return [a, b, c] as const;
}

const all = ["copied", "lost1", "lost2", "again"];

suite("a member restored from an old copy (D18)", () => {
  test("D18: a restored member keeps both its forgotten changes and those made before linking", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await restored(world);
    for (const other of ["b", "c"]) world.network.cut("a", other);
    await a.start();
    assert.match(must((await a.write("notes", "again")).source), /^a~[0-9a-f]{8}$/);
    await a.write("later", "again");
    for (const other of ["b", "c"]) world.network.heal("a", other);
    await world.pass(20_000);
    await assertSettled([a, b, c], "notes", all);
    await assertSettled([a, b, c], "later", ["lost", "again"]);
  });

  test("a restored member keeps changes made while its forgotten ones are still in transit", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await restored(world);
    await a.start();
    await a.write("notes", "again");
    await a.write("later", "again");
    await world.pass(10_000);
    await assertSettled([a, b, c], "notes", all);
    await assertSettled([a, b, c], "later", ["lost", "again"]);
  });

  test("a restored member loses no change if only a stopped member holds its forgotten ones", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await a.writeFinal("notes", "copied");
    await b.stop();
    const copy = a.copyOfFolder();
    await a.write("notes", "lost1");
    await a.write("notes", "lost2");
    await world.until(() => a.links.isDrained(), 1_000);
    await a.stop();
    await c.stop();
    a.files = copy;
    await b.start();
    await a.start();
    await world.pass(5_000);
    await a.write("notes", "again");
    await c.start();
    await world.pass(15_000);
    await assertSettled([a, b, c], "notes", all);
  });

  test("a restored member keeps its name if it recovers its transactions before it writes", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await restored(world);
    await a.start();
    await world.until(() => a.links.isCaughtUp(), 4_000);
    const { source, id } = await a.writeFinal("notes", "again");
    assert.deepEqual([source, id], ["a", 4]);
    await world.pass(2_000);
    await assertSettled([a, b, c], "notes", all);
  });

  test("a restored member responds to an eviction only after recovering its transactions", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await restored(world);
    await c.stop();
    world.roster.remove(c);
    await world.pass(2_000);
    await a.start();
    await world.pass(10_000);
    await a.writeFinal("notes", "again");
    await world.pass(2_000);
    await assertSettled([a, b], "notes", all);
  });

  test("a restored member evicts a name that it took after the copy was made", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await a.writeFinal("notes", "copied");
    const copy = a.copyOfFolder();
    await world.within(3_000, b.documents.evict("notes", "a"));
    await world.pass(2_000);
    await a.writeFinal("notes", "renamed");
    await a.stop();
    a.files = copy;
    await a.start();
    await world.pass(5_000);
    await b.writeFinal("notes", "ofB");
    await world.pass(2_000);
    await assertSettled([a, b, c], "notes", ["copied", "renamed", "ofB"]);
  });
});

suite("a member that restarts with its data intact (D18)", () => {
  test("a restarted member keeps its name, even if it writes before its links are up", async () => {
    await using world = new MemberWorld();
    const [a] = await world.three();
    await a.writeFinal("notes", "one");
    await a.stop();
    await a.start();
    const { source, id } = await a.write("notes", "two");
    assert.deepEqual([source, id], ["a", 2]);
  });

  test("a renamed member sends its old transactions to a new member without delay while writing", async () => {
    await using world = new MemberWorld();
    const a = await world.join("a");
    const b = await world.join("b");
    await a.writeFinal("notes", "old");
    for (const machine of [a, b]) await machine.stop();
    await a.start();
    await a.write("notes", "renamed");
    world.roster.remove(b);
    await a.writeFinal("notes", "final");
    const c = await world.join("c");
    for (let writes = 0; !c.links.isCaughtUp(); writes++) {
      assert.ok(writes < 20, "it catches up without waiting for a heartbeat");
      await a.write("notes", "busy", writes);
    }
    assert.ok((await c.keys("notes")).includes("old"));
  });

  test("a rejected patch does not make a restarted member take a new name", async () => {
    await using world = new MemberWorld();
    const [a, , c] = await world.three();
    await c.stop();
    await a.stop();
    await a.start();
    await assert.rejects(a.write("notes", "no/parent"), { code: "PATCHFAILED" });
    assert.equal(a.documents.sourceOf("notes"), "a");
  });

  test("changes of two members that restart without the third become final when it returns", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await a.writeFinal("notes", "one");
    for (const machine of [a, b, c]) await machine.stop();
    world.network.cut("a", "b");
    for (const machine of [a, b]) await machine.start();
    await a.write("notes", "ofA");
    await b.write("notes", "ofB");
    world.network.heal("a", "b");
    await c.start();
    await world.pass(15_000);
    await assertSettled([a, b, c], "notes", ["one", "ofA", "ofB"]);
  });
});
