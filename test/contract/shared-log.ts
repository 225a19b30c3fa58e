/** `SharedLog`'s contract (docs/ARCHITECTURE.md#every-log-is-a-raft-group-one-node-included). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { LogEntry, Position, SharedLog } from "../../src/log/shared-log.ts";
import { pluck } from "../support/checks.ts";
import { oneTo } from "../support/numbered.ts";

export interface LogUnderTest {
  readonly log: SharedLog;
  /** Lets the log confirm every appended batch. */
  readonly settle: () => Promise<void>;
  /** Lets an engine with remote storage fetch entries after `readFrom`. */
  fetch?(): Promise<void>;
  /** Makes the engine fail, so that it confirms nothing more. */
  fail(error: Error): void;
  /** Set if other replicas would restore the entries that a reset discards. */
  readonly hasOthers?: boolean;
  close(): Promise<void>;
}

const oneMegabyte = 1_048_576;

export function sharedLogContract(name: string, make: () => Promise<LogUnderTest>): void {
  const check = (title: string, run: (under: LogUnderTest) => Promise<void>): void => {
    test(title, async (t) => {
      const under = await make();
      t.after(() => under.close());
      await run(under);
    });
  };

  suite(`SharedLog contract: ${name}`, () => {
    check("batches are read in the order in which they were appended", async ({ log, settle }) => {
      const first = log.status().last + 1;
      const given = [0, 1, 2, 3, 4];
      assert.deepEqual(
        given.map((i) => put(log, batch(i))),
        given.map((i) => first + i),
      );
      await settle();
      assert.deepEqual(textsOf(drain(log, oneMegabyte)), batchTexts(5));
    });

    check("positions count from 1 without gaps, and each entry is read once", async (under) => {
      const { log, settle } = under;
      for (let i = 0; i < 20; i++) {
        put(log, batch(i));
        if (i % 3 === 0) await settle();
      }
      await settle();
      const entries = drain(log, oneMegabyte);
      assert.deepEqual(pluck(entries, "position"), oneTo(log.status().committed));
      assert.deepEqual(textsOf(entries), batchTexts(20));
      assert.deepEqual(log.committed(oneMegabyte), []);
    });

    check("an entry cannot be read before it is confirmed", async ({ log, settle }) => {
      await settle();
      drain(log, oneMegabyte);
      put(log, batch(1));
      assert.deepEqual(log.committed(oneMegabyte), []);
      await settle();
      assert.deepEqual(textsOf(log.committed(oneMegabyte)), ["batch 1"]);
    });

    check("a read returns at least one entry, and stops near its byte limit", async (under) => {
      const { log, settle } = under;
      for (let i = 0; i < 9; i++) put(log, Buffer.alloc(1_000, i));
      await settle();
      log.readFrom(log.status().committed - 9);
      await under.fetch?.();
      for (let i = 0; i < 9; i++) {
        const entries = log.committed(1);
        assert.equal(entries.length, 1);
        assert.equal(must(entries[0]).batch.length, 1_000);
      }
      log.readFrom(log.status().committed - 9);
      await under.fetch?.();
      const several = log.committed(2_500);
      assert.ok(several.length >= 2 && several.length <= 3, `${several.length} entries`);
    });

    check("readFrom can move the read position backward and forward", async (under) => {
      const { log, settle } = under;
      const random = new SeededRandom(11);
      for (let i = 0; i < 30; i++) put(log, batch(i));
      await settle();
      const { committed } = log.status();
      const all = drain(log, oneMegabyte);
      for (let round = 0; round < 40; round++) {
        const from = randomBelow(random, committed + 1);
        log.readFrom(from);
        await under.fetch?.();
        const some = log.committed(1 + randomBelow(random, 100));
        assert.equal(some.length === 0, from === log.status().committed);
        for (const [i, { position, batch: read }] of some.entries()) {
          assert.equal(position, from + i + 1, `round ${round} from ${from}`);
          const expected = all[position - 1]?.batch ?? batch(100 + position - committed - 1);
          assert.ok(read.equals(expected), `round ${round} from ${from}: entry ${position}`);
        }
        put(log, batch(100 + round));
        if (round % 7 === 0) await settle();
      }
      await settle();
      log.readFrom(committed);
      await under.fetch?.();
      assert.deepEqual(textsOf(drain(log, 50)), batchTexts(40, 100));
    });

    check(
      "reading trimmed entries fails with DATADAMAGED instead of skipping them",
      async (under) => {
        const { log, settle } = under;
        for (let i = 0; i < 10; i++) put(log, batch(i));
        await settle();
        const all = drain(log, oneMegabyte);
        const upTo = all.length - 4;
        log.trim(upTo);
        log.trim(upTo - 2);
        await settle();
        assert.equal(log.status().first, upTo + 1);
        log.readFrom(upTo);
        await under.fetch?.();
        assert.deepEqual(drain(log, oneMegabyte), all.slice(upTo));
        for (const from of [0, upTo - 1]) {
          log.readFrom(from);
          assert.throws(() => log.committed(oneMegabyte), { code: "DATADAMAGED" });
        }
        log.readFrom(all.length);
        log.trim(all.length);
        await settle();
        assert.equal(log.status().first, all.length + 1);
        assert.equal(log.status().last, all.length);
        assert.equal(put(log, batch(77)), all.length + 1);
        await settle();
        assert.deepEqual(textsOf(drain(log, oneMegabyte)), ["batch 77"]);
      },
    );

    check("trimming past the read position fails an assertion", async ({ log, settle }) => {
      put(log, batch(0));
      await settle();
      assert.throws(() => log.trim(log.status().committed), { name: "AssertionError" });
    });

    check("a barrier covers every entry that was confirmed before it", async ({ log, settle }) => {
      for (let i = 0; i < 5; i++) {
        put(log, batch(i));
        if (i % 2 === 0) await settle();
        const before = log.status().committed;
        const barrier = log.barrier();
        await settle();
        assert.ok((await barrier) >= before);
      }
    });

    check(
      "resetTo discards all entries, even unconfirmed ones, and continues at the new position",
      async (under) => {
        if (under.hasOthers === true) return;
        const { log, settle } = under;
        for (let i = 0; i < 3; i++) put(log, batch(i));
        await settle();
        drain(log, oneMegabyte);
        put(log, batch(9));
        const reset = log.resetTo(1_000, log.status().token);
        await settle();
        await reset;
        const own = log.status().last - 1_000;
        const next = put(log, batch(10));
        await settle();
        assert.equal(next, 1_001 + own);
        const entries = drain(log, oneMegabyte);
        assert.equal(entries[0]?.position, 1_001);
        assert.deepEqual(textsOf(entries), ["batch 10"]);
        const { first, last, committed } = log.status();
        assert.deepEqual({ first, last, committed }, { first: 1_001, last: next, committed: last });
        log.readFrom(10);
        assert.throws(() => log.committed(oneMegabyte), { code: "DATADAMAGED" });
      },
    );

    check("status reports the readable range and the committed position", async (under) => {
      const { log, settle } = under;
      await settle();
      drain(log, oneMegabyte);
      const before = log.status();
      assert.equal(before.role, "leader");
      assert.equal(log.leadingTerm, before.term);
      assert.equal(before.committed, before.last);
      put(log, batch(0));
      assert.equal(log.status().last, before.last + 1);
      assert.equal(log.status().committed, before.last);
      await settle();
      assert.equal(log.status().committed, before.last + 1);
      assert.equal(log.status().first, 1);
    });

    check("onChange fires when new entries can be read", async ({ log, settle }) => {
      await settle();
      drain(log, oneMegabyte);
      let read = 0;
      log.onChange(() => {
        read += log.committed(oneMegabyte).length;
      });
      for (let i = 0; i < 4; i++) {
        put(log, batch(i));
        await settle();
        assert.equal(read, i + 1);
      }
    });

    check(
      "P7: a failed log confirms nothing more and rejects every call immediately",
      async (under) => {
        const { log, settle } = under;
        put(log, batch(0));
        await settle();
        put(log, batch(1));
        let told = false;
        log.onChange(() => {
          told = true;
        });
        under.fail(new Error("the disk is gone"));
        under.fail(new Error("and again"));
        assert.equal(log.append(batch(2))?.code, "STOPPED");
        assert.equal(log.reachedTerm, 0);
        assert.equal(await codeOf(log.resetTo(5, Buffer.alloc(0))), "STOPPED");
        assert.equal(await codeOf(log.barrier()), "STOPPED");
        assert.equal(log.status().role, "stopped");
        assert.equal(log.leadingTerm, 0);
        assert.ok(told);
        await settle();
        assert.deepEqual(textsOf(drain(log, oneMegabyte)), ["batch 0"]);
        log.trim(log.status().committed);
      },
    );

    check("an internal entry of the engine reads as an empty batch", async ({ log, settle }) => {
      put(log, batch(0));
      await settle();
      for (const entry of drain(log, oneMegabyte)) {
        if (entry.batch.toString() !== "batch 0") assert.equal(entry.batch.length, 0);
      }
    });
  });
}

/** Appends a batch to a leader's log and returns its position. */
export function put(log: SharedLog, bytes: Buffer): Position {
  assert.equal(log.append(bytes), undefined);
  return log.status().last;
}

export function batch(number: number): Buffer {
  return Buffer.from(`batch ${number}`);
}

export function batchTexts(count: number, first = 0): string[] {
  return Array.from({ length: count }, (_, i) => `batch ${first + i}`);
}

/** Reads all remaining confirmed entries. */
export function drain(log: SharedLog, maxBytes: number): LogEntry[] {
  const entries: LogEntry[] = [];
  for (;;) {
    const some = log.committed(maxBytes);
    if (some.length === 0) return entries;
    entries.push(...some);
  }
}

/** Returns the batches as text, without the engine's internal entries. */
export function textsOf(entries: readonly LogEntry[]): string[] {
  return entries.map((entry) => entry.batch.toString()).filter((text) => text !== "");
}

/** Returns the error code that the promise rejects with, or "resolved". */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "resolved",
    (error: unknown) =>
      error instanceof Error && "code" in error ? String(error.code) : String(error),
  );
}
