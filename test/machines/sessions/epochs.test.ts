/** Only the current owner may write to a session. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { SessionHandle } from "../../../src/protocol/verbs/requests.ts";
import { pluck } from "../../support/checks.ts";
import {
  SessionReplica,
  alice,
  bob,
  bytes,
  disconnected,
  due,
  kind,
  restarted,
} from "./session-replica.ts";

const silenceMs = 30_000;
const delayMs = 5_000;

/** A replica with a session that has been taken once, so it has a former and a current owner. */
interface Scene {
  readonly replica: SessionReplica;
  readonly session: string;
  /** All of the session's epochs so far. The last belongs to alice, the current owner. */
  readonly epochs: number[];
}

function newScene(maxRepeats: number): Scene {
  const replica = new SessionReplica({ kinds: [kind("mail", { silenceMs, delayMs, maxRepeats })] });
  const { session, epoch } = replica.call("session.new", { kind: "mail", data: bytes("a") }, bob);
  replica.call("session.store", { session, epoch, afterMs: 0 });
  const stored = replica.get(session).epoch;
  const taken = must(replica.take(["mail"], 1, alice)[0]);
  return { replica, session, epochs: [epoch, stored, taken.epoch] };
}

/** The ways in which an owner can lose a session. */
const ways: Readonly<Record<string, (scene: Scene, held: SessionHandle) => void>> = {
  "a delayed store": ({ replica }, held) => {
    replica.call("session.store", { ...held, afterMs: 1_000 });
  },
  "an immediate store": ({ replica }, held) => {
    replica.call("session.store", { ...held, afterMs: 0 });
  },
  "a silence timeout": ({ replica }) => {
    replica.pass(silenceMs);
    replica.apply(due);
  },
  "a disconnect": ({ replica }) => {
    assert.deepEqual(replica.apply(disconnected(alice)), { kind: "count", count: 1 });
  },
  "a node restart": ({ replica }) => {
    assert.deepEqual(replica.apply(restarted(alice.node, 200)), { kind: "count", count: 1 });
  },
};

const verbs = [
  "session.append",
  "session.replace",
  "session.touch",
  "session.store",
  "session.delete",
] as const;

function refusedAll(
  { replica, session }: Scene,
  epochs: readonly number[],
  code: "FENCED" | "REPEATLIMIT",
): void {
  for (const epoch of epochs)
    for (const verb of verbs) {
      const text = replica.refused(code, verb, { session, epoch, data: bytes("x") });
      const { state } = replica.get(session);
      if (state === "dead") assert.equal(text, `session ${session} is dead after 1 repeats`);
      if (state === "stored")
        assert.ok(text.includes(`was stored; epoch ${epoch} no longer`), text);
    }
}

suite("session epochs", () => {
  for (const [way, leave] of Object.entries(ways)) {
    test(`S3: after ${way}, all earlier epochs are fenced, also once the session is retaken`, () => {
      const scene = newScene(0);
      const { replica, session, epochs } = scene;
      leave(scene, { session, epoch: must(epochs.at(-1)) });
      const away = replica.get(session);
      assert.equal(away.state, "stored");
      assert.ok(!epochs.includes(away.epoch), "storing assigns a new epoch");
      refusedAll(scene, [...epochs, away.epoch], "FENCED");

      replica.pass(60_000);
      const again = must(replica.take(["mail"], 1, bob)[0]);
      assert.equal(again.session, session);
      refusedAll(scene, [...epochs, away.epoch], "FENCED");
      assert.ok(!epochs.includes(again.epoch), "taking assigns a new epoch");
      assert.notEqual(again.epoch, away.epoch);
      assert.deepEqual(replica.get(session).texts, ["a"], "no fenced write was applied");
      replica.call("session.append", { session, epoch: again.epoch, data: bytes("b") });
    });

    test(`${way} on the last repeat leaves a dead session, and revive fences all epochs`, () => {
      const scene = newScene(1);
      const { replica, session, epochs } = scene;
      leave(scene, { session, epoch: must(epochs.at(-1)) });
      const dead = replica.get(session);
      assert.deepEqual([dead.state, dead.dueAtMs, dead.repeats], ["dead", 0, 1]);
      refusedAll(scene, [...epochs, dead.epoch], "REPEATLIMIT");

      assert.equal(replica.call("session.revive", { session }).status, "stored");
      const revived = replica.get(session);
      assert.deepEqual([revived.state, revived.dueAtMs], ["stored", replica.moment.timestamp]);
      refusedAll(scene, [...epochs, dead.epoch, revived.epoch], "FENCED");

      const again = must(replica.take(["mail"])[0]);
      assert.deepEqual([again.session, again.repeats], [session, 1]);
      refusedAll(scene, [...epochs, dead.epoch, revived.epoch], "FENCED");
      replica.call("session.delete", { session, epoch: again.epoch });
    });
  }

  test("a session keeps its epoch while it keeps its owner", () => {
    const { replica, session, epochs } = newScene(0);
    const epoch = must(epochs.at(-1));
    for (let i = 0; i < 3; i++) {
      replica.pass(silenceMs - 1);
      replica.apply(due);
      replica.call("session.append", { session, epoch, data: bytes("b") });
      replica.call("session.replace", { session, epoch, data: bytes("c") });
      replica.call("session.touch", { session, epoch });
      assert.equal(replica.get(session).epoch, epoch);
    }
  });

  test("sessions from one take share an epoch but are otherwise independent", () => {
    const { replica } = newScene(0);
    const sessions = [replica.stored(0), replica.stored(0)];
    const taken = replica.take(["mail"]);
    assert.deepEqual(pluck(taken, "session"), sessions);
    const [first, second] = [must(taken[0]), must(taken[1])];
    assert.equal(first.epoch, second.epoch);
    replica.call("session.delete", first);
    replica.refused("NOSESSION", "session.touch", first);
    replica.call("session.touch", second);
  });

  test("S23: a new session never reuses the id of a deleted one", () => {
    const { replica, session, epochs } = newScene(0);
    replica.call("session.delete", { session, epoch: must(epochs.at(-1)) });
    const next = replica.open();
    assert.notEqual(next.session, session);
  });
});
