/**
 * A program that fills a replica with each kind of item, and prints its counted and measured memory
 * as JSON. It needs a process of its own, in which nothing else allocates or frees memory.
 */
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { must } from "../../src/base/assert.ts";
import { bytesOf } from "../../src/cluster/partition-totals.ts";
import { Draws } from "../state/draws.ts";
import { RestlessClock } from "../state/restless-clock.ts";
import { type ItemKind, itemKinds, replicaFor } from "./item-kinds.ts";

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
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith("code"))
    .reduce((sum, space) => sum + space.space_used_size, process.memoryUsage().arrayBuffers);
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
    return { count: ids.length, counted: bytesOf(replica), measured: await heldBytes() };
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

/** Compiles the code of a kind, and fills the caches of its libraries. */
function warmUp(kind: ItemKind): void {
  const replica = replicaFor(kind);
  for (let index = 0; index < 300; index++) {
    const id = Number(kind.add(replica, index));
    kind.remove?.(replica, index, id);
  }
}

for (const kind of Object.values(itemKinds)) warmUp(kind);
await samplesOf(must(itemKinds["tasks of a long queue"]));
const results: Record<string, Sample[]> = {};
for (const [name, kind] of Object.entries(itemKinds))
  if (new RegExp(process.argv[2] ?? "").test(name)) results[name] = await samplesOf(kind);
console.log(JSON.stringify(results));
