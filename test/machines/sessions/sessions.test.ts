import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { SessionReplica, bob, bytes, due, kind, start } from "./session-replica.ts";

const silenceMs = 30_000;

function newReplica(settings: Parameters<typeof kind>[1] = {}): SessionReplica {
  return new SessionReplica({ kinds: [kind("mail", settings), kind("bill", { number: 2 })] });
}

suite("session verbs", () => {
  test("new opens an active session whose id and epoch derive from the operation's number", () => {
    const replica = newReplica();
    const opened = replica.open("one");
    assert.deepEqual(opened, { session: "{t}0000000000000002", epoch: 2 });
    assert.deepEqual(replica.get(opened.session), {
      session: opened.session,
      kind: "mail",
      state: "active",
      epoch: 2,
      repeats: 0,
      createdAtMs: start,
      dueAtMs: start + silenceMs,
      recordsCount: 1,
      bytes: 3,
      texts: ["one"],
    });
    assert.deepEqual(replica.stack.sessions.totals, { active: 1, stored: 0, dead: 0 });
  });

  test("new creates no record without data, and one empty record with empty data", () => {
    const replica = newReplica();
    const { session: bare } = replica.open();
    const { session: empty } = replica.open("");
    assert.deepEqual(replica.get(bare).texts, []);
    assert.deepEqual(replica.get(empty).texts, [""]);
  });

  test("a tag in the request overrides the tag of its context", () => {
    const { session } = newReplica().call("session.new", { kind: "mail", tag: "user 7, Ёж" });
    assert.equal(session, "{user 7, Ёж}0000000000000002");
  });

  test("S2: append adds a record at the end and restarts the silence timeout", () => {
    const replica = newReplica();
    const handle = replica.open("a");
    replica.pass(700);
    assert.deepEqual(replica.call("session.append", { ...handle, data: bytes("bc") }), {
      recordsCount: 2,
      bytes: 3,
    });
    replica.call("session.append", { ...handle, data: bytes("") });
    const found = replica.get(handle.session);
    assert.deepEqual(found.texts, ["a", "bc", ""]);
    assert.equal(found.dueAtMs, start + 700 + silenceMs);
    assert.equal(found.epoch, handle.epoch);
  });

  test("S2: replace drops all records and keeps only the new one", () => {
    const replica = newReplica();
    const handle = replica.open("a", "b", "c", "d");
    replica.pass(700);
    assert.deepEqual(replica.call("session.replace", { ...handle, data: bytes("new") }), {
      recordsCount: 1,
      bytes: 3,
    });
    assert.deepEqual(replica.get(handle.session).texts, ["new"]);
    assert.equal(replica.get(handle.session).dueAtMs, start + 700 + silenceMs);
    replica.call("session.append", { ...handle, data: bytes("more") });
    assert.deepEqual(replica.get(handle.session).texts, ["new", "more"]);
  });

  test("replace adds the record to a session that has none", () => {
    const replica = newReplica();
    const handle = replica.open();
    replica.call("session.replace", { ...handle, data: bytes("new") });
    assert.deepEqual(replica.get(handle.session).texts, ["new"]);
  });

  test("S2: touch restarts the silence timeout and changes nothing else", () => {
    const replica = newReplica();
    const handle = replica.open("a");
    const before = replica.get(handle.session);
    replica.pass(700);
    const dueAtMs = start + 700 + silenceMs;
    assert.deepEqual(replica.call("session.touch", handle), { dueAtMs });
    assert.deepEqual(replica.get(handle.session), { ...before, dueAtMs });
  });

  test("a signal to an active session survives the owner's replace and store", () => {
    const replica = newReplica({ maxRepeats: 1 });
    const handle = replica.open("a");
    replica.call("session.signal", { session: handle.session, data: bytes("news") });
    replica.call("session.replace", { ...handle, data: bytes("b") });
    assert.equal(replica.call("session.store", { ...handle, afterMs: 60_000 }).dueAtMs, start);
    assert.deepEqual(replica.get(handle.session).texts, ["b", "news"]);
    replica.refused("REPEATLIMIT", "session.signal", { session: replica.dead() });
  });

  test("delete removes all rows and index entries of the session", () => {
    const replica = newReplica();
    const { digest, rows } = replica.state;
    const handle = replica.open("a", "b");
    assert.deepEqual(replica.call("session.delete", handle), { deleted: true });
    assert.equal(replica.state.digest, digest);
    assert.equal(replica.state.rows, rows);
    assert.deepEqual(replica.stack.sessions.totals, { active: 0, stored: 0, dead: 0 });
    assert.equal(replica.stack.sessions.nextDue(), Infinity);
    assert.deepEqual(replica.list(), []);
  });

  test("store rounds the due time up to a whole second, and a delay of 0 is due immediately", () => {
    const cases = [
      [0, 250, start + 250],
      [1, 250, start + 1_000],
      [750, 250, start + 1_000],
      [751, 250, start + 2_000],
      [2_000, 0, start + 2_000],
    ] as const;
    for (const [afterMs, passedMs, dueAtMs] of cases) {
      const replica = newReplica();
      const handle = replica.open();
      replica.pass(passedMs);
      const response = replica.call("session.store", { ...handle, afterMs });
      assert.deepEqual(response, { status: "stored", dueAtMs }, `${afterMs} at ${passedMs}`);
      const { state, dueAtMs: shown } = replica.get(handle.session);
      assert.deepEqual([state, shown], ["stored", dueAtMs]);
      assert.equal(replica.stack.sessions.nextStored(["mail"]), dueAtMs);
      assert.equal(replica.stack.sessions.nextDue(), Infinity, "no silence timeout");
    }
  });

  test("store uses the kind's delay by default", () => {
    const replica = newReplica({ delayMs: 4_100 });
    const handle = replica.open();
    assert.equal(replica.call("session.store", handle).dueAtMs, start + 5_000);
  });

  test("take delivers a due session and its records to a new owner with a new epoch", () => {
    const replica = newReplica();
    const handle = replica.open("a", "b");
    replica.call("session.store", { ...handle, afterMs: 2_000 });
    replica.pass(1_999);
    assert.deepEqual(replica.take(["mail"]), [], "a millisecond early");
    replica.pass(1);
    const taken = replica.take(["mail"], 10, bob);
    const epoch = replica.moment.number;
    assert.deepEqual(taken, [
      {
        session: handle.session,
        epoch,
        kind: "mail",
        repeats: 1,
        createdAtMs: start,
        records: [bytes("a"), bytes("b")],
      },
    ]);
    const { state, dueAtMs, repeats } = replica.get(handle.session);
    assert.deepEqual([state, dueAtMs, repeats], ["active", start + 2_000 + silenceMs, 1]);
    assert.deepEqual(replica.take(["mail"]), [], "a session has only one owner");
  });

  test("take delivers only sessions of the requested kinds", () => {
    const replica = newReplica();
    const mail = replica.stored(0, "mail");
    const bill = replica.stored(0, "bill");
    assert.deepEqual(replica.takeIds(["bill"]), [bill]);
    assert.deepEqual(replica.takeIds(["mail", "bill"]), [mail]);
    assert.equal(replica.stack.sessions.nextStored(["mail", "bill"]), Infinity);
  });

  test("take respects the count and the byte limit, but always delivers the first session", () => {
    const replica = newReplica({ maxBytes: limits.sessionMaxBytes });
    const mebibyte = Buffer.alloc(limits.valueMaxBytes);
    for (const size of [5, 3, 1, 1]) {
      const handle = replica.open();
      for (let i = 0; i < size; i++) replica.call("session.append", { ...handle, data: mebibyte });
      replica.call("session.store", { ...handle, afterMs: 0 });
    }
    const sizes = (count: number): number[] =>
      replica.take(["mail"], count).map(({ records }) => records.length);
    assert.deepEqual(sizes(4), [5], "one is handed out however large it is");
    assert.deepEqual(sizes(1), [3]);
    assert.deepEqual(sizes(4), [1, 1]);
    assert.deepEqual(sizes(4), []);
  });

  test("take stops when the combined size of the sessions reaches the byte limit", () => {
    const replica = newReplica({ maxBytes: limits.sessionMaxBytes });
    const data = Buffer.alloc(limits.valueMaxBytes);
    for (let i = 0; i < 6; i++) {
      const handle = replica.call("session.new", { kind: "mail", data });
      replica.call("session.store", { ...handle, afterMs: 0 });
    }
    assert.equal(replica.take(["mail"]).length, limits.takeMaxBytes / limits.valueMaxBytes);
    assert.equal(replica.take(["mail"]).length, 2);
  });

  test("calls onReady when a session is stored and when it is revived", () => {
    const replica = newReplica({ maxRepeats: 1 });
    let announced = 0;
    replica.stack.sessions.onReady = () => announced++;
    const session = replica.dead();
    assert.equal(announced, 1);
    replica.call("session.revive", { session });
    assert.equal(announced, 2);
  });

  test("S7: after the silence timeout, a session is stored with the kind's delay", () => {
    const replica = newReplica({ silenceMs: 1_500, delayMs: 5_000 });
    const { session, epoch } = replica.open("a");
    assert.equal(replica.stack.sessions.nextDue(), start + 1_500);
    replica.pass(1_499);
    replica.apply(due);
    assert.equal(replica.get(session).state, "active");
    replica.pass(1);
    replica.apply(due);
    const found = replica.get(session);
    assert.deepEqual([found.state, found.dueAtMs], ["stored", start + 7_000]);
    assert.deepEqual(found.texts, ["a"]);
    assert.notEqual(found.epoch, epoch);
    assert.equal(replica.stack.sessions.nextDue(), Infinity);
  });

  test("one `due` handles a bounded number of silent sessions, longest silent first", () => {
    const replica = newReplica();
    for (let i = 0; i < limits.dueMaxRows + 3; i++) replica.open();
    replica.pass(silenceMs);
    replica.apply(due);
    assert.deepEqual(replica.stack.sessions.totals, {
      active: 3,
      stored: limits.dueMaxRows,
      dead: 0,
    });
    assert.equal(must(replica.list({ state: "active" })[0]), "{t}0000000000000402");
    replica.apply(due);
    assert.equal(replica.stack.sessions.totals.active, 0);
  });

  test("S13: a late owner keeps the session if its timeout has not been handled yet", () => {
    const replica = newReplica();
    const handle = replica.open();
    replica.pass(silenceMs + 1);
    replica.call("session.touch", handle);
    replica.apply(due);
    assert.equal(replica.get(handle.session).state, "active");
  });
});

suite("rejected session requests, which change nothing", () => {
  const held = [
    "session.append",
    "session.replace",
    "session.touch",
    "session.delete",
    "session.store",
  ] as const;

  test("an unknown or deleted session, or a wrong tag, fails with NOSESSION", () => {
    const replica = newReplica();
    const handle = replica.open();
    const gone = replica.open();
    replica.call("session.delete", gone);
    const missing = [
      { session: "{t}00000000000000ff", epoch: 1 },
      { session: handle.session.replace("{t}", "{u}"), epoch: handle.epoch },
      { session: handle.session.replace("{t}", "{tt}"), epoch: handle.epoch },
      gone,
    ];
    for (const each of missing) {
      for (const verb of held) {
        const text = replica.refused("NOSESSION", verb, { ...each, data: bytes("x") });
        assert.equal(text, `there is no session ${each.session}`);
      }
      replica.refused("NOSESSION", "session.revive", { session: each.session });
      assert.throws(() => replica.get(each.session), { code: "NOSESSION" });
    }
  });

  test("S3: a write with the wrong epoch fails with FENCED", () => {
    const replica = newReplica();
    const { session, epoch } = replica.open();
    for (const verb of held)
      for (const other of [0, epoch - 1, epoch + 1]) {
        const text = replica.refused("FENCED", verb, { session, epoch: other, data: bytes("x") });
        assert.equal(text, `session ${session} has epoch ${epoch}; the request's is ${other}`);
      }
  });

  test("reviving a session that is not dead fails with NOTDEAD", () => {
    const replica = newReplica();
    const stored = replica.stored(60_000);
    const { session: active } = replica.open();
    assert.equal(
      replica.refused("NOTDEAD", "session.revive", { session: stored }),
      `session ${stored} is stored, not dead`,
    );
    replica.refused("NOTDEAD", "session.revive", { session: active });
  });

  test("S17: exceeding maxBytes fails with SESSIONTOOLONG, and the owner keeps the session", () => {
    const replica = newReplica({ maxBytes: 10 });
    replica.refused("SESSIONTOOLONG", "session.new", { kind: "mail", data: bytes("12345678901") });
    const handle = replica.open("123456");
    const text = replica.refused("SESSIONTOOLONG", "session.append", {
      ...handle,
      data: bytes("12345"),
    });
    assert.equal(text, `session ${handle.session} would be 11 bytes; kind mail allows 10`);
    replica.refused("SESSIONTOOLONG", "session.replace", { ...handle, data: bytes("12345678901") });
    replica.call("session.append", { ...handle, data: bytes("1234") });
    replica.call("session.replace", { ...handle, data: bytes("1234567890") });
    assert.deepEqual(replica.get(handle.session).texts, ["1234567890"]);
  });

  test("S17: exceeding the record limit fails with SESSIONTOOLONG, and replace frees space", () => {
    const replica = newReplica();
    const handle = replica.open();
    const data = bytes("");
    for (let i = 0; i < limits.sessionRecordsMaxCount; i++)
      replica.call("session.append", { ...handle, data });
    const text = replica.refused("SESSIONTOOLONG", "session.append", { ...handle, data });
    assert.equal(text, `session ${handle.session} has 4096 records; the limit is 4096`);
    replica.call("session.replace", { ...handle, data: bytes("x") });
    replica.call("session.append", { ...handle, data: bytes("y") });
    assert.deepEqual(replica.get(handle.session).texts, ["x", "y"]);
    replica.call("session.delete", handle);
    assert.equal(replica.state.rows, 2, "the two kinds");
  });

  test("a kind that is not configured fails with NOKIND", () => {
    const replica = newReplica();
    const text = replica.refused("NOKIND", "session.new", { kind: "post" });
    assert.equal(text, "there is no kind of sessions named post");
    replica.refused("NOKIND", "session.take", { kinds: ["mail", "post"] });
    assert.throws(() => replica.list({ kind: "post" }), { code: "NOKIND" });
    assert.throws(() => replica.stack.sessions.mustHaveKind("post"), { code: "NOKIND" });
    assert.equal(replica.stack.sessions.nextStored(["post"]), Infinity);
  });
});
