/** A few cheap seeds of the outage scenario. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runOutageSeed } from "../../simulator/outage/outage-run.ts";
import { drawShape } from "../../simulator/outage/outage-shape.ts";

const seeds = [
  [20, "memory"],
  [24, "disk"],
] as const;

for (const [seed, resource] of seeds)
  test(`P8: a backlog drains after an outage has filled the ${resource}`, async () => {
    assert.equal(drawShape(seed).resource, resource);
    assert.equal((await runOutageSeed(seed)).violation, undefined);
  });
