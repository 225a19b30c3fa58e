/** Finished runs on the disks of real nodes, in an archive, and in PostgreSQL. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { connect, open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { freshLog, instance } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { assertOrders, finishOrders, orderIds, textOf } from "../../values/finished-runs.ts";

const inputLength = 70_000;

suite("finished runs on disk", { skip: notBuilt }, () => {
  test("they survive kill -9, are in the archive, and verify names a damaged one", async () => {
    using directory = new TemporaryDirectory();
    const place = (name: string): string => join(directory.path, name);
    const flags = ["--archive", place("archive"), "--partitions", "1"];
    await using node = await ServerProcess.start({ data: place("data"), flags });
    {
      await using db = await connect(node.address);
      await finishOrders(db, inputLength);
    }
    await node.kill();
    await node.start();
    {
      await using db = await connect(node.address);
      await assertOrders(db);
    }
    await node.end("SIGTERM");

    const data = place("restored");
    const restore = await run(["restore", place("archive"), "--data", data, "--partitions", "2"]);
    assert.equal(restore.code, 0, restore.stderr);
    {
      await using db = await open(data);
      await assertOrders(db);
    }

    for (const name of fs.readdirSync(join(data, "wal")).filter((each) => each.endsWith(".pack"))) {
      const bytes = fs.readFileSync(join(data, "wal", name));
      for (const text of [textOf("input", "a"), textOf("event 0", "b")])
        if (bytes.includes(text)) bytes.write("!", bytes.indexOf(text));
      fs.writeFileSync(join(data, "wal", name), bytes);
    }
    const { stdout, stderr } = await run(["verify", "--data", data]);
    assert.deepEqual((stdout + stderr).match(/run "." of workflow "order"/g)?.toSorted(), [
      'run "a" of workflow "order"',
      'run "b" of workflow "order"',
    ]);
  });

  test("PostgreSQL keeps them for a new node, and frees removed ones", { skip: noPostgres }, () =>
    withLimits({ databaseCheckpointBytes: 20_000, offloadBatchRatio: 1 }, async () => {
      await using server = await PostgresServer.create();
      const log = freshLog(server);
      await using first = await instance(log);
      await finishOrders(first.db, inputLength);
      const [kept = "", ...removed] = orderIds;
      for (const id of removed) await first.db.workflows("order").remove(id);
      const bytes = `SELECT (SELECT coalesce(sum(length(batch)), 0) FROM ${log.schema}.entries)
        + (SELECT coalesce(sum(length(piece)), 0) FROM ${log.schema}.pieces)`;
      await eventually(async () => {
        // The log is trimmed only up to the checkpoint before the last.
        await first.db.records().set("checkpoint", "due");
        await first.node.checkpoint();
        return Number(await server.sql(bytes)) < 2 * inputLength;
      });
      await using second = await instance(log);
      await assertOrders(second.db, [kept]);
      assert.ok(must(second.node.partitions[0]).state.liveBytes < inputLength);
      assert.ok(second.node.values.status.readBytes > inputLength);
    }),
  );
});
