/**
 * Repeat limits and dead sessions (docs/reference/queues-and-sessions.md#repeats-and-dead-sessions). P4:
 * every session ends up deleted or dead.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import { pluck } from "../../support/checks.ts";
import { SessionReplica, bob, kind } from "./session-replica.ts";

function newReplica(maxRepeats: number): SessionReplica {
  return new SessionReplica({ kinds: [kind("mail", { maxRepeats })] });
}

/** Takes the session and stores it again. Returns the resulting status. */
function repeat(replica: SessionReplica, session: string): string {
  const { epoch } = must(replica.take(["mail"]).find((each) => each.session === session));
  return replica.call("session.store", { session, epoch, afterMs: 0 }).status;
}

suite("session repeats (P4)", () => {
  test("S11: a session is delivered maxRepeats times and then dies", () => {
    const replica = newReplica(3);
    const session = replica.stored(0);
    assert.deepEqual(
      [1, 2, 3].map(() => repeat(replica, session)),
      ["stored", "stored", "dead"],
    );
    const { state, repeats, dueAtMs } = replica.get(session);
    assert.deepEqual([state, repeats, dueAtMs], ["dead", 3, 0]);
    replica.pass(1_000_000);
    assert.deepEqual(replica.take(["mail"]), []);
    assert.equal(replica.stack.sessions.nextStored(["mail"]), Infinity);
  });

  test("S11: the first owner's store is not a repeat, so maxRepeats 1 allows one delivery", () => {
    const replica = newReplica(1);
    const session = replica.stored(0);
    assert.equal(repeat(replica, session), "dead");
  });

  test("a retry without a delay gets the default back-off, and one with 0 is due at once", () => {
    const replica = newReplica(0);
    const session = replica.stored(0);
    const retry = (delay: { afterMs?: number }): number => {
      const { epoch } = must(replica.take(["mail"])[0]);
      replica.call("session.turn", { session, epoch, next: "retry", ...delay });
      const delayMs = replica.get(session).dueAtMs - replica.moment.timestamp;
      replica.pass(delayMs);
      return delayMs;
    };
    assert.equal(retry({}), 0, "below feature level 6");
    replica.apply(levelOperation(maxLevel));
    for (const fullMs of [2_000, 4_000, 8_000]) {
      const delayMs = retry({});
      assert.ok(delayMs >= fullMs / 2 && delayMs <= fullMs, `${delayMs} of ${fullMs} ms`);
    }
    assert.deepEqual([retry({ afterMs: 0 }), retry({ afterMs: -0 })], [0, 0]);
  });

  test("maxRepeats 0 allows unlimited repeats", () => {
    const replica = newReplica(0);
    const session = replica.stored(0);
    for (let i = 0; i < 50; i++) assert.equal(repeat(replica, session), "stored");
    assert.equal(replica.get(session).repeats, 50);
  });

  test("S11: applies the repeat limit that the kind has when the session is stored", () => {
    const replica = newReplica(0);
    const session = replica.stored(0);
    for (let i = 0; i < 5; i++) repeat(replica, session);
    replica.apply(kindsOperation([kind("mail", { maxRepeats: 2 })], 1));
    const taken = replica.take(["mail"]);
    assert.equal(taken.length, 1, "a session that is already stored is delivered");
    assert.equal(replica.call("session.store", { ...must(taken[0]), afterMs: 0 }).status, "dead");
  });

  test("S12: dead sessions are listed and counted, and keep their records", () => {
    const replica = newReplica(1);
    const handle = replica.open("a", "b");
    replica.call("session.store", { ...handle, afterMs: 0 });
    repeat(replica, handle.session);
    const alive = replica.stored(60_000);
    assert.deepEqual(replica.list({ state: "dead" }), [handle.session]);
    assert.deepEqual(replica.list({ state: "stored" }), [alive]);
    assert.deepEqual(replica.stack.sessions.totals, { active: 0, stored: 1, dead: 1 });
    assert.deepEqual(replica.get(handle.session).texts, ["a", "b"]);
  });

  test("S12: a revived session has its repeats reset and follows the sessions already due", () => {
    const replica = newReplica(2);
    const session = replica.stored(0);
    repeat(replica, session);
    repeat(replica, session);
    const before = replica.stored(0);
    const response = replica.call("session.revive", { session });
    assert.deepEqual(response, { status: "stored", dueAtMs: replica.moment.timestamp });
    assert.deepEqual(replica.list({ state: "dead" }), []);
    const taken = replica.take(["mail"], 10, bob);
    assert.deepEqual(pluck(taken, "session"), [before, session]);
    assert.deepEqual(pluck(taken, "repeats"), [1, 1]);
    replica.refused("NOTDEAD", "session.revive", { session });
  });

  test("a dead session of a closed kind can still be revived and taken", () => {
    const replica = newReplica(1);
    const session = replica.dead();
    replica.apply(kindsOperation([], 1));
    replica.call("session.revive", { session });
    assert.equal(must(replica.take(["mail"])[0]).session, session);
  });
});

suite("session.list", () => {
  test("session.list pages by session number and filters by state and kind", () => {
    const replica = new SessionReplica({
      kinds: [kind("mail", { maxRepeats: 1 }), kind("bill", { number: 2 })],
    });
    const dead = replica.dead();
    const stored = replica.stored(60_000, "bill");
    const active = replica.call("session.new", { kind: "bill" }).session;
    const last = replica.stored(60_000);
    const all = [dead, stored, active, last];
    assert.deepEqual(replica.list(), all);
    assert.deepEqual(replica.list({ count: 3 }), all.slice(0, 3));
    assert.deepEqual(replica.list({ after: stored }), all.slice(2));
    assert.deepEqual(replica.list({ after: last }), []);
    assert.deepEqual(replica.list({ after: "{other}0000000000000000" }), all);
    assert.deepEqual(replica.list({ state: "active" }), [active]);
    assert.deepEqual(replica.list({ state: "dead" }), [dead]);
    assert.deepEqual(replica.list({ state: "dead", after: dead }), []);
    assert.deepEqual(replica.list({ state: "stored" }), [stored, last]);
    assert.deepEqual(replica.list({ kind: "bill" }), [stored, active]);
    assert.deepEqual(replica.list({ kind: "bill", state: "stored" }), [stored]);
  });

  test("session.list filters by tag, failure and creation time", () => {
    const replica = newReplica(0);
    const bad = replica.call("session.new", { kind: "mail", tag: "a" });
    replica.call("session.store", { ...bad, reason: "failed" });
    replica.pass(1);
    const good = replica.call("session.new", { kind: "mail", tag: "b" });
    assert.deepEqual(replica.list({ tag: "b" }), [good.session]);
    assert.deepEqual(replica.list({ failed: true }), [bad.session]);
    assert.deepEqual(replica.list({ tag: "b", failed: true }), []);
    assert.deepEqual(replica.list({ createdBeforeMs: replica.moment.timestamp }), [bad.session]);
  });

  test("session.list returns 100 sessions by default, and pages without gaps after deletions", () => {
    const replica = newReplica(0);
    const handles = Array.from({ length: 3_000 }, () => replica.open());
    assert.equal(replica.list().length, 100);
    const left = handles.filter((_, i) => i % 3 === 0);
    for (const [i, handle] of handles.entries())
      if (i % 3 !== 0) replica.call("session.delete", handle);
    const found: string[] = [];
    for (;;) {
      const after = found.at(-1);
      const page = replica.list(after === undefined ? { count: 300 } : { count: 300, after });
      if (page.length === 0) break;
      found.push(...page);
    }
    assert.deepEqual(found, pluck(left, "session"));
  });

  test("session.list rejects invalid options with BADVALUE and malformed ids with BADSESSION", () => {
    const replica = newReplica(0);
    for (const count of [0, -1, 1.5, 2 ** 53, Number.NaN])
      assert.throws(() => replica.list({ count }), { code: "BADVALUE" }, `${count}`);
    assert.throws(() => replica.list({ state: "gone" as "dead" }), { code: "BADVALUE" });
    assert.throws(() => replica.list({ after: "7" }), { code: "BADSESSION" });
    assert.throws(() => replica.get("7"), { code: "BADSESSION" });
  });
});
