/**
 * Atomic groups that combine sessions and records (docs/reference/queues-and-sessions.md#sessions).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { recordOperation } from "../../../src/machines/records/record-request.ts";
import { must } from "../../../src/base/assert.ts";
import type { Operation } from "../../../src/machines/operation.ts";
import {
  SessionReplica,
  alice,
  bob,
  bytes,
  disconnected,
  kind,
  setRecord,
} from "./session-replica.ts";

const key = "{t}0d5d3807-5fbf-4228-a657-5a091c4e497f";
const check = (ifVersion: number): Operation => recordOperation("record.check", { key, ifVersion });
const staleTouch = (replica: SessionReplica, session: string) =>
  replica.operation("session.touch", { session, epoch: 1 });

/** The readable state of the sessions and their indexes. */
function view(replica: SessionReplica): unknown {
  const { sessions } = replica.stack;
  return {
    digest: replica.state.digest,
    rows: replica.state.rows,
    totals: { ...sessions.totals },
    nextDue: sessions.nextDue(),
    nextStored: sessions.nextStored(["mail", "bill"]),
    all: replica.list().map((session) => replica.get(session)),
    active: replica.list({ state: "active" }),
    stored: replica.list({ state: "stored" }),
    dead: replica.list({ state: "dead" }),
  };
}

/** Creates dead, stored and active sessions. Alice owns the active ones, `first` and `second`. */
function newScene() {
  const replica = new SessionReplica({
    kinds: [
      kind("mail", { maxRepeats: 1 }),
      kind("bill", { number: 2, maxRepeats: 0, maxBytes: 10 }),
    ],
  });
  const dead = replica.dead();
  const alsoDead = replica.dead();
  const stored = replica.stored(0, "bill");
  const first = replica.open("a");
  const second = replica.call("session.new", { kind: "bill", data: bytes("b") });
  replica.call("session.append", { ...second, data: bytes("c") });
  return { replica, dead, alsoDead, stored, first, second };
}

suite("sessions in atomic groups", () => {
  test("S4: one atomic group appends to a session, deletes another and sets a record", () => {
    const { replica, first, second } = newScene();
    const outcome = replica.apply({
      group: [
        replica.operation("session.touch", first),
        replica.operation("session.append", { ...first, data: bytes("b") }),
        replica.operation("session.delete", second),
        setRecord(key, "done"),
        check(replica.moment.number + 5),
      ],
    });
    assert.equal(outcome.kind, "group");
    assert.deepEqual(replica.get(first.session).texts, ["a", "b"]);
    assert.throws(() => replica.get(second.session), { code: "NOSESSION" });
  });

  test("a session opened in a group can be used later in the same group", () => {
    const { replica } = newScene();
    const number = replica.moment.number + 2;
    const session = `{t}${number.toString(16).padStart(16, "0")}`;
    const outcome = replica.apply({
      group: [
        replica.operation("session.new", { kind: "mail" }),
        replica.operation("session.append", { session, epoch: number, data: bytes("a") }),
      ],
    });
    assert.equal(outcome.kind, "group");
    assert.deepEqual(replica.get(session).texts, ["a"]);
  });

  const failures: Record<string, (scene: ReturnType<typeof newScene>) => Operation> = {
    FENCED: ({ replica, first }) => staleTouch(replica, first.session),
    REPEATLIMIT: ({ replica, alsoDead }) => staleTouch(replica, alsoDead),
    NOSESSION: ({ replica }) => staleTouch(replica, "{t}00000000000000ff"),
    NOKIND: ({ replica }) => replica.operation("session.new", { kind: "post" }),
    SESSIONTOOLONG: ({ replica }) =>
      replica.operation("session.new", { kind: "bill", data: bytes("12345678901") }),
    NOTFOUND: () =>
      recordOperation("record.check", { key: key.replace("{t}", "{u}"), ifVersion: 7 }),
  };

  for (const [code, failing] of Object.entries(failures)) {
    test(`a group aborted by ${code} leaves the digest and the session indexes unchanged`, () => {
      const scene = newScene();
      const { replica, dead, first, second } = scene;
      const before = view(replica);
      const outcome = replica.apply({
        group: [
          replica.operation("session.new", { kind: "mail", data: bytes("x") }),
          replica.operation("session.append", { ...first, data: bytes("x") }),
          replica.operation("session.replace", { ...first, data: bytes("y") }),
          replica.operation("session.store", { ...first, afterMs: 0 }),
          replica.operation("session.take", { kinds: ["bill", "mail"], count: 10 }, bob),
          replica.operation("session.delete", second),
          replica.operation("session.revive", { session: dead }),
          setRecord(key, "half"),
          failing(scene),
        ],
      });
      assert.equal(
        outcome.kind === "aborted" ? `${outcome.index} ${outcome.code}` : "",
        `8 ${code}`,
      );
      assert.deepEqual(view(replica), before);

      // Later operations behave as if the group had never run.
      assert.deepEqual(replica.takeIds(["bill"], 10, bob), [scene.stored]);
      assert.deepEqual(replica.apply(disconnected(alice)), { kind: "count", count: 2 });
      assert.deepEqual(replica.takeIds(["mail", "bill"], 10, bob), [first.session, second.session]);
    });
  }

  test("a store in an aborted group does not reserve a place in the delivery order", () => {
    const { replica, first, second } = newScene();
    const fails = replica.operation("session.new", { kind: "none" });
    const store = replica.operation("session.store", { ...first, afterMs: 1_000 });
    const other = replica.open();
    assert.equal(replica.apply({ group: [store, fails] }).kind, "aborted");
    replica.call("session.store", { ...other, afterMs: 1_000 });
    replica.call("session.store", { ...second, afterMs: 1_000 });
    replica.apply(store);
    replica.pass(1_000);
    assert.deepEqual(replica.takeIds(["mail", "bill"]).slice(1), [
      other.session,
      second.session,
      first.session,
    ]);
  });

  test("S4: a write by a fenced owner aborts its whole group with FENCED", () => {
    const { replica, first } = newScene();
    replica.apply(disconnected(alice));
    const taken = must(replica.take(["mail"], 1, bob)[0]);
    const outcome = replica.apply({
      group: [setRecord(key, "late"), replica.operation("session.delete", first)],
    });
    assert.equal(outcome.kind === "aborted" ? outcome.code : "", "FENCED");
    assert.deepEqual(replica.apply({ group: [check(0)] }).kind, "group", "the record was not set");
    replica.call("session.touch", taken);
  });
});
