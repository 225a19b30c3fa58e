/** What a stop, or the end of the process, does with writes that are not archived yet. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { Site, down, healthy } from "./archive-machines.ts";

test("a stop waits through an outage that ends just before its time does", async () => {
  const site = new Site();
  const machine = await site.running({ restore: true });
  const endMs = site.clock.monotonicMs() + limits.archiveCloseMaxMs - 600;
  machine.fateOf = () => (site.clock.monotonicMs() < endMs ? down() : healthy());
  await machine.push(2);
  await machine.stop();
  assert.equal(machine.archive.closeError, undefined);
  assert.equal(site.pieces.at(-1)?.kind, "closed");
  assert.deepEqual(await site.restoredTasks(), [1, 2]);
});

test("a stop waits through a brief outage for the archive's first base", async () => {
  const site = new Site();
  const machine = await site.machine().start("off");
  await machine.push(1);
  await machine.stop();
  const endMs = site.clock.monotonicMs() + 1_000;
  machine.fateOf = () => (site.clock.monotonicMs() < endMs ? down() : healthy());
  await (await machine.start()).stop();
  assert.deepEqual(await site.restoredTasks(), [1]);
});

test("a stop fails only with restore, and only if writes remain", async () => {
  for (const [restore, writes, code] of [
    [true, true, "NOTARCHIVED"],
    [true, false, undefined],
    [false, true, undefined],
  ] as const) {
    const machine = await new Site().running({ restore });
    machine.fateOf = down;
    if (writes) await machine.push(2);
    await machine.stop();
    assert.equal(machine.archive.closeError?.code, code);
    assert.equal(/the writes since \S+ are not archived/.test(machine.log), writes);
  }
});

test("a stop before a takeover sends the rest, but does not mark the archive as closed", async () => {
  const site = new Site();
  const machine = await site.running({ restore: true });
  await machine.push(2);
  machine.archive.hasSuccessor = true;
  await machine.stop();
  assert.ok(site.pieces.every(({ kind }) => kind !== "closed"));
  assert.deepEqual(await site.restoredTasks(), [1, 2]);
});

test("an outage does not hold up a takeover, and the successor sends the rest", async () => {
  const site = new Site();
  const machine = await site.running({ restore: true });
  machine.fateOf = down;
  await machine.push(2);
  machine.archive.hasSuccessor = true;
  const beganMs = site.clock.monotonicMs();
  await machine.stop();
  assert.ok(site.clock.monotonicMs() - beganMs < 1_000);
  assert.equal(machine.archive.closeError, undefined);
  machine.fateOf = healthy;
  await (await machine.start({ restore: true })).stop();
  assert.deepEqual(await site.restoredTasks(), [1, 2]);
});

test("an exit reports writes that are not archived, and a stop removes that listener", async () => {
  const listeners = new Set<() => void>();
  const onExit = (listener: () => void) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  };
  const machine = await new Site().running({ onExit });
  for (const listener of listeners) listener();
  assert.equal(machine.log, "");
  await machine.push(2);
  for (const listener of listeners) listener();
  assert.match(machine.log, /the writes since \S+ are not archived; they are only in data/);
  await machine.stop();
  assert.equal(listeners.size, 0);
});
