/** Leases, silence, delays and writes when the clock jumps, by each way to a database. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { suite, test } from "node:test";
import { browserFetch } from "../../src/base/browser-fetch.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { NodeNetwork } from "../../src/base/node-network.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { VirtualClock } from "../../src/base/virtual-clock.ts";
import { parseAddress } from "../../src/client/addresses.ts";
import { queue, session } from "../../src/client/definitions.ts";
import { HttpChannel } from "../../src/client/http-channel.ts";
import { RespChannel } from "../../src/client/resp-channel.ts";
import type { Task } from "../../src/client/task.ts";
import { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { TestNode } from "./test-node.ts";
import { type Way, ways } from "./ways.ts";

const hourMs = 3_600_000;
const jobsDefinition = queue("jobs", { lease: "30s" });
const checkout = session("checkout", { delay: "1s", spread: 0, silence: "30s" });

/** Node and client on one machine, whose clock the test moves. */
interface Machine extends AsyncDisposable {
  readonly db: Truba;
  /** Sets the wall clock forward or back, or lets the machine sleep. */
  jump(ms: number): void;
  /** Advances the clock in steps, so that messages can cross the sockets. */
  pass(ms: number): Promise<void>;
}

async function machine(way: Way): Promise<Machine> {
  const clock = new VirtualClock();
  const random = new SystemRandom();
  const jump = (ms: number): void => clock.shiftWall(ms);
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 500) {
      await clock.advance(Math.min(left, 500));
      if (way !== "in process") await sleep(4);
    }
  };
  if (way === "in process") {
    const db = await open({ memory: true, clock, sessions: [checkout] });
    return { db, jump, pass, [Symbol.asyncDispose]: () => db.close() };
  }
  const node = await TestNode.start({ clock, sessions: [checkout] });
  const channel =
    way === "over RESP"
      ? new RespChannel({
          network: new NodeNetwork(),
          clock,
          random,
          addresses: [parseAddress(node.address)],
        })
      : new HttpChannel({ fetch: browserFetch, clock, url: await node.httpUrl() });
  await channel.ready();
  const db = new Truba(channel, { clock, random }, {});
  return {
    db,
    jump,
    pass,
    async [Symbol.asyncDispose]() {
      const closed = db.close();
      await pass(2_000);
      await closed;
      const stopped = node.stop();
      await pass(2_000);
      await stopped;
    },
  };
}

function textOf(task: Task<Uint8Array> | undefined): string {
  return Buffer.from(task?.value ?? []).toString();
}

function isLost(error: unknown): boolean {
  return error instanceof TrubaError && error.code === "LEASELOST";
}

for (const way of ways) {
  suite(`clocks that jump, ${way}`, () => {
    test("after sleep or a clock set forward: leases and silence have ended, what was put off is due, writes are accepted", async () => {
      await using here = await machine(way);
      const { db } = here;
      const jobs = db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("in hand");
      const task = await jobs.pop();
      assert.ok(task !== undefined);
      const own = await db.sessions(checkout).new("a");
      const later = db.queue(queue("later"));
      await later.create();
      await later.push("in ten minutes", { delay: "10m" });
      await here.pass(1_000);
      assert.equal(await later.pop(), undefined);

      here.jump(24 * hourMs);
      const pushed = later.push("after");
      await here.pass(1_500);
      assert.equal((await pushed).duplicate, false);
      assert.equal(task.signal.aborted, true);
      assert.ok(isLost(task.signal.reason));
      await assert.rejects(task.ack(), isLost);
      assert.equal((await jobs.pop())?.deliveries, 2);
      assert.equal(textOf(await later.pop()), "in ten minutes");
      await assert.rejects(own.touch(), { code: "FENCED" });
    });

    test("a worker begins nothing whose lease ended while the machine slept, and does everything once", async () => {
      await using here = await machine(way);
      const jobs = here.db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("first");
      await jobs.push("second");
      const begun: string[] = [];
      let finish: (() => void) | undefined;
      const worker = jobs.work({ prefetch: 2 }, async (task, { signal }) => {
        begun.push(`${textOf(task)} ${task.deliveries}`);
        if (begun.length > 1) return;
        await new Promise<void>((resolve) => {
          finish = resolve;
        });
        assert.equal(signal.aborted, true);
      });
      await here.pass(1_000);
      here.jump(8 * hourMs);
      await here.pass(1_500);
      finish?.();
      await here.pass(1_500);
      // The prefetched task went back uncounted.
      assert.deepEqual(begun.toSorted(), ["first 1", "first 2", "second 1"]);
      const counted = jobs.count();
      await here.pass(500);
      assert.deepEqual(await counted, { waiting: 0, delayed: 0, leased: 0, dead: 0 });
      const stopped = worker.stop();
      await here.pass(500);
      await stopped;
    });

    test("a clock that was a day ahead is set right: leases and delays last their length, writes are accepted", async () => {
      await using here = await machine(way);
      const { db } = here;
      here.jump(24 * hourMs);
      await here.pass(6_000);
      const jobs = db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("before");
      here.jump(-24 * hourMs);
      await here.pass(500);
      await jobs.push("after");
      const later = db.queue(queue("later"));
      await later.create();
      await later.push("in half a minute", { delay: "30s" });
      const task = await jobs.pop();
      assert.ok(task !== undefined);
      await here.pass(28_000);
      assert.equal(task.signal.aborted, false);
      assert.equal(await later.pop(), undefined);
      await here.pass(6_000);
      assert.equal(task.signal.aborted, true);
      assert.equal(textOf(await later.pop()), "in half a minute");
    });

    test("leases of tasks in hand are extended in time, whatever the clock does", async () => {
      await using here = await machine(way);
      const jobs = here.db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("a job of minutes");
      let begun = 0;
      let finish: (() => void) | undefined;
      const worker = jobs.work({}, async (_task, { signal }) => {
        begun++;
        await new Promise<void>((resolve) => {
          finish = resolve;
        });
        assert.equal(signal.aborted, false);
      });
      for (const jumpMs of [15_000, -hourMs, 10_000, -5_000]) {
        await here.pass(12_000);
        here.jump(jumpMs);
      }
      await here.pass(40_000);
      finish?.();
      const stopped = worker.stop();
      await here.pass(1_000);
      await stopped;
      assert.equal(begun, 1);
      assert.equal((await jobs.count()).leased, 0);
    });
  });
}
