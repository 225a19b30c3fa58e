/**
 * A spread cluster under load. In each round it grows from three nodes to six, permanently loses
 * two machines in turn, and shrinks to three again.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { partitionDirectory } from "../../../src/node/replicas/partition-directory.ts";
import type { PlacementStatus } from "../../../src/protocol/cluster-status.ts";
import { eventually } from "../../support/checks.ts";
import { ClusterLoad } from "../cluster/cluster-load.ts";
import { longestGapMs, progress, sameDigests } from "../cluster/cluster-rounds.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { type ServerProcess, begin, run } from "../../support/processes/program.ts";
import { artifacts } from "../../support/repository.ts";
import { StepLoad } from "../cluster/step-load.ts";

// @inputs none

export interface ScaleOptions {
  readonly rounds: number;
  /** The amount of data to write first. Above three log segments, moves transfer checkpoints. */
  readonly mebibytes: number;
  /** Called with a line about each finished step. */
  readonly report: (line: string) => void;
}

const partitionsCount = 12;
const replicasCount = 3;
/** A busy machine stretches this, and it must still end before the runner's limit on silence. */
const stepMaxMs = 120_000;
const valueBytes = 64 * 1_024;

const flags = [
  ["--placement", "spread"],
  ["--partitions", String(partitionsCount)],
  ["--dead-after", "3"],
  ["--rebuild-after", "5"],
  ["--rebalance-after", "2"],
].flat();

/** Resolves with a summary. If a guarantee is violated, saves the nodes' logs and throws. */
export async function scaleRounds({ rounds, mebibytes, report }: ScaleOptions): Promise<string> {
  await using cluster = await ProcessCluster.start({ flags });
  try {
    const valuesCount = (mebibytes * 2 ** 20) / valueBytes;
    await writeValues(cluster.node(0), valuesCount);
    const counts = await underLoad(cluster, { rounds, report });
    await checkValues(must(cluster.running[0]), valuesCount);
    await sameDigests(cluster);
    for (const node of cluster.running) await verifyDirectory(node);
    return `All held: ${rounds} × from 3 nodes to 6 and back; ${counts}`;
  } catch (error) {
    const folder = join(artifacts, `scale-${process.pid}`);
    mkdirSync(folder, { recursive: true });
    for (const [at, node] of cluster.nodes.entries())
      writeFileSync(join(folder, `n${at + 1}.log`), node.stderr);
    throw new Error(`the rounds failed; the nodes' logs are in ${folder}`, { cause: error });
  }
}

/** Closes its clients before it returns, so that no node's shutdown waits for their leases. */
async function underLoad(
  cluster: ProcessCluster,
  { rounds, report }: Pick<ScaleOptions, "rounds" | "report">,
): Promise<string> {
  await using load = new ClusterLoad({ tags: ["a", "b", "c", "d"], restMs: 40 });
  await using steps = new StepLoad("SIGKILL");
  await load.start(cluster);
  await steps.start(cluster);
  const scaling = new Scaling(cluster, load, report);
  for (let round = 0; round < rounds; round++) await scaling.round();
  const { operations, tasks } = await load.check();
  return `${operations} reads and writes, ${tasks} tasks, ${await steps.check(cluster)}`;
}

class Scaling {
  readonly #cluster: ProcessCluster;
  readonly #load: ClusterLoad;
  readonly #report: ScaleOptions["report"];

  constructor(cluster: ProcessCluster, load: ClusterLoad, report: ScaleOptions["report"]) {
    this.#cluster = cluster;
    this.#load = load;
    this.#report = report;
  }

  async round(): Promise<void> {
    const cluster = this.#cluster;
    await this.#step("grew to 6 nodes", async () => {
      while (cluster.running.length < 6) {
        const name = `n${cluster.nodes.length + 1}`;
        const seeds = cluster.running.map(({ address }) => address);
        this.#load.join(await cluster.add({ join: seeds, flags: ["--name", name] }));
      }
    });
    // The leader of the first partition plans the moves. The oldest node has the library's clients.
    const { partitions } = await placementAt(must(cluster.running[0]));
    const planner = must(partitions[0]?.replicas[0]).name;
    await this.#lose(must(cluster.running.find((node) => this.#nameOf(node) === planner)));
    await this.#lose(must(cluster.running[0]));
    const leaver = must(cluster.running[0]);
    await this.#step(`shrank to 3 nodes, without ${this.#nameOf(leaver)}`, async () => {
      this.#load.leave(leaver);
      await this.#remove(leaver);
      assert.equal((await leaver.ended).code, 0);
      leaver.isRunning = false;
    });
  }

  async #lose(victim: ServerProcess): Promise<void> {
    const name = this.#nameOf(victim);
    await this.#step(`rebuilt the replicas of ${name}`, async () => {
      this.#load.leave(victim);
      await victim.kill();
      rmSync(victim.data, { recursive: true });
    });
    await this.#step(`removed ${name}`, () => this.#remove(victim));
  }

  async #remove(member: ServerProcess): Promise<void> {
    const { address } = must(this.#cluster.running.find((node) => node !== member));
    const words = ["member", "remove", this.#nameOf(member), "--address", address];
    const { code, stdout, stderr } = await begin(words, { input: "" }).killAfter(stepMaxMs);
    assert.equal(code, 0, stdout + stderr);
  }

  /** Makes a change, and waits until the cluster has settled and every client is served again. */
  async #step(title: string, change: () => Promise<void>): Promise<void> {
    const startMs = performance.now();
    await change();
    let fault: string | undefined;
    const isSettled = async (): Promise<boolean> => {
      await sleep(500);
      fault = await this.#fault();
      return fault === undefined;
    };
    await eventually(isSettled, () => `${title}: ${fault}`, stepMaxMs);
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
    const clients = [...this.#load.acknowledged];
    await progress(clients);
    const served = clients.filter(([, moments]) => must(moments[0]) < startMs);
    const gapMs = Math.max(0, ...served.map(([, moments]) => longestGapMs(moments, startMs)));
    this.#report(`${title} in ${seconds} s; a client waited at most ${Math.round(gapMs)} ms`);
  }

  /** Describes why the cluster has not settled, judging by every node's status and disk. */
  async #fault(): Promise<string | undefined> {
    const { running } = this.#cluster;
    const names = running.map((node) => this.#nameOf(node));
    for (const node of running) {
      const placement = await placementAt(node);
      const fault = imbalanceOf(placement, names);
      if (fault !== undefined) return `${this.#nameOf(node)} reports that ${fault}`;
    }
    for (const node of running) {
      const name = this.#nameOf(node);
      const placed = (await placementAt(node)).partitions
        .filter(({ replicas }) => replicas.some((replica) => replica.name === name))
        .map(({ partition }) => partition);
      const stored = await storedPartitions(node);
      if (stored.join() !== placed.join())
        return `${name} stores the partitions ${stored.join()}, and is to have ${placed.join()}`;
    }
    return undefined;
  }

  #nameOf(node: ServerProcess): string {
    return `n${this.#cluster.nodes.indexOf(node) + 1}`;
  }
}

export async function placementAt({ url }: ServerProcess): Promise<PlacementStatus> {
  const response = await fetch(`${url}/v1/status`);
  assert.equal(response.status, 200);
  return ((await response.json()) as { placement: PlacementStatus }).placement;
}

/**
 * Describes the imbalance, or returns `undefined` if these members hold all replicas and none is
 * moving. Their replica counts must also differ by at most one, unless another member is down,
 * which suspends rebalancing.
 */
export function imbalanceOf(
  { partitions, nodes }: PlacementStatus,
  names: readonly string[],
): string | undefined {
  for (const { partition, state, replicas } of partitions) {
    const settled = replicas.filter(
      ({ name, role, move }) => names.includes(name) && role !== "learner" && move === undefined,
    );
    if (state !== "healthy" || replicas.length !== replicasCount || settled.length < replicasCount)
      return `partition ${partition} is ${state}: ${JSON.stringify(replicas)}`;
  }
  const counts = names.map((name) => nodes.find((node) => node.name === name)?.replicas ?? 0);
  if (nodes.length > names.length || Math.max(...counts) - Math.min(...counts) <= 1)
    return undefined;
  return `the nodes have ${counts.join(", ")} replicas`;
}

/** Returns the partitions that have files in the node's data directory after a checkpoint. */
async function storedPartitions(node: ServerProcess): Promise<number[]> {
  using client = await node.connect();
  assert.equal(await client.call("SAVE"), "OK");
  return Array.from({ length: partitionsCount }, (_, partition) => partition).filter((id) => {
    const folder = partitionDirectory(node.data, id);
    if (!existsSync(folder)) return false;
    // A deleted replica leaves its empty directories behind.
    return readdirSync(folder, { recursive: true, withFileTypes: true }).some((entry) =>
      entry.isFile(),
    );
  });
}

async function verifyDirectory(node: ServerProcess): Promise<void> {
  assert.equal((await node.end("SIGTERM")).code, 0, `the stop of ${node.address} failed`);
  const { code, stdout, stderr } = await run(["log", "verify", "--data", node.data]);
  assert.equal(code, 0, stdout + stderr);
}

function valueOf(at: number): Buffer {
  return createHash("shake128", { outputLength: valueBytes }).update(String(at)).digest();
}

async function writeValues({ address }: ServerProcess, count: number): Promise<void> {
  await using db = await connect(address);
  for (let at = 0; at < count; at++) await db.records().set(`value-${at}`, valueOf(at));
}

async function checkValues({ address }: ServerProcess, count: number): Promise<void> {
  await using db = await connect(address);
  for (let at = 0; at < count; at++) {
    const found = await db.records().get(`value-${at}`);
    assert.ok(found && valueOf(at).equals(found.value), `value-${at} is lost or changed`);
  }
}
