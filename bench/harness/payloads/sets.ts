/** 64 `redis-benchmark` clients overwrite a 200 MB key set, writing up to 900 MB in each turn. */
import { benchmarkKey, benchmarkValue, type Load, runLoad } from "../redis.ts";
import { command, RespClient } from "../resp-client.ts";
import type { RunningServer } from "../servers.ts";
import type { Part, Turn } from "./part.ts";
import { startStore, untilIdle } from "./stores.ts";
import { Timeline, slowestSecond } from "./timeline.ts";

const keysBytes = 200e6;
const turnBytes = 900e6;
/** With values of 1 KB, this still includes several checkpoints and a rewrite of Redis's file. */
const turnMaxCount = 250_000;

export function setsPart(kilobytes: number): Part {
  const valueBytes = kilobytes * 1_024;
  const load: Load = { command: "SET", valueBytes, connections: 64, pipeline: 1 };
  return {
    name: `SET of ${kilobytes} KB`,
    peer: "Redis",
    async open(arena, side, scale) {
      const keys = Math.ceil((keysBytes * scale) / valueBytes);
      const warmCount = Math.ceil((turnBytes * scale) / valueBytes);
      const requests = Math.min(warmCount, turnMaxCount);
      const server = await startStore(arena, side);
      // Creates nearly all keys, and lets both logs reach their usual length.
      await runLoad(server.port, { ...load, pipeline: kilobytes > 1 ? 1 : 16 }, warmCount, keys);
      await untilIdle(server);
      return {
        turn: () => turn(server, load, { requests, keys }),
        close: () => arena.remove(server),
      };
    },
  };
}

/**
 * `redis-benchmark` reports only totals. So a 65th client samples latencies over time, and its rate
 * is scaled to the total.
 */
async function turn(
  server: RunningServer,
  load: Load,
  { requests, keys }: { requests: number; keys: number },
): Promise<Turn> {
  const request = command("SET", benchmarkKey(0), benchmarkValue(load.valueBytes));
  const probe = await RespClient.connect(server.port);
  const timeline = new Timeline({ startMs: performance.now(), windowMs: 500 });
  const probed = { count: 0, isOver: false };
  const sample = async (): Promise<void> => {
    while (!probed.isOver) {
      const sentMs = performance.now();
      const [reply] = await probe.pipeline(request, 1);
      if (reply !== "OK") throw new Error(`SET was answered ${String(reply)}`);
      probed.count++;
      timeline.answered({ sentMs, nowMs: performance.now() }, probed.count);
    }
  };
  const loading = runLoad(server.port, load, requests, keys).finally(() => (probed.isOver = true));
  const [{ perSecond, p99Ms }] = await Promise.all([loading, sample()]);
  probe.close();
  await untilIdle(server);
  const points = timeline.points.map((point) => ({
    ...point,
    perSecond: (point.perSecond * requests) / probed.count,
  }));
  const figures = {
    "rate [/s]": perSecond,
    "p99 [ms]": p99Ms,
    "slowest second ÷ the median": slowestSecond(points),
  };
  return { figures, timeline: points };
}
