/** Eviction, and the return of an evicted member (docs/reference/documents.md#eviction). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Replica } from "../../../src/documents/order/replica.ts";
import type { StoredTransaction } from "../../../src/documents/transaction.ts";
import { add, replace } from "../../patch/trees.ts";
import { issue, open, plain, unrestored } from "./open-replica.ts";
import { sameEverywhere } from "./replica-invariants.ts";

suite("eviction (D11)", () => {
  test("D11: the cut is the highest Id that a named member holds, and later Ids are rejected", () => {
    const { a, b, c } = three();
    const [one, two, lost] = [1, 2, 3].map((at) => issue(c, add(`/c${at}`, at)));
    assert.ok(one && two && lost);
    a.receive([one], "truba");
    b.receive([one, two], "truba");
    const asked = a.evict("c");
    assert.deepEqual(
      asked.transactions
        .map(({ payload }) => (JSON.parse(payload) as { "~": object }[])[0]?.["~"])
        .map((meta) => ({ ...meta, t: 0 })),
      [{ t: 0, d: { c: 1 }, e: { source: "c", members: ["a", "b"] }, f: ["c", 1] }],
    );
    assert.equal(a.receive([two], "truba").evicted, 1, "a accepts no more until the cut is known");
    const answered = b.receive(asked.transactions, "truba");
    assert.deepEqual([answered.issued.length, b.cutOf("c")], [1, 2]);
    const told = a.receive(answered.issued, "truba");
    assert.deepEqual([a.cutOf("c"), told.missing], [2, [{ source: "c", from: 2, to: 2 }]]);
    assert.equal(a.receive([two, lost], "truba").evicted, 1);
    assert.equal(b.receive([lost], "truba").evicted, 1);
    for (const replica of [a, b]) replica.promised({ ms: 5_000, counter: 0 });
    a.heard("b", { ms: 5_000, counter: 0 }, 1);
    a.settle();
    assert.equal(a.final, a.transactions, "an evicted member does not block finality");
    assert.deepEqual(a.members().find(({ source }) => source === "c")?.kind, "evicted");
    sameEverywhere([a, b]);
    assert.deepEqual(a.evict("c").transactions, []);
  });

  test("D11: a returning member reissues its changes under a new name and reports those that fail", () => {
    const { a, b, c, all } = three();
    const kept = issue(a, add("/x", 1));
    c.receive([kept], "truba");
    b.receive([kept], "truba");
    const stored = [...all, kept, issue(c, add("/c1", 1)), issue(c, replace("/x", "c"))];
    const removed = issue(a, { op: "remove", path: "/x" });
    const asked = [removed, ...a.evict("c").transactions];
    const answered = b.receive(asked, "truba").issued;
    a.receive(answered, "truba");
    assert.equal(a.cutOf("c"), 0);
    const news = [...asked, ...answered];
    assert.equal(c.receive(news, "truba").belowBase, true);
    const again = Replica.successor(c);
    again.restore(stored);
    again.restored();
    const accepted = again.receive(news, "truba").accepted;
    assert.equal(again.isEvicted, true);
    again.rename("c2");
    const { transactions, lost } = again.reissue();
    assert.deepEqual(
      lost.map(({ operations, rejection }) => [operations, rejection.reason]),
      [[[replace("/x", "c")], "missing"]],
    );
    assert.deepEqual(
      transactions.map(({ source, id }) => `${source}:${id}`),
      ["c2:1"],
    );
    assert.equal(again.isEvicted, false);
    a.receive(transactions, "truba");
    b.receive(transactions, "truba");
    sameEverywhere([a, b, again]);
    assert.equal(a.text(), '{"c1":1,"first":1,"second":2}');
    const restarted = unrestored("c2", {});
    restarted.restore([...stored, ...accepted, ...transactions]);
    const { belowBase } = restarted.restored();
    const next = belowBase ? Replica.successor(restarted) : restarted;
    if (belowBase) {
      next.restore([...stored, ...accepted, ...transactions]);
      assert.equal(next.restored().belowBase, false);
    }
    sameEverywhere([a, next]);
  });

  test("nothing is final on a replica that lacks an evicted member's transactions up to the cut (I6)", () => {
    const { a, b, c, all } = three();
    const kept = issue(c, add("/c1", 1));
    for (const one of [a, b]) one.receive([kept], "truba");
    const asked = a.evict("c").transactions;
    const answered = b.receive(asked, "truba").issued;
    const again = open("d");
    for (const source of ["a", "b"]) again.join(source);
    again.receive([...all, ...asked, ...answered], "truba");
    assert.equal(again.cutOf("c"), 1);
    const clock = { ms: 5_000, counter: 0 };
    again.promised(clock);
    again.heard("a", clock, 3);
    again.heard("b", clock, 1);
    again.settle();
    assert.equal(again.final, 0);
    again.receive([kept], "truba");
    again.settle();
    assert.equal(again.final, again.transactions);
  });

  test("another member adopts a plain transaction that only the evicted member had adopted", () => {
    const { a, b, c } = three();
    const from = [plain("p", 1, add("/x", 1))];
    c.receive(from, "plain");
    a.receive(from, "truba");
    const asked = a.evict("c").transactions;
    const answered = b.receive(asked, "truba").issued;
    const { issued } = a.receive(answered, "truba");
    assert.equal(issued.length, 1);
    assert.notEqual(a.placed(a.transactions, 1)[0]?.stamp, null);
  });
});

/** Three replicas that know each other. `all` holds the transactions that they share. */
function three(): { a: Replica; b: Replica; c: Replica; all: StoredTransaction[] } {
  const [a, b, c] = [open("a"), open("b"), open("c")];
  for (const one of [a, b, c])
    for (const { source } of [a, b, c]) if (source !== one.source) one.join(source);
  const all = [issue(a, add("/first", 1)), issue(a, add("/second", 2))];
  b.receive(all, "truba");
  c.receive(all, "truba");
  return { a, b, c, all };
}
