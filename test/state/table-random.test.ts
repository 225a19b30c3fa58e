/** Compares tables with their model under random histories. table-world.ts has the checks. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { keyHash, keyHashWords } from "../../src/state/row.ts";
import { orderHash } from "../../src/state/sorted-file-format.ts";
import { type Draws, forSeedsAsync } from "./draws.ts";
import { RestlessClock } from "./restless-clock.ts";
import { type SortedFileRow, World, assertSame, bodiesOf, writeSortedFile } from "./table-world.ts";
import { byRound } from "../support/round.ts";

/** Every world uses this seed, so that {@link collidingKeys} also collide in its indexes. */
const indexSeed = 12_345;

/** The first two pairs of short keys that collide under `hash`, found by search. */
function collidingKeys(hashOf: (key: Buffer) => number): Buffer[] {
  const seen = new Map<number, Buffer>();
  const found: Buffer[] = [];
  for (let i = 0; found.length < 4; i++) {
    const key = Buffer.from((i * 2_654_435_761).toString(36));
    const value = hashOf(key);
    const other = seen.get(value);
    if (other === undefined) seen.set(value, key);
    else found.push(other, key);
  }
  return found;
}

const words = keyHashWords(indexSeed);

function hashInIndex(key: Buffer): number {
  return keyHash(key, 0, key.length, words);
}

/** Returns how `bytes` change a key's hash when they are appended at offset `before`. */
function added(before: number, bytes: Buffer): number {
  const start = Buffer.alloc(before);
  return hashInIndex(Buffer.concat([start, bytes])) ^ hashInIndex(start);
}

/**
 * Finds a key `whole` that has the same hash as its prefix `start`. The hash contributions of its
 * bytes 4–5 and 6–9 cancel out.
 */
function prefixCollision(): { start: Buffer; whole: Buffer } {
  const start = Buffer.from("abcd");
  const seen = new Map<number, Buffer>();
  for (let i = 0; ; i++) {
    const [first, second] = [Buffer.alloc(2), Buffer.alloc(4)];
    first.writeUInt16LE(i % 65_536);
    second.writeUInt32LE(i);
    seen.set(added(4, first), first);
    const same = seen.get(added(6, second));
    if (same !== undefined) return { start, whole: Buffer.concat([start, same, second]) };
  }
}

const prefix = prefixCollision();

const keyPool: readonly Buffer[] = [
  prefix.start,
  prefix.whole,
  ...collidingKeys((key) => orderHash(key, 0, key.length)),
  ...collidingKeys(hashInIndex),
  Buffer.alloc(0),
  Buffer.from([0]),
  Buffer.from([0, 0]),
  Buffer.alloc(254, 7),
  Buffer.alloc(255, 7),
  ...Array.from({ length: 27 }, (_, i) => Buffer.from(`key number ${i}`)),
];

function drawBody(draws: Draws): Buffer {
  if (draws.oneIn(4)) return Buffer.alloc(0);
  if (draws.oneIn(200)) return Buffer.alloc(1_048_576, draws.below(256));
  return draws.bytes(draws.below(draws.oneIn(10) ? 400 : 20));
}

class History {
  readonly draws: Draws;
  readonly keys: readonly Buffer[];
  world: World;
  /** Sorted files that a durable checkpoint has written, oldest first. */
  sortedFiles: SortedFileRow[][] = [];
  #steps = 0;

  constructor(draws: Draws) {
    this.draws = draws;
    this.world = new World(indexSeed);
    const from = draws.below(keyPool.length);
    const count = draws.pick([1, 3, 10, keyPool.length]);
    this.keys = [...keyPool, ...keyPool].slice(from, from + count);
  }

  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      if (this.draws.oneIn(25)) await this.checkpoint();
      else if (this.draws.oneIn(60)) this.restart();
      else this.act();
    }
    this.world.check(this.keys);
    await this.empty();
  }

  /** Applies one change, or a group of several. */
  act(): void {
    const { draws, world } = this;
    if (!draws.oneIn(3)) this.#change();
    else {
      world.begin();
      for (let i = draws.below(8); i > 0; i--) {
        this.#change();
        for (const table of world.tables) table.checkCounts();
      }
      if (draws.oneIn(20)) world.check(this.keys);
      if (draws.oneIn(2)) world.commit();
      else world.rollback();
    }
    for (const table of world.tables) table.checkCounts();
    if (++this.#steps % 8 === 0) world.check(this.keys);
  }

  #change(): void {
    const { draws } = this;
    const table = draws.pick(this.world.tables);
    const key = draws.pick(this.keys);
    // The shorter key's body is the rest of the longer key, so only key length differs.
    if (key === prefix.start && draws.oneIn(2)) table.put(key, prefix.whole.subarray(4));
    else if (draws.oneIn(2)) table.put(key, drawBody(draws));
    else table.remove(key, draws.oneIn(2));
  }

  #someActs = (): void => {
    for (let i = this.draws.below(4); i > 0; i--) this.act();
  };

  /** Takes a checkpoint under concurrent changes. It may fail, and it may include all rows. */
  async checkpoint(): Promise<void> {
    const { draws, world } = this;
    const whole = draws.oneIn(4);
    if (whole) this.#touchAll();
    const { rows, bodies } = world.freeze();
    this.#someActs();
    const clock = new RestlessClock(draws.pick([0.1, 1, 5]));
    clock.onTurn = this.#someActs;
    const file = await writeSortedFile(rows, clock);
    this.#someActs();
    const sortedFiles = whole ? [file] : [...this.sortedFiles, file];
    for (const [at, { table }] of world.tables.entries())
      assertSame(bodiesOf(sortedFiles, table.id), bodies[at] ?? new Map(), "what the runs hold");
    const durable = !draws.oneIn(3);
    world.thaw(durable, draws.pick([1, 2, 1_024]), this.#someActs);
    if (durable) this.sortedFiles = sortedFiles;
    world.check(this.keys);
  }

  #touchAll(): void {
    const { draws, world } = this;
    for (const table of world.tables) {
      let hash = 0;
      do {
        hash = table.touch(hash, draws.pick([1, 3, 1_024]));
        this.#someActs();
      } while (hash !== 0);
    }
  }

  /** Simulates a restart that loads the durable sorted files. */
  restart(): void {
    const world = new World(indexSeed);
    world.load(this.sortedFiles);
    for (const { table } of world.tables) {
      const held = world.tables.find((other) => other.table === table);
      assertSame(
        held?.bodies() ?? new Map(),
        bodiesOf(this.sortedFiles, table.id),
        "what was loaded",
      );
    }
    world.check(this.keys);
    this.world = world;
  }

  /** Removes all rows, and checks that no block remains after a checkpoint. */
  async empty(): Promise<void> {
    const { world } = this;
    for (const table of world.tables) for (const key of this.keys) table.remove(key, false);
    const { rows } = world.freeze();
    this.sortedFiles.push(await writeSortedFile(rows, new RestlessClock(0.1)));
    world.thaw(true, 7, () => {});
    world.check(this.keys);
    if (world.slab.blocks.size > 0) throw new Error(`${world.slab.blocks.size} blocks are left`);
    for (const { table } of world.tables) {
      if (table.changedCount > 0) throw new Error("changes are left");
      if (table.indexBytes > 128) throw new Error("the index has not shrunk");
      if (bodiesOf(this.sortedFiles, table.id).size > 0) throw new Error("rows are left on disk");
    }
  }
}

suite("random table histories", () => {
  test("the test keys have the intended hash collisions", () => {
    assert.equal(hashInIndex(prefix.start), hashInIndex(prefix.whole));
    assert.equal(new Set(keyPool.map(hashInIndex)).size, keyPool.length - 3);
    assert.equal(
      new Set(keyPool.map((key) => orderHash(key, 0, key.length))).size,
      keyPool.length - 2,
    );
  });

  test("tables match the model through groups, checkpoints, failed checkpoints and restarts", async () => {
    await forSeedsAsync(1, byRound({ short: 20, long: 500 }), async (draws) =>
      new History(draws).run(60),
    );
  });

  test("tables match the model over long random histories", async () => {
    await forSeedsAsync(100_000, byRound({ short: 1, long: 3 }), async (draws) =>
      new History(draws).run(byRound({ short: 500, long: 2_000 })),
    );
  });
});
