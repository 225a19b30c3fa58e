/** Active sessions whose owner loses its connection or node (P4), and session request ids. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import { pluck } from "../../support/checks.ts";
import {
  SessionReplica,
  alice,
  bob,
  bytes,
  disconnected,
  kind,
  nobody,
  restarted,
  start,
} from "./session-replica.ts";
import { codeOf } from "../replica.ts";

function newReplica(): SessionReplica {
  return new SessionReplica({ kinds: [kind("mail")] });
}

function open(replica: SessionReplica, owner: Owner, detached = false): string {
  return replica.call("session.new", { kind: "mail", detached }, owner).session;
}

suite("session owners", () => {
  test("S7, S14: a disconnect makes the owner's sessions due immediately, with all their records", () => {
    const replica = newReplica();
    const handle = replica.open("a", "b");
    const taken = replica.stored(0);
    replica.take(["mail"]);
    const other = open(replica, bob);
    replica.pass(250);
    replica.apply(disconnected(alice));
    for (const session of [handle.session, taken]) {
      const { state, dueAtMs } = replica.get(session);
      assert.deepEqual([state, dueAtMs], ["stored", start + 250], session);
    }
    assert.equal(replica.get(other).state, "active");
    assert.deepEqual(replica.get(handle.session).texts, ["a", "b"]);
    const again = replica.take(["mail"], 10, bob);
    assert.deepEqual(pluck(again, "session"), [handle.session, taken]);
    assert.deepEqual(pluck(again, "repeats"), [1, 2]);
  });

  test("S16: a detached session stays active after a disconnect or a node restart", () => {
    const replica = newReplica();
    const sessions = [open(replica, alice, true), open(replica, nobody)];
    replica.apply(disconnected(alice));
    replica.apply(disconnected(nobody));
    replica.apply(restarted(alice.node, 200));
    replica.apply(restarted(nobody.node, 200));
    for (const session of sessions) assert.equal(replica.get(session).state, "active");
  });

  test("a disconnect does not affect sessions that were stored, deleted or taken by others", () => {
    const replica = newReplica();
    const later = replica.stored(60_000);
    const first = replica.stored(0);
    replica.take(["mail"], 1, bob);
    const gone = replica.open();
    replica.call("session.delete", gone);
    const before = replica.state.digest;
    assert.deepEqual(replica.apply(disconnected(alice)), { kind: "count", count: 0 });
    assert.equal(replica.state.digest, before);
    assert.equal(replica.get(later).dueAtMs, start + 60_000);
    assert.equal(replica.get(first).state, "active");
  });

  test("S15: a node restart releases the sessions of that node's earlier runs and no others", () => {
    const replica = newReplica();
    const earlier = [
      open(replica, alice),
      open(replica, bob),
      open(replica, { node: 1, incarnation: 50, connection: 1 }),
    ];
    const others = [
      open(replica, { node: 1, incarnation: 200, connection: 1 }),
      open(replica, { node: 2, incarnation: 100, connection: 1 }),
    ];
    assert.deepEqual(replica.apply(restarted(1, 200)), { kind: "count", count: 3 });
    for (const session of earlier) assert.equal(replica.get(session).state, "stored");
    for (const session of others) assert.equal(replica.get(session).state, "active");
  });

  test("a disconnect releases sessions in bounded slices, oldest first", () => {
    const replica = newReplica();
    const sessions: string[] = [];
    for (let i = 0; i < limits.sweepMaxRows + 5; i++) sessions.push(open(replica, alice));
    assert.deepEqual(replica.apply(disconnected(alice)), {
      kind: "count",
      count: limits.sweepMaxRows,
    });
    assert.deepEqual(replica.list({ state: "active" }), sessions.slice(limits.sweepMaxRows));
    assert.deepEqual(replica.apply(disconnected(alice)), { kind: "count", count: 5 });
    assert.deepEqual(replica.apply(disconnected(alice)), { kind: "count", count: 0 });
  });

  test("sessions released by one operation are redelivered in the order they were opened", () => {
    const replica = newReplica();
    const sessions = Array.from({ length: 20 }, () => open(replica, alice));
    replica.apply(disconnected(alice));
    assert.deepEqual(replica.takeIds(["mail"], 20, bob), sessions);
  });

  test("an owner can take and release sessions again after a disconnect", () => {
    const replica = newReplica();
    const session = open(replica, alice);
    replica.apply(disconnected(alice));
    replica.take(["mail"], 1, alice);
    replica.apply(disconnected(alice));
    assert.deepEqual([replica.get(session).state, replica.get(session).repeats], ["stored", 1]);
  });
});

suite("session request ids (P3)", () => {
  const requestId = "order-1";

  function openWithId(replica: SessionReplica, owner: Owner, request = {}): Outcome {
    return replica.apply(
      replica.operation("session.new", { kind: "mail", ...request }, owner),
      requestId,
    );
  }

  test("S22: session.new repeated on another connection returns the first session", () => {
    const replica = newReplica();
    const first = openWithId(replica, alice);
    assert.deepEqual(openWithId(replica, bob), first);
    assert.deepEqual(openWithId(replica, nobody), first);
    assert.equal(replica.list().length, 1);
  });

  test("a group of session.new repeated on another connection opens no further sessions", () => {
    const replica = newReplica();
    const group = (owner: Owner) => ({
      group: [
        replica.operation("session.new", { kind: "mail", data: bytes("a") }, owner),
        replica.operation("session.new", { kind: "mail", data: bytes("b") }, owner),
      ],
    });
    const first = replica.apply(group(alice), requestId);
    assert.equal(first.kind, "group");
    assert.deepEqual(replica.apply(group(bob), requestId), first);
    assert.equal(replica.list().length, 2);
  });

  test("reusing an id with another kind, tag, record or detached flag fails with REQUESTREUSED", () => {
    const replica = new SessionReplica({ kinds: [kind("mail"), kind("bill", { number: 2 })] });
    openWithId(replica, alice, { data: bytes("a") });
    const others = [
      {},
      { data: bytes("b") },
      { data: bytes("a"), kind: "bill" },
      { data: bytes("a"), tag: "u" },
    ];
    for (const other of [...others, { data: bytes("a"), detached: true }]) {
      const outcome = openWithId(replica, alice, other);
      assert.equal(codeOf(outcome), "REQUESTREUSED", JSON.stringify(other));
    }
    const alike = { group: [replica.operation("session.new", { kind: "mail" }, alice)] };
    const grouped = replica.apply(alike, "group-1");
    assert.equal(grouped.kind, "group");
    const outcome = replica.apply(
      { group: [replica.operation("session.new", { kind: "bill" }, alice)] },
      "group-1",
    );
    assert.equal(codeOf(outcome), "REQUESTREUSED");
  });

  test("S22: an append repeated with its id adds one record, even after the session is stored", () => {
    const replica = newReplica();
    const handle = replica.open();
    const append = (): Outcome =>
      replica.apply(
        replica.operation("session.append", { ...handle, data: bytes("a") }),
        requestId,
      );
    const first = append();
    assert.deepEqual(append(), first);
    replica.call("session.store", { ...handle, afterMs: 0 });
    assert.deepEqual(append(), first);
    assert.deepEqual(replica.get(handle.session).texts, ["a"]);
  });

  test("a repeated session.new returns the exact session id for a non-ASCII tag", () => {
    const replica = newReplica();
    const first = openWithId(replica, alice, { tag: "Ёж 🦔" });
    assert.deepEqual(openWithId(replica, alice, { tag: "Ёж 🦔" }), first);
    assert.equal(first.kind === "session" ? first.session : "", "{Ёж 🦔}0000000000000002");
  });
});
