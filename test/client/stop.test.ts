/** What `stop` leaves behind, and the signal of a delivery, for the three kinds of workers. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import type { Truba } from "../../src/client/truba.ts";
import { connect, open } from "../../src/index.ts";
import { until } from "../support/checks.ts";
import { LossyProxy } from "./lossy-proxy.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, type Way, ways, world } from "./ways.ts";

/** Gets all signals that the handler of one delivery can reach. */
type Body = (...signals: AbortSignal[]) => unknown;

interface Options {
  readonly timeout?: number;
  readonly detached?: boolean;
}

const quiet = { onError() {} };

/** By default all work has a single attempt, so that a counted one shows. */
const kinds = {
  task: {
    create: (db: Truba, maxDeliveries = 1) => db.queue("work", { maxDeliveries }).create(),
    attemptsUsed: async (db: Truba) => (await db.queue("work").peek())[0]?.deliveries,
    add: (db: Truba) => db.queue("work").push("x"),
    work: (db: Truba, body: Body, options?: Options) =>
      db
        .queue("work")
        .work({ ...quiet, ...options }, (task, { signal }) => body(task.signal, signal)),
  },
  session: {
    create: (db: Truba, repeats = 1) => db.sessions("work", { repeats }).create(),
    attemptsUsed: async (db: Truba) => (await db.sessions("work").list())[0]?.repeats,
    add: (db: Truba) => db.sessions("work").start("x"),
    work: (db: Truba, body: Body, options?: Options) =>
      db.sessions("work").handle({ ...quiet, ...options }, async (session, { signal }) => {
        await body(session.signal, signal);
        return { delete: true };
      }),
  },
  run: {
    create: () => Promise.resolve(),
    attemptsUsed: async (db: Truba) =>
      (await db.workflows("work").list({ state: "failed" })).length,
    add: (db: Truba) => db.workflows("work").start(null),
    work: (db: Truba, body: Body, options?: Options) =>
      db.workflows("work").work(quiet, (ctx) => {
        const rules = { attempts: 1, ...options };
        return ctx.step(
          "only",
          async ({ signal }) => {
            await body(signal);
          },
          rules,
        );
      }),
  },
};

const hang = (): Promise<never> => new Promise(() => {});

/** A worker's client, behind a link that takes 10 ms in each direction. */
async function farClient(node: TestNode, way: Way) {
  const address = way === "over HTTP" ? new URL(await node.httpUrl()).host : node.address;
  const proxy = await LossyProxy.before(address);
  proxy.delayMs = 10;
  const options = { discover: false };
  const db = await (way === "in process"
    ? clientOf(node, way)
    : way === "over RESP"
      ? connect(proxy.address, options)
      : connectHttp(`http://${proxy.address}`, options));
  return { db, [Symbol.asyncDispose]: () => db.close().then(() => proxy[Symbol.asyncDispose]()) };
}

/** Read from the state, without the delay of a request. */
function heldCount({ host }: TestNode): number {
  return host.partitions.reduce(
    (sum, { stack }) => sum + stack.queues.totals.leased + stack.sessions.totals.active,
    0,
  );
}

for (const way of ways)
  suite(`stop ${way}`, { concurrency: true }, () => {
    const cases = [
      ...Object.entries(kinds).map(([name, kind]) => [name, kind, undefined] as const),
      ["detached task", kinds.task, { detached: true }] as const,
    ];
    for (const [name, kind, options] of cases)
      test(`Q93: the worker holds no ${name} that was on its way`, async () => {
        await using node = await TestNode.start();
        await using near = await clientOf(node, "in process");
        await using far = await farClient(node, way);
        await kind.create(near);
        let [addedCount, doneCount] = [0, 0];
        // The stop meets the delivery before its pop, during it, and on the link.
        for (const turns of [0, 1, 2, 3, 10]) {
          const worker = kind.work(
            far.db,
            () => {
              doneCount++;
            },
            options,
          );
          await kind.add(near);
          addedCount++;
          await until(() => doneCount === addedCount && heldCount(node) === 0);
          await sleep(40);
          const added = kind.add(near);
          addedCount++;
          for (let i = 0; i < turns; i++) await nextTurn();
          await worker.stop();
          assert.equal(heldCount(node), 0, `right after a stop at turn ${turns}`);
          await added;
          assert.equal(heldCount(node), 0, `later, after a stop at turn ${turns}`);
        }
      });

    test("Q93: a consumer whose signal has ended its loop holds no task", async () => {
      await using node = await TestNode.start();
      await using near = await clientOf(node, "in process");
      await using far = await farClient(node, way);
      const stop = new AbortController();
      await near.queue("default").push("first");
      for await (const task of far.db.queue("default").consume({ signal: stop.signal })) {
        await task.ack();
        await near.queue("default").push("late");
        stop.abort();
      }
      assert.equal(heldCount(node), 0);
    });

    for (const [name, kind] of Object.entries(kinds))
      for (const obeys of [true, false])
        test(`Q94: its timeout returns a ${name} uncounted, whose handler ${obeys ? "obeys" : "ignores"} its signal`, async () => {
          await using here = await world(way);
          const { db } = here;
          await kind.create(db, 2);
          await kind.add(db);
          let signal: AbortSignal | undefined;
          kind.work(db, (given) => {
            signal = given;
            return obeys ? sleep(60_000, 0, { signal }) : hang();
          });
          await until(() => signal !== undefined);
          await db.stop({ timeout: 20 });
          assert.match(String(signal?.reason), /its stop has taken 20 ms/);
          assert.equal(await kind.attemptsUsed(db), 0);
          let isRepeated = false;
          await using _ = kind.work(db, () => void (isRepeated = true));
          await until(() => isRepeated, "it is delivered again", 10_000);
        });
  });

suite("the timeout of stop", () => {
  test("a handler that ends in time is not aborted, and a later stop can set a limit", async () => {
    await using db = await open({ memory: true, logger: silentLogger });
    const jobs = db.queue("default");
    await jobs.pushMany(["quick", "endless"]);
    const aborted: string[] = [];
    const worker = jobs.work({ concurrency: 2 }, (task) => {
      task.signal.addEventListener("abort", () => aborted.push(task.text()));
      return task.text() === "quick" ? sleep(30) : hang();
    });
    await until(() => worker.inHand === 2);
    const patient = worker.stop({ timeout: "1h" });
    await until(() => worker.inHand === 1);
    await Promise.all([patient, worker.stop({ timeout: 0 })]);
    assert.deepEqual([aborted, (await jobs.peek())[0]?.deliveries], [["endless"], 0]);
  });

  test("a detached worker leaves its task to the lease, as a close does", async () => {
    await using db = await open({ memory: true, logger: silentLogger });
    await db.queue("default").push("x");
    const worker = db.queue("default").work({ detached: true }, hang);
    await until(() => worker.inHand === 1);
    await worker.stop({ timeout: 0 });
    assert.equal((await db.queue("default").count()).leased, 1);
  });

  test("a mistake in the options is logged, and the worker stops anyway", async () => {
    const warnings: string[] = [];
    const warn = (_: object, text: string): void => void warnings.push(text);
    await using db = await open({ memory: true, logger: { ...silentLogger, warn } });
    for (const given of [{ timeout: "soon" }, { timout: 5 }, "5s", "SIGTERM", 0])
      await db
        .queue("default")
        .work(hang)
        .stop(given as never);
    assert.equal(warnings.length, 3);
    assert.match(warnings.join("\n"), /is "soon".*\n.*did you mean timeout.*\n.*must be an object/);
  });
});

for (const [name, kind] of Object.entries(kinds))
  for (const cause of ["timeout", "worker.close", "db.close"])
    test(`Q95: a ${name} has one signal, which aborts at ${cause}`, async () => {
      await using db = await open({ memory: true });
      await kind.create(db);
      await kind.add(db);
      let signals: AbortSignal[] = [];
      const body: Body = (...given) => ((signals = given), hang());
      const worker = kind.work(db, body, cause === "timeout" ? { timeout: 20 } : {});
      await until(() => signals.length > 0);
      if (cause === "worker.close") worker.close();
      const closed = cause === "db.close" && db.close();
      await until(() => must(signals[0]).aborted);
      assert.equal(new Set(signals).size, 1);
      await closed;
    });
