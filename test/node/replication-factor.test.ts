/** The replication factor: its default (also in old data directories) and durable changes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import {
  firstReplicationFactor,
  laterReplicationFactor,
  readReplicationFactor,
  ReplicationFactor,
  type StoredReplicationFactor,
} from "../../src/node/identity/replication-factor.ts";

const explicit = (stored: StoredReplicationFactor) =>
  new ReplicationFactor(stored, () => {}).explicitFactor;

suite("the replication factor", () => {
  test("only an option makes the replication factor explicit", () => {
    assert.equal(explicit(firstReplicationFactor(undefined)), undefined);
    assert.equal(explicit(firstReplicationFactor(3)), 3);
    assert.equal(explicit(firstReplicationFactor(5)), 5);
  });

  test("P10: in the first version's data, a stored factor of 3 means the default and others are kept", () => {
    assert.equal(explicit({ replicationFactor: 3 }), undefined);
    assert.equal(explicit({ replicationFactor: 2 }), 2);
  });

  test("a later start may set an unset replication factor, but may not contradict a stored one", () => {
    const unnamed = firstReplicationFactor(undefined);
    assert.equal(laterReplicationFactor(unnamed, undefined), unnamed);
    assert.equal(explicit(laterReplicationFactor(unnamed, 2)), 2);
    assert.equal(explicit(laterReplicationFactor({ replicationFactor: 3 }, 3)), 3);
    const named = firstReplicationFactor(2);
    assert.equal(laterReplicationFactor(named, 2), named);
    assert.throws(() => laterReplicationFactor(named, 4), {
      code: "BADCONFIG",
      message: /replicationFactor is 2 .* cannot change it to 4; .*truba set replication-factor 4/,
    });
  });

  test("a changed replication factor is stored before it applies, and overrides the earlier option", () => {
    let stored = firstReplicationFactor(2);
    let full = true;
    const factor = new ReplicationFactor(stored, (changed) => {
      if (full) throw Object.assign(new Error("no space"), { code: "ENOSPC" });
      stored = changed;
    });
    assert.throws(() => factor.set(readReplicationFactor("5")), { code: "DISKFULL" });
    assert.equal(factor.explicitFactor, 2);
    full = false;
    factor.set(readReplicationFactor("5"));
    assert.equal(factor.explicitFactor, 5);
    assert.equal(explicit(laterReplicationFactor(stored, 2)), 5);
    assert.equal(explicit(laterReplicationFactor(stored, undefined)), 5);
    assert.throws(() => laterReplicationFactor(stored, 3), { code: "BADCONFIG" });
  });

  test("a changed replication factor overrides any option that an earlier start accepted", () => {
    for (const before of [
      { replicationFactor: 2 },
      { ...firstReplicationFactor(4), replicationFactor: 2 },
    ]) {
      let stored = laterReplicationFactor(before, 2);
      new ReplicationFactor(stored, (changed) => (stored = changed)).set(
        readReplicationFactor("1"),
      );
      assert.equal(explicit(laterReplicationFactor(stored, 2)), 1);
    }
  });

  test("rejects an invalid replication factor and names the field, value and limit", () => {
    const factor = new ReplicationFactor(firstReplicationFactor(undefined), () => assert.fail());
    for (const text of ["0", "8", "-1", "3.5", "", "three", "99999999999999999999"])
      assert.throws(
        () => factor.set(readReplicationFactor(text)),
        (error) =>
          error instanceof TrubaError &&
          error.code === "BADVALUE" &&
          error.message ===
            `replication-factor is ${JSON.stringify(text)}; it must be a whole number from 1 to 7`,
      );
  });
});
