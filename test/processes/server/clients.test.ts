/** Records through ioredis and node-redis, against a real node (docs/reference/commands.md). */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { Redis as Redis6 } from "ioredis6";
import { keyOf } from "../../support/numbered.ts";
import { byRound } from "../../support/round.ts";
import { textOf } from "../../support/processes/client.ts";
import { notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { clients, errors, fieldOf } from "../../support/processes/redis-clients.ts";

suite("records through Redis clients", { skip: notBuilt }, () => {
  const server = new ServerProcess();
  before(() => server.start());
  after(() => server[Symbol.asyncDispose]());

  let next = 1;
  for (const [name, connect] of Object.entries(clients)) {
    test(`${name} writes, reads and deletes records, and runs MULTI and FCALL`, async () => {
      errors.length = 0;
      const client = await connect(server.port);
      const key = keyOf(next++);
      const [first, second] = [`{t}${keyOf(next++)}`, `{t}${keyOf(next++)}`] as const;
      assert.equal(await client.set(key, "wörld \r\n $6"), "OK");
      assert.equal(await client.get(key), "wörld \r\n $6");
      assert.equal(await client.get(keyOf(999_999)), null);
      assert.deepEqual(await client.group([first, second]), ["OK", "OK", "1"]);
      const many = Array.from(
        { length: byRound({ short: 50, long: 500 }) },
        (_, i) => `{${i}}${key}`,
      );
      await Promise.all(many.map((each, i) => client.set(each, String(i))));
      const values = await Promise.all(many.map((each) => client.get(each)));
      assert.deepEqual(
        values,
        many.map((_, i) => String(i)),
      );
      assert.equal(await client.send(first, ["DEL", first, second]), 2);
      const called = await client.send(key, ["FCALL", "record.set", "1", key, "other"]);
      assert.equal(fieldOf(called, "status"), "updated");
      assert.ok(Number(fieldOf(called, "version")) > 0);
      await assert.rejects(client.set("x".repeat(513), "x"), /BADKEY the key is 513 bytes/);
      await client.set("user:12345", "x");
      assert.equal(await client.get("user:12345"), "x");
      assert.equal(await client.get(key), "other");
      await client.close();
      assert.deepEqual(errors, []);
    });

    test(`${name} gets the first reply for a repeated request id, and the write is not reapplied`, async () => {
      const client = await connect(server.port);
      const key = keyOf(next++);
      const set = ["SET", key, "first", "NX", "REQUEST", `${name.replaceAll(" ", "-")}-${key}`];
      assert.equal(await client.send(key, set), "OK");
      assert.equal(await client.send(key, ["SET", key, "second"]), "OK");
      assert.equal(await client.send(key, set), "OK");
      assert.equal(await client.get(key), "second");
      await client.close();
    });
  }

  test("P3: writes with request ids apply once when a client resends them after reconnecting", async () => {
    const key = keyOf(next++);
    const client = new Redis6({
      port: server.port,
      lazyConnect: true,
      retryStrategy: () => 1,
      maxRetriesPerRequest: null,
      connectionName: "victim",
    });
    let reconnects = 0;
    client.on("error", () => {});
    client.on("reconnecting", () => reconnects++);
    await client.connect();
    using killer = await server.connect();
    const answers: Promise<unknown>[] = [];
    for (let i = 0; i < 100; i++) {
      answers.push(client.call("RECORD.SET", key, `${i}`, "REQUEST", `resend-${i}`));
      if (i % 5 !== 0) continue;
      // The write is in flight; its connection is killed at about the time of the reply.
      const list = textOf(await killer.call("CLIENT", "LIST"));
      const id = /^id=(\d+) [^\n]*name=victim /m.exec(list)?.[1];
      if (id !== undefined) await killer.call("CLIENT", "KILL", "ID", id);
      await wait(10);
    }
    const versions = (await Promise.all(answers)).map((answer) => fieldOf(answer, "version"));
    assert.ok(reconnects >= 10, `${reconnects} reconnects`);
    assert.equal(new Set(versions).size, 100, "each write has a version of its own");
    assert.equal(await client.get(key), "99");
    const highest = Math.max(...versions.map(Number));
    assert.equal(fieldOf(await client.call("RECORD.GET", key), "version"), highest);
    client.disconnect();
  });
});
