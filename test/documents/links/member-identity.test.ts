/** Documents are sent to a member's address only if a node of this cluster responds there. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { MemberWorld, Roster } from "./member-world.ts";

suite("the address of a member (D17)", () => {
  for (const hasNoCluster of [false, true]) {
    const kind = hasNoCluster ? "without a cluster id" : "with its cluster id";
    test(`D17: exchanges nothing with another cluster's node (${kind}) under a member's name`, async () => {
      await using world = new MemberWorld();
      const [a, , c] = await world.three();
      await a.writeFinal("customers", "count");
      await c.stop();
      const foreign = await world.join("c", { roster: new Roster("staging"), hasNoCluster });
      await foreign.write("settings", "ofStaging");
      await world.pass(60_000);
      assert.equal(a.documents.head("settings"), undefined);
      assert.equal(foreign.documents.head("customers"), undefined);
      assert.deepEqual([...foreign.documents.knownNodes], [], "the foreign node knows no member");
      const link = a.links.status().find(({ address }) => address === "c");
      assert.match(link?.trouble ?? "", /a node of another cluster is listening/);
      assert.match(a.warnings.join(), /a node of another cluster is listening/);
      await foreign.stop();
      await c.start();
      await a.writeFinal("customers", "more", 3_000);
    });
  }

  test("accepts nothing from a server at a member's address that is not a Truba node", async () => {
    await using world = new MemberWorld();
    const [a, , c] = await world.three();
    await c.stop();
    const payload = JSON.stringify([{ op: "add", path: "/foreign", value: 1 }]);
    world.network.listen("c", {
      version: null,
      accept: (link) => link.send(JSON.stringify({ Source: "x", Id: 1, Payload: payload })),
    });
    await world.pass(5_000);
    assert.deepEqual(await a.keys("default"), []);
    const link = a.links.status().find(({ address }) => address === "c");
    assert.match(link?.trouble ?? "", /not a Truba node/);
  });

  test("links with a configured peer that belongs to another cluster", async () => {
    await using world = new MemberWorld();
    const [, b] = await world.three();
    const edge = await world.join("edge", { roster: new Roster("edge"), peers: ["a"] });
    await edge.writeFinal("notes", "ofEdge");
    assert.deepEqual(await b.keys("notes"), ["ofEdge"]);
  });
});
