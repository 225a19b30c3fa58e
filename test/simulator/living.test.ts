/** A few scenes with living workers; `npm run test:long` plays fresh ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runSeed } from "../../simulator/cluster/run.ts";
import { playUntil } from "../support/seed-search.ts";

async function play(seed: number) {
  const reached = { network: 0, directory: 0, embedded: 0, block: 0, cuts: 0, sleep: 0 };
  const { violation, hash } = await runSeed(seed, {
    attempts: true,
    scenes: 6,
    adjust: (swarm) => ({ ...swarm, hosts: 1, replicationFactor: 1, partitions: 1, safetyMs: 0 }),
    onLine: ({ text }) => {
      for (const name of Object.keys(reached) as (keyof typeof reached)[])
        if (text.includes("scene: ") && text.includes(`:"${name}"`)) reached[name]++;
    },
  });
  assert.equal(violation?.text, undefined);
  return { ...reached, hash };
}

test("blocked, suspended and disconnected workers do their work once, and a seed repeats its trace", async () => {
  const scenes = { network: 1, directory: 1, embedded: 1, block: 1, cuts: 1, sleep: 1 };
  const [first] = await playUntil(scenes, 1, play);
  assert.deepEqual(await play(1), first);
});
