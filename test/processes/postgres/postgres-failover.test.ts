/**
 * Tests standbys that are absent, lag or get promoted, and real nodes that are killed under load.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { ask, shop } from "../../contract/log-database.ts";
import { batch, codeOf, textsOf } from "../../contract/shared-log.ts";
import { freshLog, instance, databaseOf } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres, urlOf } from "../../support/postgres/postgres-server.ts";
import { playRounds } from "../../long/postgres/postgres-rounds.ts";
import { eventually } from "../../support/checks.ts";
import { notBuilt } from "../../support/processes/program.ts";

const waiters = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

suite("PostgreSQL failovers", { skip: noPostgres, concurrency: true }, () => {
  test("an entry that the synchronous standby lacks is neither acknowledged nor read", async (t) => {
    await using server = await PostgresServer.create();
    // A role's own settings must hide neither the wait nor its warning.
    await server.sql(
      "ALTER ROLE postgres SET client_min_messages = error; ALTER ROLE postgres SET synchronous_commit = off",
    );
    const database = databaseOf(freshLog(server));
    t.after(() => database.close());
    await database.open(shop);
    await server.set("synchronous_standby_names", "away");
    // The checkpointer passes that setting on to the commits.
    await server.sql("CHECKPOINT");
    for (const request of [{ batches: [batch(1)] }, {}, { log: 1, isBarrier: true }]) {
      const outcome = codeOf(ask(database, request));
      await server.until(`SELECT count(pg_cancel_backend(pid)) ${waiters}`, "1");
      assert.equal(await outcome, "UNKNOWNOUTCOME");
    }
    await server.set("synchronous_standby_names", "");
    assert.deepEqual(textsOf((await ask(database)).entries), ["batch 1"]);
  });

  test("reports the writes that are lost with an asynchronous standby, and the nodes converge", async () => {
    await using primary = await PostgresServer.create();
    await using standby = await primary.standby();
    await assert.rejects(instance(freshLog(standby)), {
      code: "NOQUORUM",
      message: `127.0.0.1:${standby.port} is a read-only standby; use the primary's address, or list all hosts`,
    });
    const log = freshLog({ url: urlOf([primary.port, standby.port]) });
    await using a = await instance(log);
    await using b = await instance(log);
    assert.match(a.said.join("\n"), /has no synchronous standby/);
    await a.db.queue("default").push("kept");
    const written = await primary.sql("SELECT pg_current_wal_flush_lsn()");
    await standby.until(`SELECT pg_last_wal_replay_lsn() >= '${written}'`, "true");
    await standby.stop();
    for (let i = 0; i < 5; i++) await a.db.queue("default").push("lost");
    assert.equal((await b.db.queue("default").count()).waiting, 6);
    await b.node.checkpoint();
    await primary.stop();
    await standby.start();
    await standby.sql("SELECT pg_promote()");
    await eventually(() => [a, b].every(({ node }) => node.cluster.database?.losses === 1));
    assert.match(
      a.said.join("\n"),
      /has lost acknowledged writes .* at least 5 made through this node/,
    );
    assert.equal(b.node.cluster.database?.lostOperations, 0);
    assert.match(b.said.join("\n"), /has lost acknowledged writes in a failover or restore; /);
    await a.db.queue("default").push("new");
    const tasks = await b.db.queue("default").popMany(10);
    assert.deepEqual(
      tasks.map((task) => task.text()),
      ["kept", "new"],
    );
    await eventually(() => must(a.node.partitions[0]).digest === must(b.node.partitions[0]).digest);
  });

  test(
    "P1 P3: killing a node or the database, or a promotion, loses and duplicates no task",
    { skip: notBuilt },
    async (t) => {
      const { tasks } = await playRounds({
        rounds: 1,
        stopMs: 100,
        pushes: 20,
        say: (line) => t.diagnostic(line),
      });
      assert.ok(tasks >= 300);
    },
  );
});
