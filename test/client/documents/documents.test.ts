/** Documents through the client, on each of the three transports. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { HistoryPage } from "../../../src/documents/vocabulary.ts";
import { Caller } from "../../../src/client/caller.ts";
import { pluck, refusal, until } from "../../support/checks.ts";
import { mutate } from "../../support/mutate.ts";
import { z } from "zod";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import type { SharedDocument } from "../../../src/client/documents/document.ts";
import type {
  DocumentSubscription,
  DocumentUpdate,
} from "../../../src/client/documents/document-subscription.ts";
import type { Json } from "../../../src/base/json.ts";
import { canonicalText } from "../../../src/patch/canonical.ts";
import { decodePatch } from "../../../src/patch/patch.ts";
import { Tree } from "../../../src/patch/tree.ts";
import type { Rejection } from "../../../src/protocol/documents.ts";
import { documentWorld, fromPeer } from "./document-ways.ts";
import { ways } from "../ways.ts";

async function next<T>(subscription: DocumentSubscription<T>): Promise<DocumentUpdate<T>> {
  const { value, done } = await subscription.next();
  assert.equal(done, false);
  return must(value);
}

for (const way of ways) {
  suite(`documents ${way}`, () => {
    let world: Awaited<ReturnType<typeof documentWorld>>;
    let doc: SharedDocument<unknown, Json>;
    beforeEach(async () => {
      world = await documentWorld(way);
      doc = world.db.document("default");
    });
    afterEach(() => world[Symbol.asyncDispose]());

    test("an RFC 6902 patch changes the document, and get reads current and past versions", async () => {
      const made = await doc.patch([{ op: "add", path: "/a", value: 1 }]);
      assert.deepEqual(made.verdict, { kind: "ok" });
      assert.equal(made.id, 1);
      // Timestamps have millisecond resolution.
      await sleep(3);
      await doc.patch(`[{"op":"replace","path":"/a","value":[true,null,1.5,"é"]}]`);
      const now = await doc.get();
      assert.deepEqual(now.value, { a: [true, null, 1.5, "é"] });
      assert.deepEqual(now.vclock, { [must(made.source)]: 2 });
      assert.equal(now.transactions, 2);
      const before = await doc.get({ at: 1 });
      assert.deepEqual([before.value, before.hash], [{ a: 1 }, made.hash]);
      const [first] = (await doc.history()).transactions;
      const time = new Date(must(first?.stamp).ms);
      assert.deepEqual((await doc.get({ at: time })).value, { a: 1 });
      assert.deepEqual((await doc.get({ at: time.getTime() })).value, { a: 1 });
      assert.deepEqual((await doc.get({ at: time.getTime() - 86_400_000 })).value, {});
      assert.deepEqual((await doc.get({ at: new Date(5_000) })).value, {});
      for (const at of ["yesterday", "2026-02-30", NaN, new Date(NaN), 3, 17, -1, 1.5])
        assert.equal((await refusal(doc.get({ at }))).code, "BADVALUE", String(at));
    });

    test("any JSON round-trips exactly, including reserved member names, numbers and Unicode", async () => {
      doc = world.db.document("any");
      const text =
        '{"":0,"__proto__":{"value":"x"},"payload":[[],{}],"records":-0.5,"text":1e21,"verdict":null,"труба":"\\u0000\\r\\n\\ud83d\\ude00"}';
      await doc.put(JSON.parse(text));
      assert.equal(
        canonicalText((await doc.get()).value),
        text.replace("1e21", "1e+21").replace("\\ud83d\\ude00", "😀"),
      );
      const subscription = doc.subscribe();
      assert.equal(
        canonicalText((await next(subscription)).value),
        canonicalText((await doc.get()).value),
      );
      const value = { value: [{ value: null }], lost: 1, text: "t" };
      await doc.patch([{ op: "add", path: "/value", value }]);
      const { operations, value: followed } = await next(subscription);
      assert.deepEqual(operations, [{ op: "add", path: "/value", value }]);
      assert.deepEqual((followed as { value: unknown }).value, value);
      const { transactions } = await doc.history();
      assert.deepEqual(transactions[1]?.operations, [{ op: "add", path: "/value", value }]);
      await subscription.return();
    });

    test("a failed patch changes nothing, and reports the operation, path and reason", async () => {
      const failed = await refusal(
        doc.patch([
          { op: "add", path: "/a", value: 1 },
          { op: "remove", path: '/b"/~1' },
        ]),
      );
      assert.equal(failed.code, "PATCHFAILED");
      const { operation, op, path, reason } = failed.cause as Rejection;
      assert.deepEqual([operation, op, path, reason], [1, "remove", '/b"/~1', "missing"]);
      assert.equal((await doc.get()).transactions, 0);
    });

    test("ifHash makes a change conditional, and a dry run changes nothing", async () => {
      doc = world.db.document("conditions");
      assert.equal((await refusal(doc.put(1, { ifHash: "*" }))).code, "HASHCONFLICT");
      const { hash = "" } = await doc.put({ n: 1 }, { ifHash: "none" });
      assert.equal((await refusal(doc.put(1, { ifHash: "none" }))).code, "HASHCONFLICT");
      const dry = await doc.patch([{ op: "add", path: "/m", value: 2 }], { dryRun: true });
      assert.deepEqual([dry.id, dry.text], [undefined, '{"m":2,"n":1}']);
      await doc.patch([{ op: "add", path: "/m", value: 2 }], { ifHash: hash });
      const late = doc.patch([{ op: "add", path: "/m", value: 3 }], { ifHash: hash });
      assert.equal((await refusal(late)).code, "HASHCONFLICT");
      assert.deepEqual((await doc.get()).value, { m: 2, n: 1 });
    });

    test("documents are listed by name", async () => {
      const { db } = world;
      assert.deepEqual(await db.documents(), ["default"]);
      for (const name of ["b", "a", "c"]) await db.document(name).put(name);
      assert.deepEqual(await db.documents({ after: "a", count: 2 }), ["b", "c"]);
    });

    test("a document's schema validates puts, and validates and transforms reads", async () => {
      const schema = z.object({ n: z.number().transform((n) => n * 2) });
      const typed = world.db.document("typed", schema);
      await typed.put({ n: 4 });
      assert.deepEqual((await typed.get()).value, { n: 8 });
      const wrong = typed.put({ n: "4" } as unknown as { n: number });
      assert.equal((await refusal(wrong)).code, "BADVALUE");
      const subscription = typed.subscribe();
      assert.deepEqual((await next(subscription)).value, { n: 8 });
      await typed.patch([{ op: "replace", path: "/n", value: "no number" }]);
      assert.match((await refusal(typed.get())).message, /schema of document "typed": n:/);
      assert.equal((await refusal(subscription.next())).code, "BADVALUE");
      assert.equal((await subscription.next()).done, true);
    });

    test("a subscription yields a snapshot, then each change, and ends when the loop exits", async () => {
      await doc.put({ list: [] });
      const seen: string[] = [];
      let tree: Tree | undefined;
      for await (const update of doc.subscribe()) {
        if (update.kind === "snapshot") tree = new Tree(structuredClone(update.value));
        else {
          const options = { upsert: false, maxWeight: Infinity };
          const failure = tree?.apply(decodePatch(update.operations), undefined, options);
          assert.equal(failure, undefined);
        }
        assert.equal(canonicalText(must(tree).value), canonicalText(update.value));
        seen.push(canonicalText(update.value));
        if (seen.length === 4) break;
        await doc.patch([{ op: "add", path: "/list/0", value: seen.length }]);
      }
      assert.deepEqual(seen, ['{"list":[]}', '{"list":[1]}', '{"list":[2,1]}', '{"list":[3,2,1]}']);
      await until(() => world.watching() === 0, "nobody watches");
    });

    test("a subscription ends when its signal aborts or the database closes", async () => {
      const abort = new AbortController();
      const first = doc.subscribe({ signal: abort.signal });
      await next(first);
      const waiting = first.next();
      abort.abort();
      assert.equal((await waiting).done, true);
      assert.equal((await doc.subscribe({ signal: abort.signal }).next()).done, true);
      const second = doc.subscribe();
      await next(second);
      const last = second.next();
      await world.db.close();
      assert.equal((await last).done, true);
    });

    test("a subscription receives a peer's patch together with its verdict", async () => {
      const { documents } = world;
      // A second node is expected and still silent, so nothing is final.
      documents.expect(1);
      await doc.put({ a: 1 });
      const subscription = doc.subscribe();
      await next(subscription);
      await doc.patch([{ op: "remove", path: "/a" }]);
      assert.equal((await next(subscription)).final, 0);
      await fromPeer(documents, 1, { op: "add", path: "/b", value: 2 });
      const update = await next(subscription);
      assert.deepEqual(update.value, { b: 2 });
      assert.ok(pluck(update.verdicts, "source").includes("peer"));
      await subscription.return();
      const status = await doc.status();
      assert.deepEqual(
        status.members.map(({ source }) => source).toSorted(),
        [status.source, "peer"].toSorted(),
      );
    });

    test("a patch with until: final resolves only when no transaction can precede it", async () => {
      world.documents.expect(1);
      const durable = await doc.patch([{ op: "add", path: "/a", value: 1 }]);
      assert.equal(durable.final, false);
      let resolved = false;
      const operations = [{ op: "add", path: "/b", value: 2 }] as const;
      const final = doc.patch(operations, { until: "final" }).then((accepted) => {
        resolved = true;
        return accepted;
      });
      await until(async () => (await doc.get()).transactions === 2, "it is durable");
      assert.equal(resolved, false);
      world.documents.expect(0);
      const accepted = await final;
      assert.deepEqual([accepted.final, accepted.verdict], [true, { kind: "ok" }]);
      assert.equal((await doc.get()).final, 2);
    });

    test("P9: a page of history may have a count of 0, or above the largest page", async () => {
      await doc.put(1);
      assert.deepEqual((await doc.history({ count: 0 })).transactions, []);
      assert.equal((await doc.history({ count: 5_000 })).transactions.length, 1);
    });

    test("a wait with until: final reads no more history as the document ages", async () => {
      for (let i = 0; i < 20; i++) await doc.put(i);
      world.documents.expect(1);
      let readCount = 0;
      const undo = mutate(
        Caller.prototype,
        "call",
        (ask) =>
          async function (this: Caller, ...asked) {
            const answer = await ask.apply(this, asked);
            if (asked[0] !== "doc.history") return answer;
            readCount += (answer as HistoryPage).transactions.length;
            world.documents.expect(0);
            return answer;
          },
      );
      assert.equal((await doc.put("last", { until: "final" }).finally(undo)).final, true);
      assert.equal(readCount, 2);
    });

    test("a wait with until: final ends when its signal aborts or the database closes", async () => {
      world.documents.expect(1);
      const abort = new AbortController();
      const waiting = doc.put(1, { until: "final", signal: abort.signal });
      await until(async () => (await doc.get()).transactions === 1, "it is durable");
      abort.abort(new Error("enough"));
      await assert.rejects(waiting, /enough/);
      const other = doc.put(2, { until: "final" });
      await until(async () => (await doc.get()).transactions === 2, "it is durable");
      const closed = refusal(other);
      await world.db.close();
      assert.equal((await closed).code, "CLOSED");
    });

    test("a wait with until: final rejects with CLOSED, even while it fetches the verdict", async () => {
      world.documents.expect(1);
      let closing: Promise<void> | undefined;
      const undo = mutate(
        Caller.prototype,
        "call",
        (ask) =>
          function (this: Caller, ...asked) {
            const answer = ask.apply(this, asked);
            if (asked[0] === "doc.history") closing = world.db.close();
            return answer;
          },
      );
      const put = world.db.document("default").put(1, { until: "final" });
      const failed = await refusal(put).finally(undo);
      assert.equal(failed.code, "CLOSED");
      await closing;
    });

    test("P8: a slow subscriber buffers a bounded amount and then receives a snapshot", async () => {
      await doc.put({});
      const subscription = doc.subscribe();
      await next(subscription);
      // Small changes never fill the socket, so the client's buffer overflows before the node's.
      await withLimits({ clientDocumentPendingMaxBytes: 2_500 }, async () => {
        for (const letter of "abcd") await doc.put(letter.repeat(1_000));
        await until(() => world.watching() === 0, "the client has stopped its watch");
      });
      await doc.put("end");
      const { kind, value } = await next(subscription);
      assert.deepEqual([kind, value], ["snapshot", "end"]);
      await subscription.return();
    });

    test("history can be paged and filtered by source and verdict; conflicts lists rejections", async () => {
      for (let i = 0; i < 5; i++) await doc.patch([{ op: "add", path: "/n", value: i }]);
      const page = await doc.history({ from: 2, count: 2 });
      assert.deepEqual(
        [page.transactions.map(({ position }) => position), page.total, page.next],
        [[2, 3], 5, 4],
      );
      const end = await doc.history({ from: -1 });
      assert.deepEqual(end.transactions[0]?.operations, [{ op: "add", path: "/n", value: 4 }]);
      assert.equal("next" in end, false);
      assert.deepEqual((await doc.history({ source: "nobody" })).transactions, []);
      assert.deepEqual((await doc.history({ verdict: "rejected" })).transactions, []);
      await fromPeer(world.documents, 1, { op: "test", path: "/n", value: "never" });
      const { transactions } = await doc.history({ verdict: "rejected" });
      const [rejected] = transactions;
      assert.equal(rejected?.source, "peer");
      assert.equal(must(rejected?.verdict).kind, "rejected");
      assert.equal((must(rejected).verdict as Rejection).expected, "never");
      assert.ok(
        (await doc.conflicts()).some(
          ({ kind, loser }) => kind === "rejected" && loser.source === "peer",
        ),
      );
    });

    test("evict removes a departed member and rejects an unknown one with NOMEMBER", async () => {
      await doc.put(1);
      assert.equal((await refusal(doc.evict("stranger"))).code, "NOMEMBER");
      world.documents.met("default", "gone");
      await until(
        async () => (await doc.status()).members.some(({ source }) => source === "gone"),
        "it is a member",
      );
      assert.equal(await doc.evict("gone"), 0);
    });
  });
}
