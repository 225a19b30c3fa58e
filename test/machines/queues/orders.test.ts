/** The ordered lists of a queue, compared with sorted arrays under random changes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { BitTree } from "../../../src/machines/queues/bit-tree.ts";
import {
  differenceOf,
  highWordOf,
  int64At,
  int64Of,
  lowWordOf,
  readInt64,
  setInt64At,
  writeInt64,
} from "../../../src/machines/queues/rows/int64.ts";
import type { Order } from "../../../src/machines/queues/order.ts";
import { PriorityOrder } from "../../../src/machines/queues/priority-order.ts";
import { RangeOrder } from "../../../src/machines/queues/range-order.ts";
import { canonicalInt64, int64Max, int64Min } from "../../../src/protocol/int64.ts";
import { SingleOrder } from "../../../src/machines/queues/single-order.ts";
import { OperationReader, OperationWriter } from "../../../src/machines/operation.ts";
import type { QueueOrder } from "../../../src/protocol/results/queue-results.ts";
import type { Int64 } from "../../../src/protocol/verbs/requests.ts";
import { HeapMeter } from "../../../src/state/heap-meter.ts";
import { type Draws, forSeeds } from "../../state/draws.ts";
import { edges } from "./queue-world.ts";
import { byRound } from "../../support/round.ts";

/** Returns the task numbers in delivery order. */
function sorted(standing: ReadonlyMap<number, Int64>, order: QueueOrder): number[] {
  return [...standing]
    .sort(([a, p], [b, q]) => {
      if (p === q) return a - b;
      return p < q === (order === "lowest") ? -1 : 1;
    })
    .map(([number]) => number);
}

function allOf(order: Order): number[] {
  const numbers: number[] = [];
  order.each((fifo) => fifo.each(0, (number) => numbers.push(number) > 0));
  return numbers;
}

/** Randomly adds, delivers and returns tasks, and removes tasks from the middle of the list. */
function checkRandomChanges(
  draws: Draws,
  list: Order,
  order: QueueOrder,
  priorities: readonly Int64[],
): void {
  let next = 1;
  const standing = new Map<number, Int64>();
  const away: { readonly number: number; readonly priority: Int64 }[] = [];
  const enter = (number: number, priority: Int64): void => {
    standing.set(number, priority);
    list.add(priority, number);
  };
  const leave = (number: number): void => {
    const priority = must(standing.get(number));
    standing.delete(number);
    list.leave(priority, number);
  };
  for (let i = 0; i < 800; i++) {
    const phase = Math.floor(i / 200) % 2;
    const choice = draws.below(phase === 0 ? 5 : 9);
    if (choice < 3) enter(next++, draws.pick(priorities));
    else if (choice === 3 && away.length > 0) {
      const [back] = away.splice(draws.below(away.length), 1);
      enter(must(back).number, must(back).priority);
    } else if (choice < 7) {
      const first = list.first();
      assert.equal(first, sorted(standing, order)[0] ?? 0, "the first");
      if (first === 0) continue;
      away.push({ number: first, priority: must(standing.get(first)) });
      leave(first);
    } else if (standing.size > 0) {
      const [number] = must([...standing][draws.below(standing.size)]);
      const priority = must(standing.get(number));
      leave(number);
      if (draws.oneIn(3)) enter(number, priority);
    }
    assert.equal(list.numbers.first, standing.size === 0 ? 0 : Math.min(...standing.keys()));
    if (draws.oneIn(20)) assert.deepEqual(allOf(list), sorted(standing, order), "all");
  }
  for (const number of sorted(standing, order)) {
    assert.equal(list.first(), number);
    leave(number);
  }
  assert.equal(list.first(), 0);
}

suite("queue orders", () => {
  const few: readonly Int64[] = [-3, -2, -1, 0, 1, 2, 3];
  const many: readonly Int64[] = [
    ...Array.from({ length: 300 }, (_, i) => i * 3 - 450),
    int64Min,
    -(2n ** 53n),
    -(2 ** 32),
    2 ** 32,
    2n ** 53n,
    int64Max,
  ];

  test("a fifo order matches a sorted array under random changes", () => {
    forSeeds(1, byRound({ short: 2, long: 8 }), (draws) =>
      checkRandomChanges(draws, new SingleOrder(new HeapMeter()), "lowest", [0]),
    );
  });

  for (const order of ["lowest", "highest"] as const) {
    test(`a priority order matches a sorted array under random changes, ${order} first`, () => {
      for (const priorities of [few, many])
        forSeeds(1, byRound({ short: 1, long: 4 }), (draws) =>
          checkRandomChanges(draws, new PriorityOrder(order, new HeapMeter()), order, priorities),
        );
    });

    test(`a range order matches a sorted array under random changes, ${order} first`, () => {
      for (const wide of [false, true])
        forSeeds(1, byRound({ short: 1, long: 4 }), (draws) => {
          const [min, max] = wide ? [-450, 60_000] : [-3, 3];
          const priorities = wide
            ? [...many.filter((p) => Math.abs(Number(p)) < 451), 60_000]
            : few;
          checkRandomChanges(
            draws,
            new RangeOrder(order, { min, max }, new HeapMeter()),
            order,
            priorities,
          );
        });
    });
  }
});

suite("BitTree", () => {
  for (const limit of [1, 2, 31, 32, 33, 1_024, 1_025, 65_536]) {
    test(`a BitTree of size ${limit} finds the nearest set bit in both directions`, () => {
      forSeeds(1, byRound({ short: 1, long: 5 }), (draws) => {
        const tree = new BitTree(limit);
        const numbers = new Set<number>();
        for (let i = 0; i < 200; i++) {
          const number = draws.oneIn(8) ? draws.pick([0, limit - 1]) : draws.below(limit);
          if (draws.oneIn(2)) {
            tree.add(number);
            numbers.add(number);
          } else {
            tree.delete(number);
            numbers.delete(number);
          }
          const from = draws.below(limit);
          const all = [...numbers].sort((a, b) => a - b);
          assert.equal(tree.atLeast(from), all.find((each) => each >= from) ?? -1);
          assert.equal(tree.atMost(from), all.findLast((each) => each <= from) ?? -1);
        }
      });
    });
  }

  test("a BitTree search that starts at its size finds nothing", () => {
    const tree = new BitTree(64);
    tree.add(63);
    assert.equal(tree.atLeast(64), -1);
  });
});

suite("64-bit integers", () => {
  test("boundary values round-trip through operations and rows in canonical form", () => {
    const buffer = Buffer.alloc(8);
    const writer = new OperationWriter();
    const reader = new OperationReader();
    for (const value of edges) {
      setInt64At(buffer, 0, value);
      assert.equal(buffer.readBigInt64LE(), BigInt(value));
      assert.equal(int64At(buffer, 0), value);
      writer.begin(1, undefined);
      writeInt64(writer, value);
      writer.end();
      reader.open(writer.take(), 0);
      assert.equal(readInt64(reader), value);
      assert.equal(canonicalInt64(BigInt(value)), value);
    }
    assert.ok(Object.is(canonicalInt64(-0), 0));
  });

  test("boundary values can be rebuilt from their high and low words", () => {
    for (const value of edges) assert.equal(int64Of(highWordOf(value), lowWordOf(value)), value);
  });

  test("the difference of two nearby 64-bit integers is exact", () => {
    assert.equal(differenceOf(int64Max, int64Max - 5n), 5);
    assert.equal(differenceOf(2n ** 53n, Number.MAX_SAFE_INTEGER), 1);
    assert.equal(differenceOf(3, -3), 6);
  });
});
