/** Compaction moves rows between chunks of a slab, and changes nothing else. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { State } from "../../src/state/state.ts";
import type { Table } from "../../src/state/table.ts";

const clock = new VirtualClock();

function put(table: Table, key: string, bytes: number): void {
  const address = table.prepare(Buffer.from(key), 0, key.length, bytes);
  table.slab.buffer(address).fill(key, table.bodyStart(address), table.bodyEnd(address));
  table.put(address);
}

/** Loads the changed rows into `copy`, as a checkpoint and a restart would. */
async function checkpoint(state: State, copy: State): Promise<void> {
  const rows = state.freeze();
  await rows.sort(clock);
  while (rows.next())
    copy.load(
      rows.table,
      rows.source,
      rows.keyStart,
      rows.keyBytes,
      rows.bodyStart,
      rows.bodyBytes,
      rows.deleted,
    );
  await state.thaw(rows, true, clock);
}

suite("compaction", () => {
  test("compaction frees sparse chunks, and the next checkpoint finds the moved rows", async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const random = new SeededRandom(seed);
      const [state, copy] = [new State(seed), new State(0)];
      const table = state.addMovableTable(1);
      copy.addTable(1);
      for (let row = 0; row < 6_000; row++) {
        put(table, `key ${row}`, 500 * (1 + randomBelow(random, 3)));
        if (row === 3_000) await checkpoint(state, copy);
      }
      for (let row = 0; row < 6_000; row++) {
        const key = Buffer.from(`key ${row}`);
        if (randomBelow(random, 5) > 0) table.remove(key, 0, key.length);
      }
      const { digest, memoryBytes } = state;
      await state.compact(clock);
      assert.ok(state.memoryBytes < 0.35 * memoryBytes, `seed ${seed}`);
      assert.equal(state.digest, digest);
      await checkpoint(state, copy);
      assert.equal(copy.digest, digest, `seed ${seed}`);
    }
  });

  test("compaction skips frozen rows and tables that are not movable", async () => {
    const state = new State(1);
    const tables = [state.addMovableTable(1), state.addTable(2)];
    const addresses = (): number[][] =>
      tables.map((table) => {
        const found: number[] = [];
        table.each((address) => found.push(address));
        return found;
      });
    for (const table of tables) for (let row = 0; row < 1_000; row++) put(table, `${row}`, 1_000);
    for (const [at, table] of tables.entries())
      for (const address of addresses()[at]?.slice(100) ?? []) table.removeAt(address);
    const before = addresses();
    const frozen = state.freeze();
    await state.compact(clock);
    assert.deepEqual(addresses(), before);
    await state.thaw(frozen, true, clock);
    await state.compact(clock);
    assert.notDeepEqual(addresses()[0], before[0]);
    assert.deepEqual(addresses()[1], before[1]);
  });
});
