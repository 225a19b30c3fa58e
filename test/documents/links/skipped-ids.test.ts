/** Plain peers that skip Ids, and configured peers that are lost. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { oneTo } from "../../support/numbered.ts";
import { PlainListener } from "./linked-nodes.ts";
import { MemberWorld, assertSettled } from "./member-world.ts";
import { MemoryLink } from "./memory-links.ts";

/** A plain peer whose log has these Ids of the author `ann`. */
function plainPeer({ network }: MemberWorld, address: string, ids: readonly number[], more = {}) {
  network.listen(address, {
    version: null,
    accept(link) {
      link.bind({ message() {}, binary() {}, drained() {}, closed() {} });
      for (const Id of ids) {
        const Payload = JSON.stringify([{ op: "add", path: `/k${Id}`, value: 1, ...more }]);
        link.send(JSON.stringify({ Source: "ann", Id, Payload }));
      }
    },
  });
}

const keysOf = (ids: readonly number[]): string[] => ids.map((id) => `k${id}`);

suite("a plain peer that skips an Id (D12)", () => {
  for (const ids of [
    [1, 3, 4],
    [0, 3, 5],
    [2, 6, 4],
  ])
    test(`the Ids ${ids.join(", ")} are applied on every member, also after a restart`, async () => {
      await using world = new MemberWorld();
      plainPeer(world, "p", ids);
      const [a, b] = [await world.join("a", { peers: ["p"] }), await world.join("b")];
      await world.pass(20_000);
      await assertSettled([a, b], "default", keysOf(ids));
      await a.stop();
      await a.start();
      const [near, far] = MemoryLink.pair(world.clock, { from: "listener", to: "b" });
      const listener = new PlainListener(near, far);
      b.links.acceptPlain(far, "default", {});
      await world.pass(5_000);
      await assertSettled([a, b], "default", keysOf(ids));
      assert.equal(listener.ids.filter((id) => id.startsWith("ann")).length, ids.length);
      assert.deepEqual([...a.warnings, ...b.warnings], []);
    });

  test("the node warns and waits while a peer that may have the Id is down", async () => {
    await using world = new MemberWorld();
    plainPeer(world, "p", [1, 3]);
    const a = await world.join("a", { peers: ["p", "q"] });
    await world.pass(8_000);
    assert.deepEqual(await a.keys("default"), ["k1"]);
    assert.match(a.warnings.join(), /^changes of ann .* waiting for Id 2: it may be on q;[^,]*$/);
    plainPeer(world, "q", [1, 2]);
    await world.pass(limits.documentRedialMaxMs + 5_000);
    assert.deepEqual(await a.keys("default"), keysOf([1, 2, 3]));
    assert.deepEqual(a.documents.linkAlarms(), { lostPeers: [], heldBack: [] });
  });

  test("members converge if one that is down holds the Id", async () => {
    await using world = new MemberWorld();
    plainPeer(world, "q", [1, 2]);
    const b = await world.join("b", { peers: ["q"] });
    await world.pass(1_000);
    await b.stop();
    plainPeer(world, "p", [1, 3]);
    const a = await world.join("a", { peers: ["p"] });
    await world.pass(20_000);
    assert.match(a.documents.linkAlarms().heldBack.join(), /it may be on b;/);
    await b.start();
    await world.pass(10_000);
    await assertSettled([a, b], "default", keysOf([1, 2, 3]));
  });

  for (const [what, last, more, reason] of [
    ["of a Truba author", 3, { "~": { t: [1, 0] } }, /ann .* is a Truba node/],
    ["beyond the limit", 2 ** 40, {}, /ann .* more than 10000 Ids/],
  ] as const)
    test(`a gap ${what} is reported and stays open`, async () => {
      await using world = new MemberWorld();
      plainPeer(world, "p", [1, last], more);
      const a = await world.join("a", { peers: ["p"] });
      await world.pass(20_000);
      assert.equal(a.documents.head("default")?.vclock["ann"], 1);
      assert.match(a.warnings.join(), reason);
    });

  test("a transaction that arrives after its Id was filled is reported with its remedy", async () => {
    await using world = new MemberWorld();
    const ids = [1, 3];
    plainPeer(world, "p", ids);
    const a = await world.join("a", { peers: ["p"] });
    await world.pass(20_000);
    ids.push(2);
    await a.stop();
    await a.start();
    await world.pass(5_000);
    assert.deepEqual(await a.keys("default"), keysOf([1, 3]));
    assert.match(a.warnings.join(), /transaction 2 of ann .* skipped.* as a new change/);
  });

  test("transactions that overflow the buffer are fetched again instead of being filled", async () => {
    await using world = new MemberWorld();
    const ids = oneTo(limits.documentGapMaxCount + 10).slice(1);
    plainPeer(world, "p", ids);
    const a = await world.join("a", { peers: ["p"] });
    await world.pass(15_000);
    assert.equal((await a.keys("default")).length, ids.length);
  });
});

suite("a lost document peer", () => {
  test("a configured peer is reported while it stays unreachable, and the node itself never", async () => {
    await using world = new MemberWorld();
    const b = await world.join("b");
    const a = await world.join("a", { peers: ["a", "b"] });
    await world.pass(20_000);
    await b.stop();
    await world.pass(2_000);
    assert.deepEqual(a.documents.linkAlarms().lostPeers, []);
    await world.pass(limits.documentPeerLostMs);
    assert.match(
      a.documents.linkAlarms().lostPeers.join(),
      /^the document peer b at b cannot be reached[^,]*$/,
    );
    assert.equal(a.warnings.filter((text) => text.includes("document peer")).length, 1);
    await b.start();
    await world.pass(2_000);
    assert.deepEqual(a.documents.linkAlarms().lostPeers, []);
  });
});
