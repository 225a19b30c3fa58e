/** The real BullMQ, on a redis-server of its own. */
import * as bullmq from "bullmq";
import { Redis } from "ioredis6";
import { redisArguments } from "../../bench/harness/redis.ts";
import { eventually, until } from "../support/checks.ts";
import { missing, RunningProcess } from "../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../support/resources.ts";
import type { System } from "./stage.ts";

/** The reason to skip a comparison, or false. */
export const noRedis = missing("redis-server");

export async function onRedis(): Promise<System & { port: number }> {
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
  const connection = new Redis({
    host: "127.0.0.1",
    port,
    maxRetriesPerRequest: null,
    retryStrategy: () => null,
  });
  return {
    classes: bullmq,
    connection,
    port,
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
