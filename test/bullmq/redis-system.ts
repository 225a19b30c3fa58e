/** The real BullMQ, on a redis-server of its own. */
import * as bullmq from "bullmq";
import * as bullmq5 from "bullmq5";
import { Redis as Redis5 } from "ioredis5";
import { Redis } from "ioredis6";
import { redisArguments } from "../../bench/harness/redis.ts";
import { eventually, until } from "../support/checks.ts";
import { missing, RunningProcess } from "../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../support/resources.ts";
import type { Classes, System } from "./stage.ts";

/** The reason to skip a comparison, or false. */
export const noRedis = missing("redis-server");

export async function onRedis(version: 5 | 6 = 6): Promise<System & { port: number }> {
  const directory = new TemporaryDirectory();
  const port = await freePort();
  // Redis ends a blocking read, and so a job's delay, only at a tick.
  const settings = [...redisArguments(port, directory.path), "--appendonly", "no", "--hz", "200"];
  const server = new RunningProcess(["redis-server", ...settings]);
  await eventually(
    () => server.stdout.includes("Ready to accept"),
    () => server.stdout,
  );
  // BullMQ leaves some copies of this connection open. They must end with the server.
  const connection = new (version === 5 ? (Redis5 as unknown as typeof Redis) : Redis)({
    host: "127.0.0.1",
    port,
    maxRetriesPerRequest: null,
    retryStrategy: () => null,
  });
  return {
    classes: version === 5 ? (bullmq5 as unknown as Classes) : bullmq,
    connection,
    port,
    ...(version === 5 && { adapt: likeVersion6 }),
    untilListening: (queue) =>
      until(async () =>
        String(await connection.client("LIST"))
          .split("\n")
          .some((client) => client.includes(btoa(queue)) && client.includes("cmd=xread")),
      ),
    async [Symbol.asyncDispose]() {
      connection.disconnect();
      await server.end("SIGKILL");
      directory[Symbol.dispose]();
    },
  };
}

/** Version 5 counts the jobs of a paused queue apart, and `waitUntilReady` returns its client. */
function likeVersion6(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(likeVersion6);
  if (typeof value !== "object" || value === null) return value;
  if ("commandQueue" in value) return undefined;
  const entries = Object.entries(value).map(([name, field]) => [name, likeVersion6(field)]);
  const all = Object.fromEntries(entries);
  const { paused, ...others } = all;
  const areCounts = typeof paused === "number" && typeof others.waiting === "number";
  return areCounts ? { ...others, waiting: others.waiting + paused } : all;
}
