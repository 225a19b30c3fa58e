/** The phases of a node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../src/base/logger.ts";
import { NodeLifecycle, type Phase } from "../../src/node/lifecycle.ts";

test("a late drain does not bring a stopped node back, but a late failure is recorded", () => {
  const phases: Phase[] = [];
  const lifecycle: NodeLifecycle = new NodeLifecycle(silentLogger, () =>
    phases.push(lifecycle.phase),
  );
  for (const event of ["serve", "drain", "drain", "stop", "drain"] as const) lifecycle[event]();
  lifecycle.maybeFail(new Error("the last sync failed"));
  assert.deepEqual(phases, ["draining", "draining", "stopped", "stopped", "failed"]);
});

test("a node that fails while it starts stays failed, with the first cause", () => {
  const lifecycle = new NodeLifecycle(silentLogger, () => {});
  assert.equal(lifecycle.maybeFail(new Error("first")), true);
  for (const event of ["serve", "drain", "stop"] as const) lifecycle[event]();
  assert.equal(lifecycle.maybeFail(new Error("second")), false);
  assert.deepEqual([lifecycle.phase, lifecycle.failure?.message], ["failed", "first"]);
});

test("a node cannot stop before it has started, or start twice", () => {
  const lifecycle = new NodeLifecycle(silentLogger, () => {});
  assert.throws(() => lifecycle.stop(), /a starting node cannot stop/);
  lifecycle.serve();
  assert.throws(() => lifecycle.serve(), /a serving node cannot serve/);
});
