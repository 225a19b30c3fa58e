/** When a member's documents are caught up, and when they are drained. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../../src/base/errors.ts";
import { limits } from "../../../src/base/limits.ts";
import { documentWarning } from "../../../src/server/status/document-warning.ts";
import { MemberWorld } from "./member-world.ts";

const stallMs = limits.documentCatchUpStallMs;

suite("draining a member's documents (D15)", () => {
  test("D15: a node is drained once another member has its changes on disk, before any heartbeat", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    assert.equal(a.links.isDrained(), true, "there is nothing to hand over");
    await a.write("notes", "one");
    assert.equal(a.links.isDrained(), false);
    await world.until(() => a.links.isDrained(), 200);
    await a.stop();
    assert.deepEqual([await b.keys("notes"), await c.keys("notes")], [["one"], ["one"]]);
  });

  test("a node is not drained while only leaving members hold a transaction, even a relayed one", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await c.stop();
    a.isLeaving = b.isLeaving = true;
    await b.write("notes", "ofB");
    await world.pass(3_000);
    await b.stop();
    assert.deepEqual(await a.keys("notes"), ["ofB"]);
    assert.equal(a.links.isDrained(), false);
    await c.start();
    await world.until(() => a.links.isDrained(), 300);
    assert.deepEqual(await c.keys("notes"), ["ofB"]);
  });

  test("a node is not drained while the other members reject its transactions", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    b.documents.refusal = c.documents.refusal = new TrubaError("DISKFULL", "the disk is full");
    await a.write("notes", "one");
    await world.pass(5_000);
    assert.equal(a.links.isDrained(), false);
  });

  test("the last running node is drained unless it wrote after the others stopped", async () => {
    await using world = new MemberWorld();
    const [a, b, c] = await world.three();
    await a.writeFinal("notes", "one");
    await b.stop();
    await c.stop();
    await world.pass(100);
    assert.equal(a.links.isDrained(), true);
    await a.write("notes", "two");
    assert.equal(a.links.isDrained(), false);
  });

  test("a node without other members is drained and caught up", async () => {
    await using world = new MemberWorld();
    const a = await world.join("a");
    await a.write("notes", "one");
    assert.deepEqual([a.links.isDrained(), a.links.isCaughtUp()], [true, true]);
  });
});

suite("catching up a member's documents (D15)", () => {
  test("D15: a new member catches up although the other members keep writing", async () => {
    await using world = new MemberWorld();
    const [a, b] = await world.three();
    for (let n = 0; n < 20; n++) await b.write(`d${n}`, "early", "x".repeat(50_000));
    const d = await world.join("d");
    assert.equal(d.links.isCaughtUp(), false);
    let writes = 0;
    for (; !d.links.isCaughtUp(); writes++) {
      assert.ok(writes < 500, "it catches up within half a second");
      void a.documents.put("busy", String(writes));
      await world.pass(1);
    }
    for (let n = 0; n < 20; n++) assert.deepEqual(d.documents.head(`d${n}`)?.vclock, { b: 1 });
  });

  test("catching up skips members that are down or have no HTTP port", async () => {
    await using world = new MemberWorld();
    await (await world.join("down")).stop();
    await world.join("closed", { listens: false });
    world.network.cut("closed", "new");
    await (await world.join("old")).write("notes", "ofOld");
    const fresh = await world.join("new");
    await world.until(() => fresh.links.isCaughtUp(), 100);
    assert.deepEqual(fresh.documents.head("notes")?.vclock, { old: 1 });
  });

  test("catching up times out with a warning if a link cannot be established", async () => {
    await using world = new MemberWorld();
    await world.join("a");
    world.network.cut("a", "b");
    const b = await world.join("b");
    assert.ok((await world.until(() => b.links.isCaughtUp(), stallMs + 100)) >= stallMs - 100);
    await world.pass(3 * stallMs);
    assert.equal(b.warnings.length, 1);
    assert.match(
      b.warnings.join(),
      /a member is up, but .* no link to its HTTP port.*check --http/,
    );
  });

  test("status names a member that is up but gets no documents, until it has a link", async () => {
    await using world = new MemberWorld();
    const a = await world.join("a");
    world.network.cut("a", "b");
    await world.join("b");
    await world.pass(2 * stallMs);
    assert.equal(documentWarning(a.documents), undefined, "no document exists yet");
    await a.write("notes", "one");
    assert.match(documentWarning(a.documents) ?? "", /documents are not exchanged with b;.*--http/);
    world.network.heal("a", "b");
    await world.until(() => documentWarning(a.documents) === undefined, 60_000);
  });

  test("catching up times out with a warning if a document does not arrive", async () => {
    await using world = new MemberWorld();
    await (await world.join("a")).write("notes", "one");
    const b = await world.join("b");
    b.documents.refusal = new TrubaError("DISKFULL", "the disk is full");
    assert.ok((await world.until(() => b.links.isCaughtUp(), stallMs + 100)) >= stallMs - 100);
    assert.match(b.warnings.join(), /a document has not caught up/);
  });

  test("redials a member immediately when it comes up, even after a long backoff", async () => {
    await using world = new MemberWorld();
    const a = await world.join("a", { listens: false });
    const b = await world.join("b");
    await b.stop();
    await world.pass(300_000);
    await b.start();
    await world.until(() => a.links.isCaughtUp(), 100);
    assert.equal(a.links.status()[0]?.state, "up");
  });
});

suite("members without an HTTP port", () => {
  test("members without an HTTP port block finality, and the log names the remedy (D10)", async () => {
    await using world = new MemberWorld();
    const a = await world.join("a", { listens: false });
    await world.join("b", { listens: false });
    await world.pass(1_000);
    await a.write("plan", "step");
    await world.pass(stallMs + 1_000);
    const { agreement, view } = await a.status("plan");
    assert.deepEqual([agreement, view.final], ["not heard", 0]);
    assert.match(a.warnings.join(), /no HTTP port.*no document change can become final.*--http/);
  });

  test("members without an HTTP port sync through a member that has one, without a warning", async () => {
    await using world = new MemberWorld();
    await world.join("hub");
    const a = await world.join("a", { listens: false });
    const b = await world.join("b", { listens: false });
    await world.pass(stallMs + 2_000);
    await a.writeFinal("plan", "step");
    assert.deepEqual(await b.keys("plan"), ["step"]);
    assert.deepEqual([...a.warnings, ...b.warnings], []);
  });
});
