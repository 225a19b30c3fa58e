/**
 * The checks after every event: Raft's invariants over a partition's replicas, equal state at equal
 * positions (P5), and the order of trimmed, checkpointed and applied positions. Only the event's
 * host is examined.
 */
import { must } from "../../../src/base/assert.ts";
import type { RaftGroup } from "../../../src/log/raft/raft-group.ts";
import type { Node } from "../../../src/node/node.ts";
import { RaftInvariants } from "../../raft/invariants.ts";
import { roles } from "../../../src/raft/vocabulary.ts";
import type { Configuration, ReplicaId, RaftRole, Term } from "../../../src/raft/vocabulary.ts";
import type { Host } from "../host.ts";
import { LogTimes } from "./log-times.ts";
import { lastOperationMs } from "./operation-time.ts";
import { Reigns } from "./reigns.ts";
import { RosterChecks } from "./roster-checks.ts";
import type { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";

/** A state, as it was first seen at a position. */
interface StateSeen {
  readonly number: number;
  readonly digest: number;
  readonly host: number;
}

interface RoleSeen {
  replica: ReplicaId;
  role: RaftRole;
  term: Term;
  position: number;
  /** -1 until a configuration has been seen. */
  configurationIndex: number;
}

export class Checks {
  /** Number of times a replica became leader. */
  elections = 0;
  /** Configurations that took effect, counted once per partition. */
  configurations = 0;
  /** Log times of all partitions. */
  readonly times = new LogTimes();
  readonly #reigns = new Reigns();
  readonly #rosters: RosterChecks;
  readonly #trace: Trace;
  readonly #invariants: readonly RaftInvariants[];
  readonly #states: readonly Map<number, StateSeen>[];
  readonly #configurationAt: number[];
  readonly #applied = new Map<number, { readonly position: number; readonly number: number }>();
  readonly #seen = new Map<number, RoleSeen[]>();
  /** The last node that each replica was seen on, by partition and replica. */
  readonly #nodes = new Map<string, Node>();

  constructor(trace: Trace, partitions: number) {
    this.#trace = trace;
    this.#rosters = new RosterChecks(trace);
    this.#invariants = Array.from(
      { length: partitions },
      (_, partition) =>
        new RaftInvariants({
          onDisk: (replica, index, term) => {
            const node = this.#nodes.get(`${partition} ${replica}`);
            return node !== undefined && isOnDisk(node, partition, index, term);
          },
          seesVotes: true,
        }),
    );
    this.#states = Array.from({ length: partitions }, () => new Map<number, StateSeen>());
    this.#configurationAt = Array.from({ length: partitions }, () => 0);
  }

  /** The highest index known to be committed in a partition. */
  committed(partition: number): number {
    return must(this.#invariants[partition]).committed;
  }

  /** The highest position and operation number applied by any replica of a partition. */
  applied(partition: number): { readonly position: number; readonly number: number } {
    return this.#applied.get(partition) ?? { position: 0, number: 0 };
  }

  /** Returns `undefined` if no replica was observed at that position. */
  digestAt(partition: number, position: number): number | undefined {
    return this.#states[partition]?.get(position)?.digest;
  }

  /** Checks a host's node after it may have changed. Throws Violation. */
  look(host: Host, node: Node): void {
    const seen = this.#seenOn(host.number);
    this.#reigns.pass(host);
    this.#rosters.check(`h${host.number}`, node);
    for (let partition = 0; partition < this.#invariants.length; partition++) {
      const group = host.group(partition);
      if (group === undefined) continue;
      const { raft } = group;
      this.#nodes.set(`${partition} ${raft.id}`, node);
      try {
        must(this.#invariants[partition]).observe([raft]);
      } catch (error) {
        const text = error instanceof Error ? error.message : String(error);
        throw new Violation(partition, text, { cause: error });
      }
      compareDisk(node, partition, raft);
      this.#reigns.look(host, node, partition);
      this.#noteRole(host, partition, raft, must(seen[partition]));
      this.#compareState(host, node, partition, must(seen[partition]));
    }
  }

  /** The process on a host has ended; `node` is its last state. */
  ended(host: Host, node: Node): void {
    this.look(host, node);
    for (const [partition, invariants] of this.#invariants.entries()) {
      const group = host.group(partition);
      if (group !== undefined) invariants.replicaRestarted(group.replica);
    }
    this.#seen.delete(host.number);
  }

  #seenOn(host: number): RoleSeen[] {
    const known = this.#seen.get(host);
    if (known !== undefined) return known;
    const fresh = this.#invariants.map(() => ({
      replica: 0,
      role: roles.follower,
      term: 0,
      position: -1,
      configurationIndex: -1,
    }));
    this.#seen.set(host, fresh);
    return fresh;
  }

  #noteRole(host: Host, partition: number, raft: RaftGroup["raft"], seen: RoleSeen): void {
    if (raft.role === seen.role && raft.term === seen.term && raft.id === seen.replica) {
      if (raft.configurationIndex !== seen.configurationIndex)
        this.#noteConfiguration(host, partition, raft, seen);
      return;
    }
    if (raft.role === roles.leader && seen.role !== roles.leader) this.elections++;
    seen.role = raft.role;
    seen.term = raft.term;
    seen.replica = raft.id;
    const name = roleNames.get(raft.role) ?? "?";
    const text = `h${host.number} r${raft.id} ${name} of term ${raft.term}, log ${raft.baseIndex}..${raft.lastIndex}/${raft.lastTerm} committed ${raft.committed}`;
    this.#trace.say("role", partition, text);
    if (raft.configurationIndex !== seen.configurationIndex)
      this.#noteConfiguration(host, partition, raft, seen);
  }

  #noteConfiguration(host: Host, partition: number, raft: RaftGroup["raft"], seen: RoleSeen): void {
    seen.configurationIndex = raft.configurationIndex;
    if (raft.configurationIndex > must(this.#configurationAt[partition])) {
      this.#configurationAt[partition] = raft.configurationIndex;
      this.configurations++;
    }
    const text = `h${host.number} r${raft.id} has ${textOfConfiguration(raft.configuration)} after entry ${raft.configurationIndex}`;
    this.#trace.say("role", partition, text);
  }

  #compareState(host: Host, node: Node, partition: number, seen: RoleSeen): void {
    const copy = must(node.partitions[partition]);
    const { position, number, state, checkpointer } = copy;
    if (position === seen.position) return;
    // Its state is being replaced by a checkpoint of another replica.
    if (!copy.hasState) return;
    seen.position = position;
    this.times.note(partition, number, lastOperationMs(copy), {
      isPaced: copy.stack.pressure.has("diskRefusesResults"),
      level: copy.level,
    });
    const base = host.group(partition)?.raft.baseIndex ?? 0;
    if (base > checkpointer.position || checkpointer.position > position) {
      throw new Violation(
        partition,
        `State Ordering: partition ${partition} on host ${host.number} is trimmed to ${base}, has a checkpoint at ${checkpointer.position} and applied ${position}`,
      );
    }
    const { digest } = state;
    const states = must(this.#states[partition]);
    const known = states.get(position);
    if (known === undefined) {
      states.set(position, { number, digest, host: host.number });
      if (position > this.applied(partition).position)
        this.#applied.set(partition, { position, number });
      return;
    }
    if (known.number === number && known.digest === digest) return;
    throw new Violation(
      partition,
      `P5: partition ${partition} at position ${position} has number ${number} and digest ${digest} on host ${host.number}; it had ${known.number} and ${known.digest} on host ${known.host}`,
    );
  }
}

const roleNames: ReadonlyMap<RaftRole, string> = new Map(
  Object.entries(roles).map(([name, role]) => [role, name]),
);

function isOnDisk(node: Node, partition: number, index: number, term: number | undefined): boolean {
  const { terms, lastIndex } = node.wal.group(partition);
  return lastIndex >= index && (terms.base > index || terms.termAt(index) === term);
}

/** A replica's durable index must match its log on disk (thesis 3.8). */
function compareDisk(node: Node, partition: number, raft: RaftGroup["raft"]): void {
  if (raft.role === roles.leader) checkLeader(node, partition, raft);
  const { durable, baseIndex } = raft;
  if (durable <= baseIndex) return;
  if (isOnDisk(node, partition, durable, raft.termAt(durable))) return;
  const { terms, lastIndex } = node.wal.group(partition);
  throw new Violation(
    partition,
    `Persistent State (thesis 3.8): replica ${raft.id} considers entry ${durable} of term ${raft.termAt(durable)} durable; its log on disk ends at ${lastIndex}, with term ${terms.termAt(durable)} there`,
  );
}

/**
 * A leader must have its term and its own vote on disk. Otherwise it could win the same term again
 * after a crash and append different entries.
 */
function checkLeader(node: Node, partition: number, { id, term }: RaftGroup["raft"]): void {
  const onDisk = node.wal.group(partition).hardState;
  if (
    onDisk !== undefined &&
    (onDisk.term > term || (onDisk.term === term && onDisk.votedFor === id))
  )
    return;
  throw new Violation(
    partition,
    `Persistent State (thesis 3.8): replica ${id} leads term ${term}; on its disk it has voted for replica ${onDisk?.votedFor} in term ${onDisk?.term}`,
  );
}

export function textOfConfiguration(configuration: Configuration): string {
  const { voters, outgoing, learners, learnersNext } = configuration;
  const words = [`voters ${voters.join(" ")}`];
  if (outgoing.length > 0) words.push(`outgoing ${outgoing.join(" ")}`);
  if (learners.length > 0) words.push(`learners ${learners.join(" ")}`);
  if (learnersNext.length > 0) words.push(`learners next ${learnersNext.join(" ")}`);
  return words.join(", ");
}
