/** 64 overlapping calls keep their order (P11) while real processes restart. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { withTruba } from "../../../src/bullmq.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { connect, open, type Truba } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { assertRising, NumberedWrites } from "../../support/numbered-writes.ts";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { Program } from "../../support/processes/library-program.ts";
import { anyPort, notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { seedOfRound } from "../../support/round.ts";

const logger = silentLogger;

/** Keeps 64 calls in flight. `faults` gets a function that waits until more calls have ended. */
async function underLoad(
  seed: number,
  call: (draw: number) => Promise<unknown>,
  faults: (progress: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom(seed);
  let endedCount = 0;
  const load = { isOver: false, isFull: false };
  const callers = Array.from({ length: 64 }, async () => {
    for (; !load.isOver; endedCount++) {
      await call(random.u32());
      // All 64 are in flight when a fault begins. At other times, pauses keep the data small.
      if (!load.isFull) await sleep(random.u32() % 200);
    }
  });
  const progress = async (): Promise<void> => {
    const wanted = endedCount + 300;
    load.isFull = true;
    await eventually(() => endedCount >= wanted);
    load.isFull = false;
  };
  try {
    await progress();
    await faults(progress);
  } finally {
    load.isOver = true;
    await Promise.all(callers);
  }
}

async function restart(server: ServerProcess, count: number, progress: () => Promise<void>) {
  for (let round = 0; round < count; round++) {
    await server.end(round % 2 === 0 ? "SIGTERM" : "SIGKILL");
    await server.start();
    await progress();
  }
}

/** A patch without an id may reject: its lost response cannot be retried. */
async function check(writes: NumberedWrites, t: { diagnostic(text: string): void }) {
  await writes.assertOrdered();
  assert.deepEqual(
    writes.rejections.filter((rejection) => rejection !== "patch: UNKNOWNOUTCOME"),
    [],
  );
  t.diagnostic(`${writes.callsCount} calls, ${writes.rejections.length} with an unknown outcome`);
}

suite("P11: nothing is lost, doubled or out of order", { skip: notBuilt }, () => {
  const clients = [
    { way: "RESP", count: 10, reach: ({ address }: ServerProcess) => connect(address) },
    { way: "HTTP", count: 2, reach: ({ url }: ServerProcess) => connectHttp(url) },
  ];
  for (const { way, count, reach } of clients)
    test(`over ${way}, through ${count} restarts of a server`, async (t) => {
      await using server = await ServerProcess.start({ http: anyPort });
      await using db: Truba = await reach(server);
      const writes = await new NumberedWrites(db).prepare();
      await underLoad(
        seedOfRound(t),
        (draw) => writes.call(draw),
        (progress) => restart(server, count, progress),
      );
      await check(writes, t);
    });

  test("in truba/bullmq, through restarts of a server", async (t) => {
    await using server = await ServerProcess.start();
    await using db = await connect(server.address);
    const queue = new (withTruba(db).Queue)("mails");
    let count = 0;
    const add = (draw: number) => {
      const data = ++count;
      if (draw % 3 === 0) return queue.addBulk([{ name: "bulk", data }]);
      return queue.add("one", data, draw % 3 === 1 ? { jobId: `job-${data}` } : {});
    };
    await underLoad(seedOfRound(t), add, (progress) => restart(server, 2, progress));
    const numbers = (await queue.getWaiting()).map(({ data }) => data as number);
    assert.equal(numbers.length, count);
    assertRising("the queue", numbers);
  });

  for (const signal of ["SIGTERM", "SIGKILL"] as const)
    test(`through the takeover of a directory after ${signal}`, async (t) => {
      using directory = new TemporaryDirectory();
      const source = `
        import { open } from ${JSON.stringify(builtLibrary)};
        const db = await open(".", { shared: true });
        const alive = setInterval(() => {}, 1000);
        process.on("SIGTERM", () => db.close().then(() => clearInterval(alive)));
        console.log("opened");`;
      await using owner = new Program(["--input-type=module", "-e", source], directory.path);
      assert.ok(await owner.says(/opened/), owner.text);
      await using db = await open(directory.path, { shared: true, logger });
      const writes = await new NumberedWrites(db).prepare();
      await underLoad(
        seedOfRound(t),
        (draw) => writes.call(draw),
        (progress) => owner.end(signal).then(progress),
      );
      await check(writes, t);
      assert.deepEqual(writes.rejections, []);
    });

  test("through a stop of each member of a cluster", async (t) => {
    await using cluster = await ProcessCluster.start();
    await using db = await connect(cluster.node(0).address);
    // A client has `stopLingerMs` to move. If it misses that, no other member can resend its change.
    const lost = "patch with an id: UNKNOWNOUTCOME after a failover";
    const writes = await new NumberedWrites(db).prepare();
    await underLoad(
      seedOfRound(t),
      (draw) => writes.call(draw),
      async (progress) => {
        for (const node of cluster.nodes) {
          const earlier = writes.rejections.splice(0);
          const startMs = performance.now();
          await node.end("SIGTERM");
          const wasStarved = performance.now() - startMs > 2 * limits.stopLingerMs;
          await node.start();
          await progress();
          await cluster.whole();
          const own = writes.rejections.splice(0).filter((each) => !wasStarved || each !== lost);
          writes.rejections.push(...earlier, ...own);
        }
      },
    );
    await eventually(async () => (await db.document("list").status()).agreement === "converged");
    await check(writes, t);
  });

  test("through a crash of PostgreSQL", { skip: noPostgres }, async (t) => {
    await using postgres = await PostgresServer.create();
    await using db = await open({ memory: true, log: postgres.url, logger });
    const writes = await new NumberedWrites(db, /patch/).prepare({ hasDocuments: false });
    await underLoad(
      seedOfRound(t),
      (draw) => writes.call(draw),
      async (progress) => {
        await postgres.kill();
        // The node refuses writes only after it has waited for three seconds.
        await sleep(4_000);
        await postgres.start();
        await progress();
      },
    );
    await check(writes, t);
  });
});
