/**
 * Sessions are deterministic and punctual. These tests cover the requirements and defects of mpy6a,
 * the project that sessions are based on, which only the machine can show. The others are in
 * test/client/sessions/lifecycle.test.ts.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { kindsOperation } from "../../../src/machines/sessions/session-operation.ts";
import { Draws } from "../../state/draws.ts";
import { DiskReplica } from "../disk-replica.ts";
import { SessionReplica, alice, bytes, disconnected, due, kind, start } from "./session-replica.ts";

function newReplica(settings: Parameters<typeof kind>[1] = {}): SessionReplica {
  return new SessionReplica({ kinds: [kind("theme", settings)] });
}

suite("mpy6a requirements", () => {
  test("two replicas that apply the same session operations have byte-identical state", () => {
    const copies = [newReplica({ spreadMs: 3_000 }), newReplica({ spreadMs: 3_000 })];
    for (const replica of copies) applyMixedWorkload(replica);
    assert.deepEqual(rowsOf(must(copies[0])), rowsOf(must(copies[1])));
    assert.equal(must(copies[0]).state.digest, must(copies[1]).state.digest);
  });
});

/** Creates a mix of active, stored and repeated sessions. */
function applyMixedWorkload(replica: SessionReplica): void {
  const { moment } = replica;
  for (let i = 0; i < 40; i++) {
    replica.pass(137);
    moment.seed = i * 7_919;
    const handle = replica.call("session.new", { kind: "theme", data: bytes(`${i}`) });
    if (i % 4 === 1) replica.call("session.store", handle);
    if (i % 4 === 2) replica.call("session.store", { ...handle, afterMs: 0 });
    if (i % 5 === 3)
      for (const taken of replica.take(["theme"], 2)) replica.call("session.store", taken);
    if (i % 11 === 7) replica.apply(disconnected(alice));
  }
}

/** Returns every row of every table, sorted. */
function rowsOf({ state }: SessionReplica): string[] {
  const rows: string[] = [];
  for (let id = 1; id <= 255; id++) {
    const table = state.table(id);
    table?.each((address) => {
      const row = table.slab
        .buffer(address)
        .toString("hex", table.keyStart(address), table.bodyEnd(address));
      rows.push(`${id} ${row}`);
    });
  }
  return rows.sort();
}

/** Returns the due time of a session that is stored in a batch with this seed. */
function dueOf(seed: number): number {
  const replica = newReplica({ spreadMs: 1_000_000_000 });
  const handle = replica.call("session.new", { kind: "theme" });
  replica.moment.seed = seed;
  return replica.call("session.store", handle).dueAtMs;
}

suite("mpy6a defects that Truba must not have", () => {
  test("S6: the randomized due time of a stored session is the same in every replay", () => {
    const times = [1, 2].map((indexSeed) => {
      const replica = new SessionReplica({
        indexSeed,
        kinds: [kind("theme", { spreadMs: 60_000 })],
      });
      replica.moment.seed = 42;
      const handles = [1, 2, 3, 4, 5].map(() => replica.call("session.new", { kind: "theme" }));
      return handles.map((handle) => replica.call("session.store", handle).dueAtMs);
    });
    assert.deepEqual(times[0], times[1]);
    assert.ok(new Set(times[0]).size > 1, "the due times should differ");
  });

  test("the random part of a session's delay depends on the batch's seed, not on the process", () => {
    assert.equal(dueOf(1), dueOf(1));
    assert.notEqual(dueOf(1), dueOf(2));
  });

  test("the digest and session order are independent of hash table order, also after a restart", async () => {
    const disk = new DiskReplica(new Draws(1), (indexSeed) => new SessionReplica({ indexSeed }));
    const steady = new SessionReplica({ indexSeed: 99 });
    for (const replica of [steady, disk.replica]) {
      replica.apply(kindsOperation([kind("theme", { spreadMs: 3_000 })], 1));
      applyMixedWorkload(replica);
    }
    await disk.checkpoint(() => {}, true);
    await disk.restart((_, position) =>
      assert.ok(position > 0, "the replay starts at the checkpoint"),
    );
    const { replica } = disk;
    assert.equal(replica.state.digest, steady.state.digest);
    for (const each of [steady, replica]) each.pass(100_000);
    assert.deepEqual(replica.list(), steady.list());
    assert.deepEqual(replica.take(["theme"], 7), steady.take(["theme"], 7));
    assert.deepEqual(replica.apply(disconnected(alice)), steady.apply(disconnected(alice)));
    assert.deepEqual(replica.take(["theme"], 100), steady.take(["theme"], 100));
    assert.equal(replica.state.digest, steady.state.digest);
    await disk.close();
  });

  test("a session can be stored repeatedly with a due time of 0 without being dropped", () => {
    const replica = newReplica({ maxRepeats: 0, delayMs: 0 });
    replica.moment.timestamp = 0;
    const { session, epoch } = replica.call("session.new", { kind: "theme", data: bytes("a") });
    replica.call("session.store", { session, epoch, afterMs: 0 });
    assert.deepEqual([replica.get(session).state, replica.get(session).dueAtMs], ["stored", 0]);
    const taken = must(replica.take(["theme"])[0]);
    assert.equal(replica.call("session.store", taken).dueAtMs, 0);
    assert.deepEqual(must(replica.take(["theme"])[0]).records, [bytes("a")]);
  });

  test("delivers the due sessions of every successive second, not only of the first", () => {
    const replica = newReplica();
    const sessions = [1, 2, 3, 4, 5].map((seconds) => replica.stored(seconds * 1_000, "theme"));
    const taken: string[] = [];
    for (let second = 1; second <= 5; second++) {
      assert.equal(replica.stack.sessions.nextStored(["theme"]), start + second * 1_000);
      replica.pass(1_000);
      taken.push(...replica.takeIds(["theme"]));
    }
    assert.deepEqual(taken, sessions);
  });

  test("redelivers a session whose owner hangs for longer than the silence timeout", () => {
    const replica = newReplica({ silenceMs: 30_000, delayMs: 5_000 });
    const { session } = replica.call("session.new", { kind: "theme", detached: true });
    replica.pass(30_000);
    replica.apply(due);
    replica.pass(5_000);
    assert.equal(must(replica.take(["theme"])[0]).session, session);
  });
});
