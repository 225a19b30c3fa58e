/**
 * Records, and atomic groups over records, queues and sessions, in process, over RESP and over
 * HTTP.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, suite, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { z } from "zod";
import { must } from "../../src/base/assert.ts";
import type { TrubaError } from "../../src/base/errors.ts";
import { queue, records, session } from "../../src/client/definitions.ts";
import type { Group } from "../../src/client/group.ts";
import { workflow } from "../../src/client/workflows/definition.ts";
import { until } from "../support/checks.ts";
import { noTasks, suiteWorld, ways } from "./ways.ts";

const orders = records({ schema: z.object({ total: z.number() }) });
const checkout = session("checkout", { record: z.object({ step: z.string() }) });
const jobs = queue("{order}jobs", { schema: z.string() });

for (const way of ways) {
  suite(`records and atomic groups, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [checkout] });
    before(() => here.db.queue(jobs).create());

    test("keys lists each record once, over several pages, and stops at its signal", async () => {
      const keys = Array.from({ length: 1_200 }, (_, at) => `{listed}ü*${at}`);
      for (const part of [keys.slice(0, 600), keys.slice(600)])
        await here.db.atomic((group) => {
          for (const key of part) group.records().set(key, "");
        });
      await here.db.records().set("{listed}other", "");
      const listed: string[] = [];
      for await (const key of here.db.records().keys({ prefix: "{listed}ü*" })) listed.push(key);
      assert.deepEqual(listed.toSorted(), keys.toSorted());
      const signal = AbortSignal.abort(new Error("enough"));
      await assert.rejects(here.db.records().keys({ signal }).next(), /enough/);
    });

    test("workflowDefinitions lists the workflows with the counts of their runs", async () => {
      await here.db.workflows("listed").start(1);
      const found = (await here.db.workflowDefinitions()).find(
        (each) => each.workflow === "listed",
      );
      assert.deepEqual([found?.version, found?.running, found?.failed], [1, 1, 0]);
    });

    test("a record can be set, read with its version, and deleted", async () => {
      const all = here.db.records(orders);
      const key = randomUUID();
      assert.equal(await all.get(key), undefined);
      const made = await all.set(key, { total: 1 });
      assert.equal(made.created, true);
      assert.deepEqual(await all.get(key), { value: { total: 1 }, version: made.version });
      const changed = await all.set(key, { total: 2 }, { ifVersion: made.version });
      assert.ok(!changed.created && changed.version > made.version);
      assert.equal(await all.delete(key), true);
      assert.equal(await all.delete(key), false);
    });

    test("records without a schema store bytes under any key, and can expire", async () => {
      const raw = here.db.records();
      await raw.set("Ёж/7", Uint8Array.of(0, 200, 13, 10), { expiry: "1m" });
      assert.deepEqual([...((await raw.get("Ёж/7"))?.bytes() ?? [])], [0, 200, 13, 10]);
      assert.equal(await raw.delete("Ёж/7"), true);
      await raw.set("Ёж/7", "x", { expiry: "20ms" });
      await until(async () => (await raw.get("Ёж/7")) === undefined, "it has expired");
    });

    test("a group refuses a task that was settled while its result was encoded", async () => {
      const { db } = here;
      await db.queue(jobs).push("old");
      const task = must(await db.queue(jobs).pop());
      let acked: Promise<void> | undefined;
      const toJSON = (): string => {
        acked ??= task.ack();
        return "sent";
      };
      const applied = db.atomic((group) => group.ack(task, { result: { toJSON } }));
      await assert.rejects(applied, { code: "LEASELOST", message: /already acknowledged/ });
      await acked;
    });

    test("a group applies its ack, session append, record write and push together", async () => {
      const { db } = here;
      const key = `{order}${randomUUID()}`;
      const own = await db.sessions(checkout).new({ step: "a" }, { tag: "order" });
      await db.queue(jobs).push("old");
      const task = must(await db.queue(jobs).pop());
      const result = await db.atomic((group) => {
        group.ack(task);
        group.session(own).append({ step: "b" });
        group.records(orders).check(key, 0);
        const record = group.records(orders).set(key, { total: 3 });
        const pushed = group.queue(jobs).push("new");
        const begun = group.sessions(checkout).new({ step: "x" });
        return { record, pushed, begun };
      });
      assert.equal((await db.records(orders).get(key))?.version, result.record.value.version);
      const [next] = await db.queue(jobs).peek();
      assert.deepEqual([next?.task, next?.value], [result.pushed.value.task, "new"]);
      assert.equal(task.settled, true);
      assert.deepEqual(own.records, [{ step: "a" }, { step: "b" }]);
      const begun = result.begun.value;
      assert.match(begun.id, /^\{order\}/);
      await begun.append({ step: "y" });
      await db.atomic((group) => {
        group.session(begun).delete();
        const stored = group.session(own).store("1h");
        group.queue(jobs).push("last");
        return stored;
      });
      assert.deepEqual([begun.settled, own.settled], [true, true]);
      assert.equal((await db.sessions(checkout).get(own.id)).state, "stored");
      await db.queue(jobs).purge();
    });

    test("a group with a failed condition applies nothing, and its tasks and sessions stay held", async () => {
      const { db } = here;
      const key = `{order}${randomUUID()}`;
      await db.queue(jobs).push("one");
      const task = must(await db.queue(jobs).pop());
      const own = await db.sessions(checkout).new(undefined, { tag: "order" });
      await assert.rejects(
        db.atomic((group) => {
          group.ack(task);
          group.session(own).delete();
          group.queue(jobs).push("two");
          group.records(orders).set(key, { total: 1 }, { ifPresent: true });
        }),
        (error: TrubaError) => {
          const { index, code } = error.cause as { index: number; code: string };
          return error.code === "EXECABORT" && index === 3 && code === "NOTFOUND";
        },
      );
      assert.deepEqual([task.settled, own.settled], [false, false]);
      assert.deepEqual(await db.queue(jobs).count(), { ...noTasks, leased: 1 });
      await task.ack();
      await own.delete();
    });

    test("a group that acknowledges a lost lease fails, and the task's signal aborts", async () => {
      const { db } = here;
      const brief = db.queue(queue("{order}brief", { lease: "100ms" }));
      await brief.create();
      await brief.push("x");
      const task = must(await brief.pop());
      await until(async () => (await brief.count()).waiting === 1, "the lease is over");
      must(await brief.pop({ lease: "1h" }));
      await assert.rejects(
        db.atomic((group) => group.ack(task)),
        { code: "EXECABORT" },
      );
      await until(() => task.signal.aborted, "its signal says so");
      await brief.delete();
    });

    test("a group sends nothing if its callback throws or is async, or if it is used afterwards", async () => {
      const { db } = here;
      await assert.rejects(
        db.atomic((group) => {
          group.queue(jobs).push("x");
          throw new Error("mine");
        }),
        /mine/,
      );
      // This type hides from the compiler that the callback is asynchronous.
      const asynchronous: (group: Group) => unknown = async (group) => {
        group.queue(jobs).push("x");
        await Promise.resolve();
      };
      await assert.rejects(db.atomic(asynchronous), /must not be asynchronous/);
      const late = await db.atomic((group) => group);
      assert.throws(
        () => late.queue(jobs).push("x"),
        /cannot add to an atomic group after its callback has returned/,
      );
      assert.deepEqual(await db.queue(jobs).count(), noTasks);
    });

    test("a failed callback leaves no unhandled rejection of an asynchronous schema", async () => {
      const schema = z.string().refine(async () => false);
      const operations: ((group: Group) => unknown)[] = [
        (group) => group.queue("checked", { schema }).push("x"),
        (group) => group.records(records({ schema })).set("key", "x"),
        (group) => group.records(records({ schema })).set(5 as never, "x"),
        (group) => group.sessions(session("checked", { record: schema })).start("x"),
        (group) => group.workflows(workflow("checked", { input: schema })).start("x"),
      ];
      for (const operation of operations) {
        const failing = (group: Group): void => {
          operation(group);
          throw new Error("mine");
        };
        await assert.rejects(here.db.atomic(failing), /mine|the key of a record is 5/);
        // An unhandled rejection fails the test by then.
        await setImmediate();
      }
    });
  });
}
