/** Values without a schema library, and queue calls that must not have side effects. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { inspect } from "node:util";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { json, queue } from "../../src/client/definitions.ts";
import { Gate, refusal } from "../support/checks.ts";
import { open } from "../support/engine.ts";
import { suiteWorld, ways } from "./ways.ts";

for (const way of ways) {
  suite(`plain JSON and partial changes, ${way}`, () => {
    const here = suiteWorld(way);

    test("tasks and records offer text() and json(), and value holds the bytes", async () => {
      const mails = await here.queue(queue("mails"));
      const { task } = await mails.push({ to: "ann" });
      await here.db.records().set("mail", { to: "ann" });
      const seen = [(await mails.peek())[0], await mails.task(task), await mails.pop()];
      for (const one of [...seen, await here.db.records().get("mail")]) {
        assert.deepEqual([one?.json?.(), one?.text?.()], [{ to: "ann" }, '{"to":"ann"}']);
        assert.ok(one?.value instanceof Uint8Array);
      }
      await mails.push(Uint8Array.of(255));
      const bytes = must(await mails.pop());
      assert.match((await refusal(() => bytes.text())).message, /1 bytes that are not UTF-8/);
      assert.match((await refusal(() => bytes.json())).message, /1 bytes that are not JSON/);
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
  test("reading a field of its bytes warns once, and correct uses do not", async () => {
    const warnings: string[] = [];
    const warn = (_: object, text: string) => text.includes("schema") && warnings.push(text);
    await using db = await open({ memory: true, logger: { ...silentLogger, warn } });
    const mail = { to: "ann", type: "Buffer", length: 1, 7000: 1 };
    await db.queue("default").pushMany(["text", mail]);
    const task = must((await db.queue("default").popMany(2))[1]);
    const { value } = task;
    assert.deepEqual([task.json(), JSON.parse(Buffer.from(value).toString())], [mail, mail]);
    assert.deepEqual([value, inspect(value)], [value.slice(), inspect(value.slice())]);
    await db.queue("default").push(value);
    assert.equal(warnings.length, 0);
    for (const field of ["to", "type"]) assert.equal(Reflect.get(value, field), undefined);
    assert.equal(warnings.length, 1);
    assert.match(must(warnings[0]), /"to" .* db.queue\("default", \{ schema: json\(\) \}\)/);
    assert.equal(Object.assign(value, { to: "bob" }).to, "bob");
  });

  test("a missing result names the option that would store it", async () => {
    await using db = await open({ memory: true });
    const sums = db.queue("sums", { keep: "1h" });
    await sums.create();
    sums.work(() => 5);
    const result = await sums.result((await sums.push("2 + 3")).task);
    assert.deepEqual(result, new Uint8Array());
    assert.match(inspect(result), /result: json\(\)/);
  });
});
