import assert from "node:assert/strict";
import { test } from "node:test";
import { ChangedRows } from "../../src/state/changed-rows.ts";
import { byRound } from "../support/round.ts";

test("the list of changed rows holds every row of a table, at any address", () => {
  const count = byRound({ short: 1_000, long: 2 ** 27 + 1 });
  const highest = 2 ** 32 - 1;
  const rows = new ChangedRows();
  for (let place = 0; place < count; place++) rows.add(highest - place);
  rows.removeAt(count - 1);
  assert.equal(rows.add(7), count - 1);
  const taken = rows.take();
  assert.deepEqual([taken.length, taken[0], taken.at(-1)], [count, highest, 7]);
  assert.deepEqual([rows.count, rows.add(8)], [0, 0]);
});
