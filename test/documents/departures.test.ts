/** Removed members are evicted from all documents. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { freshSource } from "../../src/documents/source-name.ts";
import { assertSettled, type Machine, MemberWorld, Roster } from "./links/member-world.ts";
import { restored } from "../node/backup/backup-world.ts";
import { add } from "./documents-world.ts";
import { byRound } from "../support/round.ts";

/** Strips the transactions of `c` from a message. */
function withoutC(text: string): readonly string[] {
  if (!text.startsWith("[")) return [text];
  const transactions = JSON.parse(text) as { Source: string }[];
  return [JSON.stringify(transactions.filter(({ Source }) => Source !== "c"))];
}

/** Evicts `c` with a cut of 2, of which `a` holds one transaction and `b` both. */
async function behindTheCut(world: MemberWorld) {
  const [a, b, c] = await world.three();
  await c.writeFinal("notes", "shared");
  world.network.cut("a", "c");
  // The response of b reaches a, but the transactions of c do not.
  for (const { near, far } of world.network.between("a", "b")) near.tamper = far.tamper = withoutC;
  await c.write("notes", "onlyAtB");
  await c.stop();
  world.roster.remove(c);
  await a.write("notes", "ofA");
  await world.pass(5_000);
  const { members, view } = await a.status("notes");
  assert.equal(members.find(({ source }) => source === "c")?.cut, 2);
  assert.deepEqual([view.final, a.warnings], [1, []], "a waits while b has the transaction");
  return [a, b] as const;
}

suite("removing a member (D16)", () => {
  test("a removed member blocks finality in no document and is not dialed, even after restarts", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await c.writeFinal("old", "ofC");
    await c.stop();
    assert.equal((await a.write("old", "ofA")).final, false);
    world.roster.remove(c);
    await a.writeFinal("new", "one");
    await world.pass(3_000);
    await assertSettled([a, b], "old", ["ofA", "ofC"]);
    const history = await a.history("old");
    for (const machine of [a, b]) await machine.stop();
    for (const machine of [a, b]) await machine.start();
    await b.writeFinal("later", "one");
    await world.pass(3_000);
    assert.deepEqual(await a.history("old"), history, "the eviction is not repeated");
    assert.deepEqual((await a.history("later")).length, 1, "a new document needs no eviction");
    assert.deepEqual([...a.documents.knownNodes], ["b"]);
    assert.ok(a.links.status().every(({ address }) => address !== "c"));
  });

  test("D16: removing a member loses no transaction that only one remaining member holds", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await c.writeFinal("notes", "shared");
    world.network.cut("a", "c");
    world.network.cut("a", "b");
    await c.write("notes", "onlyAtB");
    await c.write("unknownToA", "onlyAtB");
    await c.stop();
    world.roster.remove(c);
    await a.write("notes", "ofA");
    await a.write("unknownToA", "ofA");
    await world.pass(15_000);
    world.network.heal("a", "b");
    await world.pass(35_000);
    await assertSettled([a, b], "notes", ["shared", "onlyAtB", "ofA"]);
    await assertSettled([a, b], "unknownToA", ["onlyAtB", "ofA"]);
  });

  test("finality resumes when the only holder of a removed member's last transaction is lost too", async () => {
    await using world = new MemberWorld();
    const [a, b] = await behindTheCut(world);
    await b.stop();
    world.roster.remove(b);
    await a.writeFinal("notes", "later");
    await assertSettled([a], "notes", ["shared", "ofA", "later"]);
    assert.match(a.warnings.join(), /no member holds the last transactions of an evicted source/);
  });

  test("finality resumes on a node without links that restores a backup taken below the cut", async () => {
    await using world = new MemberWorld();
    const [a] = await behindTheCut(world);
    await using copy = await restored(await a.backup());
    for (const key of ["restored", "restarted"]) {
      assert.equal((await copy.node.documents.patch("notes", add(`/${key}`, 1))).final, true, key);
      await copy.die();
      await copy.start();
    }
    const { text } = await copy.node.documents.read("notes");
    assert.deepEqual(Object.keys(JSON.parse(text)), ["ofA", "restarted", "restored", "shared"]);
  });

  test("removing a member leaves an idle document untouched until its next use", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await c.writeFinal("idle", "ofC");
    await world.pass(3 * limits.documentIdleMs);
    await c.stop();
    world.roster.remove(c);
    await world.pass(5_000);
    assert.deepEqual(a.documents.head("idle")?.vclock, { c: 1 });
    await b.writeFinal("idle", "ofB");
    await world.pass(2_000);
    await assertSettled([a, b], "idle", ["ofB", "ofC"]);
  });

  test("evicts a removed member under all its source names, but not its successor", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await c.writeFinal("notes", "first");
    await world.within(3_000, a.documents.evict("notes", "c"));
    await world.pass(2_000);
    assert.match(must((await c.writeFinal("notes", "renamed")).source), /^c~/);
    await c.stop();
    const successor = await world.join("c~0000000a");
    world.roster.remove(c);
    await a.writeFinal("notes", "ofA");
    assert.equal((await successor.writeFinal("notes", "last")).source, "c~0000000a");
    await world.pass(2_000);
    await assertSettled([a, b, successor], "notes", ["first", "renamed", "ofA", "last"]);
  });

  test("evicts two removed members although each eviction would need the other's response", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await b.writeFinal("notes", "ofB");
    await c.writeFinal("notes", "ofC");
    await c.stop();
    world.roster.remove(c);
    await b.stop();
    await world.pass(3_000);
    world.roster.remove(b);
    await a.writeFinal("notes", "ofA");
    await assertSettled([a], "notes", ["ofA", "ofB", "ofC"]);
  });

  test("a removed member loses its links and cannot open new ones", async () => {
    await using world = new MemberWorld();
    const [a, , c] = await world.three();
    world.roster.remove(c);
    await world.pass(1_100);
    await c.write("late", "ofC");
    await world.pass(60_000);
    assert.equal(a.documents.head("late"), undefined);
  });

  test("document peers outside the cluster stop waiting for a removed member", async () => {
    await using world = new MemberWorld();
    const [, , c] = await world.three();
    const edge = await world.join("edge", { roster: new Roster("edge"), peers: ["a"] });
    await edge.writeFinal("notes", "before");
    await c.stop();
    world.roster.remove(c);
    await world.pass(2_000);
    await edge.writeFinal("notes", "after");
    await edge.writeFinal("new", "one");
  });

  test("D16: the final order only grows while all three machines are replaced repeatedly", async () => {
    const turnsCount = byRound({ short: 6, long: 36 });
    await using world = new MemberWorld();
    const machines: Machine[] = await world.three();
    await must(machines[0]).writeFinal("idle", "first");
    const keys: string[] = [];
    let final: readonly string[] = [];
    for (let turn = 0; turn < turnsCount; turn++) {
      const old = must(machines.shift());
      keys.push(`last${turn}`, `first${turn}`);
      await old.write("notes", `last${turn}`);
      await world.until(() => old.links.isDrained(), 1_000);
      await old.stop();
      old.isLeaving = true;
      const fresh = await world.join(freshSource(world.random(), old.source));
      machines.push(fresh);
      // The removal completes either before or after the documents have caught up.
      if (turn % 2 === 0) await world.until(() => fresh.links.isCaughtUp(), 4_000);
      world.roster.remove(old);
      await world.until(() => fresh.links.isCaughtUp(), 4_000);
      await fresh.write("notes", `first${turn}`);
      // Most replacements begin while the previous eviction is still in progress.
      if (turn % 3 !== 0) continue;
      keys.push(`final${turn}`);
      await fresh.writeFinal("notes", `final${turn}`);
      const { view } = await fresh.status("notes");
      const history = await fresh.history("notes");
      assert.deepEqual(history.slice(0, final.length), final);
      final = history.slice(0, view.final);
    }
    await world.pass(5_000);
    await assertSettled(machines, "notes", keys);
    await assertSettled(machines, "idle", ["first"]);
    for (const machine of machines) {
      assert.equal(machine.documents.knownNodes.size, 2);
      assert.ok(must(machine.documents.head("notes")).clocks.size <= 3);
      assert.deepEqual(machine.warnings, []);
    }
  });
});
