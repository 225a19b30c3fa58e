/** One node's documents, end to end: patches, verdicts, reads, watchers, restarts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import type { Documents } from "../../src/documents/documents.ts";
import { until, pluck } from "../support/checks.ts";
import { oneTo } from "../support/numbered.ts";
import { Follower, carry, openWorld, add, exchange } from "./documents-world.ts";

/** The documents of a new node. `await using` stops the node. */
async function openDocuments() {
  const node = await openWorld().open();
  return Object.assign(node.documents, { [Symbol.asyncDispose]: () => node.stop() });
}

/** Starts a watcher and waits for its first snapshot. */
async function follow(documents: Documents, name = "notes") {
  const follower = new Follower();
  const watch = documents.watch(name, follower);
  await until(() => follower.events.length === 1, "the snapshot");
  return { follower, watch };
}

suite("documents on a single node", () => {
  test("D3: an acknowledged patch is durable and survives a restart (P1)", async () => {
    const world = openWorld();
    const first = await world.open();
    const done = await first.documents.patch("notes", add("/a", [1]));
    assert.equal(done.id, 1);
    assert.equal(done.source, "a");
    assert.deepEqual(done.verdict, { kind: "ok" });
    assert.equal((await first.documents.read("notes")).text, '{"a":[1]}');
    await first.stop();
    await using second = await world.open();
    const view = await second.documents.read("notes");
    assert.equal(view.text, '{"a":[1]}');
    assert.equal(view.hash, done.hash);
    assert.deepEqual({ ...view.vclock }, { ...done.vclock });
    assert.equal((await second.documents.patch("notes", add("/b", 2))).id, 2, "Ids continue");
  });

  test("a failing patch changes nothing, creates no transaction, and reports the cause", async () => {
    await using documents = await openDocuments();
    await documents.patch("notes", add("/a", 1));
    const patch = '[{"op":"add","path":"/b","value":1},{"op":"test","path":"/a","value":2}]';
    await assert.rejects(documents.patch("notes", patch), (error: unknown) => {
      assert(error instanceof TrubaError && error.code === "PATCHFAILED");
      const { kind, operation, op, path, expected, actual } = error.cause as Record<
        string,
        unknown
      >;
      assert.deepEqual(
        { kind, operation, op, path, expected, actual },
        { kind: "rejected", operation: 1, op: "test", path: "/a", expected: 2, actual: 1 },
      );
      return true;
    });
    const view = await documents.read("notes");
    assert.equal(view.text, '{"a":1}');
    assert.equal(view.transactions, 1);
  });

  test("rejects a malformed patch or document name with a specific error", async () => {
    await using documents = await openDocuments();
    const refusals: [string, string][] = [
      ["{", "BADJSON"],
      ['{"op":"add"}', "BADPATCH"],
      ['[{"op":"put","path":"/a","value":1}]', "BADPATCH"],
      ['[{"op":"add","path":"/a","value":1,"~":{}}]', "BADPATCH"],
      ['[{"op":"add","path":"/a","value":12345678901234567890}]', "BADVALUE"],
      ['[{"op":"add","path":"/a","value":1e400}]', "BADVALUE"],
      [`[{"op":"add","path":"/a","value":"${"x".repeat(1_048_577)}"}]`, "TOOLARGE"],
    ];
    for (const [patch, wanted] of refusals)
      await assert.rejects(documents.patch("notes", patch), { code: wanted }, patch.slice(0, 50));
    await assert.rejects(
      documents.patch("notes", '[{"op":"add","path":"/a","value":12345678901234567890}]'),
      /12345678901234567890.*12345678901234567000/,
    );
    await assert.rejects(documents.patch("no/slash", "[]"), { code: "BADDOCUMENTNAME" });
    await assert.rejects(documents.patch("..", "[]"), { code: "BADDOCUMENTNAME" });
    await assert.rejects(documents.read("notes"), { code: "NODOCUMENT" }, "nothing was created");
    assert.deepEqual(documents.list(), ["default"]);
  });

  test("an empty patch creates no transaction and returns the current hash and vector clock", async () => {
    await using documents = await openDocuments();
    const before = await documents.patch("notes", add("/a", 1));
    const empty = await documents.patch("notes", "[]");
    assert.equal(empty.id, undefined);
    assert.equal(empty.hash, before.hash);
    assert.deepEqual({ ...empty.vclock }, { a: 1 });
  });

  test("replacing a missing path succeeds only in the default document or with the lenient option", async () => {
    await using documents = await openDocuments();
    const replace = '[{"op":"replace","path":"/0","value":["Hello"]}]';
    await assert.rejects(documents.patch("notes", replace), { code: "PATCHFAILED" });
    await documents.patch("notes", replace, { lenient: true });
    assert.equal((await documents.read("notes")).text, '{"0":["Hello"]}');
    const [sent] = await documents.after("notes", "a", 0, 1_000);
    assert.equal(JSON.parse(sent?.payload ?? "")[0].op, "add", "the wire carries strict RFC 6902");
    const plain = { source: "p", id: 1, payload: replace };
    await documents.receive("default", [plain], { source: null, kind: "plain" });
    await documents.receive(
      "notes",
      [{ ...plain, payload: '[{"op":"replace","path":"/9","value":1}]' }],
      {
        source: null,
        kind: "plain",
      },
    );
    assert.equal((await documents.read("default")).text, '{"0":["Hello"]}');
    assert.equal((await documents.read("notes")).rejected, 1);
  });

  test("put sets the value in one transaction, and creates none if the value is unchanged", async () => {
    await using documents = await openDocuments();
    const made = await documents.put("notes", '{"b":[1,2],"a":null}');
    assert.equal(made.id, 1);
    assert.equal((await documents.read("notes")).text, '{"a":null,"b":[1,2]}');
    const again = await documents.put("notes", '{"a":null, "b":[1,2]}');
    assert.equal(again.id, undefined);
    assert.equal(again.hash, made.hash);
    const list = await documents.put("notes", "[]");
    assert.equal(list.id, 2);
    assert.equal((await documents.read("notes")).text, "[]");
  });

  test("ifHash makes a write conditional: only one of two writers with the same hash succeeds", async () => {
    await using documents = await openDocuments();
    await documents.put("notes", "{}", { ifHash: "none" });
    await assert.rejects(documents.put("notes", "[]", { ifHash: "none" }), {
      code: "HASHCONFLICT",
    });
    await assert.rejects(documents.put("other", "[]", { ifHash: "*" }), { code: "HASHCONFLICT" });
    await documents.put("notes", '{"n":0}', { ifHash: "*" });
    const { hash } = await documents.read("notes");
    const both = await Promise.allSettled([
      documents.patch("notes", add("/x", 1), { ifHash: hash }),
      documents.patch("notes", add("/y", 1), { ifHash: hash }),
    ]);
    assert.deepEqual(pluck(both, "status"), ["fulfilled", "rejected"]);
    assert.equal((await documents.read("notes")).text, '{"n":0,"x":1}');
  });

  test("a dry run returns the resulting document and changes nothing", async () => {
    await using documents = await openDocuments();
    await documents.patch("notes", add("/a", 1));
    const dry = await documents.patch("notes", add("/b", 2), { dryRun: true });
    assert.equal(dry.text, '{"a":1,"b":2}');
    assert.equal(dry.id, undefined);
    await assert.rejects(
      documents.patch("notes", '[{"op":"remove","path":"/z"}]', { dryRun: true }),
      { code: "PATCHFAILED" },
    );
    assert.equal((await documents.read("notes")).text, '{"a":1}');
    assert.equal((await documents.patch("notes", add("/c", 3))).id, 2);
  });

  test("the first read after a restart reports the same transactions as final", async () => {
    const world = openWorld();
    const first = await world.open();
    for (let n = 0; n < 4; n++)
      await first.documents.patch("notes", add("/a", n), { untilFinal: true });
    assert.equal((await first.documents.read("notes")).final, 4);
    await first.stop();
    for (let start = 0; start < 2; start++) {
      await using node = await world.open();
      assert.equal((await node.documents.read("notes")).final, 4);
      await node.checkpoint();
    }
  });

  test("concurrent patches get consecutive Ids, and a later read sees all of them (P1)", async () => {
    await using documents = await openDocuments();
    const writes = Array.from({ length: 100 }, (_, n) =>
      documents.patch("notes", add(`/k${n}`, n)),
    );
    await Promise.resolve();
    const view = await documents.read("default");
    assert.equal(view.text, "{}");
    const done = await Promise.all(writes);
    assert.deepEqual(pluck(done, "id"), oneTo(100));
    assert.equal((await documents.read("notes")).transactions, 100);
  });
});

suite("patches that are not yet durable (P1)", () => {
  test("D3: writers, readers, links and watchers see a patch only once it is durable", async () => {
    await using documents = await openDocuments();
    await documents.patch("notes", add("/a", 1));
    const { follower } = await follow(documents);
    let durable = false;
    documents.onDurable(() => {
      durable = true;
    });
    const told: string[] = [];
    const note = (what: string) => (): void => {
      assert(durable, `${what} was answered before the journal was durable`);
      told.push(what);
    };
    const writing = documents.patch("notes", add("/b", 2)).then(note("the writer"));
    const failing = documents
      .patch("notes", add("/b/c", 2))
      .catch(note("a writer whose patch failed"));
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    const reading = documents.read("notes").then(note("a reader"));
    const late = documents.patch("notes", "[]").then(note("an empty patch"));
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    assert.equal(durable, false, "a turn of the event loop comes first");
    assert.equal((await documents.after("notes", "a", 0, 1_000_000)).length, 1);
    assert.equal((await documents.sequence("notes", 0, 1_000_000)).transactions.length, 1);
    assert.deepEqual({ ...documents.head("notes")?.vclock }, { a: 1 });
    assert.equal(documents.head("notes")?.hash, undefined);
    assert.equal(follower.events.length, 1);
    await Promise.all([writing, failing, reading, late]);
    assert.equal(told.length, 4);
    assert.equal((await documents.after("notes", "a", 0, 1_000_000)).length, 2);
    assert.equal(follower.text, '{"a":1,"b":2}');
  });
});

suite("document watchers", () => {
  test("a watcher receives a snapshot, then one change event per batch", async () => {
    await using documents = await openDocuments();
    await documents.patch("notes", add("/a", 1));
    const { follower, watch } = await follow(documents);
    assert.equal(follower.events[0]?.kind, "snapshot");
    await Promise.all(
      Array.from({ length: 20 }, (_, n) => documents.patch("notes", add(`/k${n}`, n))),
    );
    assert.equal(follower.text, (await documents.read("notes")).text);
    assert(follower.events.length < 10, `${follower.events.length} events for 20 patches at once`);
    const last = follower.events.at(-1);
    assert(last?.kind === "change");
    assert.equal(last.transactions, 21);
    watch.close();
    await documents.patch("notes", add("/z", 1));
    assert.equal(follower.events.at(-1), last, "a closed watcher receives no events");
  });

  test("a watcher of a missing document sees {} and then the document's creation", async () => {
    await using documents = await openDocuments();
    const { follower } = await follow(documents, "new");
    assert.equal(follower.text, "{}");
    assert.deepEqual(documents.list(), ["default"]);
    await documents.patch("new", add("/a", 1));
    assert.equal(follower.text, '{"a":1}');
  });

  test("a slow watcher receives one fresh snapshot instead of the changes it missed (P8)", async () => {
    await using documents = await openDocuments();
    const { follower, watch } = await follow(documents);
    follower.isReady = false;
    for (let n = 0; n < 10; n++) await documents.patch("notes", add("/n", n));
    assert.equal(follower.events.length, 1);
    follower.isReady = true;
    watch.resume();
    await until(() => follower.events.length === 2, "the second snapshot");
    assert.equal(follower.events[1]?.kind, "snapshot");
    assert.equal(follower.text, '{"n":9}');
    await documents.patch("notes", add("/m", 1));
    assert.equal(follower.events.length, 3);
    assert.equal(follower.text, '{"m":1,"n":9}');
  });

  test("a watcher ends with STOPPED when the node stops", async () => {
    const node = await openWorld().open();
    const { follower } = await follow(node.documents);
    await node.stop();
    assert.equal(follower.error instanceof TrubaError && follower.error.code, "STOPPED");
  });
});

suite("two nodes", () => {
  test("two fully synced nodes hold equal documents and report them as final (P6)", async () => {
    await using a = await openWorld(undefined, "a").open();
    await using b = await openWorld(undefined, "b").open();
    a.documents.met("notes", "b");
    b.documents.met("notes", "a");
    const follower = new Follower();
    a.documents.watch("notes", follower);
    await a.documents.put("notes", '{"list":[]}');
    await carry(a.documents, b.documents, "notes");
    for (let n = 0; n < 20; n++) {
      await a.documents.patch("notes", add("/list/0", `a${n}`));
      await b.documents.patch("notes", add("/list/0", `b${n}`));
    }
    await exchange(a, b, 8);
    const [ofA, ofB] = [await a.documents.read("notes"), await b.documents.read("notes")];
    assert.equal(ofA.text, ofB.text);
    assert.equal(JSON.parse(ofA.text).list.length, 40);
    assert.deepEqual({ ...ofA.vclock }, { ...ofB.vclock });
    await carry(b.documents, a.documents, "notes");
    const status = await a.documents.status("notes");
    assert.equal(status.agreement, "converged");
    assert.equal(status.view.final, status.view.transactions);
    assert.deepEqual(
      status.members.map(({ source, kind }) => ({ source, kind })),
      [
        { source: "a", kind: "self" },
        { source: "b", kind: "truba" },
      ],
    );
    const verdicts = () =>
      follower.events.flatMap((event) => (event.kind === "change" ? event.verdicts : []));
    await until(() => verdicts().some(({ final }) => final), "watchers receive a final verdict");
  });
});
