/** Values without a schema library, and queue calls that must not have side effects. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { bytes, json, queue, text } from "../../src/client/definitions.ts";
import { Gate, refusal } from "../support/checks.ts";
import { open } from "../support/engine.ts";
import { suiteWorld, ways } from "./ways.ts";

for (const way of ways) {
  suite(`plain JSON and partial changes, ${way}`, () => {
    const here = suiteWorld(way);

    test("tasks and records offer text(), json() and bytes(), and value is the parsed object", async () => {
      const mails = await here.queue(queue("mails"));
      const { task } = await mails.push({ to: "ann" });
      await here.db.records().set("mail", { to: "ann" });
      const seen = [(await mails.peek())[0], await mails.task(task), await mails.pop()];
      for (const one of [...seen, await here.db.records().get("mail")]) {
        assert.deepEqual([one?.json?.(), one?.text?.()], [{ to: "ann" }, '{"to":"ann"}']);
        assert.deepEqual([one?.value, one?.bytes?.().length], [{ to: "ann" }, 12]);
      }
      await mails.push(Uint8Array.of(255));
      const binary = must(await mails.pop());
      assert.match((await refusal(() => binary.text())).message, /1 bytes that are not UTF-8/);
      assert.match((await refusal(() => binary.json())).message, /1 bytes that are not JSON/);
    });

    test("the json() schema gives values a static type", async () => {
      const mails = await here.queue(queue("typed", { schema: json<{ to: string }>() }));
      await mails.push({ to: "ann" });
      assert.equal((await mails.pop())?.value.to, "ann");
    });

    test("altering a queue's rate keeps its period", async () => {
      const calls = await here.queue(queue("calls", { rate: { max: 100, per: "1h" } }));
      await calls.alter({ rate: { max: 50 } });
      const { rate, ratePeriodMs } = await calls.stats();
      assert.deepEqual([rate, ratePeriodMs], [50, 3_600_000]);
    });

    test("result rejects when its queue is deleted and created again", async () => {
      const jobs = await here.queue(queue("reset", { keep: "1h" }));
      const { task } = await jobs.push("a");
      const held = must(await jobs.pop());
      const told = new Gate();
      const ended = refusal(jobs.result(task, { onProgress: told.open }));
      await held.progress(1);
      await told.opened;
      await Promise.all([jobs.delete(), jobs.create()]);
      assert.match((await ended).code, /^(NOQUEUE|NOTASK|BADVALUE)$/);
    });
  });
}

suite("a handler that ignores its timeout", () => {
  test("a handler that outlives its timeout is logged once for exceeding the concurrency", async () => {
    const clock = new VirtualClock();
    const lines: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, line: string) => void lines.push(line) };
    await using db = await open({ memory: true, clock, logger });
    await db.queue("default").pushMany(["a", "b"]);
    db.queue("default").work({ timeout: 100, onError() {} }, () => new Promise(() => {}));
    await clock.advance(3_000);
    assert.equal(lines.length, 1);
    assert.match(must(lines[0]), /still running after its timeout, so concurrency may be exceeded/);
  });
});

suite("a queue without a schema", () => {
  const others = ["text", "12", '"quoted"', "{ no JSON", "", 7, false, null, Uint8Array.of(255)];

  test("a value that is not an object or array throws when it is read, and names the remedies", async () => {
    await using db = await open({ memory: true });
    const [tasks, records] = [db.queue("default"), db.records()];
    for (const value of others) {
      await Promise.all([tasks.push(value), records.set("key", value)]);
      await tasks.schedules.create("s", value, { every: "1d" });
      const seen = [(await tasks.peek())[0], await tasks.pop(), await records.get("key")];
      for (const one of [...seen, await tasks.schedules.get("s")]) {
        assert.throws(() => one?.value, /text\(\), json\(\) or bytes\(\), or .* a schema/);
        assert.deepEqual([...must(one).bytes()], [...(await queue("q").values.encode(value))]);
      }
    }
  });

  test("JSON with a byte-order mark or white space is parsed, and a task's value stays one object", async () => {
    await using db = await open({ memory: true });
    await db.queue("default").push("\ufeff\r\n [1]");
    const task = must(await db.queue("default").pop());
    assert.deepEqual(task.value, [1]);
    assert.equal(task.value, task.value);
  });

  test("a handler gets text unless it reads the value, and then its task is not done", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock });
    const tasks = db.queue("default");
    await tasks.pushMany(["as text", "as value"]);
    const seen: unknown[] = [];
    const onError = (error: unknown) => void seen.push((error as { code: string }).code);
    tasks.work({ onError }, (task) => seen.push(seen.length === 0 ? task.text() : task.value));
    await clock.advance(0);
    assert.deepEqual([seen, (await tasks.count()).delayed], [["as text", "BADVALUE"], 1]);
  });

  test("a session with text works until its records are read, for which text() and bytes() serve", async () => {
    await using db = await open({ memory: true });
    await db.sessions("notes").create();
    const session = await db.sessions("notes").new({ step: 1 });
    assert.deepEqual(session.records, [{ step: 1 }]);
    await session.append("é");
    assert.deepEqual([session.records.length, session.records[0]], [2, { step: 1 }]);
    assert.throws(() => session.records[1], /record: text\(\), json\(\) or bytes\(\)/);
    const asText = await db.sessions("notes", { record: text() }).get(session.id);
    const asBytes = await db.sessions("notes", { record: bytes() }).get(session.id);
    assert.deepEqual(asText.records, ['{"step":1}', "é"]);
    assert.deepEqual([...must(asBytes.records[1])], [0xc3, 0xa9]);
  });

  test("a result is an object, undefined if there is none, or an error that names its schema", async () => {
    await using db = await open({ memory: true });
    const sums = db.queue("sums", { keep: "1h" });
    await sums.create();
    const ended = async (result: unknown) => {
      const { task } = await sums.push("2 + 3");
      await must(await sums.pop()).ack({ result });
      return task;
    };
    assert.deepEqual(await sums.result(await ended({ sum: 5 })), { sum: 5 });
    assert.equal(await sums.result(await ended(undefined)), undefined);
    const five = await ended("five");
    await assert.rejects(sums.result(five), /result: text\(\), json\(\) or bytes\(\)/);
    assert.equal(await db.queue("sums", { result: text() }).result(five), "five");
  });

  test("text that UTF-8 cannot hold is refused, and text() accepts nothing else than text", async () => {
    await using db = await open({ memory: true });
    await assert.rejects(db.queue("default").push("😀".slice(0, 1)), /toWellFormed/);
    const lines = db.queue("default", { schema: text() });
    await assert.rejects(lines.push(7 as never), /the value is number; the schema is text/);
  });
});
