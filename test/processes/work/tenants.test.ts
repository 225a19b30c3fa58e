/** One large tenant and fifty small ones on three real nodes, while a leader and a worker die. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { RunningProcess, notBuilt } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { byRound } from "../../support/round.ts";

const limit = 16;
const largeCount = byRound({ short: 20_000, long: 100_000 });
const smallNames = Array.from({ length: 50 }, (_, at) => `small-${at}`);
const patienceMs = 600_000;

/** Notes the start and the end of each handler in a file that all workers append to. */
const worker = `
  import { openSync, writeSync } from "node:fs";
  const [library, addresses, journal] = process.argv.slice(1);
  const db = await (await import(library)).connect(addresses.split(","));
  const file = openSync(journal, "a");
  const options = { concurrency: 32, backoff: { first: 50 }, onError() {} };
  db.queue("imports").work(options, async ({ task, group, deliveries }) => {
    const note = (event) => writeSync(file, [event, process.pid, group, task].join(" ") + "\\n");
    note("start");
    await new Promise((resolve) => setTimeout(resolve, 1));
    const fails = task % 7 === 0 && deliveries === 1;
    note(fails ? "fail" : "done");
    if (fails) throw new Error("try again");
  });`;

test(
  "Q99, Q100: no tenant exceeds its limit or waits for another",
  { skip: notBuilt },
  async (t) => {
    await using cluster = await ProcessCluster.start();
    using folder = new TemporaryDirectory();
    const journal = join(folder.path, "journal");
    const addresses = cluster.running.map(({ address }) => address);
    await using db = await connect(addresses);
    const imports = db.queue("imports", { groupConcurrency: limit });
    await imports.create();
    const rows = Array.from({ length: 5_000 }, () => "row");
    for (let at = 0; at < largeCount; at += rows.length)
      await imports.pushMany(rows, { group: "large" });
    for (const group of smallNames) await imports.pushMany(["a", "b", "c"], { group });

    const words = ["--input-type=module", "-e", worker, builtLibrary, addresses.join(), journal];
    await using victim = new RunningProcess([process.execPath, ...words]);
    await using _other = new RunningProcess([process.execPath, ...words]);
    const leftBelow = (count: number): Promise<void> =>
      eventually(
        async () => {
          const { waiting, delayed, leased, dead } = await imports.count();
          return waiting + delayed + leased + dead < count;
        },
        () => `fewer than ${count} tasks are left`,
        patienceMs,
      );
    await leftBelow(0.9 * largeCount);
    const [leader] = (await db.where("imports")).nodes;
    const leading = cluster.running.find(({ address }) => address === leader?.address);
    assert.ok(leading, "the queue's leader is known");
    await leading.kill();
    await leftBelow(0.5 * largeCount);
    // Its leases end with its connection, so it must be seen to stop before another task starts.
    victim.child.kill("SIGSTOP");
    await eventually(() => readFileSync(`/proc/${victim.child.pid}/stat`, "utf8").includes(") T "));
    appendFileSync(journal, `killed ${victim.child.pid}\n`);
    await victim.end("SIGKILL");
    await leftBelow(1);

    let running: { pid: string; group: string; task: string }[] = [];
    const firstStarts = new Map<string, number>();
    const done = new Set<string>();
    let [startsCount, most] = [0, 0];
    for (const line of readFileSync(journal, "utf8").trim().split("\n")) {
      const [event, pid = "", group = "", task = ""] = line.split(" ");
      running = running.filter(
        (one) => one.pid !== pid || (event !== "killed" && one.task !== task),
      );
      if (event === "done") done.add(task);
      if (event !== "start") continue;
      running.push({ pid, group, task });
      most = Math.max(most, running.filter((one) => one.group === group).length);
      if (!firstStarts.has(group)) firstStarts.set(group, startsCount + 1);
      startsCount++;
    }
    const latest = Math.max(...smallNames.map((group) => firstStarts.get(group) ?? Infinity));
    t.diagnostic(`${startsCount} starts; the last small tenant began with start ${latest}`);
    assert.deepEqual([most, done.size], [limit, largeCount + 3 * smallNames.length]);
    assert.ok(latest <= 500, `a small tenant began with start ${latest}`);
  },
);
