/** The HTTP port of a real process, with curl, promtool, and a client that is killed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { eventually } from "../../support/checks.ts";
import {
  notBuilt,
  anyPort,
  missing,
  patientStop,
  RunningProcess,
  ServerProcess,
} from "../../support/processes/program.ts";

// @inputs none

const noCurl = missing("curl");
const noPromtool = missing("promtool");

/** Runs curl, and returns the response's body and status. */
function curl(...args: readonly string[]): { body: string; status: number } {
  const { stdout, stderr, status } = spawnSync(
    "curl",
    ["-sS", "--max-time", "10", "-w", "\n%{http_code}", ...args],
    { encoding: "utf8" },
  );
  assert.equal(status, 0, stderr);
  const at = stdout.lastIndexOf("\n");
  return { body: stdout.slice(0, at), status: Number(stdout.slice(at + 1)) };
}

async function json(url: string, request: RequestInit = {}): Promise<Record<string, unknown>> {
  const answer = await fetch(url, request);
  return (await answer.json()) as Record<string, unknown>;
}

const post = (body: object): RequestInit => ({
  method: "POST",
  headers: { "content-type": "application/json" },
  body: JSON.stringify(body),
});

suite("the HTTP port of a process", { skip: notBuilt }, () => {
  const shared = new ServerProcess({ http: anyPort });
  before(() => shared.start());
  after(() => shared[Symbol.asyncDispose]());

  test(
    "curl pushes, pops and acknowledges a task, and stores a record",
    { skip: noCurl },
    async () => {
      const { url } = shared;
      const pushed = curl(
        "-H",
        "Content-Type: text/plain",
        "-d",
        "hello",
        `${url}/v1/queues/default/tasks`,
      );
      assert.equal(pushed.status, 201, pushed.body);
      const popped = curl("-X", "POST", `${url}/v1/queues/default/pop`);
      assert.equal(popped.status, 200, popped.body);
      const { tasks } = JSON.parse(popped.body) as {
        tasks: { task: number; lease: number; payload: string }[];
      };
      assert.equal(tasks[0]?.payload, Buffer.from("hello").toString("base64"));
      const leases = JSON.stringify({ leases: tasks.map(({ task, lease }) => ({ task, lease })) });
      const acked = curl(
        "-H",
        "Content-Type: application/json",
        "-d",
        leases,
        `${url}/v1/queues/default/ack`,
      );
      assert.deepEqual(JSON.parse(acked.body), { settled: 1, lost: [] });
      const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
      assert.equal(
        curl("-T", join(import.meta.dirname, "http.test.ts"), `${url}/v1/records/${key}`).status,
        201,
      );
      assert.match(curl(`${url}/v1/records/${key}`).body, /The HTTP port of a real process/);
    },
  );

  test("shutdown responds to waiting pops, ends event streams and exits with 0", async () => {
    await using server = await ServerProcess.start({ http: anyPort, flags: patientStop });
    const { url } = server;
    await fetch(`${url}/v1/queues/jobs`, { method: "PUT" });
    const waiting = fetch(`${url}/v1/queues/jobs/pop`, post({ waitMs: 60_000 }));
    const stream = await fetch(`${url}/v1/queues/jobs/tasks?credit=1`, {
      headers: { accept: "text/event-stream" },
    });
    const events = stream.text();
    await eventually(async () =>
      /^truba_takers_waiting 2$/m.test(await (await fetch(`${url}/metrics`)).text()),
    );
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
    const answer = await waiting;
    assert.equal(answer.status, 503);
    assert.equal(((await answer.json()) as { code: string }).code, "SHUTTINGDOWN");
    assert.match(await events, /^event: subscription\n[\s\S]*event: ended\ndata: .*SHUTTINGDOWN/);
  });

  test(
    "tasks that were leased through an event stream return when the client is killed",
    { skip: noCurl },
    async () => {
      const { url } = shared;
      for (let i = 0; i < 3; i++)
        await fetch(`${url}/v1/queues/default/tasks`, { method: "POST", body: String(i) });
      const stream = `${url}/v1/queues/default/tasks?credit=3`;
      await using reader = new RunningProcess([
        "curl",
        "-sSN",
        "-H",
        "Accept: text/event-stream",
        stream,
      ]);
      const counts = () => json(`${url}/v1/queue.count`, post({ queue: "default" }));
      await eventually(
        async () => (await counts())["leased"] === 3 && reader.stdout.includes("event: tasks"),
        () => `no task was leased: ${reader.stdout}`,
      );
      await reader.end("SIGKILL");
      await eventually(async () => (await counts())["waiting"] === 3);
      assert.match(reader.stdout, /event: tasks\ndata: \[\{"task":/);
    },
  );

  test("promtool accepts /metrics without a warning", { skip: noPromtool }, async () => {
    const { url } = shared;
    await fetch(`${url}/v1/queues/default/tasks`, { method: "POST", body: "x" });
    await fetch(`${url}/v1/queues/none`);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    for (const name of [
      "process_cpu_seconds_total",
      "nodejs_eventloop_lag_seconds",
      "truba_disk_free_bytes",
    ])
      assert.match(metrics, new RegExp(`^${name} [\\d.e+-]+$`, "m"));
    const { status, stdout, stderr } = spawnSync("promtool", ["check", "metrics"], {
      input: metrics,
      encoding: "utf8",
    });
    assert.equal(`${stdout}${stderr}`, "");
    assert.equal(status, 0);
  });
});
