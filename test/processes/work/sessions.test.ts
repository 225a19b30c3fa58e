/** P4 for sessions, with a handler that fails, throws, hangs and is killed with its process. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { suite, test } from "node:test";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { partitionOfSlot, slotOf } from "../../../src/slots/slots.ts";
import { open } from "../../../src/embedded/open.ts";
import { seedOfRound, byRound } from "../../support/round.ts";
import { effectKey, jobs } from "../../support/processes/session-job.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs test/support/processes/session-handlers.ts

const sessionsCount = byRound({ short: 300, long: 10_000 });
const dueMaxSeconds = byRound({ short: 2, long: 6 });
/** This many processes are killed immediately, or a small run would finish before any kill. */
const earlyKillsCount = byRound({ short: 2, long: 0 });
const roundsMaxCount = 60;
const partitions = 16;

interface Stored {
  readonly id: string;
  readonly dueAtMs: number;
}

/** Creates and stores all sessions. Returns them in the order in which they were stored. */
async function storeAll(directory: string, random: SeededRandom): Promise<Stored[]> {
  await using db = await open(directory, { sessions: [jobs], partitions });
  const sessions = db.sessions(jobs);
  const opened = await Promise.all(
    Array.from({ length: sessionsCount }, (_, i) => sessions.new(`session ${i}`)),
  );
  // The stores are sent in this order, so each partition applies its share in this order.
  return Promise.all(
    opened.map(async (session) => {
      const { dueAtMs } = await session.store(1_000 * (1 + randomBelow(random, dueMaxSeconds)));
      return { id: session.id, dueAtMs };
    }),
  );
}

async function handleUntilKilled(
  directory: string,
  log: string,
  random: SeededRandom,
  isEarly: boolean,
): Promise<void> {
  const fixture = join(import.meta.dirname, "../../support/processes/session-handlers.ts");
  const child = spawn(process.execPath, [fixture, directory, log, String(random.u32())], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(child, "close");
  await Promise.race([once(child.stdout, "data"), ended]);
  assert.equal(child.exitCode, null, "the process that handles sessions has ended by itself");
  await sleep(isEarly ? 100 : byRound({ short: 3_000, long: 500 + randomBelow(random, 2_500) }));
  child.kill("SIGKILL");
  await ended;
}

async function left(directory: string): Promise<number> {
  await using db = await open(directory, { sessions: [jobs] });
  return (await db.sessions(jobs).list({ count: 1_000 })).length;
}

/** Returns the handler's first call for each session, before a handler has stored it again. */
function firstCalls(log: string): { id: string; atMs: number }[] {
  return readFileSync(log, "utf8")
    .split("\n")
    .map((line) => line.split(" "))
    .filter(([word, , repeats]) => word === "call" && repeats === "1")
    .map(([, id = "", , atMs]) => ({ id, atMs: Number(atMs) }));
}

suite("P4: sessions whose handler fails in every way", () => {
  test("S21: each session takes effect once, never early, ordered by due time and then by store", async (t) => {
    const random = new SeededRandom(seedOfRound(t));
    using place = new TemporaryDirectory();
    const directory = join(place.path, "data");
    const log = join(place.path, "calls.log");
    const stored = await storeAll(directory, random);

    let rounds = 0;
    do {
      assert.ok(rounds++ < roundsMaxCount, "the sessions do not come to an end");
      await handleUntilKilled(directory, log, random, rounds <= earlyKillsCount);
    } while ((await left(directory)) > 0);
    t.diagnostic(`${rounds} processes were killed`);
    assert.ok(rounds >= 3, "it was killed while it had work");

    await using db = await open(directory, { sessions: [jobs] });
    const effects = db.records();
    const counts = new Map<string, number>();
    for (const { id } of stored) {
      const count = (await effects.get(effectKey(id)))?.text() ?? "never";
      counts.set(count, (counts.get(count) ?? 0) + 1);
    }
    assert.deepEqual([...counts], [["1", sessionsCount]]);

    assert.ok(existsSync(log));
    const byId = new Map(stored.map((one, order) => [one.id, { ...one, order }]));
    const last = new Map<number, { dueAtMs: number; order: number }>();
    for (const { id, atMs } of firstCalls(log)) {
      const one = byId.get(id);
      assert.ok(one !== undefined, `${id} was never stored`);
      assert.ok(atMs >= one.dueAtMs - 1, `${id} came ${one.dueAtMs - atMs} ms early`);
      const partition = partitionOfSlot(slotOf(Buffer.from(id)), partitions);
      const before = last.get(partition);
      if (before !== undefined) {
        const ordered =
          before.dueAtMs < one.dueAtMs ||
          (before.dueAtMs === one.dueAtMs && before.order < one.order);
        assert.ok(ordered, `${id} was delivered after a session that was due later`);
      }
      last.set(partition, one);
    }
  });
});
