/** An instance in an application's database: its settings, its pooler, its cleanup and its stop. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { correctPrice } from "../../support/going-back.ts";
import { freshLog, instance } from "../../support/postgres/instances.ts";
import {
  PostgresServer,
  noPooler,
  noPostgres,
  sql,
} from "../../support/postgres/postgres-server.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const hourMs = 3_600_000;

/** Waits for a call that must not hang. Resolves with its error as text, or with "done". */
async function endOf(call: Promise<unknown>): Promise<string> {
  let end = "";
  void call.then(() => "done", String).then((text) => (end = text));
  await eventually(
    () => end !== "",
    () => "the call hangs",
  );
  return end;
}

suite("an instance in an application's database", { skip: noPostgres, concurrency: 3 }, () => {
  test("a worker's name replaces a worker of the same schema, from any directory", async () => {
    await using server = await PostgresServer.create();
    using folder = new TemporaryDirectory();
    const openAt = (name: string, logSchema: string) =>
      open(join(folder.path, name), { log: server.url, logSchema });
    await using first = await openAt("first", "shop");
    await using other = await openAt("other", "blog");
    await using last = await openAt("last", "shop");
    const ran: string[] = [];
    const [replaced] = [first, other, last].map((db) =>
      db.queue("default").work({ name: "mailer" }, (task) => void ran.push(task.text())),
    );
    assert.equal(await endOf(must(replaced).finished()), "done");
    for (const db of [other, last]) await db.queue("default").push("x");
    await eventually(
      () => ran.length === 2,
      () => "a worker has stopped",
    );
  });

  test("a run goes back, and another instance replays that", async () => {
    await using server = await PostgresServer.create();
    const log = freshLog(server);
    await using first = await instance(log);
    await correctPrice(first.db);
    await using second = await instance(log);
    const shown = ({ db }: typeof first) => db.workflows("offer").get("offer");
    assert.deepEqual(await shown(second), await shown(first));
  });

  test(
    "an instance sets its own isolation level, but never through a pooler",
    { skip: noPooler },
    async () => {
      await using server = await PostgresServer.create();
      await server.set("default_transaction_isolation", "serializable");
      const log = freshLog(server);
      await using a = await instance(log);
      await using b = await instance(log);
      for (let n = 0; n < 50; n++)
        await Promise.all([a, b].map(({ db }) => db.queue("default").push("x")));
      assert.doesNotMatch([...a.said, ...b.said].join(), /retrying/);
      await using pooler = await server.pooler();
      const message = /requires read committed; give Truba a role of its own/;
      await assert.rejects(instance(freshLog(pooler)), { code: "BADCONFIG", message });
      assert.equal(await sql(pooler.url, "SHOW transaction_isolation"), "serializable");
    },
  );

  test(
    "an instance uses notifications through a pooler in session mode",
    { skip: noPooler },
    async () => {
      await using server = await PostgresServer.create();
      await using pooler = await server.pooler("pool_mode = session\n");
      await using a = await instance(freshLog(pooler));
      await eventually(() => a.node.cluster.database?.notifies === true);
    },
  );

  for (const [statement, message] of [
    [
      "TRUNCATE s.runs, s.nodes, s.inbox, s.entries, s.cluster, s.checkpoints",
      /tables of schema s were emptied/,
    ],
    ["DROP SCHEMA s CASCADE", /schema s is incomplete/],
  ] as const)
    test(`a push fails with the cause after ${statement.split(" ")[0]}, and a new instance starts afresh`, async () => {
      await using server = await PostgresServer.create();
      const log = { url: server.url, schema: "s" };
      await using a = await instance(log, { timeoutMs: 1_000 });
      await a.db.queue("default").push("before");
      await server.sql(statement);
      assert.match(await endOf(a.db.queue("default").push("after")), message);
      await using b = await instance(log);
      assert.equal((await b.db.queue("default").count()).waiting, 0);
    });

  test("close gives up waiting for a stopped database to store an acknowledgement", async () => {
    await using server = await PostgresServer.create();
    const { db } = await instance(freshLog(server), { timeoutMs: hourMs });
    await db.queue("default").push("x");
    const task = must(await db.queue("default").pop({ lease: hourMs }));
    await server.stop();
    const ends = await Promise.all([endOf(task.ack()), endOf(db.close())]);
    assert.match(ends.join("\n"), /^TrubaError.*\ndone$/);
  });
});
