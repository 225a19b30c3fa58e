/**
 * Handlers over HTTP: deliveries a second, and the delay from due to delivered. Build first.
 *
 *     node --import tsx bench/handlers.ts [--sessions 20000] [--rounds 3] [--concurrency 48]
 *
 * The handler runs in this process and deletes each session. The ceiling is a process that posts
 * the same signed requests to it and stores nothing. A cluster shares the concurrency among its
 * nodes.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { connect } from "../src/embedded/connect.ts";
import type { Truba } from "../src/client/truba.ts";
import { webhookPost } from "../src/delivery/webhook.ts";
import { HttpEndpoint } from "../src/server/http-endpoint.ts";
import { DeliveringNodes } from "../test/support/processes/delivering-nodes.ts";

const { values } = parseArgs({
  options: {
    sessions: { type: "string", default: "20000" },
    rounds: { type: "string", default: "3" },
    concurrency: { type: "string", default: "48" },
    "post-to": { type: "string" },
  },
});
const sessions = Number(values.sessions);
const rounds = Number(values.rounds);
const concurrency = Number(values.concurrency);
const record = "x".repeat(128);
const nowMs = (): number => performance.timeOrigin + performance.now();

let arrivals: number[] = [];
/** The handler responds only after this resolves, so that a backlog can build up first. */
let gate: Promise<unknown> = Promise.resolve();

if (values["post-to"] === undefined) await compare();
else await postBare(new URL(values["post-to"]));

async function compare(): Promise<void> {
  const server = createServer((request, response) => {
    request.resume().on("end", () => {
      void gate.then(() => {
        arrivals.push(nowMs());
        response.end('{"delete":true}');
      });
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const args = [...process.argv.slice(2), "--post-to", `http://127.0.0.1:${port}/`];
  const bare = await rate(() => once(fork(import.meta.filename, args), "exit"));
  console.log(
    "| Sender | Deliveries/s | Of the ceiling | Start to handler, p50 / p99 ms | Due to handler, p50 / max ms |",
  );
  console.log(
    `| --- | ---: | ---: | ---: | ---: |\n| bare posts | ${bare.toFixed(0)} | 1.00 | | |`,
  );
  for (const count of [1, 3]) {
    await using nodes = new DeliveringNodes(port, {
      concurrency: Math.ceil(concurrency / count),
      timeout: "10m",
    });
    await using db = await connect(await nodes.grow(count));
    const jobs = db.sessions("job");
    const perSecond = await rate(() => {
      gate = Promise.all(Array.from({ length: sessions }, () => jobs.start(record)));
      return gate;
    });
    const cells = [perSecond.toFixed(0), (perSecond / bare).toFixed(2), ...(await delays(db))];
    console.log(`| ${count} node(s) | ${cells.join(" | ")} |`);
  }
  server.close();
}

/** The median of the rounds, each without its first quarter, which warms up. */
async function rate(send: () => Promise<unknown>): Promise<number> {
  const rates: number[] = [];
  for (let round = 0; round < rounds; round++) {
    await send();
    const times = (await arrived(sessions)).slice(sessions / 4);
    rates.push((times.length * 1_000) / (must(times.at(-1)) - must(times[0])));
  }
  return quantile(rates, 0.5);
}

/** Delays of single sessions: due at once, and due later. */
async function delays(db: Truba): Promise<string[]> {
  const jobs = db.sessions("job");
  const started: number[] = [];
  for (let i = 0; i < 100 * rounds; i++) {
    const beforeMs = nowMs();
    await jobs.start(record);
    started.push(must((await arrived(1))[0]) - beforeMs);
  }
  const due: number[] = [];
  for (let i = 0; i < 5 * rounds; i++) {
    const { dueAtMs } = await (await jobs.new(record)).store(100);
    due.push(must((await arrived(1))[0]) - dueAtMs);
  }
  return [started, due].map(
    (ms) => `${quantile(ms, 0.5).toFixed(1)} / ${quantile(ms, 0.99).toFixed(1)}`,
  );
}

async function arrived(count: number): Promise<number[]> {
  while (arrivals.length < count) await sleep(5);
  const times = arrivals;
  arrivals = [];
  return times;
}

function quantile(numbers: readonly number[], share: number): number {
  return must(numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length * share)]);
}

async function postBare(url: URL): Promise<void> {
  const endpoint = new HttpEndpoint({ url, headers: {}, trust: {} });
  const keys = [Buffer.alloc(32)];
  let sent = 0;
  const loop = async (): Promise<void> => {
    const { signal } = new AbortController();
    while (sent++ < sessions) {
      const data = {
        session: `${sent}`,
        kind: "job",
        attempt: 1,
        epoch: sent,
        records: [{ text: record }],
      };
      const event = {
        type: "session.due",
        identity: [sent],
        atMs: 0,
        data,
        traceparent: undefined,
      } as const;
      await endpoint.post(webhookPost(event, keys, Date.now()), signal, {
        needsNewConnection: false,
        isConnecting: false,
      });
    }
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
  endpoint.close();
}
