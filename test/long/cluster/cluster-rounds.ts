/** Injects faults into one of three nodes under load. The other two nodes must keep serving. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { eventually } from "../../support/checks.ts";
import { Client, digestsOf, textOf } from "../../support/processes/client.ts";
import { ClusterLoad } from "./cluster-load.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { fourPartitions } from "../../support/processes/program.ts";
import { FaultShim } from "../../support/processes/fault-shim.ts";
import type { OwnNetwork } from "./one-way-cut.ts";
import type { ServerProcess } from "../../support/processes/program.ts";

export const faults = ["kill", "pause", "full", "cut-from", "cut-to"] as const;

export interface Round {
  readonly fault: (typeof faults)[number];
  readonly role: "leader" | "follower";
  /** The minimum duration of the fault. */
  readonly holdMs: number;
}

export interface RoundsOptions {
  readonly rounds: readonly Round[];
  /** Required for the faults that cut the network. */
  readonly network?: OwnNetwork | undefined;
  /** Called after each round with the longest gap between writes of any unaffected client. */
  readonly ended?: (round: Round, unavailableMs: number) => void;
}

interface Scene {
  readonly cluster: ProcessCluster;
  readonly victim: ServerProcess;
  readonly shim: FaultShim | undefined;
  readonly network: OwnNetwork | undefined;
}

/** Throws if a guarantee is violated. */
export async function runClusterRounds({
  rounds,
  network,
  ended,
}: RoundsOptions): Promise<{ operations: number; tasks: number }> {
  await using cluster = new ProcessCluster({
    flags: [...fourPartitions, "--dead-after", "3", "--log-level", "warn"],
  });
  const shims = new Map<ServerProcess, FaultShim | undefined>();
  for (const name of ["n1", "n2", "n3"]) {
    const folder = join(cluster.directory.path, name);
    mkdirSync(folder);
    const shim = rounds.some(({ fault }) => fault === "full") ? new FaultShim(folder) : undefined;
    shims.set(
      await cluster.add({ flags: ["--name", name], environment: shim?.environment ?? {} }),
      shim,
    );
  }
  await cluster.whole();
  await using load = new ClusterLoad();
  try {
    await load.start(cluster);
    const everybody = [...load.acknowledged];
    await progress(everybody);
    for (const [at, round] of rounds.entries()) {
      const leader = await cluster.leader();
      const followers = cluster.nodes.filter((node) => node !== leader);
      const victim = round.role === "leader" ? leader : must(followers[(at >> 1) % 2]);
      // The library needs seconds to abandon a silent node, which may be longer than the fault.
      const isNoticed = round.fault === "kill" || round.fault === "full";
      const spared = everybody.filter(([name]) =>
        name.startsWith("library") ? isNoticed : !name.endsWith(victim.address),
      );
      const startMs = performance.now();
      const repair = await injectFault(round, {
        cluster,
        victim,
        shim: shims.get(victim),
        network,
      });
      await sleep(round.holdMs);
      await progress(spared);
      await repair();
      await cluster.whole();
      await progress(everybody);
      ended?.(round, Math.max(...spared.map(([, moments]) => longestGapMs(moments, startMs))));
    }
    const counts = await load.check();
    await sameDigests(cluster);
    return counts;
  } catch (error) {
    const logs = cluster.running.map((node) => `${node.address}:\n${node.stderr.slice(-3_000)}`);
    throw new Error(`the rounds failed; the nodes' last log lines:\n${logs.join("\n")}`, {
      cause: error,
    });
  }
}

/** Injects the fault. Resolves with a function that repairs it. */
async function injectFault(
  { fault }: Round,
  { cluster, victim, shim, network }: Scene,
): Promise<() => unknown> {
  if (fault === "kill") {
    await victim.kill();
    return () => victim.start();
  }
  if (fault === "pause") {
    using writer = await Client.connect(must(cluster.nodes.find((node) => node !== victim)).port);
    const reader = await Client.connect(victim.port);
    await reader.call("SET", "pause", "before");
    victim.signal("SIGSTOP");
    assert.equal(await writer.call("SET", "pause", "during"), "OK");
    // This read waits in the victim's socket until it wakes up, still assuming its old role.
    const read = reader.call("GET", "pause").finally(() => reader.close());
    return async () => {
      victim.signal("SIGCONT");
      assert.match(textOf(await read), /^during$|^-NO(QUORUM|TLEADER) /);
    };
  }
  if (fault === "full") {
    must(shim).set([
      { call: "statfs", fault: "full", part: "wal" },
      { call: "pwrite", fault: "ENOSPC", part: "spare" },
    ]);
    await eventually(
      async () => !(await cluster.status(victim)).ready,
      () => "the full disk is not noticed",
    );
    return () => must(shim).set([]);
  }
  must(network).cut(fault === "cut-from" ? "from" : "to", victim, cluster.nodes);
  return () => must(network).heal();
}

/** Waits until each client has three more writes acknowledged. */
export async function progress(clients: readonly [string, readonly number[]][]): Promise<void> {
  const nowMs = performance.now();
  const stuck = (): string[] =>
    clients.filter(([, moments]) => (moments.at(-3) ?? 0) < nowMs).map(([name]) => name);
  await eventually(
    () => stuck().length === 0,
    () => `no writes of ${stuck().join(", ")}`,
  );
}

export function longestGapMs(moments: readonly number[], startMs: number): number {
  const since = moments.filter((ms) => ms > startMs);
  return Math.max(...since.map((ms, at) => ms - (since[at - 1] ?? startMs)));
}

/** Waits until all running nodes have equal digests. */
export async function sameDigests(cluster: ProcessCluster): Promise<void> {
  let digests: string[] = [];
  const areSame = async (): Promise<boolean> => {
    digests = await Promise.all(
      cluster.running.map(async ({ port }) => {
        using client = await Client.connect(port);
        return (await digestsOf(client)).join();
      }),
    );
    return new Set(digests).size === 1;
  };
  await eventually(areSame, () => `the states differ:\n${digests.join("\n")}`);
}
