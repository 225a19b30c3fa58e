/** The simulator's workload reports no violation on a correct node, and detects planted faults. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { Node } from "../../src/node/node.ts";
import type { Requests } from "../../src/node/requests/requests.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { type Value, ownedValue } from "../../src/values/reference.ts";
import type { ClusterPort } from "../../simulator/cluster/cluster-port.ts";
import type { CheckReport } from "../../simulator/cluster/workloads/machine-workload.ts";
import { Workload } from "../../simulator/cluster/workloads/workload.ts";
import type { WorkloadOptions } from "../../simulator/cluster/workloads/workload.ts";
import { ProcessClock } from "../../simulator/process-clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { openNode } from "../support/node-builder.ts";
import { byRound } from "../support/round.ts";
import { findFailure, playUntil } from "../support/seed-search.ts";

const partitions = 2;
const kinds = [
  {
    name: "short",
    number: 1,
    delayMs: 0,
    spreadMs: 0,
    maxRepeats: 3,
    maxBytes: 100,
    silenceMs: 1_000,
  },
  {
    name: "long",
    number: 2,
    delayMs: 300,
    spreadMs: 500,
    maxRepeats: 0,
    maxBytes: 10_000,
    silenceMs: 2_000,
  },
];

/** Independent nodes, each with its own disk. Several of them imitate a split-brain cluster. */
class LoneNodes implements ClusterPort {
  readonly partitions = partitions;
  readonly hosts: readonly number[];
  readonly clock = new SimulatedClock();
  readonly #random: SeededRandom;
  readonly #disks: SimulatedFileSystem[];
  readonly #nodes: (Node | undefined)[];
  readonly #processes: (ProcessClock | undefined)[] = [];
  readonly #listeners: ((host: number) => void)[] = [];

  constructor(count: number, seed: number) {
    this.#random = new SeededRandom(seed);
    this.hosts = Array.from({ length: count }, (_, host) => host);
    this.#nodes = this.hosts.map(() => undefined);
    this.#disks = this.hosts.map(
      () =>
        new SimulatedFileSystem({ clock: this.clock, directories: ["/srv"], latencyMs: () => 1 }),
    );
  }

  nodeOn(host: number): Node | undefined {
    return this.#nodes[host];
  }

  arrive(host: number, task: () => void): void {
    const process = this.#nodes[host] === undefined ? undefined : this.#processes[host];
    if (process === undefined) task();
    else process.soon(task);
  }

  onHostDown(listener: (host: number) => void): void {
    this.#listeners.push(listener);
  }

  async open(host: number): Promise<void> {
    const clock = new ProcessClock(this.clock);
    const node = await this.clock.drive(
      openNode({
        clock,
        random: new SeededRandom(this.#random.u32()),
        files: must(this.#disks[host]),
        dataDirectory: "/srv/data",
        partitions,
        replicationFactor: 1,
        name: "simulated",
        walSegmentBytes: 4_194_304,
        kinds,
      }),
    );
    this.#processes[host] = clock;
    this.#nodes[host] = node;
  }

  /** A snapshot of the host's disk. */
  diskOf(host: number): SimulatedFileSystem {
    return must(this.#disks[host]).clone();
  }

  /** Cuts the power and restarts the node, on the disk `other` if it is given. */
  async crash(host: number, other?: SimulatedFileSystem): Promise<void> {
    this.#nodes[host] = undefined;
    this.#processes[host]?.kill();
    for (const listener of this.#listeners) listener(host);
    const disk = other ?? must(this.#disks[host]);
    this.#disks[host] = disk;
    disk.crash(this.#random);
    await this.clock.advanceSettled(500);
    disk.restart();
    await this.open(host);
  }
}

const busy = { clients: 6, thinkMaxMs: 20, restMs: 0, states: 0 } as const;
/** Like `busy`, but with queues and sessions only. */
const busyStates = { ...busy, states: 1 } as const;

interface Run {
  readonly seed: number;
  readonly hosts?: number;
  readonly crashes?: number;
  /** Simulates a power loss that discards the writes of the last `losesMs`, even synced ones. */
  readonly losesMs?: number;
  readonly options?: Partial<WorkloadOptions>;
  readonly cluster?: (nodes: LoneNodes) => ClusterPort;
}

async function play(run: Run): Promise<CheckReport & { readonly lines: readonly string[] }> {
  const nodes = new LoneNodes(run.hosts ?? 1, run.seed);
  for (const host of nodes.hosts) await nodes.open(host);
  const lines: string[] = [];
  const workload = new Workload({
    random: new SeededRandom(run.seed),
    clock: nodes.clock,
    cluster: run.cluster?.(nodes) ?? nodes,
    trace: (line) => lines.push(line),
    kinds,
    ...run.options,
  });
  workload.start();
  for (let i = 0; i < (run.crashes ?? 0); i++) {
    await nodes.clock.advanceSettled(700);
    await nodes.crash(nodes.hosts[i % nodes.hosts.length] ?? 0);
  }
  if (run.losesMs !== undefined) {
    await nodes.clock.advanceSettled(500);
    const disk = nodes.diskOf(0);
    await nodes.clock.advanceSettled(run.losesMs);
    await nodes.crash(0, disk);
  }
  await nodes.clock.advanceSettled(2_000);
  await nodes.clock.drive(workload.stop());
  return { ...workload.check(), lines };
}

suite("the simulator's workload on a correct node", () => {
  test("workloads of all shapes find no violation on a node that crashes (P1, P2, P3)", async () => {
    const totals = byRound({
      short: { calls: 500, unknown: 2 },
      long: { calls: 2_000, unknown: 6 },
    });
    await playUntil(totals, byRound({ short: 4, long: 16 }), async (seed) => {
      const report = await play({ seed, crashes: 2 });
      assert.equal(report.undecided, 0);
      return report;
    });
  });

  test("queue and session workloads find no violation on a node that crashes (P1, P3, P4)", async () => {
    const totals = { answered: byRound({ short: 150, long: 1_000 }) };
    await playUntil(totals, byRound({ short: 2, long: 8 }), (seed) =>
      play({ seed, crashes: 3, options: { shape: { states: 1 } } }),
    );
  });

  test("two workload runs with the same seed produce identical traces", async () => {
    const runs = await playUntil({ longTraces: 1 }, 2, async (seed) => {
      const { lines } = await play({ seed, crashes: 1 });
      assert.deepEqual((await play({ seed, crashes: 1 })).lines, lines);
      return { lines, longTraces: Number(lines.length > 50) };
    });
    assert.notDeepEqual(runs[0]?.lines, runs.at(-1)?.lines);
  });
});

/** Wraps the cluster so that `change` plants a fault in each node. */
function withNodes(nodes: LoneNodes, change: (node: Node) => Node): ClusterPort {
  return withOther(nodes, "nodeOn", (host: number) => {
    const node = nodes.nodeOn(host);
    return node && change(node);
  });
}

/** Wraps the cluster so that one property of each partition is replaced. */
function broken(nodes: LoneNodes, member: keyof Partition, make: (real: Partition) => unknown) {
  const changed = new WeakMap<Partition, Partition>();
  const wrap = (real: Partition) => {
    if (!changed.has(real)) changed.set(real, withOther(real, member, make(real)));
    return changed.get(real);
  };
  return withNodes(nodes, (node) => withOther(node, "partitions", node.partitions.map(wrap)));
}

const finds = (fault: RegExp, run: Omit<Run, "seed">, count?: number) =>
  findFailure(fault, (seed) => play({ ...run, seed }), count);
const fewKeys = { keys: 3, barrierReads: 0.3, expiries: 0, bursts: 0, conditions: 0.1 } as const;

const forgetsIds = (nodes: LoneNodes): ClusterPort =>
  broken(nodes, "open", (partition) => () => {
    const writer = partition.open();
    return withOther(writer, "begin", (code: number) => writer.begin(code, undefined));
  });

/** Like `forgetsIds`, but drops the ids of requests submitted to the node. */
const dropsIds = (nodes: LoneNodes) =>
  withNodes(nodes, (node) => {
    const { requests } = node;
    const submit: Requests["submit"] = (verb, request, { owner }, sink, tag) =>
      requests.submit(verb, request, { owner }, sink, tag);
    return withOther(node, "requests", withOther(requests, "submit", submit));
  });

function withOther<T extends object>(whole: T, member: keyof T, other: unknown): T {
  return new Proxy(whole, {
    get(target, name) {
      const found: unknown = name === member ? other : Reflect.get(target, name, target);
      return typeof found === "function" ? found.bind(target) : found;
    },
  });
}

const readsOld = (nodes: LoneNodes): ClusterPort => {
  const olds = new Map<string, { version: number; value: Value }>();
  return broken(nodes, "stack", (partition) => {
    const { records } = partition.stack;
    return {
      records: {
        // Always returns the first version of a record that it saw.
        find: (key: Buffer) => {
          const hex = `${partition.id} ${key.toString("hex")}`;
          const address = records.find(key, 0, key.length);
          if (address === 0 || olds.has(hex)) return olds.has(hex) ? hex : 0;
          const value = ownedValue(records.value(address));
          olds.set(hex, { version: records.version(address), value });
          return hex;
        },
        value: (hex: string) => must(olds.get(hex)).value,
        version: (hex: string) => must(olds.get(hex)).version,
      },
    };
  });
};

suite("the simulator's workload on faulty nodes", () => {
  test("the record workload detects two leaders (P2)", async () => {
    const shape = { ...busy, loyalty: 0 };
    await finds(/P2: |P1: phantom/, { hosts: 2, options: { shape, records: fewKeys } });
  });

  test("the record workload detects a disk that loses synced writes (P1)", async () => {
    await finds(
      /P1: lost update|P2: |P3: double effect|P3: two answers/,
      { losesMs: 300, options: { shape: { ...busy, loss: 0 }, records: fewKeys } },
      byRound({ short: 1, long: 3 }),
    );
  });

  test("the record workload detects a retry that is applied twice because its id was lost (P3)", async () => {
    const shape = { ...busy, loss: 0.1, timeoutMs: 300, patienceMs: 8_000 };
    const records = { ...fewKeys, groups: 0, ids: 1 };
    await finds(/P3: /, { cluster: forgetsIds, options: { shape, records } });
  });

  test("the record workload detects stale reads after a read barrier (P2)", async () => {
    await finds(/P2: .* is not linearizable/, {
      cluster: readsOld,
      options: { shape: busy, records: fewKeys },
    });
  });

  test("the queue workload detects two leaders (P2)", async () => {
    const shape = { ...busyStates, loyalty: 0 };
    await finds(/P[1-5]: /, { hosts: 2, options: { shape, sessionShare: 0 } });
  });

  test("the session workload detects two leaders (P2)", async () => {
    const shape = { ...busyStates, loyalty: 0 };
    await finds(/P[1-5]: /, { hosts: 2, options: { shape, sessionShare: 1 } });
  });

  test("the queue and session workloads detect a disk that loses synced writes (P1, P4)", async () => {
    for (const sessionShare of [0, 1]) {
      await finds(/P[1-4]: |log time: /, {
        losesMs: 300,
        options: { shape: { ...busyStates, loss: 0 }, sessionShare },
      });
    }
  });

  test("the queue workload detects a push that is applied twice because its id was lost (P3)", async () => {
    const shape = { ...busyStates, loss: 0.1, timeoutMs: 300, patienceMs: 8_000 };
    const queues = { ids: 1, pushes: 0.7, dedups: 0, expiries: 0, pauses: 0 };
    const options = { shape, queues, sessionShare: 0 };
    await finds(/P3: /, { cluster: dropsIds, options });
  });
});
