/**
 * Measures the benefit and cost of more nodes. Exits with code 1 when a target is missed.
 *
 *     node --import tsx bench/scale.ts [--only sizes,forward]
 *       [--quick] [--rounds N] [--seconds N] [--batch N,N] [--dir DIR]
 *
 * - `sizes`: bytes and processor time of each node in spread clusters of 3, 6 and 9 nodes.
 * - `forward`: SETs at a node without the replica, compared with SETs at the leader.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { partitionOfSlot, slotOfAscii } from "../src/slots/slots.ts";
import { type RecordSet, recordKey, recordValue } from "./harness/load.ts";
import { CpuWatch, describeMachine, directoryBytes, processorSeconds } from "./harness/measure.ts";
import { type Load, runLoad } from "./harness/redis.ts";
import { command, RespClient } from "./harness/resp-client.ts";
import {
  type Comparison,
  comparisonsReport,
  type Finding,
  findingsReport,
  judgeComparison,
  judgeSizes,
  type LoadRun,
  type LockstepRun,
  type Size,
  sizesReport,
} from "./harness/scale-report.ts";
import { Arena, type RunningServer, unavailable } from "./harness/servers.ts";
import { FACTOR, PARTITIONS, SpreadCluster } from "./harness/spread-cluster.ts";
import { machineReport, markdownTable, spreadText } from "./harness/table.ts";

const PARTS = ["sizes", "forward"];
const VALUE_BYTES = 128;
const KEY_SPACE = 10_000;
const SETS: Load = { command: "SET", valueBytes: VALUE_BYTES, connections: 64, pipeline: 1 };

interface Play {
  readonly rounds: number;
  /** The duration of one run. */
  readonly seconds: number;
  readonly warmSeconds: number;
  /** Writes to each partition in one step of the lockstep. */
  readonly batches: readonly number[];
  readonly records: RecordSet;
}

/** The node that gets the requests, and all nodes that work on them. */
interface Side {
  readonly port: number;
  readonly servers: readonly RunningServer[];
}

/** Only the cluster that is measured runs: the heartbeats of 18 nodes would take most of a core. */
async function measureSizes(arena: Arena, play: Play): Promise<Finding[]> {
  const grown: { cluster: SpreadCluster; nodes: Size["nodes"] }[] = [];
  for (const count of [3, 6, 9]) {
    progress(`growing a cluster to ${count} nodes`);
    const cluster = await SpreadCluster.grow(arena, count, play.records);
    grown.push({ cluster, nodes: await nodeFacts(cluster) });
    cluster.signal("SIGSTOP");
  }
  const findings = new Map<string, Finding>();
  for (const batch of play.batches) {
    progress(`writing in lockstep, ${batch} to a batch`);
    const steps = lockstepWrites(play.records, batch);
    const run = (at: number, seconds: number): Promise<LockstepRun> => {
      const { cluster } = must(grown[at]);
      return cluster.resumed(() => runLockstep(cluster, steps, batch, seconds));
    };
    const sizes = grown.map(({ nodes }): Size => ({ nodes, runs: [] }));
    // A node of a larger cluster gets fewer calls, and its code takes longer to be compiled.
    for (const [at, { nodes }] of grown.entries())
      await run(at, (play.warmSeconds * nodes.length) / FACTOR);
    for (let round = 0; round < play.rounds; round++)
      for (let turn = 0; turn < grown.length; turn++) {
        const at = (round + turn) % grown.length;
        must(sizes[at]).runs.push(await run(at, play.seconds));
      }
    console.log(`${sizesReport(sizes)}\n`);
    for (const finding of judgeSizes(sizes)) findings.set(finding.name, finding);
  }
  const idle = [["nodes", "CPU of an idle node, % of a core"]];
  for (const { cluster, nodes } of grown) {
    const percents = await cluster.resumed(() => idlePercents(cluster, play));
    idle.push([`${nodes.length}`, spreadText(percents, 1)]);
    await cluster.remove(arena);
  }
  console.log(`${markdownTable(idle)}\n`);
  return [...findings.values()];
}

/** The mean over the nodes, for each round. */
async function idlePercents({ servers }: SpreadCluster, play: Play): Promise<number[]> {
  await sleep(play.warmSeconds * 1_000);
  const percents: number[] = [];
  for (let round = 0; round < play.rounds; round++) {
    const watch = new NodesWatch(servers);
    await sleep(play.seconds * 1_000);
    const { used, tookSeconds } = watch.read();
    percents.push((100 * sum(used)) / servers.length / tookSeconds);
  }
  return percents;
}

async function nodeFacts(cluster: SpreadCluster): Promise<Size["nodes"]> {
  const held = await cluster.heldBytes();
  return cluster.servers.map((server, at) => ({
    replicas: cluster.replicas.filter((own) => own.includes(server)).length,
    leads: cluster.replicas.filter(([leader]) => leader === server).length,
    heldBytes: must(held[at]),
    diskBytes: directoryBytes(server.data),
  }));
}

/** For each partition its pipelines, which overwrite the records. */
function lockstepWrites(records: RecordSet, batch: number): string[][] {
  const commands = Array.from({ length: PARTITIONS }, (): string[] => []);
  for (let index = 0; index < records.count; index++) {
    const key = recordKey(records, index);
    must(commands[partitionOf(key)]).push(command("SET", key, recordValue(records, index, 1)));
  }
  return commands.map((own) => {
    if (own.length < batch) throw new Error(`--batch is ${batch}; the limit is ${own.length}`);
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
): Promise<LockstepRun> {
  const clients = await Promise.all(
    pipelines.map((_, partition) => RespClient.connect(cluster.leaderOf(partition).port)),
  );
  const entriesBefore = await cluster.entries();
  const watch = new NodesWatch(cluster.servers);
  let steps = 0;
  for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; steps++) {
    const step = steps;
    const replies = await Promise.all(
      pipelines.map((own, at) => must(clients[at]).pipeline(must(own[step % own.length]), batch)),
    );
    const refusal = replies.flat().find((reply) => reply !== "OK");
    if (refusal !== undefined) throw new Error(`SET was answered ${String(refusal)}`);
  }
  const { used, tookSeconds, other } = watch.read();
  for (const client of clients) client.close();
  const writes = steps * batch * PARTITIONS;
  return {
    microseconds: used.map((own) => (own / writes) * 1e6),
    batch: writes / ((await cluster.entries()) - entriesBefore),
    perSecond: writes / tookSeconds,
    other,
  };
}

async function measureForward(arena: Arena, play: Play): Promise<Finding[]> {
  progress("growing a cluster to 6 nodes, for forwarding");
  const cluster = await SpreadCluster.grow(arena, 6, { ...play.records, count: 1_000 });
  const prefix = "{scale}";
  const { servers } = cluster;
  const replicas = must(cluster.replicas[partitionOf(prefix)]);
  const gateway = must(servers.find((server) => !replicas.includes(server)));
  const sides = [gateway, must(replicas[0])].map(({ port }) => ({ port, servers }));
  const runs = await compare(sides, { ...SETS, prefix }, play);
  await cluster.checkUnmoved();
  await cluster.remove(arena);
  const comparison = { name: `forwarded / direct, ${nameOf(SETS)}`, ...runs, atLeast: 0.6 };
  console.log(`${comparisonsReport([comparison])}\n`);
  return [judgeComparison(comparison)];
}

/** Two sides take turns, and each round begins with the other one. */
async function compare(
  sides: readonly Side[],
  load: Load,
  { rounds, seconds, warmSeconds }: Play,
): Promise<Pick<Comparison, "of" | "to">> {
  const turns: { side: Side; requests: number; runs: LoadRun[] }[] = [];
  for (const side of sides) {
    let perSecond = 500 * Math.min(load.connections, 10);
    for (const endMs = performance.now() + warmSeconds * 1_000; performance.now() < endMs;)
      ({ perSecond } = await runRequests(side, load, perSecond / 2));
    turns.push({ side, requests: perSecond * seconds, runs: [] });
  }
  for (let round = 0; round < rounds; round++)
    for (const { side, requests, runs } of round % 2 === 0 ? turns : turns.toReversed())
      runs.push(await runRequests(side, load, requests));
  return { of: must(turns[0]).runs, to: must(turns[1]).runs };
}

async function runRequests({ port, servers }: Side, load: Load, wanted: number): Promise<LoadRun> {
  const requests = Math.max(load.connections, Math.ceil(wanted));
  const watch = new NodesWatch(servers);
  const { perSecond } = await runLoad(port, load, requests, KEY_SPACE);
  const { used, other } = watch.read();
  return { perSecond, microseconds: (sum(used) / requests) * 1e6, other };
}

/** Processor time of several nodes, from its construction on. */
class NodesWatch {
  readonly #servers: readonly RunningServer[];
  readonly #before: readonly number[];
  readonly #machine = new CpuWatch(undefined);
  readonly #startMs = performance.now();

  constructor(servers: readonly RunningServer[]) {
    this.#servers = servers;
    this.#before = servers.map(({ pid }) => processorSeconds(pid));
  }

  /** `used`: seconds, by node. `other`: percent of one core, of all other programs. */
  read(): { used: number[]; tookSeconds: number; other: number } {
    const used = this.#servers.map(({ pid }, at) => processorSeconds(pid) - must(this.#before[at]));
    const tookSeconds = (performance.now() - this.#startMs) / 1_000;
    return {
      used,
      tookSeconds,
      other: this.#machine.read().other - (sum(used) / tookSeconds) * 100,
    };
  }
}

function nameOf({ command: verb, connections }: Load): string {
  return `${verb} × ${connections}`;
}

function partitionOf(key: string): number {
  return partitionOfSlot(slotOfAscii(key), PARTITIONS);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function progress(text: string): void {
  console.error(`${Math.round(performance.now() / 1_000)} s: ${text}`);
}

function positive(flag: string, given: string | undefined, usual: number): number {
  const value = given === undefined ? usual : Number(given);
  const isWhole = flag === "seconds" || Number.isInteger(value);
  if (!(value > 0 && Number.isFinite(value) && isWhole))
    throw new Error(
      `--${flag} is "${given}"; it must be a ${flag === "seconds" ? "" : "whole "}number above 0`,
    );
  return value;
}

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    seconds: { type: "string" },
    batch: { type: "string" },
    dir: { type: "string" },
  },
});
const { quick } = values;
const parts = values.only?.split(",") ?? PARTS;
const unknown = parts.find((part) => !PARTS.includes(part));
if (unknown !== undefined)
  throw new Error(`--only has "${unknown}"; known are ${PARTS.join(", ")}`);
const missing = unavailable("truba");
if (missing !== undefined) throw new Error(missing);
const play: Play = {
  rounds: positive("rounds", values.rounds, quick ? 1 : 5),
  seconds: positive("seconds", values.seconds, quick ? 0.5 : 1.5),
  warmSeconds: quick ? 0.3 : 5,
  batches: (values.batch ?? (quick ? "64" : "64,512"))
    .split(",")
    .map((given) => positive("batch", given, 0)),
  records: { seed: 25, count: quick ? 6_000 : 120_000, valueBytes: VALUE_BYTES },
};

const arena = new Arena(values.dir);
try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const findings = [
    ...(parts.includes("sizes") ? await measureSizes(arena, play) : []),
    ...(parts.includes("forward") ? await measureForward(arena, play) : []),
  ];
  console.log(findingsReport(findings));
  if (findings.some(({ verdict }) => verdict === "missed")) process.exitCode = 1;
} finally {
  await arena.close();
}
