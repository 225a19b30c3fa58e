/** Finality, earlier states and members' status survive a restart and a minute without use. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { until, pluck } from "../support/checks.ts";
import { Follower, openWorld, add, exchange } from "./documents-world.ts";

suite("finality across restarts (D10)", () => {
  for (const way of ["stopped", "killed", "stopped after a checkpoint"] as const)
    test(`final transactions stay final while the other member is down, after the node was ${way}`, async () => {
      const worlds = [openWorld(undefined, "a"), openWorld(undefined, "b")] as const;
      let [a, b] = [await worlds[0].open(), await worlds[1].open()];
      a.documents.knows(["b"]);
      b.documents.knows(["a"]);
      for (let n = 0; n < 3; n++) await a.documents.patch("notes", add(`/k${n}`, n));
      const finals = async (): Promise<number> => (await a.documents.read("notes")).final;
      assert.equal(await finals(), 0, "b has not been heard");
      for (let round = 0; round < 50 && (await finals()) < 3; round++) await exchange(a, b, 1);
      assert.equal(await finals(), 3);
      assert.equal((await a.documents.status("notes")).agreement, "converged");
      await b.stop();
      await a.documents.patch("notes", add("/later", 1));
      if (way === "stopped after a checkpoint") await a.checkpoint();
      // A killed process leaves only synced data, so this must not depend on an orderly stop.
      if (way === "killed") a.documents.fail(new Error("killed"));
      await a.stop();
      a = await worlds[0].open();
      a.documents.expect(1);
      const status = await a.documents.status("notes");
      assert.deepEqual([status.view.transactions, status.view.final], [4, 3]);
      assert.equal(status.agreement, "not heard");
      assert.notEqual(status.frontier?.ms ?? 0, 0);
      const { transactions } = await a.documents.history("notes");
      assert.deepEqual(pluck(transactions, "final"), [true, true, true, false]);
      const follower = new Follower();
      a.documents.watch("notes", follower);
      await until(() => follower.events.length > 0, "a snapshot arrives");
      assert.equal(follower.events[0]?.final, 3);
      await a.stop();
    });

  test("final transactions stay final when a standalone node restarts with an unknown peer", async () => {
    const world = openWorld();
    const node = await world.open();
    await node.documents.patch("notes", add("/a", 1));
    assert.equal((await node.documents.read("notes")).final, 1);
    await node.stop();
    await using again = await world.open();
    again.documents.expect(1);
    const { view, agreement } = await again.documents.status("notes");
    assert.deepEqual([view.final, agreement], [1, "not heard"]);
    await again.documents.patch("notes", add("/b", 1));
    assert.equal((await again.documents.read("notes")).final, 1, "the peer may write before it");
    assert.equal(
      (await again.documents.status("default")).frontier,
      null,
      "nothing is final there",
    );
  });
});

suite("agreement status", () => {
  test('reports "converged" only once every member has been heard, directly or through a peer', async () => {
    const world = openWorld();
    await using node = await world.open();
    const { documents } = node;
    const agreement = async (name: string): Promise<string> =>
      (await documents.status(name)).agreement;
    assert.equal(await agreement("default"), "converged", "there is no other member");
    documents.knows(["b", "c"]);
    assert.equal(await agreement("default"), "not heard");
    await documents.patch("notes", add("/a", 1));
    assert.equal(await agreement("notes"), "not heard", "b has not reported on this document");
    const old = { clock: { ms: Date.now() - 60_000, counter: 0 }, count: 0 };
    documents.heard("notes", new Map([["b", old]]));
    assert.equal(await agreement("notes"), "not heard", "the relayed clock is outdated");
    documents.memberSaid("default", "b", { vclock: {}, hash: null, alike: [] });
    assert.equal(await agreement("default"), "not heard", "c may hold something else");
    documents.memberSaid("default", "b", { vclock: {}, hash: null, alike: ["c"] });
    assert.equal(await agreement("default"), "not heard", "b may have heard that long ago");
    documents.reached(["c"]);
    assert.equal(await agreement("default"), "converged");
    const said = (count: number, alike: readonly string[]): readonly string[] =>
      documents.memberSaid("notes", "b", { vclock: { a: count }, hash: null, alike });
    assert.deepEqual(said(1, []), ["b"], "the new report must be relayed");
    assert.equal(await agreement("notes"), "not heard", "the state of c is unknown");
    assert.deepEqual(said(1, ["a", "c"]), ["c"]);
    assert.equal(await agreement("notes"), "converged");
    assert.deepEqual(documents.head("notes")?.alike, ["b", "c"]);
    await documents.patch("notes", add("/a", 2));
    assert.equal(await agreement("notes"), "catching up");
    assert.deepEqual(said(2, []), ["b"]);
    assert.equal(await agreement("notes"), "catching up", "c has not reported the new transaction");
    assert.deepEqual(said(1, ["c"]), [], "an outdated report is not relayed");
    assert.deepEqual(documents.head("notes")?.alike, []);
  });

  test("reports DIVERGED when equal vector clocks have different hashes", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    await documents.patch("notes", add("/a", 1));
    documents.memberSaid("notes", "b", { vclock: { a: 1 }, hash: "00".repeat(32), alike: [] });
    assert.equal((await documents.status("notes")).agreement, "DIVERGED");
    assert.equal(documents.counters.divergences, 1);
    const { hash } = await documents.read("notes");
    documents.memberSaid("notes", "b", { vclock: { a: 1 }, hash, alike: [] });
    assert.equal((await documents.status("notes")).agreement, "converged");
  });
});

suite("reading a document at a past time", () => {
  test("a read at a past time is the same in memory, after unloading and after a restart", async () => {
    const clock = new SimulatedClock();
    const world = openWorld(undefined, "a", clock);
    let node = await clock.drive(world.open());
    const stamps: number[] = [];
    for (let n = 1; n <= 3; n++) {
      await clock.advanceSettled(1_000);
      await clock.drive(node.documents.put("notes", `{"n":${n}}`));
      const { transactions } = await clock.drive(node.documents.history("notes"));
      stamps.push(transactions.at(-1)?.stamp?.ms ?? NaN);
    }
    const [first = NaN, second = NaN, third = NaN] = stamps;
    const cases: (readonly [string, number, string, number])[] = [
      ["before 1970", -1, "{}", 0],
      ["before the first", first - 1, "{}", 0],
      ["at the first", first, '{"n":1}', 1],
      ["between two", second - 1, '{"n":1}', 1],
      ["at the second", second, '{"n":2}', 2],
      ["at the last", third, '{"n":3}', 3],
      ["in the future", third + 1e12, '{"n":3}', 3],
    ];
    const check = async (when: string): Promise<void> => {
      for (const [what, timeMs, text, transactions] of cases) {
        const view = await clock.drive(node.documents.read("notes", { timeMs }));
        assert.deepEqual([view.text, view.transactions], [text, transactions], `${what}, ${when}`);
      }
    };
    await check("in memory");
    await clock.advanceSettled(limits.documentIdleMs * 2);
    await check("after idle minutes");
    await clock.drive(node.stop());
    node = await clock.drive(world.open());
    await check("after a restart");
    await clock.drive(node.documents.put("notes", '{"n":4}'));
    cases.pop();
    await check("with one more in memory");
    await clock.drive(node.stop());
  });
});
