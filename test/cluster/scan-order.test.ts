/** Any replica continues a scan of the records where another one has stopped. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { RecordScan } from "../../src/node/requests/record-scan.ts";
import { type Machine, Machines, emptyCluster } from "./machines.ts";

const keys = Array.from({ length: 60 }, (_, n) => `key-${n}`).sort();

async function fill(machine: Machine): Promise<Machine> {
  for (const key of keys) await machine.set(key, "x");
  return machine;
}

/** Scans all keys, and returns them sorted. `machineFor` chooses the node of each page. */
async function scan(world: Machines, machineFor: (page: number) => Machine | Promise<Machine>) {
  const seen: string[] = [];
  for (let page = 0, cursor = 0; page === 0 || cursor !== 0; page++) {
    assert.ok(page < 20, "the scan does not end");
    const { node } = await machineFor(page);
    const found = await world.time.drive(new RecordScan(node, { cursor, count: 10 }).query(false));
    seen.push(...found.keys);
    ({ cursor } = found);
  }
  return seen.sort();
}

suite("cluster: the order of a scan", () => {
  test("a scan whose pages alternate between nodes returns each key once", async () => {
    const world = await emptyCluster({ partitions: 2 });
    await fill(await world.leader());
    assert.deepEqual(await scan(world, (page) => must(world.all[page % 3])), keys);
  });

  test("a scan returns each key once although its node restarts before every page", async () => {
    const world = new Machines();
    const a = await fill(await world.machine("a").start());
    const seen = await scan(world, async (page) => {
      if (page === 3) await world.time.drive(a.node.checkpoint());
      await a.restart("kill");
      return a;
    });
    assert.deepEqual(seen, keys);
  });

  test("a cursor of another cluster restarts its partition", async () => {
    const world = new Machines();
    const a = await fill(await world.machine("a").start());
    const b = await fill(await world.machine("b").start());
    const seen = await scan(world, (page) => (page === 0 ? a : b));
    assert.deepEqual([...new Set(seen)], keys);
    assert.ok(seen.length >= keys.length + 10, "the first page is repeated");
  });
});
