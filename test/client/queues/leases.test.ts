/** The client's handling of leases, in virtual time. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, suite, test } from "node:test";
import { z } from "zod";
import { delay } from "../../../src/base/time/clock.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { queue, session } from "../../../src/client/definitions.ts";
import type { Task } from "../../../src/client/queues/task.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { open } from "../../../src/embedded/open.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { Gate, pluck } from "../../support/checks.ts";
import { noTasks } from "../ways.ts";

const jobsDefinition = queue("jobs", { schema: z.number(), lease: "30s", maxDeliveries: 5 });
const checkout = session("checkout", { delay: "1m", spread: 0, silence: "30s" });

const isLost = (error: unknown) => error instanceof TrubaError && error.code === "LEASELOST";

suite("leases and silence timeouts in the client", () => {
  let clock: VirtualClock;
  let db: Truba;
  beforeEach(async () => {
    clock = new VirtualClock();
    db = await open({ memory: true, clock, sessions: [checkout] });
  });
  afterEach(() => db.close());

  test("a task held by a slow consumer is lost exactly when its lease expires, aborting its signal", async () => {
    const jobs = db.queue(jobsDefinition);
    await jobs.create();
    await jobs.push(1);
    const consumer = jobs.consume({ prefetch: 1 });
    const taken = consumer.next();
    await clock.advance(1);
    const first = await taken;
    assert.ok(first.done !== true);
    const task: Task<number> = first.value;
    await clock.advance(28_000);
    assert.equal(task.signal.aborted, false);
    await clock.advance(4_000);
    assert.equal(task.signal.aborted, true);
    assert.ok(isLost(task.signal.reason));
    await assert.rejects(task.ack(), isLost);
    const again = await consumer.next();
    assert.equal(again.done !== true && again.value.deliveries, 2);
    await consumer.return();
  });

  test("a worker keeps its lease although the channel's time lags the queue's", async (t) => {
    t.mock.method(LocalChannel.prototype, "serverNowMs", () => clock.wallMs() - 60_000);
    const jobs = db.queue(jobsDefinition);
    await jobs.create();
    const { task } = await jobs.push(1);
    jobs.work(() => delay(clock, 100_000));
    await clock.advance(99_000);
    const status = await jobs.task(task);
    await clock.advance(1_000_000);
    assert.deepEqual([status?.state, status?.deliveries], ["leased", 1]);
  });

  test("Q10, P4: a task that stays prefetched for a long time is not counted as delivered", async () => {
    const jobs = db.queue(jobsDefinition);
    await jobs.create();
    for (let i = 0; i < 3; i++) await jobs.push(i);
    const consumer = jobs.consume({ prefetch: 3 });
    const taken = consumer.next();
    await clock.advance(1);
    const first = await taken;
    assert.ok(first.done !== true);
    for (let minute = 0; minute < 20; minute++) {
      await first.value.extend("2m");
      await clock.advance(60_000);
    }
    await first.value.ack();
    const second = await consumer.next();
    assert.deepEqual(second.done !== true && [second.value.value, second.value.deliveries], [1, 1]);
    await consumer.return();
  });

  test("a worker keeps the lease of a running task however long the task takes", async () => {
    const jobs = db.queue(jobsDefinition);
    await jobs.create();
    await jobs.push(1);
    const signals: AbortSignal[] = [];
    const gate = new Gate();
    const worker = jobs.work({}, async (task, { signal }) => {
      assert.equal(task.deliveries, 1);
      signals.push(signal);
      await gate.opened;
    });
    for (let minute = 0; minute < 8; minute++) await clock.advance(60_000);
    assert.deepEqual(pluck(signals, "aborted"), [false]);
    assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 0, leased: 1, dead: 0 });
    gate.open();
    await worker.stop();
    assert.deepEqual(await jobs.count(), noTasks);
  });

  test("back-off doubles from first to max, with jitter of up to half the delay", async () => {
    const jobs = db.queue(queue("failing", { maxDeliveries: 0 }));
    await jobs.create();
    await jobs.push("x");
    const at: number[] = [];
    const worker = jobs.work({ backoff: { first: "1s", max: "8s" } }, () => {
      at.push(clock.monotonicMs());
      throw new Error("no");
    });
    for (let step = 0; step < 700; step++) await clock.advance(50);
    const waits = at.slice(1).map((time, i) => time - (at[i] ?? 0));
    assert.ok(waits.length >= 5, `${waits.length} waits`);
    for (const [i, wait] of waits.entries()) {
      const full = Math.min(8_000, 1_000 * 2 ** i);
      assert.ok(wait >= full / 2 && wait <= full + 100, `wait ${i} is ${wait} of ${full} ms`);
    }
    await worker.stop();
  });

  test("S13: an idle session is redelivered after its silence timeout, but a handler keeps it alive", async () => {
    const sessions = db.sessions(checkout);
    const own = await sessions.new("a");
    await clock.advance(31_000);
    assert.equal(own.signal.aborted, false, "nobody has asked yet");
    const repeats: number[] = [];
    const gate = new Gate();
    const handling = sessions.handle({}, async (one, { signal }) => {
      repeats.push(one.repeats);
      await gate.opened;
      assert.equal(signal.aborted, false);
      return { delete: true };
    });
    // The silence timeout stores the session for its kind's delay; then the handler runs for
    // minutes.
    for (let minute = 0; minute < 8; minute++) await clock.advance(60_000);
    assert.deepEqual(repeats, [1]);
    gate.open();
    await handling.stop();
    await assert.rejects(own.touch(), /FENCED|NOSESSION|no session|there is/);
    assert.equal((await sessions.list()).length, 0);
  });
});
