/** A document's past: pages of history, earlier states, and refolding after late arrivals. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Replica } from "../../src/documents/order/replica.ts";
import type { WireTransaction } from "../../src/documents/exchange.ts";
import type { Json } from "../../src/base/json.ts";
import { until } from "../support/checks.ts";
import { oneTo } from "../support/numbered.ts";
import { Follower, openWorld, add, bareReplica } from "./documents-world.ts";
import { byRound } from "../support/round.ts";

/** A remote writer that issues transactions without contacting the node. */
class Elsewhere {
  readonly replica: Replica;
  readonly sent: WireTransaction[] = [];

  constructor(source: string, name: string) {
    this.replica = bareReplica(name, source);
  }

  write(path: string, value: number | string): void {
    this.issue([{ op: "add", path, value }]);
  }

  issue(operations: readonly Json[]): void {
    const issued = this.replica.issue(operations);
    assert(issued.kind === "issued");
    for (const { source, id, payload } of issued.transactions)
      this.sent.push({ source, id, payload });
  }
}

/** Waits so that later writes get a later stamp. */
const nextMillisecond = () => sleep(3);

suite("document history", () => {
  test("pages through history in files and memory, from either end, by source and by verdict", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    const other = new Elsewhere("b", "notes");
    for (let n = 0; n < 30; n++) {
      await documents.patch("notes", add(`/k${n}`, n));
      if (n === 14) await node.checkpoint();
      if (n % 10 !== 0) continue;
      // The node overwrites the value that the remote writer then tests.
      other.issue([{ op: "add", path: "/c", value: n }]);
      await documents.receive("notes", other.sent.splice(0), { source: "b", kind: "truba" });
      await documents.patch("notes", add("/c", "mine"));
      await nextMillisecond();
      other.issue([{ op: "test", path: "/c", value: n }]);
    }
    await documents.receive("notes", other.sent, { source: "b", kind: "truba" });
    const all = await documents.history("notes", { count: 1_000 });
    assert.equal(all.total, all.transactions.length);
    const pages: number[] = [];
    let next: number | undefined = 1;
    while (next !== undefined) {
      const page = await documents.history("notes", { from: next, count: 7 });
      pages.push(...page.transactions.map(({ position }) => position));
      next = page.next;
    }
    assert.deepEqual(pages, oneTo(all.total));
    const last = await documents.history("notes", { from: -3 });
    assert.deepEqual(
      last.transactions.map(({ position }) => position),
      [all.total - 2, all.total - 1, all.total],
    );
    const own = await documents.history("notes", { source: "a", count: 1_000 });
    assert.equal(own.transactions.length, 33);
    const rejected = await documents.history("notes", { verdict: "rejected", count: 1_000 });
    assert.equal(rejected.transactions.length, 3);
    assert.equal((await documents.read("notes")).rejected, 3);
    const conflicts = await documents.conflicts("notes");
    assert(conflicts.some(({ kind, loser }) => kind === "rejected" && loser.source === "b"));
    for (const { operations } of all.transactions)
      assert(!JSON.stringify(operations).includes('"~"'), "Truba's own member is hidden");
  });

  test("a read at a past position or time returns the fold up to that point", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    const reference = bareReplica("notes", "reference");
    const texts = ["{}"];
    for (let n = 0; n < 120; n++) {
      await documents.patch("notes", add(`/k${n % 11}`, n));
      reference.receive(await documents.after("notes", "a", n, 1), "truba");
      texts.push(reference.text());
      if (n % 50 === 49) await node.checkpoint();
    }
    for (const position of [0, 1, 49, 50, 51, 99, 100, 101, 119, 120]) {
      const view = await documents.read("notes", { position });
      assert.equal(view.text, texts[position], `at ${position}`);
      assert.equal(view.transactions, position);
      assert.equal(view.vclock["a"] ?? 0, position);
    }
    const { transactions } = await documents.history("notes", { count: 1_000 });
    for (const at of [10, 60, 110]) {
      const timeMs = transactions[at]?.stamp?.ms ?? 0;
      const places = transactions.filter(({ stamp }) => (stamp?.ms ?? Infinity) <= timeMs).length;
      const view = await documents.read("notes", { timeMs });
      assert.equal(view.text, texts[places], `at ${timeMs}`);
    }
    assert.equal((await documents.read("notes", { timeMs: 0 })).text, "{}");
    assert.equal((await documents.read("notes", { timeMs: Date.now() + 1_000 })).text, texts[120]);
  });
});

suite("a transaction that arrives too late for undo", () => {
  test("a late transaction rebuilds the document, and watchers and history pages agree (P6)", async () => {
    const world = openWorld();
    const node = await world.open();
    const { documents } = node;
    const late = new Elsewhere("b", "notes");
    for (let n = 0; n < 10; n++) late.write(`/late${n}`, n);
    await nextMillisecond();
    for (let n = 0; n < 20; n++) await documents.patch("notes", add(`/k${n}`, n));
    const follower = new Follower();
    documents.watch("notes", follower);
    // No other writer is known, so all transactions are final.
    assert.equal((await documents.read("notes")).final, 20);
    await node.checkpoint();
    await documents.patch("notes", add("/k20", 20));
    const summary = await documents.receive("notes", late.sent, { source: "b", kind: "truba" });
    assert.equal(summary.accepted, 10);
    const reference = bareReplica("notes", "reference");
    reference.receive(
      [...late.sent, ...(await documents.after("notes", "a", 0, 1_000_000))],
      "truba",
    );
    reference.receive(await documents.after("notes", "a", 20, 1_000_000), "truba");
    const view = await documents.read("notes");
    assert.equal(view.text, reference.text());
    await until(() => follower.text === view.text, "the watcher is notified");
    const check = async (of: typeof documents): Promise<void> => {
      const { transactions } = await of.history("notes", { count: 1_000 });
      assert.deepEqual(
        transactions.map(({ source, id }) => `${source} ${id}`),
        reference.placed(1, 1_000).map(({ source, id }) => `${source} ${id}`),
      );
      for (const position of [5, 10, 15, 31])
        assert.equal((await of.read("notes", { position })).text, reference.at({ position })?.text);
    };
    await check(documents);
    assert(await node.checkpoint());
    await check(documents);
    await node.stop();
    await using again = await world.open();
    assert.equal((await again.documents.read("notes")).text, view.text);
    await check(again.documents);
  });

  test("a rebuild during a checkpoint loses no transaction, whenever the rebuild begins", async () => {
    for (let turns = 0; turns < 16; turns += byRound({ short: 6, long: 1 })) {
      const world = openWorld();
      const node = await world.open();
      const { documents } = node;
      const late = new Elsewhere("b", "notes");
      late.write("/late", 1);
      await nextMillisecond();
      const patches = (from: number): Promise<unknown> =>
        Promise.all(
          Array.from({ length: 600 }, (_, n) => documents.patch("notes", add("/k", from + n))),
        );
      await patches(0);
      assert(await node.checkpoint());
      await patches(600);
      const checkpoint = node.checkpoint();
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate);
      await documents.receive("notes", late.sent, { source: "b", kind: "truba" });
      assert(await checkpoint, `after ${turns} turns`);
      await patches(1_200);
      assert(await node.checkpoint(), `after ${turns} turns, the next one`);
      const { text, transactions } = await documents.read("notes");
      assert.equal(transactions, 1_801);
      await node.stop();
      await using again = await world.open();
      assert.equal((await again.documents.read("notes")).text, text);
    }
  });

  test("patches that arrive during a rebuild wait for it", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    const late = new Elsewhere("b", "notes");
    late.write("/late", 1);
    await nextMillisecond();
    for (let n = 0; n < 20; n++) await documents.patch("notes", add(`/k${n}`, n));
    await node.checkpoint();
    const all = await Promise.all([
      documents.receive("notes", late.sent, { source: "b", kind: "truba" }),
      ...Array.from({ length: 10 }, async (_, n) => {
        for (let turn = 0; turn < n; turn++) await new Promise(setImmediate);
        return documents.patch("notes", add(`/m${n}`, n));
      }),
    ]);
    assert.equal(all.length, 11);
    assert.equal((await documents.read("notes")).transactions, 31);
  });

  test("nodes that become known during a rebuild are members afterwards (D10)", async () => {
    await using node = await openWorld().open();
    const { documents } = node;
    const late = new Elsewhere("b", "notes");
    late.write("/late", 1);
    await nextMillisecond();
    for (let n = 0; n < 200; n++) await documents.patch("notes", add(`/k${n}`, n));
    await node.checkpoint();
    const state = { received: false };
    const receiving = documents
      .receive("notes", late.sent, { source: "b", kind: "truba" })
      .finally(() => (state.received = true));
    const met: string[] = [];
    while (!state.received) {
      met.push(`n${met.length}`);
      documents.knows(met.slice(-1));
      await new Promise(setImmediate);
    }
    await receiving;
    const { members } = await documents.status("notes");
    const sources = new Set(members.map(({ source }) => source));
    for (const source of met) assert.ok(sources.has(source), `${source} of ${met.length}`);
  });
});
