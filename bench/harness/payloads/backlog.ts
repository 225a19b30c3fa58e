/**
 * A backlog of 2 GB in tasks of 4 KB: the bytes written for it, and restarts after kill -9. Each
 * side is filled once.
 */
import { residentBytes } from "../../../test/support/processes/process-usage.ts";
import { benchmarkValue } from "../redis.ts";
import { command, ReplyError, RespClient } from "../resp-client.ts";
import type { Arena, RunningServer } from "../servers.ts";
import type { Part } from "./part.ts";
import { startStore, untilIdle } from "./stores.ts";

const backlogBytes = 2e9;
const taskBytes = 4_096;
const inFlight = 64;

export const backlogPart: Part = {
  name: "a backlog of 2 GB",
  peer: "Redis",
  async open(arena, side, scale) {
    const tasks = Math.ceil((backlogBytes * scale) / taskBytes / inFlight) * inFlight;
    const server = await startStore(arena, side);
    await fill(server, tasks);
    const written = (await untilIdle(server)) / (tasks * taskBytes);
    const peakMiB = residentBytes(server.pid).peak / 2 ** 20;
    await arena.kill(server);
    return {
      async turn() {
        const figures = {
          "bytes written ÷ the payload": written,
          "restart [s]": await restart(arena, server, tasks),
          "peak RSS [MiB]": peakMiB,
        };
        return { figures };
      },
      close: () => arena.remove(server),
    };
  },
};

/** Redis holds the tasks in a plain list. */
async function fill({ name, port }: RunningServer, tasks: number): Promise<void> {
  const client = await RespClient.connect(port);
  if (name !== "redis") await client.ask("QUEUE.CREATE", "backlog");
  const verb = name === "redis" ? "RPUSH" : "QUEUE.PUSH";
  const pushes = command(verb, "backlog", benchmarkValue(taskBytes)).repeat(inFlight);
  for (let sent = 0; sent < tasks; sent += inFlight) {
    const refusal = (await client.pipeline(pushes, inFlight)).find((r) => r instanceof ReplyError);
    if (refusal !== undefined) throw refusal;
  }
  client.close();
}

/** Seconds from the start of a process until it has counted the tasks. It is killed again. */
async function restart(
  arena: Arena,
  { name, data }: RunningServer,
  tasks: number,
): Promise<number> {
  const startMs = performance.now();
  const server = await startStore(arena, name, data);
  const client = await RespClient.connect(server.port);
  const reply = await client.ask(name === "redis" ? "LLEN" : "QUEUE.COUNT", "backlog");
  const seconds = (performance.now() - startMs) / 1_000;
  const count = Array.isArray(reply) ? reply[reply.indexOf("waiting") + 1] : reply;
  if (count !== tasks) throw new Error(`${name} has ${String(count)} of ${tasks} tasks`);
  client.close();
  await arena.kill(server);
  return seconds;
}
