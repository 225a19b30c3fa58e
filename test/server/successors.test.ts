/** Whether a stopping owner of a shared directory can count on another process. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { limits } from "../../src/base/limits.ts";
import { Successors } from "../../src/server/successors.ts";

function connection() {
  const closed = new AbortController();
  return { gone: closed.signal, close: () => closed.abort() };
}

test("a process counts until it leaves or disconnects", async () => {
  const successors = new Successors(new SimulatedClock(), { isTakeover: false });
  const [leaving, killed] = [connection(), connection()];
  for (const client of [leaving, killed]) successors.add(client);
  successors.remove(leaving);
  killed.close();
  assert.equal(await successors.settle(), false);
});

test("a process that the owner has counted on cannot leave", async () => {
  const successors = new Successors(new SimulatedClock(), { isTakeover: false });
  const client = connection();
  successors.add(client);
  assert.equal(await successors.settle(), true);
  assert.throws(() => successors.remove(client), { code: "STOPPED", retryable: true });
});

test("after a takeover, the owner waits for a process that connects late", async () => {
  for (const [delayMs, isCounted] of [
    [limits.sharedReconnectMaxMs - 100, true],
    [limits.sharedReconnectMaxMs + 100, false],
  ] as const) {
    const clock = new SimulatedClock();
    const successors = new Successors(clock, { isTakeover: true });
    clock.after(delayMs, () => successors.add(connection()));
    assert.equal(await clock.drive(successors.settle()), isCounted);
  }
});
