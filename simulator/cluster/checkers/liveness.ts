/**
 * The second phase of a run. Once all faults are healed, the cluster must recover within bounded
 * time: each partition has a leader, pending operations are answered, new writes are accepted, and
 * all replicas are equal.
 */
import { must } from "../../../src/base/assert.ts";
import type { Node } from "../../../src/node/node.ts";
import { roles } from "../../../src/raft/vocabulary.ts";
import { textOfConfiguration } from "./checks.ts";
import { Violation } from "../violation.ts";
import type { Cluster } from "../cluster.ts";
import { membersOf } from "../directory.ts";
import { submitProbe } from "../workloads/probe.ts";

/** Virtual time that each step may take. */
const stepMaxMs = 60_000;
const pollEveryMs = 100;
/** How long log time is observed. */
const logTimeMs = 1_000;

export class Liveness {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * Throws Violation if the cluster does not recover. `stopWorkload` resolves when all client
   * operations have ended.
   */
  async require(stopWorkload: () => Promise<void>): Promise<void> {
    const cluster = this.#cluster;
    cluster.heal();
    await this.#until("has a leader", (partition) => cluster.leader(partition));
    const stopped = { done: false };
    const stopping = stopWorkload().then(() => {
      stopped.done = true;
    });
    stopping.catch((error: unknown) => {
      cluster.violate(new Violation(-1, `the workload does not stop: ${String(error)}`));
    });
    await this.#until("has answered every operation", () => stopped.done);
    await this.#write();
    await this.#requireTimeAdvances();
    await this.#until("has equal replicas", (partition) => this.#isConverged(partition));
    await this.#until("has no pending work", (partition) =>
      cluster.machines.every(
        ({ node }) =>
          node?.raftGroups[partition] === undefined || node.partitions[partition]?.idle !== false,
      ),
    );
  }

  async #write(): Promise<void> {
    const taken = new Set<number>();
    await this.#until("accepts a write", (partition) => {
      if (!taken.has(partition)) this.#probe(partition, taken);
      return taken.has(partition);
    });
  }

  /**
   * Log time must advance at no less than 15/16 of real speed, even if the wall clock is behind it.
   */
  async #requireTimeAdvances(): Promise<void> {
    const { directory } = this.#cluster;
    const stamps = (): { term: number | undefined; timestamp: number }[] =>
      directory.partitions.map((partition) => ({
        term: this.#cluster.leader(partition)?.raft.term,
        timestamp: Math.max(
          ...this.#cluster.machines.map(({ node }) => node?.partitions[partition]?.timestamp ?? 0),
        ),
      }));
    const before = stamps();
    await this.#cluster.pass(logTimeMs);
    await this.#write();
    for (const [partition, { term, timestamp }] of stamps().entries()) {
      const earlier = must(before[partition]);
      const advancedMs = timestamp - earlier.timestamp;
      // A new leader continues from the last timestamp.
      if (term !== earlier.term || advancedMs >= (logTimeMs * 15) / 16 - 1) continue;
      throw new Violation(
        partition,
        `log time: in ${logTimeMs} ms partition ${partition} advanced by only ${advancedMs} ms`,
      );
    }
  }

  async #until(what: string, holds: (partition: number) => unknown): Promise<void> {
    const cluster = this.#cluster;
    const waiting = new Set(cluster.directory.partitions);
    for (let waitedMs = 0; waitedMs < stepMaxMs; waitedMs += pollEveryMs) {
      for (const partition of waiting) if (holds(partition)) waiting.delete(partition);
      if (waiting.size === 0) return;
      await cluster.pass(pollEveryMs);
    }
    const [partition] = waiting;
    throw new Violation(
      must(partition),
      `liveness: ${stepMaxMs / 1_000} s after all was healed this is still false: partition ${partition} ${what}\n${this.#describe(must(partition))}`,
    );
  }

  /** Submits a write to the leader, and adds the partition to `taken` when it succeeds. */
  #probe(partition: number, taken: Set<number>): void {
    for (const { node } of this.#cluster.machines) {
      const owner = node?.partitions[partition];
      if (owner === undefined || owner.admission.admit() !== undefined) continue;
      submitProbe(owner, ({ kind }) => {
        if (kind !== "error") taken.add(partition);
      });
      return;
    }
  }

  /** One configuration without lost members, whose replicas hold the same log and state. */
  #isConverged(partition: number): boolean {
    const { machines, directory } = this.#cluster;
    const leader = this.#cluster.leader(partition)?.raft;
    if (leader === undefined || leader.configuration.outgoing.length > 0) return false;
    const states = new Set<string>();
    const members = membersOf(leader.configuration);
    // A wiped node stays a member without a vote, unless its host has returned under its name.
    for (const id of this.#cluster.keepsNames ? [] : leader.configuration.learners)
      if (directory.copy(partition, id)?.state === "lost") members.delete(id);
    const isComplete = leader.configuration.voters.length === this.#cluster.joined.voters;
    if (!isComplete || members.size !== machines.length) return false;
    if (this.#cluster.joined.hasLeavingMembers) return false;
    for (const id of members) {
      const copy = must(directory.copy(partition, id));
      const host = must(machines[copy.host]);
      const { node } = host;
      const raft = host.group(partition)?.raft;
      if (node === undefined || raft === undefined || raft.id !== id || copy.state !== "alive")
        return false;
      const agrees =
        raft.term === leader.term &&
        raft.lastIndex === leader.lastIndex &&
        raft.committed === leader.lastIndex &&
        raft.configurationIndex === leader.configurationIndex;
      if (!agrees) return false;
      states.add(stateOf(node, partition));
    }
    return states.size === 1;
  }

  #describe(partition: number): string {
    const { machines, directory } = this.#cluster;
    const lines: string[] = [];
    const leader = this.#cluster.leader(partition);
    for (const [id, progress] of leader?.status().progress ?? [])
      lines.push(`  leader r${leader?.replica} on r${id}: ${progress.describe()}`);
    for (const copy of directory.copies(partition)) {
      const host = must(machines[copy.host]);
      const raft = host.group(partition)?.raft;
      const place = `  r${copy.replica} on h${copy.host} (${host.state}, ${copy.state})`;
      if (raft === undefined || raft.id !== copy.replica) {
        if (copy.state !== "removed") lines.push(`${place}: not there`);
        continue;
      }
      const role = Object.entries(roles).find(([, value]) => value === raft.role)?.[0];
      lines.push(
        `${place}: ${role} of term ${raft.term}, leader r${raft.leader}, log ${raft.baseIndex}..${raft.lastIndex}/${raft.lastTerm}, durable ${raft.durable}, committed ${raft.committed}, applied ${raft.applied}, ${textOfConfiguration(raft.configuration)} after ${raft.configurationIndex}; state ${host.node === undefined ? "none" : stateOf(host.node, partition)}`,
      );
    }
    return lines.join("\n");
  }
}

function stateOf(node: Node, partition: number): string {
  const { position, number, state } = must(node.partitions[partition]);
  return `${position} ${number} ${state.digest}`;
}
