/** SETs of 128 bytes by 64 clients at the leader of three nodes, as in three-nodes.ts. */
import { measureStore, warmUp } from "../replicated-load.ts";
import { startEtcd, startTruba } from "../replicated-stores.ts";
import type { Part } from "./part.ts";

const name = "three nodes, SET of 128 B";

export const replicatedPart: Part = {
  name,
  peer: "etcd",
  rows: [{ name, figure: "perSecond", unit: "/s", target: { atLeast: 3 } }],
  async open(arena, side, scale) {
    const store =
      side === "etcd"
        ? await startEtcd(arena)
        : await startTruba(arena, [], side === "earlier" ? side : "truba");
    await warmUp(store, 10 * scale);
    return {
      async turn() {
        const { perSecond } = await measureStore(store, { verb: "set", clients: 64 }, 4 * scale);
        return { figures: { perSecond } };
      },
      async close() {
        for (const server of store.servers) await arena.kill(server);
        for (const server of store.servers) await arena.remove(server);
      },
    };
  },
};
