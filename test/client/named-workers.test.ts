/** A worker's name replaces only a worker of the same source and database. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import type { Truba } from "../../src/client/truba.ts";
import { connect, open } from "../../src/index.ts";
import { until } from "../support/checks.ts";
import { closedPort, TemporaryDirectory } from "../support/resources.ts";
import { TestNode } from "./test-node.ts";

const named = { name: "web-1", onError() {} };

/** Starts a named worker of each sort in each database, and checks whose workers are replaced. */
async function assertReplaced(databases: Truba[], expected: boolean[]): Promise<void> {
  const rounds = databases.map((db) => [
    db.queue("a").work(named, () => {}),
    db.queue("b").workBatches({ ...named, size: 2 }, () => {}),
    db.sessions("a").handle(named, () => {}),
    db.workflows("a").work(named, async () => {}),
  ]);
  const stopped = new Set<unknown>();
  for (const worker of rounds.flat()) void worker.finished().then(() => stopped.add(worker));
  const replaced = rounds.filter((_, at) => expected[at]).flat();
  await until(() => replaced.every((worker) => stopped.has(worker)));
  for (const db of databases) await db.queues();
  assert.equal(stopped.size, replaced.length);
  await Promise.all(rounds.flat().map((worker) => worker.stop()));
}

test("a name replaces the workers of one database in memory, and not those of another", async () => {
  await using one = await open({ memory: true });
  await using two = await open({ memory: true });
  await assertReplaced([one, two, one], [true, false, false]);
});

test("a name replaces the workers of a directory, however its path is spelled", async () => {
  using folder = new TemporaryDirectory();
  const [data, link] = [join(folder.path, "data"), join(folder.path, "link")];
  await using first = await open(data, { shared: true });
  symlinkSync(data, link);
  await using other = await open(join(folder.path, "other"));
  await using linked = await open(link, { shared: "client" });
  await using last = await open(relative(".", data), { shared: "client" });
  await assertReplaced([first, other, linked, last], [true, false, true, false]);
});

test("a name replaces the workers of connections that have an address in common", async (t) => {
  const [one, two] = [await TestNode.start(), await TestNode.start()];
  t.after(() => Promise.all([one.stop(), two.stop()]));
  const down = `127.0.0.1:${await closedPort()}`;
  await using first = await connect([one.address, down]);
  await using other = await connect(two.address);
  await using turned = await connect(`${down},${one.address}`);
  await using last = await connect(one.address.replace("127.0.0.1", "LocalHost"));
  await assertReplaced([first, other, turned, last], [true, false, true, false]);
  await using page = await connectHttp(await one.httpUrl());
  await using otherPage = await connectHttp(await two.httpUrl());
  await using reloaded = await connectHttp(`${await one.httpUrl()}/`);
  await assertReplaced([page, otherPage, reloaded], [true, false, false]);
});
