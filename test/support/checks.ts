/** Small tools for the assertions of any test. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { TrubaError } from "../../src/base/errors.ts";
import { Deadline } from "./durations.ts";

/** Polls in real time until `holds` returns true. Fails after a {@link Deadline} of `maxMs`. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what = String(holds),
  maxMs = 5_000,
): Promise<void> {
  using deadline = new Deadline(maxMs);
  while (!(await holds())) {
    assert.ok(!deadline.isOver, `waited in vain until ${what}`);
    await sleep(2);
  }
}

/** The `TrubaError` that a promise rejects with, or that a function throws. */
export async function refusal(work: Promise<unknown> | (() => unknown)): Promise<TrubaError> {
  try {
    await (typeof work === "function" ? work() : work);
  } catch (error) {
    assert.ok(error instanceof TrubaError, String(error));
    return error;
  }
  return assert.fail(`nobody refused ${typeof work === "function" ? String(work) : "it"}`);
}

/** One field of each item. */
export function pluck<T, K extends keyof T>(items: readonly T[], field: K): T[K][] {
  return items.map((item) => item[field]);
}

/** Lets a handler wait for `opened` until the test calls `open`. */
export class Gate {
  open = (): void => {};
  readonly opened = new Promise<void>((resolve) => (this.open = resolve));
}

export function assertAscending(numbers: readonly number[]): void {
  const sorted = numbers.toSorted((a, b) => a - b);
  assert.deepEqual(numbers, sorted);
}
