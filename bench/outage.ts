/**
 * An outage downstream: one node with `--max-memory 512MiB` takes 8 GB in tasks of 4 KB while all
 * handlers throw. See README.md for the method.
 *
 *     node --import tsx bench/outage.ts [--gigabytes 8] [--mebibytes 512] [--dir DIR]
 *
 * Fails if a push is refused, if memory exceeds the limit, if the console's route shows no reason,
 * or unless every task succeeds exactly once.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import type { LocalStatus } from "../src/protocol/node-status.ts";
import type { PeekedTask } from "../src/protocol/verbs/requests.ts";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { freePort } from "../test/support/resources.ts";
import { connectBuilt } from "./harness/engines/libraries.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { describeMachine, directoryBytes } from "./harness/measure.ts";
import { Arena } from "./harness/servers.ts";
import { grouped, machineReport, mebibytes } from "./harness/table.ts";

const taskBytes = 4_096;
const workersCount = 4;

const { values: flags } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "8" },
    mebibytes: { type: "string", default: "512" },
    dir: { type: "string" },
  },
});
const count = Math.ceil((Number(flags.gigabytes) * 1e9) / taskBytes);
const limitBytes = Number(flags.mebibytes) * 2 ** 20;
const valueOf = numberedValues(taskBytes);
const arena = new Arena(flags.dir);
const http = `127.0.0.1:${await freePort()}`;

/** The service behind the handlers. */
const mailer = {
  isDown: true,
  failuresCount: 0,
  sent: new Uint8Array(count),
  send(value: Buffer): void {
    const order = value.readUInt32LE();
    if (!this.isDown) {
      if (valueOf(order).equals(value)) this.sent[order] = must(this.sent[order]) + 1;
      return;
    }
    const turn = this.failuresCount++;
    const cause = new Error(
      turn % 3 === 0
        ? `connect ECONNREFUSED 10.0.0.${turn % 200}:443`
        : `status ${502 + (turn % 3)}, request ${randomUUID()}`,
    );
    throw new Error(`cannot mail order ${order} to customer${order % 9_973}@example.com`, {
      cause,
    });
  },
};

async function get<Body>(path: string): Promise<Body> {
  const response = await fetch(`http://${http}/v1/${path}`);
  assert.equal(response.status, 200);
  return (await response.json()) as Body;
}

async function run(): Promise<void> {
  const words = ["--max-memory", `${limitBytes}`, "--http", http];
  const server = await arena.start("truba", undefined, words);
  await using db = await connectBuilt(`127.0.0.1:${server.port}`);
  const queue = db.queue("mails");
  await queue.create();
  console.log(`console: http://${http}/`);
  const startMs = performance.now();
  const report = async (phase: string): Promise<void> => {
    const { memoryLimit } = await get<LocalStatus>("status");
    const { peak } = residentBytes(server.pid);
    if (peak > limitBytes) process.exitCode = 1;
    console.log(
      `${phase} at ${grouped((performance.now() - startMs) / 1_000)} s: ${grouped(mailer.failuresCount)} failures, ${JSON.stringify(await queue.count())}, data ${memoryLimit.percent} %, peak RSS ${mebibytes(peak)}, disk ${mebibytes(directoryBytes(server.data))}`,
    );
  };
  const drained = async (): Promise<void> => {
    for (let left = count; left > 0; await sleep(1_000)) {
      const { waiting, delayed, leased } = await queue.count();
      left = waiting + delayed + leased;
    }
  };

  for (let left = workersCount; left > 0; left--)
    queue.work({ concurrency: 64, onError() {} }, ({ value }) => mailer.send(Buffer.from(value)));
  await times(count, (index) => queue.push(valueOf(index)));
  await report(`${grouped(count)} tasks pushed`);
  while ((await get<LocalStatus>("status")).workWarning === undefined) {
    if ((await queue.count()).dead === count) break;
    await sleep(1_000);
  }
  await report("failures have no more room");
  await sleep(60_000);
  await report("a minute later");
  const { tasks } = await get<{ tasks: PeekedTask[] }>("queues/mails/peek?match=cannot+mail");
  const { reason, stack } = must(tasks.at(-1)?.failures?.at(-1));
  assert.match(must(stack), /outage\.ts/);
  console.log(`a reason: ${reason}`);

  mailer.isDown = false;
  await drained();
  await report("drained");
  await queue.revive();
  await drained();
  await report("revived and drained");
  assert.deepEqual(new Set(mailer.sent), new Set([1]), "a mail is missing, or was sent twice");
  console.log("every mail was sent once");
}

try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  await run();
} finally {
  await arena.close();
}
