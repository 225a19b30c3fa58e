/** Kinds created by clients, alongside configured kinds. The error texts feed the digest. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { levelOperation } from "../../../src/machines/members/level.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import { SessionReplica, bytes, kind } from "./session-replica.ts";

function replicaOf() {
  const replica = new SessionReplica();
  replica.apply(levelOperation(2));
  const kinds = () =>
    replica.stack.sessions
      .read("session.kinds", {})
      .kinds.map(
        (one) => `${one.kind} ${one.number} ${one.maxRepeats}${one.closed ? " closed" : ""}`,
      );
  const create = (maxRepeats: number, name = "mail", number = 5) =>
    replica.call("session.createkind", { kind: name, number, maxRepeats, alter: true }).created;
  return { replica, kinds, create };
}

suite("a session kind created by a client", () => {
  test("a created kind uses the configured settings while configured, and stays open afterwards", () => {
    for (const number of [5, 1]) {
      const { replica, kinds, create } = replicaOf();
      assert.equal(create(3), true);
      assert.equal(replica.stack.sessions.kindsDiffer([], 1), false);
      const configured = [kind("mail", { number, maxRepeats: 9 })];
      replica.apply(kindsOperation(configured, 1));
      assert.equal(replica.stack.sessions.kindsDiffer(configured, 1), false);
      assert.equal(create(4), false);
      const older = number === 5 ? [] : ["mail 5 9 closed"];
      assert.deepEqual(kinds(), [`mail ${number} 9`, ...older]);
      replica.apply(kindsOperation([], 1));
      assert.equal(create(4), false);
      assert.deepEqual(kinds(), [`mail ${number} 4`, ...older]);
    }
  });

  test("closekind closes a created kind, and createkind reopens it", () => {
    const { replica, kinds, create } = replicaOf();
    create(3);
    replica.call("session.closekind", { kind: "mail" });
    assert.deepEqual([kinds(), create(4), kinds()], [["mail 5 3 closed"], true, ["mail 5 4"]]);
  });

  test("rejects createkind if the number is taken or there are too many kinds", () => {
    const { replica, create } = replicaOf();
    for (let number = 0; number < limits.kindsMaxCount; number++) create(1, `k${number}`, number);
    assert.equal(
      replica.refused("EXISTS", "session.createkind", { kind: "mail", number: 5 }),
      "kind mail cannot have number 5, which kind k5 has",
    );
    assert.equal(
      replica.refused("TOOMANY", "session.createkind", { kind: "mail" }),
      `kind mail is not created: there are ${limits.kindsMaxCount} kinds, the limit`,
    );
  });

  test("rejects a signal that names the wrong kind, and a turn that has missed a signal", () => {
    const { replica, create } = replicaOf();
    create(3);
    const { session, epoch } = replica.open();
    assert.equal(
      replica.refused("NOSESSION", "session.signal", { session, kind: "post" }),
      `session ${session} has kind mail, not post`,
    );
    replica.call("session.signal", { session, data: bytes("a") });
    assert.equal(
      replica.refused("SIGNALLED", "session.turn", { session, epoch, next: "delete", seen: 0 }),
      `session ${session} has 1 signals; 0 were seen`,
    );
  });
});
