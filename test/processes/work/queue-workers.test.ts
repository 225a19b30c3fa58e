/** One node lists the workers of every kind that are connected to another, on both engines. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { limits } from "../../../src/base/limits.ts";
import { processLabel } from "../../../src/base/process-label.ts";
import { connect as connectHttp } from "../../../src/browser.ts";
import { queue as defineQueue } from "../../../src/client/public-names.ts";
import { connect } from "../../../src/embedded/connect.ts";
import type { QueueWorkers, RunningTasks } from "../../../src/protocol/overview.ts";
import { eventually } from "../../support/checks.ts";
import { freshLog } from "../../support/postgres/instances.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { freePort } from "../../support/resources.ts";
import { textOf } from "../../support/processes/client.ts";
import { ServerProcess, anyPort, notBuilt, run } from "../../support/processes/program.ts";

function start(name: string, flags: readonly string[], settings = ""): Promise<ServerProcess> {
  return ServerProcess.start({ flags: ["--name", name, ...flags], http: anyPort, settings });
}

async function untilListed(
  node: ServerProcess,
  queue: string,
  expected: readonly string[],
): Promise<QueueWorkers> {
  let list = {} as QueueWorkers;
  await eventually(
    async () => {
      list = (await (
        await fetch(`${node.url}/v1/queue-workers?queue=${queue}`)
      ).json()) as QueueWorkers;
      const lines = list.workers.map((it) =>
        [it.node, it.via, it.address?.split(":")[0], it.name ?? it.client, it.waits, it.held].join(
          "|",
        ),
      );
      return isDeepStrictEqual(lines.sort(), expected);
    },
    () => JSON.stringify(list),
  );
  return list;
}

async function checkWorkers(a: ServerProcess, flags: readonly string[]): Promise<void> {
  await using own = await connect(a.address, { discover: false });
  await own.queue("hooks").create();
  await own.queue(defineQueue("mails", { lease: "1h" })).create();
  await own.queue("mails").pushMany(["1", "2", "3"]);
  const url = `http://127.0.0.1:${await freePort()}/`;
  await using b = await start("b", flags, `queues:\n  hooks:\n    handler: ${url}\n`);
  await untilListed(a, "hooks", ["b|handler|||1|0"]);

  const raw = await b.connect();
  const long = "n".repeat(limits.workerNameMaxLength + 1);
  await raw.call("HELLO", "3", "SETNAME", "script");
  assert.match(
    textOf(await raw.call("QUEUE.SUBSCRIBE", "mails", "CREDIT", "1", "NAME", long)),
    /^-BADVALUE name/,
  );
  await raw.call("QUEUE.POP", "mails", "COUNT", "2");
  await using resp = await connect(b.address, { discover: false });
  await using http = await connectHttp(b.url, { discover: false });
  await http.queue("mails").pop();
  const workers = [
    own.queue("mails").work({ name: long }, () => {}),
    resp.queue("mails").work({ name: "one" }, () => {}),
    resp.queue("mails").work({ name: "two" }, () => {}),
    http.queue("mails").work({ name: "stream" }, () => {}),
  ];
  const { otherHeld } = await untilListed(a, "mails", [
    `a|resp|127.0.0.1|${long.slice(1)}|1|0`,
    "b|http|127.0.0.1|stream|1|0",
    "b|resp|127.0.0.1|one, two|2|0",
    "b|resp|127.0.0.1|script|0|2",
  ]);
  assert.equal(otherHeld, 1);

  await Promise.all(workers.map((worker) => worker.stop()));
  const popped = fetch(`${b.url}/v1/queues/mails/pop`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"waitMs":60000}',
  });
  await untilListed(a, "mails", ["b|detached|||1|", "b|resp|127.0.0.1|script|0|2"]);
  raw.close();
  await (await popped).text();
  await untilListed(a, "mails", []);

  await own.queue("default").push("slow");
  http.queue("default").work({ name: "slow" }, () => new Promise(() => {}));
  const listed = await untilListed(a, "default", ["b|http|127.0.0.1|slow|1|1"]);
  const peeked = await fetch(`${a.url}/v1/queues/default/peek?state=leased&holders=true`);
  const [{ holder, worker, leasedAtMs }] = JSON.parse(await peeked.text()).tasks;
  assert.deepEqual([holder, worker], [listed.workers[0]?.holder, "slow"]);
  assert.ok(leasedAtMs > 0);

  await own.queue("default").push("newer");
  resp.queue("default").work(() => new Promise(() => {}));
  let running: string[] = [];
  await eventually(
    async () => {
      const response = await fetch(`${a.url}/v1/running-tasks`);
      const { tasks } = (await response.json()) as RunningTasks;
      running = tasks.map((it) => [it.queue, it.worker, it.node, it.via, it.process].join("|"));
      const label = processLabel();
      const detached = ["mails||||", "mails||||"];
      const expected = [...detached, `default|slow|b|http|${label}`, `default||b|resp|${label}`];
      return isDeepStrictEqual(running, expected);
    },
    () => running.join("\n"),
  );
  const { stdout } = await run(["status", "--address", a.address]);
  assert.match(stdout, new RegExp(`^default +\\d+ .* slow +${process.pid}@\\S+ +b$`, "m"));
}

suite("the workers of a queue", { skip: notBuilt, concurrency: 2 }, () => {
  test("a member lists the workers of another member", async () => {
    await using a = await start("a", []);
    await checkWorkers(a, ["--join", a.address]);
  });

  test(
    "an instance on PostgreSQL lists the workers of another instance",
    { skip: noPostgres },
    async () => {
      await using server = await PostgresServer.create();
      const { url, schema } = freshLog(server);
      const flags = ["--log", url, "--log-schema", schema];
      await using a = await start("a", flags);
      await checkWorkers(a, flags);
    },
  );
});
