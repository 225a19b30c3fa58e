/** Handlers that block the event loop, with a node in the same process and in another. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectOverHttp } from "../../../src/browser.ts";
import { connect, open, queue, session, workflow } from "../../../src/index.ts";
import { until } from "../../support/checks.ts";
import { anyPort, notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

const reports = queue("reports", { lease: "1s", keep: "1h", maxDeliveries: 1 });
const exports = session("export", { silence: "1s", repeats: 1 });

suite("a handler that blocks the event loop", { skip: notBuilt }, () => {
  test("keeps its task, session or step beyond the lease if the node was blocked too", async () => {
    using place = new TemporaryDirectory();
    await using db = await open(place.path, { sessions: [exports] });
    const happened: unknown[] = [];
    const options = { onError: (error: unknown) => void happened.push(error) };
    const render = async (name: string): Promise<void> => {
      happened.push(name);
      block(name === "returns at once" ? 1_200 : 2_100);
      if (name !== "returns at once") await sleep(300);
    };
    const [jobs, sessions] = [db.queue(reports), db.sessions(exports)];
    await jobs.create();
    jobs.work(options, (task) => render(task.text()));
    for (const name of ["returns at once", "task"]) await jobs.result((await jobs.push(name)).task);
    sessions.handle(options, () => render("session").then(() => ({ delete: true })));
    await sessions.start("a");
    await until(async () => (await sessions.list()).length === 0, "the session ends");
    const runs = db.workflows(workflow("report", { silence: "1s" }));
    runs.work(options, (ctx) => ctx.step("render", () => render("step")));
    await runs.result((await runs.start()).id);
    assert.deepEqual(happened, ["returns at once", "task", "session", "step"]);
  });

  test("is named as the cause when a server has declared its task or session dead", async () => {
    await using node = await ServerProcess.start();
    const errors: string[] = [];
    const options = { onError: (error: unknown) => void errors.push(String(error)) };
    const reported = (setting: string) =>
      until(
        () => errors.some((text) => /event loop was blocked/.test(text) && text.endsWith(setting)),
        setting,
      );
    {
      await using db = await connect(node.address);
      await db.queue(reports).create();
      db.queue(reports).work(options, () => block(2_000));
      await db.queue(reports).push("a");
      await reported("lease");
    }
    await using db = await connect(node.address);
    await db.sessions(exports).create();
    db.sessions(exports).handle(options, () => {
      block(2_000);
      return { delete: true };
    });
    await db.sessions(exports).start("a");
    await reported("silence");
  });

  test("Q106, Q107: over HTTP its late result counts, and its worker then gets new work", async () => {
    await using node = await ServerProcess.start({ http: anyPort });
    await using db = await connectOverHttp(node.url);
    const jobs = db.queue("jobs", { lease: "1s", keep: "1h" });
    await jobs.create();
    const happened: unknown[] = [];
    jobs.work({ concurrency: 4, onError: (error) => void happened.push(error) }, (task) => {
      happened.push(task.text());
      if (task.text() === "slow") block(2_000);
    });
    for (const name of ["slow", "next"]) await jobs.result((await jobs.push(name)).task);
    assert.deepEqual(happened, ["slow", "next"]);
  });

  test("gets its acknowledgement sent before the next prefetched tasks use up the lease", async () => {
    await using node = await ServerProcess.start();
    await using db = await connect(node.address);
    const jobs = db.queue(queue("jobs", { lease: "3s", keep: "1h" }));
    await jobs.create();
    const values = ["a", "b", "c", "d", "e"];
    const pushed = await jobs.pushMany(values);
    const happened: unknown[] = [];
    jobs.work({ prefetch: 5, onError: (error) => void happened.push(error) }, (task) => {
      happened.push(task.text());
      if (task.deliveries === 1) block(700);
    });
    for (const { task } of pushed) await jobs.result(task);
    assert.deepEqual(happened, values);
  });
});
