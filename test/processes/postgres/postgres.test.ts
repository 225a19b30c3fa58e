/** The log on a real PostgreSQL: its contracts, and several nodes on one database. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { ProcessClock } from "../../../simulator/process-clock.ts";
import { must } from "../../../src/base/assert.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { databaseWarning } from "../../../src/server/status/database-status.ts";
import { LossyProxy } from "../../client/lossy-proxy.ts";
import { inboxContract } from "../../contract/inbox.ts";
import { ask, logDatabaseContract, shop } from "../../contract/log-database.ts";
import { batch } from "../../contract/shared-log.ts";
import { eventually } from "../../support/checks.ts";
import { inboxUnderTest } from "../../support/postgres/inbox-under-test.ts";
import {
  type Instance,
  type Log,
  freshLog,
  instance,
  databaseOf,
} from "../../support/postgres/instances.ts";
import {
  PostgresServer,
  noPooler,
  noPostgres,
  urlOf,
} from "../../support/postgres/postgres-server.ts";

// @inputs test/postgres/format-1.sql

let server: PostgresServer;

const tasksOf = ({ db }: Instance) => db.queue("default");
const waiting = async (at: Instance): Promise<number> => (await tasksOf(at).count()).waiting;
const firstEntry = ({ schema }: Log) => server.sql(`SELECT min(position) FROM ${schema}.entries`);

/** Pushes a task, and waits until the database holds a checkpoint of it. Returns its position. */
async function checkpoint(oldest: Instance, { schema }: Log): Promise<string> {
  await tasksOf(oldest).push("a task");
  await oldest.node.checkpoint();
  const position = String(oldest.node.partitions[0]?.checkpointer.position);
  await server.until(`SELECT position FROM ${schema}.checkpoints`, position);
  return position;
}

suite("the log on PostgreSQL", { skip: noPostgres }, () => {
  before(async () => {
    server = await PostgresServer.create();
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
  });

  logDatabaseContract("PostgreSQL", () => {
    const log = freshLog(server);
    return () => databaseOf(log);
  });

  inboxContract("PostgreSQL", () => inboxUnderTest(freshLog(server)));

  test("checkpoints trim a growing log, and digests match with several writers", () =>
    withLimits({ databaseCheckpointBytes: 4_096, digestEveryOperations: 8 }, async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await using b = await instance(log);
      await eventually(async () => {
        await Promise.all([a, b].map((each) => tasksOf(each).push("a task")));
        return Number(await firstEntry(log)) > 1;
      });
      assert.doesNotMatch([...a.said, ...b.said].join("\n"), /replicas have diverged/);
    }));

  suite("nodes on one database", { concurrency: true }, () => {
    test("only a database checkpoint trims entries, and an empty or damaged disk starts from it", async () => {
      const log = freshLog(server);
      const files = new MemoryFileSystem();
      await using a = await instance(log);
      {
        await using b = await instance(log, { files });
        for (let i = 0; i < 3; i++) {
          await tasksOf(b).push("a task");
          await b.node.checkpoint();
        }
      }
      const older = await checkpoint(a, log);
      await server.until(`SELECT min(position) FROM ${log.schema}.entries`, "1");
      await checkpoint(a, log);
      assert.equal(await firstEntry(log), older);
      const folder = "data/partitions/0000";
      for (const damaged of [undefined, "manifest", ".run"]) {
        const name = files.listSync(folder).find((each) => each.endsWith(damaged ?? "/"));
        if (damaged !== undefined)
          files.openSync(`${folder}/${must(name)}`, "write").writeSync(batch(0), 60);
        await using b = await instance(log, { files });
        assert.equal(await waiting(b), 5);
        assert.equal(
          b.said.some((line) => line.includes("damaged")),
          damaged !== undefined,
        );
      }
      await using fresh = await instance(log);
      assert.equal(await waiting(fresh), 5);
      await server.sql(
        `UPDATE ${log.schema}.runs SET piece = set_bit(piece, 500, 1 - get_bit(piece, 500))`,
      );
      await assert.rejects(instance(log), { code: "DATADAMAGED" });
    });

    test("a checkpoint vacuums the tables whose rows it deletes", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await checkpoint(a, log);
      await server.until(
        `SELECT count(*) FROM pg_stat_user_tables WHERE schemaname = '${log.schema}' AND vacuum_count > 0`,
        "2",
      );
    });

    test("a paused node loses its lease, and catches up from the checkpoint", async () => {
      const log = freshLog(server);
      const clock = new ProcessClock(new SystemClock(), { wallOffsetMs: 0 });
      await using a = await instance(log, { deadAfterMs: 1_000 });
      await using b = await instance(log, { clock, deadAfterMs: 1_000 });
      await tasksOf(a).push("held");
      const held = must(await tasksOf(b).pop({ lease: "1h" }));
      clock.pause();
      try {
        assert.equal(must(await tasksOf(a).pop({ wait: "30s" })).text(), "held");
        await checkpoint(a, log);
        await checkpoint(a, log);
      } finally {
        clock.resume();
      }
      assert.equal(await waiting(b), 2);
      assert.ok(b.said.includes("loading the checkpoint from the database"));
      await assert.rejects(held.ack(), { code: "LEASELOST" });
    });

    test("a graceful stop releases the node's leases immediately and unregisters the node", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await using b = await instance(log);
      await tasksOf(b).push("held");
      // On close, a client would try to return its task to the drained node until its timeout.
      await b.channel.call("queue.pop", { queue: "default", leaseMs: 3_600_000 });
      assert.equal(await waiting(a), 0);
      await b.node.drain();
      assert.equal(await waiting(a), 1);
      await b.db.close();
      assert.equal(await server.sql(`SELECT count(*) FROM ${log.schema}.nodes`), "1");
    });

    test("short-lived instances leave no writers behind in the state", async () => {
      const log = freshLog(server);
      for (let i = 0; i < 3; i++) {
        await using a = await instance(log);
        for (const task of ["one", "two"]) await tasksOf(a).push(task);
        assert.equal(a.node.partitions[0]?.writers.length, 1);
      }
    });

    test("P10: a schema of format 1 opens with all its data", async () => {
      await server.sql(
        readFileSync(new URL("../../postgres/format-1.sql", import.meta.url), "utf8"),
      );
      await using a = await instance({ url: server.url, schema: "format_1" });
      await tasksOf(a).push("new");
      const texts = (await tasksOf(a).popMany(10)).map((task) => task.text());
      assert.deepEqual(texts, ["in a base run", "in a delta", "in an entry", "new"]);
    });

    test("a clock that is an hour ahead is reported, and neither expires leases nor stops time", async () => {
      const log = freshLog(server);
      const clock = new ProcessClock(new SystemClock(), { wallOffsetMs: 3_600_000 });
      await using a = await instance(log);
      await using b = await instance(log, { clock });
      assert.match(
        b.said.join("\n"),
        /this machine's clock is 360\d\.\d s ahead of the database's/,
      );
      await tasksOf(a).push("held");
      const held = must(await tasksOf(a).pop({ lease: "10m" }));
      await tasksOf(b).push("later", { delay: "100ms" });
      assert.equal(must(await tasksOf(a).pop({ wait: "30s" })).text(), "later");
      await held.ack();
      assert.ok(must(a.node.partitions[0]).timestamp <= Date.now());
    });

    test("a commit whose response is lost is applied once, and the client gets its result", async () => {
      await using proxy = await LossyProxy.before(`127.0.0.1:${server.port}`);
      await using a = await instance(
        freshLog({ url: `postgres://postgres@${proxy.address}/postgres` }),
      );
      proxy.loseAnswerToLarge(8_000);
      await tasksOf(a).push(Buffer.alloc(8_000, "this very task"));
      assert.deepEqual([proxy.lost, await waiting(a)], [1, 1]);
    });

    test("appends update no row, and reach the other nodes by notification", async (t) => {
      const log = freshLog(server);
      const [writer, reader] = [databaseOf(log), databaseOf(log)];
      t.after(() => [writer, reader].forEach((database) => database.close()));
      await Promise.all([writer.open(shop), reader.open(shop)]);
      await ask(reader, { node: 2 });
      // `notifies` holds only for a while after a notification, so it is read at once.
      const news: boolean[] = [];
      reader.onNews(() => news.push(reader.notifies));
      const tables = ["cluster", "checkpoints", "nodes", "runs", "entries WHERE position = 0"];
      const versions = () =>
        Promise.all(
          tables.map((table) =>
            server.sql(`SELECT string_agg(concat(ctid, xmax), '') FROM ${log.schema}.${table}`),
          ),
        );
      const untouched = await versions();
      for (let i = 0; i < 3; i++) await ask(writer, { batches: [batch(i)] });
      assert.deepEqual(await versions(), untouched);
      await eventually(() => news.length >= 3);
      assert.deepEqual(news, [true, true, true]);
    });

    test(
      "nodes poll for entries when they connect through a pooler in transaction mode",
      { skip: noPooler },
      async () => {
        await using pooler = await server.pooler();
        const log = freshLog(pooler);
        await using a = await instance(log);
        await using b = await instance(log);
        const popped = tasksOf(b).pop({ wait: "30s" });
        await checkpoint(a, log);
        assert.equal(must(await popped).text(), "a task");
        assert.equal(b.node.cluster.database?.notifies, false);
        assert.doesNotMatch([...a.said, ...b.said].join("\n"), /again|retr(y|ied)/);
      },
    );

    test("a batch of several megabytes reaches another node intact", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await using b = await instance(log);
      const value = Buffer.alloc(1_048_576, randomUUID());
      await a.db.atomic((group) => {
        for (let i = 0; i < 3; i++) group.queue("default").push(value);
      });
      for (let i = 0; i < 3; i++) assert.ok(value.equals(must(await tasksOf(b).pop()).bytes()));
    });

    test("P7: a damaged entry stops the node that reads it", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await tasksOf(a).push("a task");
      await server.sql(
        `UPDATE ${log.schema}.entries SET batch = batch || 'x'::bytea WHERE position = 2`,
      );
      await assert.rejects(instance(log), {
        code: "DATADAMAGED",
        message: /entry 2 of partition 0/,
      });
    });

    test("P4: a node that loses its second connection for good keeps its work", async () => {
      const log = freshLog(server);
      const role = log.schema;
      await server.sql(`CREATE ROLE ${role} LOGIN; GRANT CREATE ON DATABASE postgres TO ${role}`);
      await using holder = await instance({ ...log, url: urlOf([server.port], role) });
      await using other = await instance(log, { deadAfterMs: 3_000 });
      await tasksOf(holder).push("a task");
      const task = must(await tasksOf(holder).pop({ lease: "1h" }));
      await server.sql(`ALTER ROLE ${role} CONNECTION LIMIT 1`);
      const ofRole = `FROM pg_stat_activity WHERE usename = '${role}'`;
      await server.sql(`SELECT pg_terminate_backend(pid) ${ofRole} AND query NOT LIKE 'CALL %'`);
      const beats = `SELECT beat FROM ${log.schema}.nodes WHERE node = `;
      const beatOf = async ({ node }: Instance) =>
        Number(await server.sql(beats + node.identity.nodeId));
      const endMs = (await beatOf(other)) + 6_000;
      await eventually(async () => (await beatOf(other)) > endMs);
      assert.equal(await server.sql(`SELECT count(*) ${ofRole}`), "1");
      assert.equal(await waiting(other), 0);
      await task.ack();
    });

    test("a node whose heartbeats fail says so, and another does not start", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await server.sql(
        `ALTER TABLE ${log.schema}.nodes ADD CONSTRAINT refuse CHECK (false) NOT VALID`,
      );
      const message = /cannot write its heartbeat.*"refuse".*may release its work/;
      await assert.rejects(instance(log), { code: "NOQUORUM", message });
      await eventually(() => message.test(databaseWarning(a.node.cluster) ?? ""));
      assert.equal(a.said.filter((line) => message.test(line)).length, 1);
      await server.sql(`ALTER TABLE ${log.schema}.nodes DROP CONSTRAINT refuse`);
      await eventually(() => databaseWarning(a.node.cluster) === undefined);
    });

    test("a full database rejects requests with its own error text, and the node recovers", async () => {
      const log = freshLog(server);
      await using a = await instance(log);
      await server.sql(`CREATE FUNCTION ${log.schema}.refuse() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN RAISE disk_full USING MESSAGE = 'No space left on device'; END $$;
        CREATE TRIGGER no_room BEFORE INSERT ON ${log.schema}.entries EXECUTE FUNCTION ${log.schema}.refuse()`);
      const sent = tasksOf(a).push("sent");
      await eventually(() => a.node.cluster.database?.trouble !== undefined);
      const partition = must(a.node.partitions[0]);
      await assert.rejects(partition.barrier(), { code: "NOQUORUM", message: /No space left/ });
      assert.match(
        must(partition.admission.admit()).text,
        /No space left on device; nothing was done/,
      );
      await server.sql(`DROP TRIGGER no_room ON ${log.schema}.entries`);
      await sent;
      assert.equal(await waiting(a), 1);
    });
  });
});
