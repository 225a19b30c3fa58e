/** The replicated stores of three-nodes.ts: how each is started, and a client for its leader. */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { freePort } from "../../test/support/resources.ts";
import { EtcdClient } from "./etcd-client.ts";
import { command, RespClient } from "./resp-client.ts";
import { type Arena, type RunningServer } from "./servers.ts";

/** One request at a time. Both reject on a wrong answer. */
export interface StoreClient {
  set(key: string, value: string): Promise<void>;
  get(key: string, expected: string): Promise<void>;
  close(): void;
}

export interface Store {
  readonly servers: readonly RunningServer[];
  connect(count: number): Promise<readonly StoreClient[]>;
}

export async function startTruba(
  arena: Arena,
  flags: readonly string[],
  build: "truba" | "other" = "truba",
): Promise<Store> {
  const first = await arena.startWith(build, flags);
  const join = [...flags, "--join", `127.0.0.1:${first.port}`];
  const servers = [first, await arena.startWith(build, join), await arena.startWith(build, join)];
  await until("three voters", async () => (await info(first)).includes("truba_voters:3"));
  const leader = await until("a leader", () =>
    find(servers, async (server) => (await info(server)).includes("truba_role:leader")),
  );
  return { servers, connect: (count) => respClients(leader.port, count) };
}

export async function startEtcd(arena: Arena): Promise<Store> {
  const peers = (await Promise.all([freePort(), freePort(), freePort()])).map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const cluster = peers.map((url, at) => `n${at}=${url}`).join(",");
  const servers = await Promise.all(
    peers.map((url, at) =>
      arena.startWith("etcd", [
        `--name=n${at}`,
        `--listen-peer-urls=${url}`,
        `--initial-advertise-peer-urls=${url}`,
        `--initial-cluster=${cluster}`,
      ]),
    ),
  );
  const leader = await until("a leader of etcd", () =>
    find(servers, async ({ port }) => {
      const metrics = await fetch(`http://127.0.0.1:${port}/metrics`);
      return (await metrics.text()).includes("\netcd_server_is_leader 1");
    }),
  );
  return {
    servers,
    // As in etcd's own library, all callers share one connection.
    async connect(count) {
      const etcd = await EtcdClient.connect(leader.port);
      return Array.from({ length: count }, (): StoreClient => ({
        set: async (key, value) => {
          await etcd.put(key, value);
        },
        async get(key, expected) {
          if (!(await etcd.range(key)).includes(expected)) throw new Error(`etcd lacks ${key}`);
        },
        close: () => etcd.close(),
      }));
    },
  };
}

function respClients(port: number, count: number): Promise<StoreClient[]> {
  const one = async (): Promise<StoreClient> => {
    const client = await RespClient.connect(port);
    return {
      async set(key, value) {
        const [done] = await client.pipeline(command("SET", key, value), 1);
        if (done !== "OK") throw new Error(`SET was answered ${String(done)}`);
      },
      async get(key, expected) {
        const [value] = await client.pipeline(command("GET", key), 1);
        if (value !== expected) throw new Error(`GET was answered ${String(value)}`);
      },
      close: () => client.close(),
    };
  };
  return Promise.all(Array.from({ length: count }, one));
}

async function info({ port }: RunningServer): Promise<string> {
  const client = await RespClient.connect(port);
  return String(await client.ask("INFO").finally(() => client.close()));
}

async function find(
  servers: readonly RunningServer[],
  holds: (server: RunningServer) => Promise<boolean>,
): Promise<RunningServer | false> {
  const at = (await Promise.all(servers.map(holds))).indexOf(true);
  return at >= 0 && must(servers[at]);
}

async function until<Found>(wanted: string, look: () => Promise<Found | false>): Promise<Found> {
  for (const endMs = performance.now() + 30_000; performance.now() < endMs; await sleep(50)) {
    const found = await look();
    if (found !== false) return found;
  }
  throw new Error(`waited 30 s for ${wanted}`);
}
