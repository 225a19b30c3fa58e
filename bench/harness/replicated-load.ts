/** The load on a replicated store: clients ask its leader, one request at a time each. */
import { must } from "../../src/base/assert.ts";
import { LatencyHistogram } from "../../src/cli/commands/latency-histogram.ts";
import { recordKey, recordValue } from "./load.ts";
import { processorSeconds } from "./measure.ts";
import type { Store } from "./replicated-stores.ts";
import type { Figures } from "./table.ts";

export interface StoreLoad {
  readonly verb: "set" | "get";
  readonly clients: number;
}

const records = { seed: 13, count: 10_000, valueBytes: 128 };
const keys = Array.from({ length: records.count }, (_, at) => recordKey(records, at));
const value = recordValue(records, 0, 0);

/** Runs for `seconds`, and for at least `minCount` requests. */
export async function measureStore(
  store: Store,
  cell: StoreLoad,
  seconds: number,
  minCount = 0,
): Promise<Figures> {
  const clients = await store.connect(cell.clients);
  const used = (): number => store.servers.reduce((sum, { pid }) => sum + processorSeconds(pid), 0);
  const latencies = new LatencyHistogram();
  const usedBefore = used();
  const startMs = performance.now();
  let count = 0;
  await Promise.all(
    clients.map(async (client) => {
      for (let nowMs = startMs; nowMs < startMs + seconds * 1_000 || count < minCount;) {
        const sentMs = nowMs;
        await client[cell.verb](must(keys[count++ % keys.length]), value);
        nowMs = performance.now();
        latencies.record(nowMs - sentMs);
      }
    }),
  );
  const took = (performance.now() - startMs) / 1_000;
  const servers = used() - usedBefore;
  for (const client of clients) client.close();
  return {
    "rate [/s]": count / took,
    "p99 [ms]": latencies.percentileMs(0.99),
    "CPU of the servers for each [µs]": (servers / count) * 1e6,
  };
}

/** Also sets every key. */
export async function warmUp(store: Store, seconds: number): Promise<void> {
  await measureStore(store, { verb: "set", clients: 64 }, seconds, keys.length);
}
