/** Many calls may share one abort signal. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { offAbort, onAbort } from "../../src/base/abort.ts";

test("an abort notifies each remaining listener once, without a listener leak warning", async () => {
  const warnings: Error[] = [];
  const warned = (warning: Error): void => void warnings.push(warning);
  process.on("warning", warned);
  const controller = new AbortController();
  const { signal } = controller;
  const told: number[] = [];
  const listeners = Array.from({ length: 50 }, (_, number) => () => void told.push(number));
  for (const listener of listeners) onAbort(signal, listener);
  for (const listener of listeners.slice(2)) offAbort(signal, listener);
  controller.abort();
  controller.abort();
  // Warnings are emitted on the next tick.
  await new Promise((resolve) => setImmediate(resolve));
  process.off("warning", warned);
  assert.deepEqual([told, warnings], [[0, 1], []]);
});
