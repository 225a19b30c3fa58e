/**
 * `record.check` is a condition for atomic groups and changes nothing itself
 * (docs/reference/api.md#atomic-groups).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Outcome } from "../../src/machines/outcome.ts";
import { recordOperation, recordResponse } from "../../src/machines/records/record-request.ts";
import { checkedRequest } from "../../src/protocol/verbs/request-check.ts";
import { SessionReplica, bytes } from "./sessions/session-replica.ts";
import { write } from "./base-replica.ts";

const key = "{t}0d5d3807-5fbf-4228-a657-5a091c4e497f";
const other = "{t}1d5d3807-5fbf-4228-a657-5a091c4e497f";

const check = (ifVersion: number) =>
  recordOperation("record.check", checkedRequest("record.check", { key, ifVersion }));
const set = (value: string, expiryMs?: number) =>
  recordOperation("record.set", {
    key,
    value: bytes(value),
    ...(expiryMs === undefined ? {} : { expiryMs }),
  });

function record(status: string, version: number): object {
  return { kind: "record", status, version };
}

/** Returns the reason for a group's abort, or otherwise the outcome's kind. */
function code(outcome: Outcome): string {
  return outcome.kind === "aborted"
    ? `${outcome.index} ${outcome.code} ${outcome.text}`
    : outcome.kind;
}

suite("record.check", () => {
  test("the operation code and encoding of record.check, which logs contain, do not change", () => {
    assert.equal(check(1).code, 19);
    const { writer } = new SessionReplica();
    const uuid = key.slice(3);
    write(writer, recordOperation("record.check", { key: uuid, ifVersion: 7 }));
    assert.equal(
      writer.take().toString("hex", 6),
      `0010${uuid.replaceAll("-", "")}0000000000001c40`,
    );
    assert.equal(check(1).slot, set("a").slot);
  });

  test("record.check compares the expected version with a missing or existing record", () => {
    const cases = [
      // Expected version, outcome without a record, outcome with a record at version 1.
      [0, record("checked", 0), record("conflict", 1)],
      [1, record("notfound", 0), record("checked", 1)],
      [2, record("notfound", 0), record("conflict", 1)],
    ] as const;
    for (const [version, without, having] of cases) {
      assert.deepEqual(new SessionReplica().apply(check(version)), without);
      const replica = new SessionReplica();
      replica.apply(set("a"));
      const { digest } = replica.state;
      assert.deepEqual(replica.apply(check(version)), having);
      assert.equal(replica.state.digest, digest, "a check changes nothing");
    }
  });

  test("record.check treats an expired record as missing", () => {
    const replica = new SessionReplica();
    replica.apply(set("a", 1_000));
    replica.pass(999);
    assert.deepEqual(replica.apply(check(1)), record("checked", 1));
    replica.pass(1);
    assert.deepEqual(replica.apply(check(1)), record("notfound", 0));
    assert.deepEqual(replica.apply(check(0)), record("checked", 0));
  });

  test("record.check aborts its group on a mismatch and sees the group's earlier writes", () => {
    const replica = new SessionReplica();
    const setOther = recordOperation("record.set", { key: other, value: bytes("b") });
    assert.equal(
      code(replica.apply({ group: [setOther, check(3)] })),
      "1 NOTFOUND the record does not exist",
    );
    assert.equal(replica.stack.records.count, 0);
    replica.apply(set("a"));
    const version = replica.moment.number;
    assert.equal(
      code(replica.apply({ group: [check(version - 1), setOther] })),
      `0 VERSIONCONFLICT the record has version ${version}`,
    );
    assert.equal(code(replica.apply({ group: [check(version), setOther] })), "group");
    const next = replica.moment.number + 2;
    assert.equal(code(replica.apply({ group: [set("c"), check(next), setOther] })), "group");
    assert.equal(code(replica.apply({ group: [check(next), setOther] })), "group");
  });

  test("a repeated record.check returns its first outcome, even if the record has changed", () => {
    const replica = new SessionReplica();
    replica.apply(set("a"));
    const group = { group: [check(1)] };
    const first = replica.apply(group, "request-1");
    replica.apply(set("b"));
    assert.deepEqual(replica.apply(group, "request-1"), first);
    assert.equal(first.kind, "group");
  });

  test("outside a group, record.check returns the version or fails", () => {
    const replica = new SessionReplica();
    replica.apply(set("a"));
    assert.deepEqual(recordResponse("record.check", replica.apply(check(1))), { version: 1 });
    assert.throws(() => recordResponse("record.check", replica.apply(check(2))), {
      code: "VERSIONCONFLICT",
    });
    assert.throws(() => recordResponse("record.check", new SessionReplica().apply(check(1))), {
      code: "NOTFOUND",
    });
  });

  test("record.check rejects an invalid version or key before it reaches the log", () => {
    for (const ifVersion of [-1, 0.5, 2 ** 53, Number.NaN])
      assert.throws(() => check(ifVersion), { code: "BADVALUE" }, `${ifVersion}`);
    assert.throws(() => recordOperation("record.check", { key: "", ifVersion: 1 }), {
      code: "BADKEY",
    });
  });
});
