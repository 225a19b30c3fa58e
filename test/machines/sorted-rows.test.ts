/** The index used for queues, deadlines and holders, compared with sorted arrays. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { NumberSet } from "../../src/machines/number-set.ts";
import { SortedRows } from "../../src/machines/sorted-rows.ts";
import { HeapMeter } from "../../src/state/heap-meter.ts";
import { type Draws, forSeeds } from "../state/draws.ts";
import { byRound } from "../support/round.ts";

type Row = readonly [number, number, number];

function inOrder(a: Row, b: Row): number {
  return a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
}

/** Adds and removes thousands of rows at the end, at the front and in the middle. */
function checkRandomChanges(draws: Draws, width: 1 | 2 | 3): void {
  const heap = new HeapMeter();
  const rows = new SortedRows(width, heap);
  const there = new Map<string, Row>();
  let next = 1;
  for (let phase = 0; phase < 6; phase++) {
    const grows = phase % 2 === 0;
    const front = draws.oneIn(3);
    for (let i = 0; i < 3_000; i++) {
      if (grows ? !draws.oneIn(5) : draws.oneIn(5)) {
        const behind = draws.oneIn(2);
        const a = behind ? next++ : draws.below(width === 1 ? 1_000_000 : 50);
        const row: Row = [a, width > 1 ? draws.below(90) : 0, width > 2 ? draws.below(90) : 0];
        if (there.has(row.join())) continue;
        there.set(row.join(), row);
        rows.add(...row);
      } else if (there.size > 0) {
        const row: Row = front
          ? [rows.first(0), width > 1 ? rows.first(1) : 0, width > 2 ? rows.first(2) : 0]
          : must(there.values().next().value);
        assert.ok(there.delete(row.join()));
        rows.delete(...row);
      }
      assert.equal(rows.size, there.size);
    }
    const expected = [...there.values()].sort(inOrder);
    assert.equal(rows.first(), expected[0]?.[0] ?? Infinity);
    const seen: number[] = [];
    assert.ok(rows.each(-Infinity, (a) => seen.push(a) > 0));
    assert.deepEqual(
      seen,
      expected.map(([a]) => a),
    );
    const after = draws.below(1_000);
    assert.equal(rows.above(after), expected.find(([a]) => a > after)?.[0] ?? Infinity);
    if (width > 1) continue;
    for (const [at, number] of [...seen, Infinity].entries())
      assert.equal(rows.below(number), seen[at - 1] ?? 0);
  }
  for (const row of [...there.values()].sort(inOrder)) {
    for (const column of [0, 1, 2] as const)
      if (column < width) assert.equal(rows.first(column), row[column]);
    rows.delete(...row);
  }
  assert.equal(rows.first(), Infinity);
  assert.equal(heap.bytes, 0);
}

suite("SortedRows", () => {
  test("SortedRows stays dense when rows arrive almost in order, and when a sweep leaves few", () => {
    const heap = new HeapMeter();
    const rows = new SortedRows(1, heap);
    for (let number = 0; number < 65_536; number++) rows.add((number + 100) ^ 63);
    assert.ok(heap.bytes < 10 * rows.size, `${heap.bytes} bytes`);
    for (let number = 0; number < 65_536; number++)
      if (number % 32 > 0) rows.delete((number + 100) ^ 63);
    assert.ok(heap.bytes < 24 * rows.size, `${heap.bytes} bytes`);
  });

  for (const width of [1, 2, 3] as const) {
    test(`SortedRows of width ${width} matches a sorted array under random changes`, () => {
      forSeeds(1, byRound({ short: 1, long: 6 }), (draws) => checkRandomChanges(draws, width));
    });
  }

  test("isAheadOf compares two indexes by their first rows", () => {
    const [a, b] = [new SortedRows(3, new HeapMeter()), new SortedRows(3, new HeapMeter())];
    a.add(1, 5, 9);
    b.add(1, 6, 2);
    assert.equal(a.isAheadOf(b), true);
    assert.equal(b.isAheadOf(a), false);
  });

  test("adding a duplicate row or deleting a missing row throws", () => {
    const rows = new SortedRows(2, new HeapMeter());
    rows.add(1, 2);
    rows.add(3, 4);
    assert.throws(() => rows.add(1, 2));
    assert.throws(() => rows.delete(1, 3));
    assert.throws(() => new SortedRows(1, new HeapMeter()).delete(1));
  });
});

suite("NumberSet", () => {
  test("a NumberSet matches a Set under random changes, also with one element or none", () => {
    forSeeds(1, byRound({ short: 5, long: 30 }), (draws) => {
      const set = new NumberSet(new HeapMeter());
      const there = new Set<number>();
      for (let i = 0; i < 300; i++) {
        const number = 1 + draws.below(i < 200 ? 4 : 48);
        if (there.delete(number)) set.delete(number);
        else {
          there.add(number);
          set.add(number);
        }
        const expected = [...there].sort((a, b) => a - b);
        assert.equal(set.size, expected.length);
        assert.equal(set.first, expected[0] ?? 0);
        assert.deepEqual(set.lowest(3), expected.slice(0, 3));
        assert.equal(set.nextAbove(2), expected.find((each) => each > 2) ?? Infinity);
      }
    });
  });
});
