/** The guide's recipes for a shutdown and for "at most once", with real worker processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../src/index.ts";
import { LossyProxy } from "../../client/lossy-proxy.ts";
import { builtLibrary } from "../../support/build.ts";
import { until } from "../../support/checks.ts";
import { Program } from "../../support/processes/library-program.ts";
import { anyPort, notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { byRound } from "../../support/round.ts";

/** Prints each start of a task, which takes as many milliseconds as it says. */
const worker = `
  const [library, place, options, shutdown] = process.argv.slice(1);
  const { writeSync } = await import("node:fs");
  const { setTimeout: sleep } = await import("node:timers/promises");
  const truba = await import(place.startsWith("http") ? new URL("browser.js", new URL(library, "file:")) : library);
  const db = await truba.connect(place, { discover: false });
  const worker = db.queue("jobs").work(JSON.parse(options), (task) => {
    writeSync(1, "start " + task.task + " " + task.losses + "\\n");
    return sleep(Number(task.text()), undefined, { signal: task.signal });
  });
  process.on("SIGTERM", async () => {
    await eval("(async () => {" + shutdown + "})()");
    process.exit();
  });`;

const recipe = 'await db.stop({ timeout: "20s" }); await db.close();';

function startWorker(place: string, options: object, shutdown: string): Program {
  const words = [builtLibrary, place, JSON.stringify(options), shutdown];
  return new Program(["--input-type=module", "-e", worker, ...words], ".");
}

suite("Q93: shutdowns of a busy worker over a slow link", { skip: notBuilt }, () => {
  for (const [way, shutdown, rounds] of [
    ["RESP", recipe, byRound({ short: 2, long: 200 })],
    ["RESP", "await worker.stop();", byRound({ short: 4, long: 40 })],
    ["HTTP", "await worker.stop();", byRound({ short: 2, long: 40 })],
  ] as const)
    test(`no task is lost, counted or run twice in ${rounds} of them over ${way}: ${shutdown}`, async () => {
      await using server = await ServerProcess.start({ http: anyPort });
      await using proxy = await LossyProxy.before(way === "RESP" ? server.address : server.url);
      proxy.delayMs = 3;
      const place = way === "RESP" ? proxy.address : `http://${proxy.address}`;
      await using db = await connect(server.address);
      const jobs = db.queue("jobs", { maxDeliveries: 1 });
      await jobs.create();
      const [pushed, started]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        const { waiting } = await jobs.count();
        const texts = Array.from({ length: 1_000 - waiting }, (_, at) => String(at % 5));
        for (const { task } of await jobs.pushMany(texts)) pushed.push(task);
        await using program = startWorker(place, { concurrency: 8 }, shutdown);
        assert.ok(await program.says(/start/), program.text);
        await sleep(round % 40);
        const { code, stderr } = await program.end("SIGTERM");
        assert.deepEqual([code, stderr], [0, ""]);
        started.push(...program.said(/^start (\d+) 0$/gm).map(Number));
        await until(async () => (await jobs.count()).leased === 0);
      }
      const left = await jobs.peek({ count: 1_000 });
      assert.equal((await jobs.count()).dead, 0);
      assert.ok(left.every(({ deliveries, losses = 0 }) => deliveries + losses === 0));
      const all = [...started, ...left.map(({ task }) => task)];
      assert.deepEqual(
        all.toSorted((a, b) => a - b),
        pushed,
      );
    });
});

suite(
  "a detached worker starts a task with one delivery at most once",
  { skip: notBuilt, concurrency: true },
  () => {
    const troubles = {
      "a kill": ["", (program) => program.end("SIGKILL")],
      "a close": ["await db.close();", (program) => program.end("SIGTERM")],
      "the timeout of a stop": [
        "await db.stop({ timeout: 0 });",
        (program) => program.end("SIGTERM"),
      ],
      "an outage of the node": [
        "",
        async (program, server) => {
          await server.kill();
          assert.ok(await program.says(/its lease expired/), program.text);
          await server.start();
        },
      ],
      "a restart of the node": [
        "",
        async (program, server) => {
          await server.end("SIGTERM");
          await server.start();
          await program.end("SIGKILL");
        },
      ],
    } satisfies Record<string, [string, (program: Program, server: ServerProcess) => unknown]>;

    for (const [name, [shutdown, cause]] of Object.entries(troubles))
      test(`through ${name}`, async () => {
        await using server = await ServerProcess.start({ flags: ["--shutdown-seconds", "2"] });
        await using db = await connect(server.address);
        const jobs = db.queue("jobs", { maxDeliveries: 1, lease: "3s" });
        await jobs.create();
        await jobs.push("600000");
        await using first = startWorker(server.address, { detached: true }, shutdown);
        assert.ok(await first.says(/start/), first.text);
        let repeatsCount = 0;
        jobs.work({ detached: true }, () => {
          repeatsCount++;
        });
        await cause(first, server);
        await until(
          async () => repeatsCount > 0 || (await jobs.count()).dead === 1,
          "it ends",
          20_000,
        );
        assert.deepEqual([first.said(/^(start)/gm).length, repeatsCount], [1, 0]);
      });
  },
);
