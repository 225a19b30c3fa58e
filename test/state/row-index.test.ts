import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { RowIndex } from "../../src/state/row-index.ts";
import { type Draws, forSeeds } from "./draws.ts";
import { byRound } from "../support/round.ts";

/** Returns the slot of the row with this hash and address, or -1 if there is none. */
function slotOf(index: RowIndex, hash: number, address: number): number {
  for (let slot = index.find(hash); slot >= 0; slot = index.next(hash, slot)) {
    if (index.addressAt(slot) === address) return slot;
  }
  return -1;
}

function remove(index: RowIndex, hash: number, address: number): void {
  const slot = slotOf(index, hash, address);
  assert.ok(slot >= 0, `row ${address} of hash ${hash} is not found`);
  index.removeAt(slot);
}

/** An index together with its model, a map from address to hash. */
class Pair {
  readonly index: RowIndex;
  readonly model = new Map<number, number>();
  #nextAddress = 1;

  /** A small `partBits` makes even a few rows span several parts. */
  constructor(partBits?: number) {
    this.index = new RowIndex(partBits);
  }

  insert(hash: number): number {
    const address = this.#nextAddress++;
    this.index.insert(hash, address);
    this.model.set(address, hash);
    return address;
  }

  remove(address: number): void {
    remove(this.index, must(this.model.get(address)), address);
    this.model.delete(address);
  }

  replace(address: number): void {
    const hash = must(this.model.get(address));
    const next = this.#nextAddress++;
    this.index.replaceAt(slotOf(this.index, hash, address), next);
    this.model.delete(address);
    this.model.set(next, hash);
  }

  anyAddress(draws: Draws): number {
    return draws.pick([...this.model.keys()]);
  }

  check(): void {
    const { index, model } = this;
    assert.equal(index.count, model.size);
    for (const [address, hash] of model)
      assert.ok(slotOf(index, hash, address) >= 0, `row ${address} of hash ${hash} is lost`);
    const met: number[] = [];
    index.each((address) => met.push(address));
    assert.deepEqual(
      met.sort((a, b) => a - b),
      [...model.keys()].sort((a, b) => a - b),
    );
    // The index is 1/8 to 7/10 full, plus one minimal part per bit that clustered hashes share.
    const slots = index.memoryBytes / 8;
    assert.ok(model.size <= slots * 0.7, `${model.size} rows in ${slots} slots`);
    assert.ok(slots <= 8 * model.size + 17 * 16, `${model.size} rows in ${slots} slots`);
  }
}

/** Hash distributions: uniform, few distinct values, and clustered at the ends of the table. */
const crowds: readonly ((draws: Draws) => number)[] = [
  (draws) => draws.below(2 ** 32),
  (draws) => draws.pick([0, 1, 2, 0xffff_ffff, 0xffff_fffe]),
  (draws) => 0xffff_ffff - draws.below(40),
  (draws) => (draws.below(16) << 28) >>> 0,
  (draws) => (draws.oneIn(2) ? 0xf000_0000 : 0) + draws.below(2 ** 28),
];

function drawHash(draws: Draws, crowd: number): number {
  return must(crowds[crowd])(draws);
}

/** Returns well-distributed hashes. */
function hashOf(row: number): number {
  return (row * 2_654_435_761) >>> 0;
}

suite("row index", () => {
  test("a lookup finds all rows with the given hash and no others", () => {
    const pair = new Pair();
    const same = Array.from({ length: 9 }, () => pair.insert(0xdead_beef));
    pair.insert(0xdead_bee0);
    const met: number[] = [];
    const { index } = pair;
    for (let slot = index.find(0xdead_beef); slot >= 0; slot = index.next(0xdead_beef, slot))
      met.push(index.addressAt(slot));
    assert.deepEqual(met, same);
    assert.equal(index.find(0xdead_beee), -1);
  });

  test("colliding rows wrap around from the last slot to the first, and survive removals", () => {
    const pair = new Pair();
    const last = Array.from({ length: 4 }, () => pair.insert(0xffff_ffff));
    const first = Array.from({ length: 3 }, () => pair.insert(0));
    pair.check();
    for (const address of [must(last[0]), must(first[1]), must(last[3])]) {
      pair.remove(address);
      pair.check();
    }
  });

  test("the index preserves all 32 bits of an address", () => {
    const index = new RowIndex();
    index.insert(5, 0xffff_ffff);
    assert.equal(index.addressAt(index.find(5)), 0xffff_ffff);
  });

  test("an emptied index is as small as a new one", () => {
    const pair = new Pair();
    const addresses = Array.from({ length: 10_000 }, (_, i) =>
      pair.insert((i * 2_654_435_761) >>> 0),
    );
    const grown = pair.index.memoryBytes;
    assert.ok(grown >= 8 * 10_000);
    for (const address of addresses) pair.remove(address);
    assert.equal(pair.index.memoryBytes, new RowIndex().memoryBytes);
    pair.check();
  });

  test("equal hashes enlarge their part, and leave no empty parts behind", () => {
    const pair = new Pair(4);
    for (let row = 0; row < 20; row++) for (const hash of [0, 0xffff_ffff]) pair.insert(hash);
    pair.check();
    assert.equal(pair.index.memoryBytes, 2 * 32 * 8);
  });

  test("an insertion or removal resizes at most one part, however large the index", () => {
    const index = new RowIndex();
    const rows = 200_000;
    const partBytes = 4_096 * 8;
    let before = index.memoryBytes;
    const step = (work: () => void): void => {
      work();
      const changed = Math.abs(index.memoryBytes - before);
      assert.ok(changed <= partBytes, `${changed} bytes came or went at ${index.count} rows`);
      before = index.memoryBytes;
    };
    for (let row = 1; row <= rows; row++) step(() => index.insert(hashOf(row), row));
    assert.ok(before > 40 * partBytes);
    for (let row = 1; row <= rows; row++) step(() => remove(index, hashOf(row), row));
    assert.equal(index.count, 0);
  });

  test("the index matches a map under random changes, with uniform and clustered hashes", () => {
    forSeeds(1, byRound({ short: 15, long: 150 }), (draws) => {
      const pair = new Pair(draws.pick([4, 5, 12]));
      const crowd = draws.seed % crowds.length;
      const most = draws.pick([10, 60, 300]);
      let growing = true;
      for (let step = 0; step < 400; step++) {
        if (pair.model.size >= most) growing = false;
        if (pair.model.size === 0) growing = true;
        const insert = draws.below(5) < (growing ? 4 : 1);
        if (insert || pair.model.size === 0) pair.insert(drawHash(draws, crowd));
        else if (draws.oneIn(5)) pair.replace(pair.anyAddress(draws));
        else pair.remove(pair.anyAddress(draws));
        if (step % 10 === 0) pair.check();
      }
      pair.check();
    });
  });

  test("a scan visits each permanent row exactly once, despite concurrent changes and resizes", () => {
    forSeeds(1_000, byRound({ short: 40, long: 400 }), (draws) => {
      const pair = new Pair(draws.pick([4, 5, 12]));
      const crowd = draws.seed % crowds.length;
      for (let i = draws.below(200); i >= 0; i--) pair.insert(drawHash(draws, crowd));
      const atStart = new Set(pair.model.keys());
      const ever = new Set(pair.model.keys());
      const removed = new Set<number>();
      const met = new Map<number, number>();
      let cursor = 0;
      let calls = 0;
      do {
        const before = cursor;
        const count = draws.pick([0, 1, 1, 2, 7, 50]);
        cursor = pair.index.scan(cursor, count, (address) => {
          assert.ok(must(pair.model.get(address)) >= before, "visited a row below the cursor");
          met.set(address, (met.get(address) ?? 0) + 1);
        });
        assert.ok(cursor === 0 || cursor > before, "a scan goes forward");
        // Occasionally removes or adds many rows, so the index shrinks or grows between calls.
        const storm = draws.oneIn(6) ? 150 : draws.below(6);
        const coming = draws.oneIn(2);
        for (let i = 0; i < storm; i++) {
          if (coming) ever.add(pair.insert(drawHash(draws, crowd)));
          else if (pair.model.size > 0) {
            const address = pair.anyAddress(draws);
            removed.add(address);
            pair.remove(address);
          }
        }
        assert.ok(++calls < 100_000, "a scan ends");
      } while (cursor !== 0);
      for (const [address, times] of met) {
        assert.equal(times, 1, `row ${address} was visited ${times} times`);
        assert.ok(ever.has(address));
      }
      for (const address of atStart)
        if (!removed.has(address)) assert.ok(met.has(address), `row ${address} was not visited`);
    });
  });

  test("each scan call except the last visits at least the requested number of rows", () => {
    const pair = new Pair();
    for (let i = 0; i < 1_000; i++) pair.insert((i * 2_654_435_761) >>> 0);
    let total = 0;
    let cursor = 0;
    do {
      let met = 0;
      cursor = pair.index.scan(cursor, 10, () => met++);
      if (cursor !== 0) assert.ok(met >= 10 && met < 30, `${met} rows visited`);
      total += met;
    } while (cursor !== 0);
    assert.equal(total, 1_000);
  });
});
