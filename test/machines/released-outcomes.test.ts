/** How version 0.3.0 expires request ids. Rules common to all ids are in once.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { Replica, codeOf, due, group, remove, set, versionSeven, withId } from "./replica.ts";

const start = 1_700_000_000_000;
const windowMs = limits.onceWindowMs;

function newReplica(releasedMaxBytes = 1_048_576): Replica {
  return new Replica({ indexSeed: 3, releasedMaxBytes });
}

suite("request ids in batches of format 1, written by version 0.3.0", () => {
  test("rejects a UUIDv7 id over 60,000 ms ahead of log time, and does not remember it", () => {
    const replica = newReplica();
    const far = versionSeven(start + limits.requestAheadMaxMs + 1, 1);
    const near = versionSeven(start + limits.requestAheadMaxMs, 2);
    const outcome = replica.one(start, withId(far, set("a", "far")));
    assert.equal(codeOf(outcome), "REQUESTAHEAD");
    assert.match(outcome.kind === "error" ? outcome.text : "", /60001 ms ahead/);
    assert.equal(replica.read("a"), undefined);
    assert.equal(replica.stack.releasedOnce.count, 0);
    assert.equal(replica.one(start, withId(near, set("a", "near"))).kind, "record");
    assert.equal(replica.one(start + 1, withId(far, set("a", "far"))).kind, "record");
    assert.equal(replica.read("a")?.value, "far");
  });

  test("returns the outcome of a remembered id, however far its time is from log time", () => {
    const replica = newReplica();
    const id = versionSeven(start, 1);
    const first = replica.one(start, withId(id, set("a", "x")));
    // No `due` operation ran in between, so the id has not been removed yet.
    assert.deepEqual(replica.one(start + 2 * windowMs, withId(id, set("a", "x"))), first);
  });

  test("P3: keeps an outcome for ten minutes, then rejects its UUIDv7 id with REQUESTTOOOLD", () => {
    const replica = newReplica();
    const id = versionSeven(start, 1);
    const request = withId(id, set("a", "x"));
    const first = replica.one(start, request);
    replica.one(start + windowMs, due);
    assert.equal(replica.stack.releasedOnce.horizon, -1);
    assert.deepEqual(replica.one(start + windowMs, request), first);
    assert.ok(replica.stack.nextDue() > start + windowMs);
    assert.ok(replica.stack.nextDue() <= start + windowMs + 2_000);
    const { digest } = replica.state;
    replica.one(replica.stack.nextDue(), due);
    assert.equal(replica.stack.releasedOnce.count, 0);
    assert.equal(replica.stack.nextDue(), Infinity);
    assert.ok(replica.stack.releasedOnce.horizon >= start);
    assert.notEqual(replica.state.digest, digest);
    const late = replica.one(replica.moment.timestamp, request);
    assert.equal(codeOf(late), "REQUESTTOOOLD");
    assert.match(
      late.kind === "error" ? late.text : "",
      new RegExp(`${replica.stack.releasedOnce.horizon}`),
    );
    assert.equal(replica.read("a")?.version, 1);
  });

  test("executes a request with a non-UUIDv7 id again only after the id has expired", () => {
    const replica = newReplica();
    const ids = ["text", "0190a0b0-0000-4abc-8def-000000000000", "x".repeat(36), "i".repeat(64)];
    const requests = ids.map((id) => withId(id, set("a", id)));
    const first = replica.apply({ timestamp: start, requests });
    assert.deepEqual(replica.apply({ timestamp: start + windowMs, requests }), first);
    replica.one(start + windowMs + 1_200, due);
    assert.equal(replica.stack.releasedOnce.count, 0);
    const again = replica.one(start + windowMs + 1_200, withId("text", set("a", "text")));
    assert.deepEqual(again, {
      kind: "record",
      status: "updated",
      version: replica.moment.number,
    });
  });

  test("P3: storing a new outcome does not expire ids that are exactly ten minutes old", () => {
    const replica = newReplica();
    const requests = [versionSeven(start, 1), "text"].map((id) => withId(id, set(id, "x")));
    const first = replica.apply({ timestamp: start, requests });
    replica.one(start + 0.9 * windowMs, withId("nine minutes later", set("b", "x")));
    replica.one(start + windowMs, withId("ten minutes later", set("b", "y")));
    assert.deepEqual(replica.apply({ timestamp: start + windowMs, requests }), first);
    assert.equal(replica.stack.releasedOnce.count, 4);
  });

  test("executes a request whose UUIDv7 id is old but newer than the horizon", () => {
    const replica = newReplica();
    const id = versionSeven(start - 10 * windowMs, 1);
    assert.equal(replica.one(start, withId(id, set("a", "x"))).kind, "record");
    // The id is older than the window, so it expired immediately and is rejected from here on.
    assert.equal(codeOf(replica.one(start, withId(id, set("a", "x")))), "REQUESTTOOOLD");
    assert.equal(replica.read("a")?.version, 1);
  });

  test("P3: evicts the oldest ids when memory is full, and never executes a UUIDv7 id twice", () => {
    const maxBytes = 20_000;
    const replica = newReplica(maxBytes);
    const ids: string[] = [];
    for (let i = 0; i < 1_000; i++) {
      // The timestamps are out of order by up to five seconds.
      const id = versionSeven(start + i * 10 + ((i * 7_919) % 5_000), i);
      ids.push(id);
      const outcome = replica.one(start + i * 10, withId(id, set(id.slice(-12), "x")));
      if (codeOf(outcome) === "REQUESTTOOOLD") {
        assert.ok(
          Number.parseInt(id.replace("-", "").slice(0, 12), 16) <=
            replica.stack.releasedOnce.horizon,
        );
      } else assert.equal(outcome.kind, "record");
      assert.ok(replica.stack.releasedOnce.count < 200);
    }
    const before = replica.stack.records.count;
    const known = replica.stack.releasedOnce.count;
    assert.ok(known > 50, `${known} are known`);
    let answered = 0;
    for (const id of ids) {
      const outcome = replica.one(start + 10_000, withId(id, set(id.slice(-12), "x")));
      if (outcome.kind === "record") answered++;
      else assert.equal(codeOf(outcome), "REQUESTTOOOLD");
    }
    assert.equal(answered, known);
    assert.equal(replica.stack.records.count, before);
  });

  test("P8: stored outcomes never exceed their memory limit, even for large groups", () => {
    const maxBytes = 60_000;
    const replica = newReplica(maxBytes);
    // The bytes of the rows, without their overhead.
    const held = (): number => replica.state.liveBytes;
    for (let i = 0; i < 600; i++) {
      replica.one(start + i, withId(`small ${i}`, remove("nothing")));
      assert.ok(held() <= maxBytes);
    }
    const nothing = Array.from({ length: limits.groupMaxOperations }, () => remove("nothing"));
    for (let i = 0; i < 30; i++) {
      replica.one(start + 600 + i, withId(`large ${i}`, group(...nothing)));
      assert.ok(held() <= maxBytes, `${held()} bytes are held`);
    }
    assert.ok(replica.stack.releasedOnce.count >= 4);
  });

  test("P8: a write expires at most 16 old outcomes, and a `due` at most 1,024", () => {
    const replica = newReplica(16_777_216);
    const requests = Array.from({ length: 3_000 }, (_, i) => withId(`id ${i}`, remove("nothing")));
    replica.apply({ timestamp: start, requests });
    const later = start + windowMs + 60_000;
    replica.one(later, withId("next", remove("nothing")));
    assert.equal(replica.stack.releasedOnce.count, 3_000 + 1 - 16);
    replica.one(later, due);
    assert.equal(replica.stack.releasedOnce.count, 3_000 + 1 - 16 - 1_024);
    assert.ok(replica.stack.nextDue() <= later, "there is more to do");
    replica.one(later, due);
    replica.one(later, due);
    assert.equal(replica.stack.releasedOnce.count, 1);
    assert.ok(replica.stack.nextDue() > later);
  });

  test("P8: one `due` removes at most 1,024 outcomes and records in total", () => {
    const replica = newReplica(16_777_216);
    const requests = Array.from({ length: 1_000 }, (_, i) =>
      withId(`id ${i}`, set(`${i}`, "", { expiryMs: 1_000 })),
    );
    replica.apply({ timestamp: start, requests });
    const rows = (): number => replica.stack.releasedOnce.count + replica.stack.records.count;
    replica.one(start + windowMs + 60_000, due);
    assert.equal(rows(), 2_000 - limits.dueMaxRows);
    replica.one(start + windowMs + 60_000, due);
    assert.equal(rows(), 0);
  });
});
