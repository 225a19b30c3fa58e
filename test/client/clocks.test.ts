/** Leases, silence timeouts, delays and writes when the wall clock jumps, on every transport. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { browserFetch } from "../../src/base/network/browser-fetch.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { parseAddress } from "../../src/base/network/addresses.ts";
import { queue, session } from "../../src/client/definitions.ts";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import type { Task } from "../../src/client/queues/task.ts";
import { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { Gate } from "../support/checks.ts";
import { notThroughGateway } from "../support/tested-node.ts";
import { TestNode } from "./test-node.ts";
import { noTasks, type Way, ways } from "./ways.ts";

const hourMs = 3_600_000;
const jobsDefinition = queue("jobs", { lease: "30s" });
const checkout = session("checkout", { delay: "1s", spread: 0, silence: "30s" });

/** Starts a node and a client that share one virtual clock. */
async function machine(way: Way) {
  const clock = new VirtualClock();
  const random = new SystemRandom();
  /** Shifts the wall clock forward or back. A forward shift also simulates a suspended machine. */
  const jump = (ms: number): void => clock.shiftWall(ms);
  /** Advances the clock in steps, so that messages can cross the sockets. */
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
      await Promise.all([db.close(), pass(2_000)]);
      await Promise.all([node.stop(), pass(2_000)]);
    },
  };
}

function textOf(task: Task<unknown> | undefined): string {
  return task?.text() ?? "";
}

const isLost = (error: unknown) => error instanceof TrubaError && error.code === "LEASELOST";

const ownClock = notThroughGateway("the test moves the clock of one node by hand");

for (const way of ways) {
  suite(`wall clock jumps, ${way}`, ownClock, () => {
    test("a forward clock jump expires leases and sessions, ends delays, and blocks no write", async () => {
      await using here = await machine(way);
      const { db } = here;
      const jobs = db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("in hand");
      const task = must(await jobs.pop());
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
      assert.equal((await jobs.pop())?.deliveries, 2);
      await assert.rejects(task.ack(), isLost);
      assert.equal(textOf(await later.pop()), "in ten minutes");
      assert.equal((await db.sessions(checkout).get(own.id)).state, "stored");
    });

    test("Q110: after a suspend, a worker keeps its running task, and starts none whose lease has expired", async () => {
      await using here = await machine(way);
      const jobs = here.db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("first");
      await jobs.push("second");
      const begun: string[] = [];
      const gate = new Gate();
      const worker = jobs.work({ prefetch: 2 }, async (task, { signal }) => {
        begun.push(`${textOf(task)} ${task.deliveries}`);
        if (begun.length > 1) return;
        await gate.opened;
        if (signal.aborted) begun.push("aborted");
      });
      await here.pass(1_000);
      here.jump(8 * hourMs);
      await here.pass(1_500);
      gate.open();
      await here.pass(1_500);
      // The prefetched task was returned without counting an attempt.
      assert.deepEqual(begun.toSorted(), ["first 1", "second 1"]);
      const counted = jobs.count();
      await here.pass(500);
      assert.deepEqual(await counted, noTasks);
      await Promise.all([worker.stop(), here.pass(500)]);
    });

    test("setting the clock back by a day keeps lease and delay lengths, and blocks no write", async () => {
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
      const task = must(await jobs.pop());
      await here.pass(28_000);
      assert.equal(task.signal.aborted, false);
      assert.equal(await later.pop(), undefined);
      await here.pass(6_000);
      assert.equal(task.signal.aborted, true);
      assert.equal(textOf(await later.pop()), "in half a minute");
    });

    test("a worker extends its leases in time when the clock jumps in either direction", async () => {
      await using here = await machine(way);
      const jobs = here.db.queue(jobsDefinition);
      await jobs.create();
      await jobs.push("a job of minutes");
      let begun = 0;
      const gate = new Gate();
      const worker = jobs.work({}, async (_task, { signal }) => {
        begun++;
        await gate.opened;
        assert.equal(signal.aborted, false);
      });
      for (const jumpMs of [15_000, -hourMs, 10_000, -5_000]) {
        await here.pass(12_000);
        here.jump(jumpMs);
      }
      await here.pass(40_000);
      gate.open();
      await Promise.all([worker.stop(), here.pass(1_000)]);
      assert.equal(begun, 1);
      assert.equal((await jobs.count()).leased, 0);
    });
  });
}
