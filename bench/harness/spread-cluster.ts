/** A spread cluster of real processes: how it grows, and what its nodes report. */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { loadRecords, type RecordSet } from "./load.ts";
import { type Reply, ReplyError, RespClient } from "./resp-client.ts";
import type { Arena, RunningServer } from "./servers.ts";

export const PARTITIONS = 12;
export const FACTOR = 3;

const FOUNDING = ["--placement", "spread", "--partitions", `${PARTITIONS}`];
const FLAGS = ["--replication-factor", `${FACTOR}`, "--rebalance-after", "1s"];
/** Longer than `--rebalance-after`, so a placement that is stable this long is final. */
const CALM_MS = 3_000;
const MOVES_MAX_MS = 180_000;

export class SpreadCluster {
  readonly servers: readonly RunningServer[];
  /** By partition: the servers with a replica, the leader first. */
  readonly replicas: readonly (readonly RunningServer[])[];
  readonly #version: Reply | undefined;

  private constructor(servers: readonly RunningServer[], placement: Placement) {
    this.servers = servers;
    this.replicas = placement.replicas;
    this.#version = placement.version;
  }

  /** Fills three nodes and then adds the others, which get their share by moves. */
  static async grow(arena: Arena, size: number, records: RecordSet): Promise<SpreadCluster> {
    const first = await arena.startWith("truba", [...FOUNDING, ...FLAGS]);
    const servers = [first];
    const join = [...FLAGS, "--join", `127.0.0.1:${first.port}`];
    const add = (length: number): Promise<RunningServer[]> =>
      Promise.all(Array.from({ length }, () => arena.startWith("truba", join)));
    servers.push(...(await add(FACTOR - 1)));
    await loadRecords(first.port, records);
    servers.push(...(await add(size - FACTOR)));
    return new SpreadCluster(servers, await calmPlacement(servers));
  }

  leaderOf(partition: number): RunningServer {
    return must(this.replicas[partition]?.[0]);
  }

  signal(name: "SIGSTOP" | "SIGCONT"): void {
    for (const { pid } of this.servers) process.kill(pid, name);
  }

  /**
   * Resumes a stopped cluster while `work` runs. Nodes that are stopped together hold no election.
   */
  async resumed<Result>(work: () => Promise<Result>): Promise<Result> {
    this.signal("SIGCONT");
    const result = await work();
    await this.checkUnmoved();
    this.signal("SIGSTOP");
    return result;
  }

  /** Throws if a replica or leader has moved, since requests then went to the wrong nodes. */
  async checkUnmoved(): Promise<void> {
    const { version } = await placementOf(this.servers);
    if (version !== this.#version)
      throw new Error(`the placement of ${this.servers.length} nodes changed during the run`);
  }

  /** Log entries of all partitions so far. Each is one batch. */
  async entries(): Promise<number> {
    const roles = await Promise.all(this.servers.map((server) => ask(server, "ROLE")));
    return roles.reduce((sum: number, role) => sum + Number(listIn(role)[1]), 0) / FACTOR;
  }

  /** Bytes of the rows and large values in each node's replicas. */
  heldBytes(): Promise<number[]> {
    return Promise.all(
      this.servers.map(async (server) => {
        const info = String(await ask(server, "INFO"));
        const rows = must(/^truba_state_live_bytes:(\d+)/m.exec(info))[1];
        return Number(rows) + Number(/^truba_values_live_bytes:(\d+)/m.exec(info)?.[1] ?? 0);
      }),
    );
  }

  async remove(arena: Arena): Promise<void> {
    await Promise.all(this.servers.map((server) => arena.kill(server)));
  }
}

interface Placement {
  readonly version: Reply | undefined;
  readonly replicas: readonly (readonly RunningServer[])[];
  readonly hasLeaders: boolean;
}

async function calmPlacement(servers: readonly RunningServer[]): Promise<Placement> {
  const endMs = performance.now() + MOVES_MAX_MS;
  let last = await placementOf(servers);
  for (let sinceMs = performance.now(); performance.now() < endMs; await sleep(250)) {
    const now = await placementOf(servers);
    if (now.version !== last.version || !isEven(now, servers)) sinceMs = performance.now();
    else if (performance.now() - sinceMs >= CALM_MS) return now;
    last = now;
  }
  const counts = countsOf(last, servers).join(", ");
  throw new Error(`the moves did not end within ${MOVES_MAX_MS} ms; replicas by node: ${counts}`);
}

function isEven(placement: Placement, servers: readonly RunningServer[]): boolean {
  const counts = countsOf(placement, servers);
  const isWhole = placement.replicas.every(({ length }) => length === FACTOR);
  return isWhole && placement.hasLeaders && Math.max(...counts) - Math.min(...counts) <= 1;
}

function countsOf({ replicas }: Placement, servers: readonly RunningServer[]): number[] {
  return servers.map((server) => replicas.filter((own) => own.includes(server)).length);
}

async function placementOf(servers: readonly RunningServer[]): Promise<Placement> {
  const table = await ask(must(servers[0]), "TRUBA.PLACEMENT");
  const partitions = listIn(fieldOf(table, "nodes")).map(listIn);
  const serverOf = (node: Reply): RunningServer[] =>
    servers.filter(({ port }) => fieldOf(node, "address") === `127.0.0.1:${port}`);
  return {
    version: fieldOf(table, "version"),
    replicas: partitions.map((nodes) => nodes.flatMap(serverOf)),
    hasLeaders: partitions.every(([first = []]) => fieldOf(first, "role") === "leader"),
  };
}

async function ask({ port }: RunningServer, command: string): Promise<Reply> {
  const client = await RespClient.connect(port);
  const reply = await client.ask(command).finally(() => client.close());
  if (reply instanceof ReplyError) throw new Error(`${command} was answered ${reply.message}`);
  return reply;
}

function listIn(reply: Reply | undefined): Reply[] {
  if (!Array.isArray(reply)) throw new Error(`a node answered ${String(reply)} instead of a list`);
  return reply;
}

/** RESP2 has a map as a list of names and values. */
function fieldOf(map: Reply, name: string): Reply | undefined {
  const items = listIn(map);
  const at = items.findIndex((item, index) => index % 2 === 0 && item === name);
  return at < 0 ? undefined : items[at + 1];
}
