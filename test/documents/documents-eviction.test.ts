/** Eviction on complete nodes: the cut, the member's return, and its status afterwards. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { openWorld, add, exchange } from "./documents-world.ts";

suite("evicting a member", () => {
  test("an evicted member reissues changes above the cut under a new name, and all converge (P6)", async () => {
    const worlds = [openWorld(undefined, "a"), openWorld(undefined, "b")] as const;
    let [a, b] = [await worlds[0].open(), await worlds[1].open()];
    a.documents.met("notes", "b");
    b.documents.met("notes", "a");
    await a.documents.patch("notes", add("/a", 1));
    await b.documents.patch("notes", add("/b", 1));
    await exchange(a, b, 4);
    // b continues to write while it is disconnected.
    for (let n = 0; n < 3; n++) await b.documents.patch("notes", add(`/lost${n}`, n));
    const held = a.documents.head("notes")?.vclock["b"];
    assert.equal(await a.documents.evict("notes", "b"), held);
    const { members } = await a.documents.status("notes");
    assert.equal(members.find(({ source }) => source === "b")?.kind, "evicted");
    await exchange(a, b, 4);
    const renamed = b.documents.sourceOf("notes");
    assert.match(renamed, /^b~[0-9a-f]{8}$/);
    for (const checkpointed of [false, true]) {
      const [ofA, ofB] = [a.documents.head("notes"), b.documents.head("notes")];
      assert.deepEqual({ ...ofA?.vclock }, { ...ofB?.vclock });
      assert.equal(ofB?.vclock["b"], held, "transactions above the cut do not count");
      assert.deepEqual(await b.documents.after("notes", "b", held ?? 0, 1_000), []);
      const [viewA, viewB] = [await a.documents.read("notes"), await b.documents.read("notes")];
      assert.equal(viewA.text, viewB.text);
      assert.equal(JSON.parse(viewA.text).lost2, 2);
      assert.equal((await a.documents.status("notes")).agreement, "converged");
      assert.equal((await b.documents.status("notes")).agreement, "converged");
      if (checkpointed) await Promise.all([a.checkpoint(), b.checkpoint()]);
      await Promise.all([a.stop(), b.stop()]);
      [a, b] = [await worlds[0].open(), await worlds[1].open()];
      assert.equal(b.documents.sourceOf("notes"), renamed, "the new name is kept");
      await a.documents.read("notes");
      await b.documents.read("notes");
      await exchange(a, b, 4);
    }
    const made = await b.documents.patch("notes", add("/more", 1));
    assert.equal(made.source, renamed);
    await Promise.all([a.stop(), b.stop()]);
  });

  test("rejects an eviction of the node itself or of an unknown source", async () => {
    await using node = await openWorld().open();
    await node.documents.patch("notes", add("/a", 1));
    for (const [source, wanted] of [
      ["a", "BADVALUE"],
      ["nobody", "NOMEMBER"],
    ] as const) {
      await assert.rejects(node.documents.evict("notes", source), { code: wanted });
    }
  });

  test("an abort signal ends the wait for an eviction's cut", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    await documents.patch("notes", add("/a", 1));
    documents.met("notes", "b");
    documents.met("notes", "c");
    // The eviction needs a response from c, which never arrives.
    const controller = new AbortController();
    const given = documents.evict("notes", "b", controller.signal);
    setTimeout(() => controller.abort(new Error("enough")), 20);
    await assert.rejects(given, /enough/);
    await assert.rejects(documents.evict("notes", "b", AbortSignal.abort(new Error("no"))), /no/);
  });
});
