/**
 * The client over connections that break. A complete server and its client run in a simulated
 * network, with seeded time and randomness.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { kindDefaults } from "../../src/machines/sessions/kinds.ts";
import { assertAscending, Gate, refusal } from "../support/checks.ts";
import { simulatedPair } from "./simulated-pair.ts";
import { noTasks } from "./ways.ts";

const kinds = [{ ...kindDefaults, name: "checkout", number: 1, delayMs: 0, spreadMs: 0 }];
const start = (seed: number, options = {}) =>
  simulatedPair(seed, { kinds, timeout: 600_000, ...options });

/** Keeps the client away from its node until no reclaim is possible. */
async function disconnect({ clock, network, cut }: Awaited<ReturnType<typeof start>>) {
  network.refuse("node", true);
  cut();
  await clock.advanceSettled(limits.reclaimGraceMs + 2_000);
  network.refuse("node", false);
  await clock.advanceSettled(5_000);
}

suite("the client over RESP, when connections break", () => {
  for (const seed of [1, 2, 3, 4, 5]) {
    test(`P3, Q14: every push takes effect once, however often the connection breaks (seed ${seed})`, async () => {
      await using pair = await start(seed);
      const { clock, random, cut } = pair;
      const jobs = await pair.jobs();
      const pushes: Promise<number>[] = [];
      for (let i = 0; i < 200; i++) {
        pushes.push(jobs.push(`task ${i}`).then(({ task }) => task));
        if (chance(random, 0.1)) await clock.advanceSettled(randomBelow(random, 3));
        if (chance(random, 0.05)) cut();
      }
      const tasks = await clock.drive(Promise.all(pushes), { maxMs: 600_000 });
      assert.equal(new Set(tasks).size, 200, `seed ${seed}`);
      const { waiting } = await clock.drive(jobs.count());
      assert.equal(waiting, 200, `seed ${seed}`);
    });

    test(`P4: a consumer resumes after each disconnect and finishes every task (seed ${seed})`, async () => {
      await using pair = await start(seed);
      const { clock, random, cut } = pair;
      const jobs = await pair.jobs();
      await clock.drive(Promise.all(Array.from({ length: 150 }, (_, i) => jobs.push(`${i}`))));
      const acknowledged = new Map<number, number>();
      const consumed = (async () => {
        for await (const task of jobs.consume({ prefetch: 8 })) {
          try {
            await task.ack();
            acknowledged.set(task.task, (acknowledged.get(task.task) ?? 0) + 1);
          } catch (error) {
            assert.equal((error as TrubaError).code, "LEASELOST");
          }
          if (acknowledged.size === 150) break;
        }
      })();
      for (let i = 0; i < 4_000 && acknowledged.size < 150; i++) {
        await clock.advanceSettled(randomBelow(random, 20));
        if (chance(random, 0.05)) cut();
      }
      await clock.drive(consumed, { maxMs: 600_000 });
      // A confirmed acknowledgement is final: the task is never delivered again.
      assert.ok(
        [...acknowledged.values()].every((count) => count === 1),
        `seed ${seed}`,
      );
      assert.deepEqual(await clock.drive(jobs.count()), noTasks);
    });
  }

  test("a disconnect beyond the grace period aborts held tasks and attached sessions, and the tasks are redelivered", async () => {
    await using pair = await start(9);
    const { clock, db } = pair;
    const jobs = await pair.jobs();
    await clock.drive(jobs.push("x"));
    const popped = must(await clock.drive(jobs.pop()));
    const own = await clock.drive(db.sessions("checkout").new("a"));
    const detached = await clock.drive(db.sessions("checkout").new("b", { detached: true }));
    assert.deepEqual([popped.signal.aborted, own.signal.aborted], [false, false]);
    await disconnect(pair);
    assert.equal((popped.signal.reason as TrubaError).code, "LEASELOST");
    assert.equal((own.signal.reason as TrubaError).code, "FENCED");
    assert.equal(detached.signal.aborted, false);
    await clock.drive(detached.append("c"));
    const again = must(await clock.drive(jobs.pop()));
    assert.equal(again.task, popped.task);
    await assert.rejects(popped.ack(), { code: "LEASELOST" });
    await assert.rejects(own.append("d"), { code: "FENCED" });
  });

  test("a waiting pop survives a disconnect and loses no task", async () => {
    await using pair = await start(10);
    const { clock, cut } = pair;
    const jobs = await pair.jobs();
    const waiting = jobs.pop({ wait: "50s" });
    await clock.advanceSettled(1_000);
    cut();
    await clock.advanceSettled(1_000);
    await clock.drive(jobs.push("x"));
    const task = await clock.drive(waiting, { maxMs: 60_000 });
    assert.equal(task?.deliveries, 1);
  });

  test("a session handler resumes after a long disconnect; its session is fenced and redelivered", async () => {
    await using pair = await start(11);
    const { clock, db } = pair;
    const seen: number[] = [];
    const fenced: unknown[] = [];
    const gate = new Gate();
    const handling = db.sessions("checkout").handle({}, async (one, { signal }) => {
      if (seen.push(one.repeats) > 1) return { delete: true };
      signal.addEventListener("abort", () => void fenced.push(signal.reason));
      await gate.opened;
      return { delete: true };
    });
    const own = await clock.drive(db.sessions("checkout").new("a"));
    await clock.drive(own.store(0));
    await clock.advanceSettled(5_000);
    assert.deepEqual(seen, [1]);
    await disconnect(pair);
    assert.equal((fenced[0] as TrubaError).code, "FENCED");
    gate.open();
    await clock.advanceSettled(5_000);
    // The client has returned the first delivery uncounted.
    assert.deepEqual(seen, [1, 1]);
    assert.equal((await clock.drive(db.sessions("checkout").list())).length, 0);
    await clock.drive(handling.stop());
  });

  test("P7: on timeout, an unsent write gets NOCONNECTION and a sent one UNKNOWNOUTCOME", async () => {
    await using pair = await start(12, { timeout: 5_000 });
    const { clock, network } = pair;
    const jobs = await pair.jobs();
    // The request arrives, but the response is lost.
    network.partitionOneWay("node", "client");
    const sent = assert.rejects(jobs.push("sent"), { code: "UNKNOWNOUTCOME" });
    await clock.advanceSettled(5);
    network.refuse("node", true);
    await clock.drive(sent, { maxMs: 120_000 });
    const unsent = assert.rejects(jobs.push("unsent"), { code: "NOCONNECTION" });
    await clock.drive(unsent, { maxMs: 120_000 });
    network.refuse("node", false);
    network.healAll();
    await clock.advanceSettled(5_000);
    assert.deepEqual(
      (await clock.drive(jobs.peek())).map((task) => task.text()),
      ["sent"],
    );
  });

  test("a client disconnects from a silent node, and its consumers resume after recovery", async () => {
    await using pair = await start(13);
    const { clock, network } = pair;
    const jobs = await pair.jobs();
    const got: number[] = [];
    const consumer = jobs.consume();
    const consumed = (async () => {
      for await (const task of consumer) {
        got.push(task.task);
        await task.ack();
      }
    })();
    await clock.advanceSettled(1_000);
    network.partition("client", "node");
    await clock.advanceSettled(60_000);
    network.healAll();
    await clock.advanceSettled(20_000);
    await clock.drive(jobs.push("x"));
    await clock.advanceSettled(1_000);
    assert.equal(got.length, 1);
    assert.ok(pair.server.context.counters.connectionsReceived > 1, "over another connection");
    await clock.drive(consumer.return());
    await clock.drive(consumed);
  });

  test("a client tries the next address when one does not respond", async () => {
    await using pair = await start(14, { hosts: ["nobody", "node"] });
    await pair.clock.drive(pair.db.queue("default").push("x"));
  });

  test("close rejects later calls and leaves no timer running", async () => {
    await using pair = await start(15);
    const { clock, db } = pair;
    await clock.drive(db.queue("default").push("x"));
    const before = clock.timerCount;
    const worker = db.queue("default").work({}, () => new Promise(() => {}));
    await clock.advanceSettled(100);
    assert.equal(worker.inHand, 1);
    await clock.drive(db.close());
    await assert.rejects(db.queue("default").push("y"), { code: "CLOSED" });
    await assert.rejects(db.queue("default").pop({ wait: "5s" }), { code: "CLOSED" });
    await clock.advanceSettled(5_000);
    assert.ok(clock.timerCount <= before, `${clock.timerCount} timers, ${before} before`);
  });

  test("concurrent requests share one connection, and each gets its own response", async () => {
    await using pair = await start(16);
    const { clock, db } = pair;
    await clock.drive(db.queue("jobs").create());
    const results = await clock.drive(
      Promise.all([
        ...Array.from({ length: 50 }, (_, i) => db.queue("jobs").push(`${i}`)),
        db.queue("jobs").stats(),
        refusal(db.queue("none").push("x")),
        db.queue("jobs").count(),
      ]),
    );
    const numbers = results.slice(0, 50).map((one) => (one as { task: number }).task);
    assertAscending(numbers);
    assert.equal((results[51] as TrubaError).code, "NOQUEUE");
    assert.equal((results[52] as { waiting: number }).waiting, 50);
    assert.equal(pair.server.context.counters.connectionsReceived, 1);
  });
});
