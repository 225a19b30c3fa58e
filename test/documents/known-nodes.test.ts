/** A known node is a member of every document. That is stored durably and consumes no Id. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { until } from "../support/checks.ts";
import { openWorld, add } from "./documents-world.ts";

suite("known nodes (D10)", () => {
  test("a known node is a member of every document, even after a restart and without writing", async () => {
    const world = openWorld();
    const first = await world.open();
    assert.equal(first.documents.knows(["b", "a"]), true, "b is new, and a is the node itself");
    assert.equal(first.documents.knows(["b"]), false);
    const { final } = await first.documents.patch("notes", add("/a", 1));
    assert.equal(final, false);
    await first.stop();
    await using second = await world.open();
    assert.deepEqual([...second.documents.knownNodes], ["b"]);
    assert.equal((await second.documents.patch("other", add("/a", 1))).final, false);
    const { members } = await second.documents.status("other");
    assert.deepEqual(
      members.map(({ source, kind }) => [source, kind]),
      [
        ["a", "self"],
        ["b", "truba"],
      ],
    );
  });

  test("D2: recording a known node consumes no Id, so the first patch has Id 1", async () => {
    await using node = await openWorld().open();
    node.documents.knows(["b"]);
    const { id, vclock } = await node.documents.patch("notes", add("/a", 1));
    assert.deepEqual([id, vclock], [1, { a: 1 }]);
  });

  test("new documents do not wait for an unreachable node that was evicted from another one", async () => {
    await using node = await openWorld().open();
    node.documents.knows(["b"]);
    await node.documents.patch("notes", add("/a", 1));
    assert.equal(await node.documents.evict("notes", "b"), 0);
    await until(() => node.documents.knownNodes.size === 0, "b is forgotten");
    assert.equal(
      (await node.documents.patch("new", add("/a", 1), { untilFinal: true })).final,
      true,
    );
  });

  test("an evicted node that peers report again stays known, which prevents endless gossip", async () => {
    await using node = await openWorld().open();
    node.documents.knows(["b"]);
    await node.documents.patch("notes", add("/a", 1));
    await node.documents.evict("notes", "b");
    await until(() => node.documents.knownNodes.size === 0, "b is forgotten");
    assert.equal(node.documents.knows(["b"]), true, "a peer reports that b is alive");
    await node.documents.patch("notes", add("/a", 2));
    await node.documents.patch("notes", add("/a", 3), { untilFinal: true });
    assert.equal(node.documents.knows(["b"]), false, "b is still known");
  });

  test("a patch that awaits finality during a stop fails with a non-retryable UNKNOWNOUTCOME (P7)", async () => {
    const node = await openWorld().open();
    node.documents.knows(["b"]);
    await node.documents.patch("notes", add("/a", 0));
    const change = (value: number, options = {}): Promise<unknown> =>
      node.documents.patch("notes", add("/a", value), { untilFinal: true, ...options });
    const expected = { code: "UNKNOWNOUTCOME", retryable: false, message: /was written/ };
    const ending = new AbortController();
    const ended = assert.rejects(change(1, { signal: ending.signal }), expected);
    const stopped = assert.rejects(change(2), expected);
    let text = "";
    while (text !== '{"a":2}') ({ text } = await node.documents.read("notes"));
    ending.abort(new TrubaError("SHUTTINGDOWN", "the node is stopping"));
    await ended;
    await node.stop();
    await stopped;
  });
});
