/** The number of partitions that a database gets and keeps, and what needs no tag with one. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type Truba, connect, open } from "../../../src/index.ts";
import { lastSlotKey } from "../../../src/slots/slots.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { committed } from "../../support/postgres/transactions.ts";
import { ServerProcess, fourPartitions, notBuilt, run } from "../../support/processes/program.ts";
import { eventually } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

async function countOf(db: Truba): Promise<number> {
  return (await db.where(lastSlotKey)).partition + 1;
}

async function countAt({ address }: ServerProcess): Promise<number> {
  await using db = await connect(address, { discover: false });
  return await countOf(db);
}

suite("the number of partitions", { skip: notBuilt }, () => {
  test("open creates one partition, and an existing directory keeps its four", async () => {
    using place = new TemporaryDirectory();
    await using memory = await open({ memory: true });
    assert.equal(await countOf(memory), 1);
    for (const shared of [false, true]) {
      const [fresh, old] = [join(place.path, `new-${shared}`), join(place.path, `old-${shared}`)];
      await (await open(old, { partitions: 4 })).close();
      await using first = await open(fresh, { shared });
      await using second = await open(old, { shared });
      assert.deepEqual([await countOf(first), await countOf(second)], [1, 4]);
    }
  });

  test("a new server has one partition, so MSET, WATCH and MULTI accept any keys", async () => {
    await using server = await ServerProcess.start();
    assert.equal(await countAt(server), 1);
    using client = await server.connect();
    for (const command of ["MSET a 1 b 2 c 3 d 4", "WATCH a b", "MULTI", "DEL c d", "INCR a"])
      await client.call(...command.split(" "));
    assert.deepEqual(await client.call("EXEC"), [2, 2]);
  });

  test("a new spread cluster has 16, and a node that joins takes the cluster's number", async () => {
    const spread = ["--placement", "spread"];
    for (const [founding, joining, count] of [
      [spread, [], 16],
      [[...spread, ...fourPartitions], spread, 4],
    ] as const) {
      await using first = await ServerProcess.start({ flags: founding });
      await using second = await ServerProcess.start({
        flags: [...joining, "--join", first.address],
      });
      assert.deepEqual([await countAt(first), await countAt(second)], [count, count]);
    }
  });

  test("a dead letter in any queue is exported once, and imported only into one partition", async () => {
    using place = new TemporaryDirectory();
    const [source, file] = [join(place.path, "source"), join(place.path, "export.jsonl")];
    {
      await using db = await open(source);
      await db.queue("failed").create();
      const jobs = db.queue("jobs", { deadLetter: "failed" });
      await jobs.create();
      await jobs.push("x");
      await (await jobs.pop())?.nack({ dead: true });
    }
    writeFileSync(file, (await run(["export", "-", "--data", source])).stdout);
    await using single = await ServerProcess.start();
    const accepted = await run(["import", file, "--address", single.address]);
    assert.equal(accepted.code, 0, accepted.stderr);
    await using db = await connect(single.address);
    const { deadLetter, deadLetters } = await db.queue("jobs").stats();
    const { waiting } = await db.queue("failed").count();
    assert.deepEqual([deadLetter, deadLetters, waiting], ["failed", 1, 1]);
    await using several = await ServerProcess.start({ flags: fourPartitions });
    const refused = await run(["import", file, "--address", several.address]);
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /deadLetter "failed" must have the same \{tag\} as queue "jobs"/);
  });

  test(
    "a new schema has one, where a run with tx joins any group",
    { skip: noPostgres },
    async () => {
      await using postgres = await PostgresServer.create();
      const start = (db: Truba) =>
        committed(postgres, (tx) => db.workflows("pay").start(1, { id: "a", group: "g", tx }));
      await using fresh = await ServerProcess.start({ flags: ["--log", postgres.url] });
      assert.equal(await countAt(fresh), 1);
      await using db = await connect(fresh.address);
      await start(db);
      await eventually(
        async () =>
          (
            await db
              .workflows("pay")
              .list()
              .catch(() => [])
          ).length === 1,
      );
      assert.equal((await db.workflows("pay").get("a")).group, "g");

      const log = { memory: true, log: postgres.url, logSchema: "old" } as const;
      await (await open({ ...log, partitions: 4 })).close();
      await using embedded = await open(log);
      await using server = await ServerProcess.start({
        flags: ["--log", postgres.url, "--log-schema", "old"],
      });
      await using client = await connect(server.address);
      for (const old of [embedded, client]) {
        assert.equal(await countOf(old), 4);
        await assert.rejects(start(old), { code: "BADVALUE", message: /several partitions/ });
      }
    },
  );
});
