/** Schedules on real nodes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { ServerProcess, anyPort, run } from "../../support/processes/program.ts";

test("each due time fires once, although the leader and then all nodes are killed", async () => {
  await using cluster = await ProcessCluster.start({ flags: ["--partitions", "1"] });
  await using db = await connect(cluster.nodes.map(({ address }) => address).join(","));
  const queue = db.queue("default");
  const options = { cron: "* * * * * *", catchUp: "all", placeholder: "DUE" } as const;
  await queue.schedules.create("tick", "DUE", options);
  const firesAgain = async (): Promise<void> => {
    const sinceMs = Date.now();
    const hasFired = async () => (await queue.schedules.get("tick")).lastAtMs > sinceMs;
    await eventually(hasFired, () => "the schedule does not fire");
  };
  await firesAgain();
  await (await cluster.leader()).kill();
  await firesAgain();
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await firesAgain();
  const tasks = await queue.peek({ count: 1_000 });
  const times = tasks.map((task) => Date.parse(task.text()));
  const gaps = times.slice(1).map((timeMs, i) => timeMs - (times[i] ?? 0));
  assert.deepEqual(new Set(gaps), new Set([1_000]));
});

test("the metrics and the status show a schedule that cannot fire", async () => {
  await using node = await ServerProcess.start({ http: anyPort });
  await using db = await connect(node.address);
  const queue = db.queue("reports");
  await queue.create();
  await queue.schedules.create("tick", "a", { cron: "* * * * * *" });
  await queue.delete();
  const get = (path: string) => fetch(`${node.url}${path}`);
  const counts = async (count: number) =>
    (await (await get("/metrics")).text()).includes(`\ntruba_schedules_failing ${count}\n`);
  await eventually(
    () => counts(1),
    () => "the metric does not rise",
  );
  const status = (await (await get("/v1/status")).json()) as Record<string, unknown>;
  assert.deepEqual(
    [status["failingSchedulesCount"], status["failingSchedules"]],
    [1, [{ schedule: "tick", queue: "reports", kind: null, error: "NOQUEUE" }]],
  );
  const { stdout } = await run(["status", "--address", node.address]);
  assert.match(stdout, /Schedules:? +1 failing\nSchedule:? +tick of queue reports: NOQUEUE\n/);
  await queue.schedules.delete("tick");
  assert.ok(await counts(0));
});
