/**
 * Runs tasks through a rate-limited HTTP handler and a worker while three nodes restart in turn.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../src/embedded/connect.ts";
import { queue } from "../../../src/client/definitions.ts";
import { eventually } from "../../support/checks.ts";
import { listenLocally } from "../../support/resources.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { fourPartitions } from "../../support/processes/program.ts";

export interface AttemptRounds {
  /** The number of tasks for the handler. Every hundredth task always fails. */
  readonly tasks: number;
  /** The handler's rate limit. Further requests in the same second get status 429. */
  readonly perSecond: number;
  readonly rollingRestarts: number;
}

const isPoison = (number: number): boolean => number % 100 === 50;

/** Resolves with a line for the summary. */
export async function attemptRounds({ tasks, perSecond, rollingRestarts }: AttemptRounds) {
  const done = new Set<number>();
  const counts = { throttled: 0, second: 0, inSecond: 0 };
  const server = createServer((request, response) => {
    void json(request).then(
      (event) => {
        const number = Number((event as { data: { payload: { text: string } } }).data.payload.text);
        const second = Math.floor(Date.now() / 1_000);
        counts.inSecond = second === counts.second ? counts.inSecond + 1 : 1;
        counts.second = second;
        if (counts.inSecond > perSecond) {
          counts.throttled++;
          response.writeHead(429, { "retry-after": "1" }).end();
        } else if (isPoison(number))
          response.writeHead(500).end(JSON.stringify({ message: `task ${number} is poison` }));
        else setTimeout(() => (done.add(number), response.end()), 5);
      },
      () => {},
    );
  });
  const handler = `http://127.0.0.1:${await listenLocally(server)}/`;
  // The long task uses half of this time, and a leadership transfer and the clients up to 1.6 s.
  await using cluster = new ProcessCluster({
    flags: [...fourPartitions, "--shutdown-seconds", "10s"],
  });
  const directory = cluster.directory.path;
  writeFileSync(join(directory, "truba.yaml"), JSON.stringify({ queues: { jobs: { handler } } }));
  try {
    while (cluster.nodes.length < 3) await cluster.add({ directory });
    await cluster.whole();
    await using db = await connect(cluster.nodes.map(({ address }) => address));
    const jobs = db.queue(queue("jobs", { maxDeliveries: 3 }));
    const videos = db.queue(queue("videos", { maxDeliveries: 1 }));
    await Promise.all([jobs.create(), videos.create()]);
    // This task runs through every restart, and has only one attempt.
    await videos.push("long");
    const worker = videos.work({ onError() {} }, (_, { signal }) => sleep(1e7, 0, { signal }));
    await eventually(() => worker.inHand === 1);
    const numbers = Array.from({ length: tasks }, (_, number) => number);
    for (let at = 0; at < tasks; at += 1_000) await jobs.pushMany(numbers.slice(at, at + 1_000));
    for (let round = 0; round < rollingRestarts; round++) {
      for (const node of cluster.nodes) {
        const { code, stderr } = await node.end("SIGTERM");
        assert.equal(code, 0, stderr.slice(-2_000));
        await node.start();
        await cluster.whole();
      }
    }
    const doneInRestarts = done.size;
    const isEmpty = async () =>
      jobs.count().then(({ waiting, delayed, leased }) => waiting + delayed + leased === 0);
    await eventually(isEmpty, () => `${done.size} of ${tasks} are done`, 300_000);
    const dead = await jobs.peek({ state: "dead", count: 1_000 });
    assert.deepEqual(
      dead.map((task) => [task.json(), task.deliveries, task.failures?.at(-1)?.reason]),
      numbers
        .filter(isPoison)
        .map((n) => [n, 3, `the handler answered 500: {"message":"task ${n} is poison"}`]),
    );
    assert.equal(done.size, tasks - dead.length);
    const deadVideos = await videos.peek({ state: "dead" });
    assert.deepEqual(
      deadVideos.map(({ failures }) => failures),
      [],
    );
    assert.ok(counts.throttled > 0, "the handler has throttled");
    return `All held: ${done.size} tasks done, ${doneInRestarts} of them by the end of ${rollingRestarts * 3} restarts; the ${dead.length} poison tasks dead; ${counts.throttled} answers of 429`;
  } finally {
    server.closeAllConnections();
    server.close();
  }
}
