/**
 * Runs cores under lost, duplicated and reordered messages, slow disks, crashes and membership
 * changes. The invariants must hold after every step. Without hosts, thousands of runs are cheap.
 */
import { pick } from "../../simulator/draws.ts";
import { must } from "../../src/base/assert.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { RaftInvariants } from "../../simulator/raft/invariants.ts";
import {
  type ConfigurationChange,
  changeKinds,
  encodeChange,
} from "../../src/raft/membership-change.ts";
import { entryKinds, messageTypes, roles } from "../../src/raft/vocabulary.ts";
import { Cores, type CoresOptions } from "./cores.ts";

const shapes: readonly CoresOptions[] = [
  { voters: [1], others: [2, 3, 4] },
  { voters: [1, 2], others: [3, 4, 5] },
  { voters: [1, 2, 3], others: [4, 5] },
  { voters: [1, 2, 3], others: [4, 5] },
  { voters: [1, 2, 3], others: [4, 5] },
  { voters: [1, 2, 3, 4, 5], others: [6] },
  { voters: [1, 2, 3, 4, 5], others: [6, 7] },
];

export class CoreFuzz {
  readonly #random: SeededRandom;
  readonly #cores: Cores;
  /** How often each fault happens in this run. */
  readonly #rates;
  readonly #invariants = new RaftInvariants({ seesVotes: true });
  #token = 0;
  /** For each read token, the highest commit index at the time of the request. */
  readonly #asked = new Map<number, number>();
  #committed = 0;
  #terms = 0;
  #changes = 0;
  #reads = 0;
  #snapshots = 0;
  /** Removed replicas, which never rejoin under the same id. */
  readonly #removed = new Set<number>();

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    const random = this.#random;
    const draw = (max: number): number =>
      chance(random, 0.4) ? 0 : (random.u32() / 2 ** 32) * max;
    this.#rates = {
      loss: draw(0.3),
      duplicate: draw(0.3),
      reorder: draw(0.5),
      lag: draw(0.6),
      crash: draw(0.02),
      change: draw(0.05),
      compact: draw(0.03),
    };
    const shape = pick(random, shapes);
    this.#cores = new Cores({
      ...shape,
      seed,
      preVote: chance(random, 0.8),
      checkQuorum: chance(random, 0.8),
      cacheBytes: chance(random, 0.5) ? 0 : 2_000,
      maxMessageBytes: chance(random, 0.5) ? 100 : Infinity,
      maxInflightMessages: chance(random, 0.5) ? 2 : 64,
      maxApplyingBytes: chance(random, 0.5) ? 200 : Infinity,
    });
  }

  run(steps: number) {
    for (let step = 0; step < steps; step++) {
      this.#step();
      this.#check();
    }
    return {
      committed: this.#committed,
      elections: this.#terms,
      changes: this.#changes,
      reads: this.#reads,
      snapshots: this.#snapshots,
    };
  }

  #step(): void {
    const random = this.#random;
    const cores = this.#cores;
    const id = pick(random, cores.ids);
    const rates = this.#rates;
    const raft = cores.raft(id);
    const draw = randomBelow(random, 100);
    if (draw < 15) raft.tick();
    else if (draw < 45) this.#turn(id);
    else if (draw < 85) this.#deliver();
    else if (draw < 92) cores.propose(id, `${this.#token++}`);
    else if (draw < 96) this.#read(id);
    else if (draw < 97) raft.transferLeader(pick(random, cores.ids));
    else if (chance(random, rates.change * 10)) this.#change(id);
    else if (chance(random, 0.2)) raft.campaign();
    if (chance(random, rates.crash)) {
      cores.start(id);
      this.#invariants.replicaRestarted(id);
    }
    if (chance(random, rates.compact)) cores.compact(id);
  }

  /** Handles a replica's Ready, possibly with a lagging disk, and checks its reads. */
  #turn(id: number): void {
    const cores = this.#cores;
    if (chance(this.#random, this.#rates.lag)) cores.slow.add(id);
    else cores.slow.delete(id);
    cores.turn(id);
    for (const { token, index } of cores.reads.get(id)?.splice(0) ?? []) {
      const least = must(this.#asked.get(token));
      if (index < least)
        throw new Error(
          `stale read on replica ${id}: index ${index}, but ${least} was committed before the request`,
        );
      this.#reads++;
    }
  }

  #deliver(): void {
    const { wire } = this.#cores;
    if (wire.length === 0) return;
    const random = this.#random;
    const at = chance(random, this.#rates.reorder) ? randomBelow(random, wire.length) : 0;
    const [message] = chance(random, this.#rates.duplicate) ? [must(wire[at])] : wire.splice(at, 1);
    if (message === undefined || chance(random, this.#rates.loss)) return;
    if (message.type === messageTypes.snapshot) {
      this.#snapshots++;
      // The leader eventually learns whether its snapshot arrived.
      const leader = this.#cores.raft(message.from);
      leader.reportSnapshot(message.to, chance(random, 0.7));
    }
    if (this.#cores.ids.includes(message.to)) this.#cores.raft(message.to).step(message);
  }

  #read(id: number): void {
    const token = ++this.#token * 16 + id;
    this.#asked.set(token, this.#committed);
    this.#cores.raft(id).readIndex(token);
  }

  #change(id: number): void {
    const random = this.#random;
    const raft = this.#cores.raft(id);
    if (raft.role !== roles.leader) return;
    const { outgoing } = raft.configuration;
    const transition =
      (["auto", "implicit", "explicit"] as const)[randomBelow(random, 3)] ?? "auto";
    const changes: ConfigurationChange["changes"] =
      outgoing.length > 0
        ? []
        : Array.from({ length: 1 + randomBelow(random, 2) }, () => this.#memberChange());
    const change: ConfigurationChange =
      changes.length === 0 ? { transition: "auto", changes } : { transition, changes };
    if (raft.changeRefusal(change) !== undefined) return;
    if (
      raft.propose([{ kind: entryKinds.configuration, data: encodeChange(change) }]) === undefined
    )
      this.#changes++;
  }

  #memberChange(): ConfigurationChange["changes"][number] {
    const random = this.#random;
    const { ids } = this.#cores;
    const replica = pick(random, ids);
    const draw = randomBelow(random, 3);
    // Removal is rare and final: a returning replica might have forgotten its promises.
    if (draw === 0 && chance(random, 0.3)) {
      this.#removed.add(replica);
      return { kind: changeKinds.remove, replica };
    }
    if (this.#removed.has(replica)) return { kind: changeKinds.touch, replica };
    return { kind: draw === 1 ? changeKinds.addLearner : changeKinds.addVoter, replica };
  }

  #check(): void {
    const cores = this.#cores;
    const rafts = cores.ids.map((id) => cores.raft(id));
    this.#invariants.observe(rafts);
    for (const { committed, term } of rafts) {
      this.#committed = Math.max(this.#committed, committed);
      this.#terms = Math.max(this.#terms, term);
    }
  }
}
