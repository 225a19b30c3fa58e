/** Small tools for the assertions of any test. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { TrubaError } from "../../src/base/errors.ts";
import { Deadline } from "./durations.ts";

type Condition = () => boolean | Promise<boolean>;

/** Polls a condition in this process, in real time. Fails after a {@link Deadline} of `maxMs`. */
export function until(holds: Condition, what = String(holds), maxMs = 5_000): Promise<void> {
  return poll(holds, { maxMs, pauseMs: () => 2, failure: () => `waited in vain until ${what}` });
}

/**
 * Like {@link until}, for a condition that depends on other processes. A long wait polls less
 * often, to leave the CPU to them.
 */
export function eventually(
  holds: Condition,
  failure = (): string => `timed out waiting for ${String(holds)}`,
  maxMs = 30_000,
): Promise<void> {
  return poll(holds, { maxMs, pauseMs: (waitedMs) => Math.min(20 + waitedMs / 10, 150), failure });
}

async function poll(
  holds: Condition,
  options: { maxMs: number; pauseMs: (waitedMs: number) => number; failure: () => string },
): Promise<void> {
  using deadline = new Deadline(options.maxMs);
  while (!(await holds())) {
    if (deadline.isOver) assert.fail(options.failure());
    await sleep(options.pauseMs(deadline.countedMs));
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

/** Decodes UTF-8. An absent value gives the empty string. */
export function textOf(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString();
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
