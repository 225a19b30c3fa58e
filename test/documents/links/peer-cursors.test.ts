/** Peer cursors choose the transactions to send next, from the peer's reports and earlier sends. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { PeerCursors } from "../../../src/documents/links/peer-cursors.ts";

const document = "default";

function next(cursors: PeerCursors, held: Record<string, number>, nowMs = 0): string {
  const left: string[] = [];
  const behind = cursors.behind(document, held, ["own"], nowMs, () => left.push("left"));
  return [...behind.map(({ source, count }) => `${source} behind ${count}`), ...left].join(", ");
}

suite("peer cursors", () => {
  test("selects, for each source, the transactions that were neither reported nor sent", () => {
    const cursors = new PeerCursors();
    cursors.said(document, { a: 3 }, 0);
    assert.equal(next(cursors, { a: 5, b: 2 }), "a behind 3, b behind 0");
    assert.ok(cursors.sent(document, "a", 3, 2, 0));
    assert.equal(next(cursors, { a: 5, b: 2 }), "b behind 0");
    assert.equal(cursors.backlog(document, { a: 5, b: 2 }), 2);
  });

  test("discards a batch that was read before the cursor moved", () => {
    const cursors = new PeerCursors();
    cursors.said(document, { a: 3 }, 0);
    next(cursors, { a: 9 });
    cursors.wanted(document, { a: 1 });
    assert.ok(!cursors.sent(document, "a", 3, 2, 0));
    assert.equal(next(cursors, { a: 9 }), "a behind 1");
  });

  test("a peer's report never moves a cursor back, and confirms the transactions that were sent", () => {
    const cursors = new PeerCursors();
    next(cursors, { a: 9 });
    cursors.sent(document, "a", 0, 9, 0);
    cursors.said(document, { a: 4 }, 100);
    assert.equal(next(cursors, { a: 9 }), "");
    assert.ok(cursors.unconfirmed(document));
    cursors.said(document, { a: 9 }, 200);
    assert.ok(!cursors.unconfirmed(document));
  });

  test("resends unconfirmed transactions with exponential backoff, which progress resets", () => {
    const cursors = new PeerCursors();
    next(cursors, { a: 9 });
    cursors.sent(document, "a", 0, 9, 0);
    const times: number[] = [];
    for (let nowMs = 0; nowMs <= 40_000; nowMs += 500) {
      if (!cursors.said(document, { a: 0 }, nowMs)) continue;
      times.push(nowMs);
      cursors.sent(document, "a", 0, 9, nowMs);
    }
    assert.deepEqual(times, [2_000, 6_000, 14_000, 30_000]);
    cursors.said(document, { a: 1 }, 40_000);
    assert.ok(!cursors.said(document, { a: 1 }, 41_500));
    assert.ok(cursors.said(document, { a: 1 }, 42_000));
    assert.equal(next(cursors, { a: 9 }), "a behind 1");
  });

  test("delays relaying a directly linked source for two heartbeats, or longer while it progresses", () => {
    const cursors = new PeerCursors();
    cursors.setDirect(["a", "own"]);
    assert.equal(next(cursors, { a: 5, own: 1 }, 0), "own behind 0, left");
    assert.equal(next(cursors, { a: 5 }, 1_999), "left");
    cursors.said(document, { a: 3 }, 1_999);
    assert.equal(next(cursors, { a: 5 }, 3_900), "left");
    assert.equal(next(cursors, { a: 5 }, 4_000), "a behind 3");
  });

  test("requests for a directly linked source do not extend the relay delay", () => {
    const cursors = new PeerCursors();
    cursors.setDirect(["a"]);
    assert.equal(next(cursors, { a: 5 }, 0), "left");
    cursors.wanted(document, { a: 0 });
    assert.equal(next(cursors, { a: 5 }, 2_000), "a behind 0");
  });

  test("does not send a peer the transactions that it sent itself", () => {
    const cursors = new PeerCursors();
    cursors.holds(document, "a", 4, 0);
    assert.equal(next(cursors, { a: 4, b: 1 }), "b behind 0");
    assert.ok(cursors.holdsAny(document));
  });

  test("accepts source names such as __proto__ and constructor", () => {
    const cursors = new PeerCursors();
    const names = ["constructor", "__proto__", "toString"];
    const held = Object.fromEntries(names.map((name) => [name, 2] as const));
    cursors.said(document, {}, 0);
    assert.equal(next(cursors, held), names.map((name) => `${name} behind 0`).join(", "));
    cursors.said(document, held, 0);
    assert.equal(next(cursors, held), "");
  });
});
