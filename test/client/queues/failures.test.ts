/**
 * Queues under restarts, log damage, broken connections and bad requests. These cases include the
 * acceptance checks of TaskFlux.
 */
import assert from "node:assert/strict";
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ParsedValue } from "../../../src/client/values.ts";
import { connect, queue, type Queue, TrubaError, VirtualClock } from "../../../src/index.ts";
import { TestNode } from "../test-node.ts";
import { open } from "../../support/engine.ts";
import { request, TestServer } from "../../server/test-server.ts";
import { LossyProxy } from "../lossy-proxy.ts";
import { Place } from "../place.ts";
import { ticksDuring } from "../../support/durations.ts";

type Bytes = Queue<Uint8Array | string, ParsedValue>;

/** For tests of the files of the write-ahead log. */
const own = { log: "own" };
const byPriority = queue("orders", { priorities: "any" });
const byRange = queue("orders", { priorities: { min: -1, max: 8 } });

/** Pops and acknowledges all tasks, and returns their payloads. */
async function drain(tasks: Bytes): Promise<string[]> {
  const taken = await tasks.popMany(1_000);
  await Promise.all(taken.map((task) => task.ack()));
  return taken.map((task) => task.text());
}

async function codeOf(refused: Promise<unknown>): Promise<string> {
  try {
    await refused;
  } catch (error) {
    if (error instanceof TrubaError) return error.code;
    throw error;
  }
  return "done";
}

suite("queues across restarts", () => {
  for (const definition of [byPriority, byRange])
    test(`a ${definition.settings.implementation} queue keeps its order across a restart`, async () => {
      using place = new Place();
      {
        await using db = await open(place.data);
        const orders = db.queue(definition);
        assert.equal(await orders.create(), true);
        for (const [i, priority] of [5, -1, 3, 5, -1, 3].entries())
          await orders.push(`${priority}/${i}`, { priority });
      }
      await using db = await open(place.data);
      const order = await drain(db.queue(definition));
      assert.deepEqual(order, ["-1/1", "-1/4", "3/2", "3/5", "5/0", "5/3"]);
    });

  test("an unacknowledged task survives a checkpoint and a restart", async () => {
    await using server = await TestServer.start();
    const client = server.connect();
    await client.call("QUEUE.PUSH", "default", "held");
    await client.call("QUEUE.POP", "default");
    await client.call("QUEUE.PUSH", "default", "waits");
    assert.equal(await server.clock.drive(server.node.checkpoint()), true);
    await server.restart();
    const again = server.connect();
    const both = await again.call("QUEUE.POP", "default", "COUNT", "5");
    assert.match(both, /held[\s\S]*waits/);
  });

  test("created queues, deleted queues and pushed tasks persist across a restart", async () => {
    using place = new Place();
    {
      await using db = await open(place.data);
      await db.queue(byRange).create();
      await db.queue(byRange).push("kept", { priority: 8 });
      await db.queue(queue("old")).create();
      await db.queue("old").push("gone");
      await db.queue("old").delete();
    }
    // The second round opens a copy of the data directory.
    for (const data of [place.data, place.killed()]) {
      await using db = await open(data);
      const names = (await db.queues()).map((one) => [one.queue, one.implementation]);
      assert.deepEqual(names, [["orders", "range"]]);
      assert.deepEqual(
        (await db.queue(byRange).peek()).map((task) => task.text()),
        ["kept"],
      );
      assert.equal(await codeOf(db.queue("old").push("x")), "NOQUEUE");
    }
  });

  test("a rejected push leaves no trace, so the state after a kill equals the live state", async () => {
    using place = new Place();
    await using db = await open(place.data);
    const limited = db.queue(queue("limited", { maxSize: 2 }));
    await limited.create();
    const pushes = await Promise.all(["a", "b", "c"].map((value) => codeOf(limited.push(value))));
    assert.deepEqual(pushes, ["done", "done", "QUEUEFULL"]);
    await using after = await open(place.killed());
    assert.deepEqual(await after.queue("limited").count(), await limited.count());
    assert.deepEqual(await drain(after.queue("limited")), ["a", "b"]);
  });

  test("a task survives a kill immediately after its push resolves", async () => {
    using place = new Place();
    await using db = await open(place.data);
    for (let i = 0; i < 3; i++) {
      await db.queue("default").push(String(i));
      await using after = await open(place.killed());
      assert.equal((await after.queue("default").count()).waiting, i + 1);
    }
  });

  test("a torn write at the end of the log loses no acknowledged task", async () => {
    using place = new Place();
    {
      await using db = await open(place.data, { ...own, partitions: 1 });
      for (let i = 0; i < 50; i++) await db.queue("default").push(String(i));
    }
    const torn = place.killed();
    // A torn write: garbage follows the last record.
    const { file, end } = lastBytes(torn);
    overwrite(file, end, Buffer.alloc(20, 0xa5));
    await using db = await open(torn, own);
    assert.equal((await drain(db.queue("default"))).length, 50);
  });

  test("damage in the middle of the log fails with DATADAMAGED and deletes nothing", async () => {
    using place = new Place();
    {
      await using db = await open(place.data, { ...own, partitions: 1 });
      for (let i = 0; i < 50; i++) await db.queue("default").push(`acknowledged ${i}`);
    }
    const damaged = place.killed();
    const { file, text } = lastBytes(damaged);
    const at = text.indexOf("acknowledged 7");
    assert.ok(at > 0);
    overwrite(file, at, Buffer.from("A"));
    assert.equal(await codeOf(open(damaged, own)), "DATADAMAGED");
    overwrite(file, at, Buffer.from("a"));
    await using db = await open(damaged, own);
    assert.equal((await drain(db.queue("default"))).length, 50, "it was left as it was");
  });
});

suite("queues over broken connections", () => {
  test("an unacknowledged task returns to its position when its client disconnects", async () => {
    await using node = await TestNode.start();
    await using other = await connect(node.address);
    await other.queue("default").push("first");
    await other.queue("default").push("second");
    const db = await connect(node.address);
    assert.equal((await db.queue("default").pop({ lease: "1h" }))?.text(), "first");
    assert.deepEqual((await other.queue("default").count()).leased, 1);
    await db.close();
    while ((await other.queue("default").count()).leased > 0) await sleep(2);
    assert.deepEqual(await drain(other.queue("default")), ["first", "second"]);
  });

  test("a pop ends after its wait time, and a request after the client's timeout", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock });
    const waiting = db.queue("default").pop({ wait: "20s" });
    await clock.advance(20_000);
    assert.equal(await waiting, undefined);
    await using node = await TestNode.start();
    await using client = await connect(node.address, { timeout: "300ms" });
    await node.cut();
    const code = codeOf(client.queue("default").push("x"));
    assert.ok((await ticksDuring(() => code)) < 500);
    assert.match(await code, /^(NOCONNECTION|UNKNOWNOUTCOME)$/);
  });

  test("fetching a task does not acknowledge it", async () => {
    await using node = await TestNode.start();
    await using watch = await connect(node.address);
    await watch.queue("default").push("x");
    const db = await connect(node.address);
    for await (const task of db.queue("default").consume({ prefetch: 4 })) {
      assert.equal((await watch.queue("default").count()).leased, 1);
      assert.equal(task.settled, false);
      await task.nack({ delay: 0 });
      break;
    }
    await db.close();
    const [again] = await watch.queue("default").popMany(1);
    assert.equal(again?.text(), "x");
    assert.ok((again?.deliveries ?? 0) >= 2);
  });

  test("create, push, ack and delete take effect once when their responses are lost", async () => {
    await using node = await TestNode.start();
    await using proxy = await LossyProxy.before(node.address);
    await using db = await connect(proxy.address);
    const jobs = db.queue(queue("jobs"));
    proxy.loseAnswerTo("QUEUE.CREATE");
    assert.equal(await jobs.create({ ifAbsent: false }), true, "not QUEUEEXISTS");
    proxy.loseAnswerTo("QUEUE.PUSH");
    const { duplicate } = await jobs.push("once");
    assert.equal(duplicate, false);
    assert.equal((await jobs.count()).waiting, 1);
    const task = await jobs.pop();
    await jobs.pause();
    proxy.loseAnswerTo("QUEUE.ACK");
    await task?.ack();
    assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 0, leased: 0, dead: 0 });
    proxy.loseAnswerTo("QUEUE.DELETE");
    assert.equal(await jobs.delete(), true, "there was one, though the second attempt found none");
    assert.equal(proxy.lost, 4);
  });

  test("a task is delivered again when the response to its pop is lost", async () => {
    await using node = await TestNode.start();
    await using proxy = await LossyProxy.before(node.address);
    await using db = await connect(proxy.address);
    await db.queue("default").push("x");
    proxy.loseAnswerTo("QUEUE.POP");
    const task = await db.queue("default").pop({ wait: "30s", lease: "2s" });
    assert.equal(proxy.lost, 1);
    assert.equal(task?.text(), "x");
    assert.equal(task?.deliveries, 2);
    await task.ack();
  });
});

suite("bad requests to queues", () => {
  test("malformed requests neither stop the node nor disturb other clients", async () => {
    await using server = await TestServer.start();
    const good = server.connect();
    await good.call("QUEUE.PUSH", "default", "x");
    const bad = [
      "C\x7f\xff\xff\xff",
      "*2147483647\r\n",
      "*2\r\n$2147483647\r\n",
      "*1\r\n$-7\r\n",
      "\0\0\0\x01K",
      request("QUEUE.ACK", "default", "no task", "no lease"),
      request("QUEUE.POP", "default", "COUNT", "-1"),
    ];
    for (const bytes of bad) {
      const wire = server.connect();
      await wire.ask(bytes);
      wire.hangUp();
    }
    assert.match(await good.call("QUEUE.COUNT", "default"), /waiting\r\n:1/);
  });

  test("a push that violates a queue's limits fails over both RESP and HTTP", async () => {
    await using node = await TestNode.start();
    await using db = await connect(node.address);
    const full = db.queue(queue("full", { maxSize: 1, maxPayload: 3 }));
    await full.create();
    await full.push("one");
    assert.equal(await codeOf(full.push("two")), "QUEUEFULL");
    assert.equal(await codeOf(full.push("four")), "PAYLOADTOOLARGE");
    assert.equal(await codeOf(full.push("two", { priority: 1 })), "PRIORITYOUTOFRANGE");
    const url = `${await node.httpUrl()}/v1/queues/full/tasks`;
    const answer = await fetch(url, { method: "POST", body: "two" });
    assert.equal(answer.ok, false);
    assert.equal(((await answer.json()) as { code: string }).code, "QUEUEFULL");
  });
});

/** Finds the latest log segment. Returns its path, the end of its used part, and its text. */
function lastBytes(data: string): { file: string; end: number; text: string } {
  let found: { file: string; end: number; text: string } | undefined;
  for (const name of readdirSync(data, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".wal")) continue;
    const file = join(data, name);
    const bytes = readFileSync(file);
    let end = bytes.length;
    while (end > 0 && bytes[end - 1] === 0) end--;
    const text = bytes.toString("latin1");
    if (text.includes("default")) found = { file, end, text };
  }
  assert.ok(found !== undefined, "a segment with what was pushed");
  return found;
}

function overwrite(file: string, at: number, bytes: Uint8Array): void {
  const handle = openSync(file, "r+");
  writeSync(handle, bytes, 0, bytes.length, at);
  closeSync(handle);
}
