/** Running work while PostgreSQL is away for all instances, or for one alone. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { connect, open } from "../../../src/index.ts";
import { LossyProxy } from "../../client/lossy-proxy.ts";
import { RunningWork } from "../../client/running-work.ts";
import { type Way, ways } from "../../client/ways.ts";
import { Gate, until } from "../../support/checks.ts";
import { freshLog, instance } from "../../support/postgres/instances.ts";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { Client, textOf } from "../../support/processes/client.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

/** Long enough for a client to leave a silent connection, and to fail in its reclaim. */
const outageMs = 2 * limits.clientSilenceMs + limits.reclaimGraceMs + 1_000;

/** With `reopens`, the ports are closed and opened again during the outage, which ends all streams. */
async function workThroughOutage(way: Way, { reopens = false } = {}): Promise<void> {
  await using server = await PostgresServer.create();
  using folder = new TemporaryDirectory();
  const { host } = new URL(server.url);
  await using proxy = await LossyProxy.before(host);
  // The writes of finished work must outlast it.
  const options = { timeout: "5s" } as const;
  const log = { log: server.url.replace(host, proxy.address), partitions: 1 };
  await using own = await open(folder.path, { ...options, ...log, logger: silentLogger });
  const ports = { port: await freePort(), clientPort: await freePort() };
  const listening = await own.listen(ports);
  const { url, clientAddress = "" } = listening;
  await using db =
    way === "in process"
      ? own
      : await (way === "over RESP" ? connect(clientAddress, options) : connectHttp(url, options));
  // Of each kind, one handler ends during the outage, so that its worker asks for more work.
  const [inOutage, afterOutage] = [new Gate(), new Gate()];
  let count = 0;
  const body = () => (count++ % 2 === 0 ? inOutage : afterOutage).opened;
  const work = await RunningWork.start(db, { tags: ["a", "a"], until, body });
  // The connection of a busy worker has a write in flight, which holds up all later responses.
  proxy.hangs = true;
  const written = db
    .records()
    .set("key", "value")
    .catch(() => {});
  await sleep(100);
  await server.kill();
  proxy.hangs = false;
  const outage = sleep(outageMs);
  if (reopens) await listening.close().then(() => own.listen(ports));
  inOutage.open();
  await outage;
  await server.start();
  await until(() =>
    db
      .records()
      .get("key")
      .then(
        () => true,
        () => false,
      ),
  );
  afterOutage.open();
  await written;
  await work.assertRunsOnce();
}

suite("P4: an outage of PostgreSQL", { skip: noPostgres, concurrency: true }, () => {
  test("work that ends during it or after it runs once, in the process, over RESP and over HTTP, also if its stream ends", async () => {
    const reclaimed = workThroughOutage("over HTTP", { reopens: true });
    await Promise.all([...ways.map((way) => workThroughOutage(way)), reclaimed]);
  });

  test("P7: a Redis client's pipeline gets errors while it hangs, and each write is applied at most once", async () => {
    await using server = await PostgresServer.create();
    using folder = new TemporaryDirectory();
    const { host } = new URL(server.url);
    await using proxy = await LossyProxy.before(host);
    const log = server.url.replace(host, proxy.address);
    await using db = await open(folder.path, { log, logger: silentLogger });
    const clientPort = await freePort();
    await db.listen({ port: await freePort(), clientPort });
    using client = await Client.connect(clientPort);
    await client.call("SET", "sent", "0");
    proxy.hangs = true;
    const commands = ["INCR sent", "GET held", "INCR held"].map((line) => line.split(" "));
    const replies = Promise.all(client.pipeline(commands));
    let codes: unknown[] = [];
    void replies.then((all) => (codes = all.map((reply) => textOf(reply).split(" ")[0])));
    await until(() => codes.length > 0, "the replies arrive");
    assert.deepEqual(codes.slice(0, 2), ["-UNKNOWNOUTCOME", "-NOQUORUM"]);
    assert.match(String(codes[2]), /^-(OVERLOADED|NOQUORUM)$/);
    proxy.hangs = false;
    proxy.cut();
    await until(async () => textOf(await client.call("GET", "sent")) === "1", "it is applied");
    assert.equal(textOf(await client.call("GET", "held")), "nil");
  });

  test("an instance that alone is cut off aborts its work when the lease or silence ends", async () => {
    await using server = await PostgresServer.create();
    const log = freshLog(server);
    const { host } = new URL(log.url);
    await using proxy = await LossyProxy.before(host);
    await using a = await instance({ ...log, url: log.url.replace(host, proxy.address) });
    const tasks = a.db.queue("jobs", { lease: "6s" });
    const sessions = a.db.sessions("orders", { silence: "6s" });
    const runs = a.db.workflows("imports", { silence: "6s" });
    await Promise.all([tasks.create(), sessions.create()]);
    await Promise.all([tasks.push("x"), sessions.start("x"), runs.start(null)]);
    const signals: AbortSignal[] = [];
    const work = ({ signal }: { signal: AbortSignal }): Promise<void> => {
      signals.push(signal);
      return sleep(60_000, undefined, { signal });
    };
    const quiet = { onError() {} };
    tasks.work(quiet, work);
    sessions.handle(quiet, work);
    runs.work(quiet, (ctx) => ctx.step("load", work));
    await until(() => signals.length === 3);
    proxy.hangs = true;
    await until(() => signals.every(({ aborted }) => aborted), "all are aborted", 20_000);
    const reasons = signals.map(({ reason }) => String(reason));
    for (const reason of reasons) assert.match(reason, /its lease expired|was silent for/);
    proxy.hangs = false;
    proxy.cut();
  });
});
