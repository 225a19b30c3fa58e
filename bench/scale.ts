/**
 * The benefit and the cost of more nodes. README.md has the method.
 *
 *     node bench/scale.ts [--only sizes,forward] [--rounds 5] [--quick]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { partitionOfSlot, slotOfAscii } from "../src/slots/slots.ts";
import { chosen, positive } from "./harness/flags.ts";
import { recordKey, recordValue } from "./harness/load.ts";
import { processorSeconds } from "./harness/measure.ts";
import { type Load, runLoad } from "./harness/redis.ts";
import { progress, report } from "./harness/report.ts";
import { command, RespClient } from "./harness/resp-client.ts";
import { inTurns } from "./harness/rounds.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { FACTOR, PARTITIONS, SpreadCluster } from "./harness/spread-cluster.ts";
import { type Figures, type Table, figureRows } from "./harness/table.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const { turnSeconds, warmSeconds, count } = flags.quick
  ? { turnSeconds: 0.5, warmSeconds: 0.3, count: 12_000 }
  : { turnSeconds: 1.5, warmSeconds: 5, count: 120_000 };
const sizes = [3, 6, 9];
const records = { seed: 25, count, valueBytes: 128 };
const parts = { sizes: measureSizes, forward: measureForward };
const names = chosen("only", flags.only, parts);
const arena = new Arena();

/** Only the cluster that is measured runs: the heartbeats of 18 nodes would take most of a core. */
async function measureSizes(): Promise<Table> {
  const clusters: SpreadCluster[] = [];
  const held: Figures[][] = [];
  for (const size of sizes) {
    progress(`growing a cluster to ${size} nodes`);
    const cluster = await SpreadCluster.grow(arena, size, records);
    held.push([{ "data [MiB]": Math.max(...(await cluster.heldBytes())) / 2 ** 20 }]);
    cluster.signal("SIGSTOP");
    clusters.push(cluster);
  }
  const rows = besideThree("the fullest", held);
  for (const batch of [64, 512]) {
    progress(`writing in lockstep, ${batch} to a batch`);
    const steps = lockstepWrites(batch);
    const run = (cluster: SpreadCluster, seconds = turnSeconds): Promise<Figures> =>
      cluster.resumed(() => runLockstep(cluster, steps, batch, seconds));
    // A node of a larger cluster gets fewer calls, and its code takes longer to be compiled.
    for (const each of clusters) await run(each, (warmSeconds * each.servers.length) / FACTOR);
    rows.push(...besideThree(`batches of ${batch}`, await inTurns(clusters, rounds, run)));
  }
  const idle: Figures[][] = [];
  for (const cluster of clusters) {
    idle.push(await cluster.resumed(() => idleRounds(cluster)));
    await cluster.remove(arena);
  }
  return [["Figure", "Truba", "Among 3 nodes", "Ratio"], ...rows, ...besideThree("idle", idle)];
}

function besideThree(load: string, [three = [], ...larger]: readonly Figures[][]): string[][] {
  return larger.flatMap((own, at) => figureRows(`${sizes[at + 1]} nodes, ${load}`, [own, three]));
}

async function idleRounds({ servers }: SpreadCluster): Promise<Figures[]> {
  await sleep(warmSeconds * 1_000);
  const figures: Figures[] = [];
  while (figures.length < rounds) {
    const read = watchNodes(servers);
    await sleep(turnSeconds * 1_000);
    const seconds = read().reduce((sum, each) => sum + each);
    figures.push({ "CPU of a node [%]": (100 * seconds) / servers.length / turnSeconds });
  }
  return figures;
}

/** For each partition its pipelines, which overwrite the records. */
function lockstepWrites(batch: number): string[][] {
  const commands = Array.from({ length: PARTITIONS }, (): string[] => []);
  for (let index = 0; index < records.count; index++) {
    const key = recordKey(records, index);
    must(commands[partitionOf(key)]).push(command("SET", key, recordValue(records, index, 1)));
  }
  return commands.map((own) => {
    const length = Math.floor(own.length / batch);
    return Array.from({ length }, (_, at) => own.slice(at * batch, (at + 1) * batch).join(""));
  });
}

/**
 * Each step sends one pipeline to the leader of each partition, and awaits all answers.
 * Free-running clients would make larger batches at a slower cluster, and so cheaper writes.
 */
async function runLockstep(
  cluster: SpreadCluster,
  pipelines: readonly (readonly string[])[],
  batch: number,
  seconds: number,
): Promise<Figures> {
  const clients = await Promise.all(
    pipelines.map((_, partition) => RespClient.connect(cluster.leaderOf(partition).port)),
  );
  const entriesBefore = await cluster.entries();
  const read = watchNodes(cluster.servers);
  let steps = 0;
  for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; steps++) {
    const step = steps;
    const replies = await Promise.all(
      pipelines.map((own, at) => must(clients[at]).pipeline(must(own[step % own.length]), batch)),
    );
    const refusal = replies.flat().find((reply) => reply !== "OK");
    if (refusal !== undefined) throw new Error(`SET was answered ${String(refusal)}`);
  }
  const busiestSeconds = Math.max(...read());
  for (const client of clients) client.close();
  const writes = steps * batch * PARTITIONS;
  return {
    "CPU per write at the busiest node [µs]": (1e6 * busiestSeconds) / writes,
    "writes per log entry": writes / ((await cluster.entries()) - entriesBefore),
  };
}

async function measureForward(): Promise<Table> {
  progress("growing a cluster to 6 nodes, for forwarding");
  const cluster = await SpreadCluster.grow(arena, 6, { ...records, count: 1_000 });
  const prefix = "{scale}";
  const load: Load = { command: "SET", valueBytes: 128, connections: 64, pipeline: 1, prefix };
  const rateOf = async (port: number, requests: number): Promise<number> =>
    (await runLoad(port, load, Math.max(load.connections, Math.ceil(requests)), 10_000)).perSecond;
  const replicas = must(cluster.replicas[partitionOf(prefix)]);
  const gateway = must(cluster.servers.find((server) => !replicas.includes(server)));
  const sides: { port: number; requests: number }[] = [];
  for (const { port } of [gateway, must(replicas[0])]) {
    let perSecond = 5_000;
    for (const endMs = performance.now() + warmSeconds * 1_000; performance.now() < endMs;)
      perSecond = await rateOf(port, perSecond / 2);
    sides.push({ port, requests: perSecond * turnSeconds });
  }
  const rates = await inTurns(sides, rounds, async ({ port, requests }) => ({
    "rate [/s]": await rateOf(port, requests),
  }));
  await cluster.checkUnmoved();
  await cluster.remove(arena);
  return [["Figure", "Forwarded", "Direct", "Ratio"], ...figureRows("SET, 64 clients", rates)];
}

/** Returns a function that reports each node's seconds of CPU since this call. */
function watchNodes(servers: readonly RunningServer[]): () => number[] {
  const before = servers.map(({ pid }) => processorSeconds(pid));
  return () => servers.map(({ pid }, at) => processorSeconds(pid) - must(before[at]));
}

function partitionOf(key: string): number {
  return partitionOfSlot(slotOfAscii(key), PARTITIONS);
}

try {
  const tables: Table[] = [];
  for (const name of names) tables.push(await parts[name]());
  report({ rounds, tables });
} finally {
  await arena.close();
}
