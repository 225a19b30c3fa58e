/** Which rejected inbox rows are retried, and when. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { InboxRetries } from "../../../src/node/database/inbox-retries.ts";

function made() {
  const clock = new SimulatedClock();
  const warnings: string[] = [];
  const warn = (_fields: object, text: string): void => void warnings.push(text);
  const retries = new InboxRetries({ clock, logger: { ...silentLogger, warn } });
  return {
    retries,
    warnings,
    /** Advances one second, and reports a summary with these targets. */
    probe(...targets: string[]) {
      clock.advance(1_000);
      retries.probe(targets.map((target) => ({ target, count: 900, error: "QUEUEFULL full" })));
      return retries.take();
    },
    /** Attempts `count` rows of the queue `jobs`. Returns the retries that follow. */
    attempt(count: number, { refusedCount = 0, bytes = 1, wasRefused = true } = {}) {
      const numbers = Array.from({ length: count }, (_, index) => index + 1);
      const push = {
        id: "",
        verb: "",
        target: "jobs",
        options: "{}",
        payload: Buffer.alloc(bytes),
      };
      retries.read(numbers.map((number) => ({ ...push, number, wasRefused })));
      const errors = numbers.slice(0, refusedCount).map((number) => [number, "full"] as const);
      retries.settled({ log: 0, position: 1, numbers, errors, batch: undefined });
      return retries.take();
    },
  };
}

suite("inbox retries", () => {
  test("a target with rejected rows gets one probe per summary and only one warning", () => {
    const it = made();
    for (let n = 0; n < 3; n++) assert.deepEqual(it.probe("jobs"), [["jobs", 1]]);
    assert.deepEqual([it.retries.isDue, it.warnings.length], [false, 1]);
    assert.deepEqual(it.probe(), []);
    it.probe("jobs");
    assert.match(it.warnings[1] ?? "", /push to jobs was rejected.*QUEUEFULL full/);
  });

  test("each accepted retry releases two more, up to the size of one read", () => {
    const it = made();
    assert.deepEqual(it.attempt(1, { refusedCount: 1 }), []);
    assert.deepEqual(it.attempt(3, { wasRefused: false }), []);
    assert.deepEqual(it.attempt(4, { refusedCount: 1 }), [["jobs", 6]]);
    assert.deepEqual(it.attempt(400), [["jobs", limits.inboxReadMaxCount]]);
  });

  test("a target waits longer for its next probe after a large row was rejected", () => {
    const it = made();
    it.probe("jobs");
    it.attempt(1, { refusedCount: 1, bytes: 48_000 });
    assert.deepEqual(
      [1, 2, 3].map(() => it.probe("jobs").length),
      [0, 0, 1],
    );
  });

  test("probes rotate through the targets when there are too many for one round", () => {
    const it = made();
    const targets = Array.from({ length: 250 }, (_, index) => `queue${index}`);
    const rounds = [1, 2, 3].map(() => it.probe(...targets));
    assert.deepEqual(
      rounds.map(({ length }) => length),
      [100, 100, 100],
    );
    assert.equal(new Map(rounds.flat()).size, 250);
  });
});
