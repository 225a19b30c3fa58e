/** Uses each part of the installed package once. Runtimes, bundlers and test runners all run it. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, FatalError, open, Truba } from "truba";

export async function tour({ listens = true } = {}) {
  const place = mkdtempSync(join(tmpdir(), "truba-tour-"));
  const data = join(place, "data");
  const first = await open(data, { shared: true });
  const db = await open(data, { shared: true });
  assert.ok(db instanceof Truba);
  await db.document("plan").put({ steps: 1 });
  await first.close();
  await work(db);
  await mount(db);
  // Enough for new segments and a checkpoint.
  for (let i = 0; i < 70; i++) await db.records().set("large", Buffer.alloc(1_000_000, i));
  assert.ok((await db.backup(join(place, "backup"))).bytes > 1_000_000);
  await db.close();

  const alone = await open(data);
  await assert.rejects(open(data), { code: "DATALOCKED" });
  assert.equal((await alone.records().get("large")).bytes()[0], 69);
  assert.equal((await alone.document("plan").get()).value.steps, 1);
  await work(alone);
  if (listens) await listen(alone);
  else await assert.rejects(alone.listen({ port: 0 }), /mark "truba" as external/);
  await alone.close();
  const log = "postgres://nobody@127.0.0.1:1/none";
  await assert.rejects(open(join(place, "cache"), { log }), /npm install pg/);
  rmSync(place, { recursive: true });
  return "toured";
}

async function work(db) {
  const tenant = new AsyncLocalStorage();
  const jobs = db.queue("jobs");
  await jobs.create();
  await jobs.schedules.create("yearly", "late", { cron: "0 0 1 1 *" });
  const seen = new Promise((resolve) => {
    tenant.run("worker", () =>
      jobs.work((task) => resolve(`${tenant.getStore()} ${task.bytes().length}`)),
    );
  });
  await tenant.run("request", () => jobs.push(Buffer.alloc(50_000), { at: new Date() }));
  assert.equal(await seen, "worker 50000");

  const orders = db.workflows("order");
  orders.work(async (ctx) => {
    const inStep = await tenant.run("step", () => ctx.step("read", () => tenant.getStore()));
    await ctx.sleep(10);
    const failed = ctx.step("fail", () => Promise.reject(new FatalError("declined")));
    return `${inStep} ${await failed.catch((error) => error.message)}`;
  });
  assert.equal(await orders.result((await orders.start()).id), "step declined");
}

async function mount(db) {
  const server = createServer(db.console({ role: "read", path: "/jobs" })).listen(0, "127.0.0.1");
  await once(server, "listening");
  await visit(`http://127.0.0.1:${server.address().port}/jobs`);
  server.close();
  server.closeAllConnections();
}

async function listen(db) {
  const { url, clientAddress } = await db.listen({ port: 0, clientPort: 0 });
  await visit(url);
  assert.match(await (await fetch(`${url}/metrics`)).text(), /truba_feature_level/);
  const remote = await connect(clientAddress);
  await remote.queue("default").push("hello");
  assert.equal((await remote.queue("default").pop()).text(), "hello");
  await remote.close();
}

async function visit(url) {
  assert.match(await (await fetch(`${url}/page.js`)).text(), /Skip to the content/);
  assert.equal((await (await fetch(`${url}/v1/status`)).json()).ready, true);
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  assert.match(await (await fetch(`${url}/v1/queue.list`, post)).text(), /"jobs"/);
}
