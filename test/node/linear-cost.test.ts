/**
 * The bytes copied by log, checkpoint, merge, transfer, backup and restore are proportional to the
 * data, at every value size. The test counts copies instead of measuring time.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { FrameReader, FrameWriter, sectionKinds } from "../../src/cluster/links/frames.ts";
import { unpackBackup } from "../../src/node/backup/unpacking.ts";
import { bytesOf, environmentOf } from "./backup/backup-world.ts";
import { RequestsWorld } from "./requests/requests-world.ts";

const size = (value: unknown): number => (value instanceof Uint8Array ? value.length : 0);

/** Each round creates one run. */
const rounds = 4;
const roundBytes = 1_500_000;
const roundMaxRows = 2_000;
/** Key, version and headers. */
const rowExtraBytes = 64;
/** The maximum copies of each byte in one stage, including those to and from the memory disk. */
const copiesMax = 10;
const socketBytes = 65_536;

/** Wraps every native method that copies bytes, until the counter is disposed. */
class CopyCounter implements Disposable {
  bytes = 0;
  readonly #undo: (() => void)[] = [];

  constructor() {
    const typed = Object.getPrototypeOf(Uint8Array.prototype) as object;
    this.#count(Buffer.prototype as object, "copy", (result) => Number(result));
    this.#count(Buffer, "concat", size);
    this.#count(Buffer, "from", (_, [source]) => size(source));
    this.#count(typed, "set", (_, [source]) => size(source));
    this.#count(typed, "slice", size);
    this.#count(
      typed,
      "copyWithin",
      (self, [, start, end]) => Number(end ?? size(self)) - Number(start),
    );
  }

  #count(owner: object, name: string, bytes: (result: unknown, args: unknown[]) => number): void {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
    const add = (count: number): number => (this.bytes += count);
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      const result = original.apply(this, args);
      add(bytes(result, args));
      return result;
    });
    this.#undo.push(() => Reflect.set(owner, name, original));
  }

  [Symbol.dispose](): void {
    for (const undo of this.#undo) undo();
  }
}

/** Sends the checkpoint through frames, split as a socket splits them, to the node's receiver. */
async function transfer({ node }: RequestsWorld): Promise<void> {
  const exported = await node.replicaChanges.exportCheckpoint(0);
  const receiver = node.replicaChanges.receiveCheckpoint(0);
  const pieces: Buffer[] = [];
  const [writer, reader] = [
    new FrameWriter(),
    new FrameReader((...[, , body]) => pieces.push(body)),
  ];
  await receiver.begin(exported.manifest);
  for (const { name, bytes } of exported.files) {
    for (let offset = 0; offset < bytes; offset += limits.sortedFileWriteBytes) {
      writer.add(
        sectionKinds.piece,
        0,
        await exported.read(name, offset, limits.sortedFileWriteBytes),
      );
      for (const chunk of split(writer.take())) reader.push(chunk);
      await receiver.write(name, must(pieces.pop()));
    }
  }
  await receiver.finish();
  await receiver.abandon();
  exported.release();
}

function* split(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += socketBytes) yield bytes.subarray(at, at + socketBytes);
}

/** Returns how often each byte of data is copied in each stage. */
async function copiesAt(valueBytes: number): Promise<Map<string, number>> {
  await using world = await RequestsWorld.open({ partitions: 1 });
  const value = Buffer.alloc(valueBytes, 1);
  const rows = Math.min(roundMaxRows, Math.ceil(roundBytes / valueBytes));
  const dataBytes = rounds * rows * (valueBytes + rowExtraBytes);
  const copies = new Map<string, number>();
  const stage = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
    using counter = new CopyCounter();
    const result = await work();
    copies.set(name, (copies.get(name) ?? 0) + counter.bytes / dataBytes);
    return result;
  };
  for (let round = 0; round < rounds; round++) {
    const keys = Array.from({ length: rows }, (_, row) => `${round}-${row}`);
    await stage("log", () =>
      Promise.all(keys.map((key) => world.call("record.set", { key, value }))),
    );
    if (round < rounds - 1) await stage("checkpoint", () => world.node.checkpoint());
  }
  await world.die();
  await stage("restart", () => world.start());
  // The last checkpoint then merges all runs.
  const merge = () => withLimits({ mergeMinBytes: -Infinity }, () => world.node.checkpoint());
  const names = (): Set<string> => new Set(world.files.listSync("data/partitions/0000"));
  const unmerged = names();
  await stage("merge", merge);
  assert.deepEqual([...names().intersection(unmerged)], ["manifest"]);
  await stage("transfer", () => transfer(world));
  const backup = await stage("backup", () => bytesOf(world.node.backups.stream()));
  const unpacking = { chunks: split(backup), directory: "/r", begin() {}, async partition() {} };
  await stage("restore", () => unpackBackup(environmentOf(), unpacking));
  return copies;
}

/** Value sizes on both sides of each slab, block, write and read boundary, plus random ones. */
function sizes(): number[] {
  const { sortedFileBlockBytes, sortedFileWriteBytes, sortedFileReadBytes, valueMaxBytes } = limits;
  const boundaries = [
    8_192,
    sortedFileBlockBytes / 2,
    sortedFileBlockBytes,
    sortedFileWriteBytes,
    sortedFileReadBytes,
  ];
  const random = new SeededRandom(22);
  const drawn = [4, 7, 10, 13, 14, 16, 17, 19].map(
    (bits) => 2 ** bits + randomBelow(random, 2 ** bits),
  );
  const near = boundaries.flatMap((bytes) => [bytes - rowExtraBytes, bytes]);
  return [1, ...near, ...drawn, 40_000, 50_000, valueMaxBytes].sort((a, b) => a - b);
}

suite("linear cost", () => {
  for (const valueBytes of sizes()) {
    test(`values of ${valueBytes} bytes are copied at most ${copiesMax} times in a stage`, async (t) => {
      const copies = [...(await copiesAt(valueBytes))];
      const text = copies.map(([name, count]) => `${name} ${count.toFixed(1)}`).join(", ");
      t.diagnostic(text);
      assert.ok(
        copies.every(([, count]) => count <= copiesMax),
        text,
      );
      if (valueBytes > 1_000)
        assert.ok(
          copies.every(([, count]) => count > 0.5),
          text,
        );
    });
  }
});
