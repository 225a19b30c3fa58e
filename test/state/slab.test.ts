import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { AssertionError, must } from "../../src/base/assert.ts";
import { Slab } from "../../src/state/slab.ts";
import { type Draws, forSeeds } from "./draws.ts";
import { byRound } from "../support/round.ts";

const chunkBytes = 65_536;

/** Sizes at and around the boundaries of the size classes, and above the largest class. */
const edges = [
  0, 1, 8, 23, 24, 25, 32, 33, 255, 256, 257, 264, 272, 273, 511, 512, 513, 544, 545, 4_096, 4_097,
  4_352, 4_353, 8_191, 8_192, 8_193, 65_535, 65_536, 65_537, 1_048_576,
];

/** Fills a block with a pattern derived from its address and size. */
function mark(slab: Slab, address: number, bytes: number): void {
  const offset = slab.offset(address);
  slab.buffer(address).fill((address * 31 + bytes) & 0xff, offset, offset + bytes);
}

function assertMark(slab: Slab, address: number, bytes: number): void {
  const offset = slab.offset(address);
  const held = slab.buffer(address).subarray(offset, offset + bytes);
  assert.equal(held.length, bytes);
  const expected = Buffer.alloc(bytes, (address * 31 + bytes) & 0xff);
  assert.ok(held.equals(expected), `block ${address} of ${bytes} bytes was written over`);
}

function drawSize(draws: Draws): number {
  if (draws.oneIn(100)) return draws.pick(edges);
  return draws.oneIn(8) ? draws.below(8_193) : draws.below(300);
}

/** The maximum size of a slab whose blocks are all free: one chunk for each size class. */
const retainedMaxBytes = 110 * chunkBytes;

suite("slab", () => {
  test("blocks of all boundary sizes keep their bytes, are 8-byte aligned and have nonzero addresses", () => {
    const slab = new Slab();
    const blocks = [...edges, ...edges].map((bytes) => ({ bytes, address: slab.allocate(bytes) }));
    for (const { address, bytes } of blocks) {
      assert.ok(address > 0);
      assert.equal(slab.offset(address) % 8, 0);
      mark(slab, address, bytes);
    }
    for (const { address, bytes } of blocks) assertMark(slab, address, bytes);
  });

  test("words() and buffer() expose the same memory of a block", () => {
    const slab = new Slab();
    for (const bytes of [24, 40, 8_192, 100_000]) {
      slab.allocate(bytes);
      const address = slab.allocate(bytes);
      slab.buffer(address).writeInt32LE(0x1234_5678, slab.offset(address) + 4);
      assert.equal(slab.words(address)[(slab.offset(address) >> 2) + 1], 0x1234_5678);
    }
  });

  test("rounds small blocks up to a multiple of 8 (at least 24), and larger ones by about 6.25 %", () => {
    for (let bytes = 1; bytes <= 8_192; bytes++) {
      const slab = new Slab();
      const first = slab.allocate(bytes);
      const taken = slab.offset(slab.allocate(bytes)) - slab.offset(first);
      assert.ok(taken >= bytes, `${bytes} bytes got ${taken}`);
      if (bytes <= 256) assert.equal(taken, Math.max(24, Math.ceil(bytes / 8) * 8));
      else assert.ok(taken <= Math.ceil(bytes * 1.0625) + 8, `${bytes} bytes took ${taken}`);
    }
  });

  test("allocates a new chunk exactly when the current one is full", () => {
    for (const bytes of [24, 32, 40, 272, 1_000, 4_352, 7_000, 8_192]) {
      const slab = new Slab();
      const first = slab.allocate(bytes);
      const size = slab.offset(slab.allocate(bytes)) - slab.offset(first);
      const fits = Math.floor(chunkBytes / size);
      for (let i = 2; i < fits; i++) mark(slab, slab.allocate(bytes), bytes);
      assert.equal(slab.memoryBytes, chunkBytes, `${fits} blocks of ${bytes} bytes`);
      slab.allocate(bytes);
      assert.equal(slab.memoryBytes, 2 * chunkBytes);
    }
  });

  test("blocks from 8 to 64 KiB waste at most 3.2 %, and a freed block is reused", () => {
    for (let bytes = 8_193; bytes <= chunkBytes; bytes += 257) {
      const slab = new Slab();
      const first = slab.allocate(bytes);
      const { memoryBytes } = slab;
      const memory = slab.buffer(first);
      let count = 0;
      for (; slab.memoryBytes === memoryBytes; count++) mark(slab, slab.allocate(bytes), bytes);
      assert.ok(memoryBytes <= count * bytes * 1.032, `${count} × ${bytes} in ${memoryBytes}`);
      slab.free(first);
      assert.equal(slab.buffer(slab.allocate(bytes)), memory);
    }
  });

  test("a chunk counts as touched as far as its blocks have reached", () => {
    const slab = new Slab();
    slab.free(slab.allocate(100_000));
    slab.free(slab.allocate(200));
    assert.equal(slab.touchedBytes, 200);
    while (slab.memoryBytes === chunkBytes) slab.allocate(200);
    assert.equal(slab.touchedBytes, chunkBytes + 200);
  });

  test("a large block gets its own chunk, which is released as soon as the block is freed", () => {
    const slab = new Slab();
    const address = slab.allocate(1_048_577);
    assert.equal(slab.memoryBytes, 1_048_640);
    slab.free(address);
    assert.equal(slab.memoryBytes, 0);
    assert.equal(slab.allocate(8_193), address, "its number is used again");
  });

  test("keeps only one empty chunk for each size class", () => {
    for (const order of ["first to last", "last to first", "odd before even"]) {
      const slab = new Slab();
      const addresses = Array.from({ length: 10_000 }, () => slab.allocate(64));
      assert.equal(slab.memoryBytes, 10 * chunkBytes);
      if (order === "last to first") addresses.reverse();
      if (order === "odd before even") addresses.sort((a, b) => (a & 8) - (b & 8) || a - b);
      for (const address of addresses) slab.free(address);
      assert.equal(slab.memoryBytes, chunkBytes, order);
    }
  });

  test("reuses freed blocks before allocating new memory", () => {
    const slab = new Slab();
    const addresses = Array.from({ length: 5_000 }, () => slab.allocate(100));
    const taken = slab.memoryBytes;
    for (let round = 0; round < 20; round++) {
      for (let i = round % 3; i < addresses.length; i += 3) slab.free(must(addresses[i]));
      for (let i = round % 3; i < addresses.length; i += 3) addresses[i] = slab.allocate(97);
      assert.equal(slab.memoryBytes, taken);
    }
    assert.equal(new Set(addresses).size, addresses.length);
  });

  test("a double free of a chunk's last block fails an assertion", () => {
    const slab = new Slab();
    const large = slab.allocate(100_000);
    const small = slab.allocate(24);
    slab.free(large);
    slab.free(small);
    assert.throws(() => slab.free(large), AssertionError);
    assert.throws(() => slab.free(small), AssertionError);
  });

  test("random allocations and frees neither overlap nor leak", () => {
    forSeeds(1, byRound({ short: 3, long: 30 }), (draws) => {
      const slab = new Slab();
      // Every second history uses one size class, whose many chunks fill and empty in any order.
      const oneClass = draws.seed % 2 === 0;
      const live: { address: number; bytes: number }[] = [];
      const dropOne = (): void => {
        const at = draws.below(live.length);
        const block = must(live[at]);
        const last = must(live.pop());
        if (at < live.length) live[at] = last;
        assertMark(slab, block.address, block.bytes);
        slab.free(block.address);
      };
      for (let step = 0; step < 3_000; step++) {
        // The live set grows in the first third of the steps, then stays constant, then shrinks.
        const grow = step < 1_000 ? 3 : step < 2_000 ? 2 : 1;
        if (live.length > 0 && draws.below(4) >= grow) dropOne();
        else {
          const bytes = oneClass ? 7_700 + draws.below(200) : drawSize(draws);
          const address = slab.allocate(bytes);
          mark(slab, address, bytes);
          live.push({ address, bytes });
        }
      }
      for (const { address, bytes } of live) assertMark(slab, address, bytes);
      if (oneClass) {
        const perChunk = Math.floor(chunkBytes / 7_936);
        const chunks = slab.memoryBytes / chunkBytes;
        assert.ok(chunks >= Math.ceil(live.length / perChunk));
        assert.ok(chunks <= live.length + 1, `${chunks} chunks for ${live.length} blocks`);
      }
      while (live.length > 0) dropOne();
      assert.ok(slab.memoryBytes <= retainedMaxBytes, `${slab.memoryBytes} bytes are left`);
      // Of the sizes drawn, only this one uses a shorter chunk. Exactly one such chunk remains.
      slab.free(slab.allocate(8_193));
      const shortChunkBytes = 7 * 8_448;
      assert.equal(slab.memoryBytes % chunkBytes, shortChunkBytes, "only whole chunks are left");
    });
  });
});
