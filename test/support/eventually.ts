/** Waits in real time for a condition. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "./durations.ts";

/**
 * Polls a condition that depends on other processes. After a {@link Deadline} of `maxMs` it fails
 * with `what`, by default the condition's source.
 */
export async function eventually(
  holds: () => boolean | Promise<boolean>,
  what = (): string => `timed out waiting for ${String(holds)}`,
  maxMs = 30_000,
): Promise<void> {
  using deadline = new Deadline(maxMs);
  while (!(await holds())) {
    if (deadline.isOver) assert.fail(what());
    // A long wait polls less often, to leave the CPU to the work that it waits for.
    await sleep(Math.min(20 + deadline.countedMs / 10, 150));
  }
}
