/** Jobs of 4 KB of JSON, pushed and worked at once for a minute, by each side's own library. */
import { BrokerProcess } from "../brokers/process.ts";
import type { Part } from "./part.ts";
import { startStore, untilIdle } from "./stores.ts";

const name = "jobs of 4 KB for 60 s";

export const jobsPart: Part = {
  name,
  peer: "bullmq",
  rows: [
    { name, figure: "perSecond", unit: "/s", target: { atLeast: 4 } },
    { name: "p99 of their pushes", figure: "p99Ms", unit: " ms" },
  ],
  async open(arena, side, scale) {
    const server = await startStore(arena, side);
    const client = await BrokerProcess.start(side === "bullmq" ? side : "truba");
    const flow = { queue: "jobs", bytes: 4_096 };
    await client.ask({ kind: "connect", server });
    await client.ask({ kind: "make", queue: flow.queue });
    await client.flow({ ...flow, seconds: 5 * scale });
    return {
      async turn() {
        const { timeline, ...figures } = await client.flow({ ...flow, seconds: 60 * scale });
        await untilIdle(server);
        return { figures, timeline };
      },
      async close() {
        await client.close();
        await arena.remove(server);
      },
    };
  },
};
