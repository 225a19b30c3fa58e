/**
 * A program that fills a replica with each kind of item, and prints its counted and measured memory
 * as JSON. It needs a process of its own, in which nothing else allocates or frees memory. An argument
 * is a pattern that selects kinds.
 */
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { must } from "../../src/base/assert.ts";
import { NodeFileSystem } from "../../src/base/files/node-file-system.ts";
import { keepAlive, openNode, stopNode } from "../support/node-builder.ts";
import { TemporaryDirectory } from "../support/resources.ts";
import { Draws } from "../state/draws.ts";
import { RestlessClock } from "../state/restless-clock.ts";
import {
  type DocumentKind,
  type ItemKind,
  documentKinds,
  itemKinds,
  replicaFor,
} from "./item-kinds.ts";

/** The growth since the replica was empty, in bytes. */
export interface Sample {
  readonly count: number;
  readonly counted: number;
  readonly measured: number;
}

/** The bytes of all reachable objects and buffers, without compiled code. */
async function heldBytes(): Promise<number> {
  await setImmediate();
  // Only the next collection finishes sweeping.
  for (let round = 0; round < 2; round++) must(globalThis.gc)();
  // V8 keeps bytecode, and what it needs to deoptimize, in its trusted spaces.
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !/^(code|trusted)/.test(space_name))
    .reduce((sum, space) => sum + space.space_used_size, process.memoryUsage().arrayBuffers);
}

async function objectBytes(): Promise<number> {
  return (await heldBytes()) - process.memoryUsage().arrayBuffers;
}

/** Samples the full replica, and again after three of four items were removed at random. */
async function samplesOf(kind: ItemKind): Promise<Sample[]> {
  const { count = 10_000, add, remove } = kind;
  const replica = replicaFor(kind);
  const { state } = replica;
  const ids = new Float64Array(count);
  const sample = async () => {
    await state.thaw(state.freeze(), true, new RestlessClock(1));
    await state.compact(new RestlessClock(1));
    replica.stack.notices.pending.length = 0;
    replica.writer.arenas.clear();
    // The runtime reports whole chunks, also their pages that nothing has written to.
    const { memoryBytes, touchedBytes } = replica.state.slab;
    const counted = replica.state.usedBytes + memoryBytes - touchedBytes;
    return { count: ids.length, counted, measured: await heldBytes() };
  };
  // The writer's first buffer is smaller than all later ones.
  replica.writer.reserve(100_000);
  replica.writer.take();
  const empty = await sample();
  for (const index of ids.keys()) ids[index] = Number(add(replica, index));
  const samples = [await sample()];
  if (remove !== undefined) {
    const draws = new Draws(1);
    for (const [index, id] of ids.entries()) if (!draws.oneIn(4)) remove(replica, index, id);
    samples.push(await sample());
  }
  return samples.map(({ counted, measured }) => ({
    count,
    counted: counted - empty.counted,
    measured: measured - empty.measured,
  }));
}

/** Documents have no rows. Buffers are left out, because those of the log would hide the rest. */
async function sampleOfDocuments({ count, add }: DocumentKind): Promise<Sample> {
  using _ = keepAlive();
  using directory = new TemporaryDirectory();
  const node = await openNode({ files: new NodeFileSystem(), dataDirectory: directory.path });
  try {
    const before = await objectBytes();
    for (let from = 0; from < count; from += 50)
      await Promise.all(
        Array.from({ length: Math.min(50, count) }, (__, at) => add(node.documents, from + at)),
      );
    await node.checkpoint();
    return { count, counted: node.documents.memoryBytes, measured: (await objectBytes()) - before };
  } finally {
    await stopNode(node);
  }
}

/** Compiles the code of a kind, and fills the caches of its libraries. */
function warmUp(kind: ItemKind): void {
  const replica = replicaFor(kind);
  for (let index = 0; index < 100; index++) {
    const id = Number(kind.add(replica, index));
    kind.remove?.(replica, index, id);
  }
}

for (const kind of Object.values(itemKinds)) warmUp(kind);
await samplesOf(must(itemKinds["tasks of a long queue"]));
const wanted = new RegExp(process.argv[2] ?? "");
const results: Record<string, Sample[]> = {};
for (const [name, kind] of Object.entries(itemKinds))
  if (wanted.test(name)) results[name] = await samplesOf(kind);
await sampleOfDocuments(must(documentKinds["small documents"]));
for (const [name, kind] of Object.entries(documentKinds))
  if (wanted.test(name)) results[name] = [await sampleOfDocuments(kind)];
console.log(JSON.stringify(results));
