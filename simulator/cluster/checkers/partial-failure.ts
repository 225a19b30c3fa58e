/**
 * A lasting partial failure stays partial. While one link is cut, one disk is full, or one partition
 * has no majority, clients at all nodes write, read and wait for tasks on every partition.
 *
 * - Every request is answered or refused in bounded time, from the start of the fault.
 * - Once the cluster has had time to react, each request that does not need the lost part succeeds.
 * - After the repair, all requests succeed.
 */
import { must } from "../../../src/base/assert.ts";
import { TrubaError, errorText } from "../../../src/base/errors.ts";
import { type Random, chance } from "../../../src/base/random.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { detached } from "../../../src/machines/owner.ts";
import type { Node } from "../../../src/node/node.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { pick } from "../../draws.ts";
import type { SimulatedFileSystem } from "../../simulated-file-system.ts";
import type { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { tagsOf } from "../workloads/state-book.ts";

interface Member {
  readonly number: number;
  readonly node: Node | undefined;
  readonly files: SimulatedFileSystem;
}

export interface FailureWorld {
  /** All members, running and without any other fault. */
  readonly members: readonly Member[];
  readonly time: Clock;
  readonly trace: Trace;
  /** Blocks one direction of the path between two hosts. */
  block(from: number, to: number): void;
  unblockAll(): void;
  pass(ms: number): Promise<void>;
}

/** Whether a member must serve a partition. */
type Duty = (member: Member, partition: number) => boolean;

const lastingFaults = ["cut link", "full disk", "lost majority", "full majority"] as const;
type LastingFault = (typeof lastingFaults)[number];

const answerMaxMs = 10_000;
/** A silent link is closed after 3.5 s, and a dial that began just before takes another 3 s. */
const reactionMs = 8_000;
const recoveryMaxMs = 30_000;
const roundEveryMs = 2_000;
const stepMs = 50;

export class PartialFailure {
  readonly #world: FailureWorld;
  readonly #random: Random;
  readonly #tags: readonly string[];
  readonly #pending = new Set<{ readonly text: string; readonly sinceMs: number }>();
  #phase = "without a fault";
  #rounds = 0;

  constructor(world: FailureWorld, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#tags = tagsOf(must(world.members[0]?.node).routes.length);
  }

  /** Half of the runs with three or more members get one fault. Throws Violation. */
  async require(): Promise<void> {
    if (this.#world.members.length >= 3 && chance(this.#random, 0.5))
      await this.#require(pick(this.#random, lastingFaults));
  }

  async #require(fault: LastingFault): Promise<void> {
    const world = this.#world;
    await this.#untilAllServe();
    const capacities = world.members.map(({ files }) => [files, files.capacityBytes] as const);
    const duty = this.#strike(fault);
    for (let passedMs = 0; passedMs < reactionMs; passedMs += roundEveryMs) {
      this.#beginRound(() => false);
      await this.#pass(roundEveryMs);
    }
    const failure = await this.#round(duty);
    if (failure !== undefined) throw this.#violation(failure);
    world.unblockAll();
    for (const [files, bytes] of capacities) {
      files.capacityBytes = bytes;
      files.clearFaults();
    }
    this.#enter(`after the repair of a ${fault}`);
    await this.#untilAllServe();
  }

  #strike(fault: LastingFault): Duty {
    const { members } = this.#world;
    const voters = this.#tags.map((_, partition) => this.#votersOf(partition));
    const struck = pick(this.#random, voters);
    if (fault === "cut link") return this.#cutLink(must(struck[0]));
    const count = fault === "full disk" ? 1 : Math.ceil(struck.length / 2);
    const victims = chance(this.#random, 0.5) ? struck.slice(0, count) : struck.slice(-count);
    this.#enter(`with a ${fault} (${victims.map(({ number }) => `h${number}`).join(", ")})`);
    for (const victim of victims) {
      if (fault !== "lost majority") fill(victim.files);
      else for (const other of members) if (other !== victim) this.#cut(victim, other);
    }
    return (member, partition) => {
      const all = must(voters[partition]);
      const left = all.filter((voter) => !victims.includes(voter));
      if (2 * left.length <= all.length) return false;
      if (!victims.includes(member)) return true;
      // Forwarding needs no disk.
      if (member.node?.peers.directory.forwards !== true) return false;
      return fault !== "lost majority" && member.node.partitions[partition]?.isAbsent === true;
    };
  }

  #cutLink(leader: Member): Duty {
    const others = this.#world.members.filter((member) => member !== leader);
    const other = pick(this.#random, others);
    const way = pick(this.#random, ["to and from", "to", "from"]);
    this.#enter(`with the link of h${leader.number} ${way} h${other.number} cut`);
    if (way !== "from") this.#world.block(leader.number, other.number);
    if (way !== "to") this.#world.block(other.number, leader.number);
    return () => true;
  }

  #cut(one: Member, other: Member): void {
    this.#world.block(one.number, other.number);
    this.#world.block(other.number, one.number);
  }

  /** The leader comes first. */
  #votersOf(partition: number): Member[] {
    const { members } = this.#world;
    const termAt = ({ node }: Member): number => node?.partitions[partition]?.ledTerm ?? 0;
    return members
      .filter(({ node }) => {
        const group = node?.raftGroups[partition];
        return group?.raft.configuration.voters.includes(group.replica) === true;
      })
      .toSorted((a, b) => termAt(b) - termAt(a));
  }

  async #untilAllServe(): Promise<void> {
    const { time } = this.#world;
    const endMs = time.monotonicMs() + recoveryMaxMs;
    for (;;) {
      const failure = await this.#round(() => true);
      if (failure === undefined) return;
      if (time.monotonicMs() > endMs) throw this.#violation(failure);
      await this.#pass(roundEveryMs / 2);
    }
  }

  /** Waits for all answers, and returns the first failure of a request that must succeed. */
  async #round(duty: Duty): Promise<string | undefined> {
    const failures = this.#beginRound(duty);
    while (this.#pending.size > 0) await this.#pass(stepMs);
    return failures[0];
  }

  /** Returns the list to which the round's failures are added. */
  #beginRound(duty: Duty): string[] {
    const failures: string[] = [];
    this.#rounds++;
    for (const member of this.#world.members)
      for (const [partition, tag] of this.#tags.entries()) {
        const key = `{${tag}}partial.${member.number}.${this.#rounds}`;
        const isDue = duty(member, partition);
        const failed = (error: unknown): void => {
          if (!isDue && error instanceof TrubaError) return;
          failures.push(`h${member.number} fails on partition ${partition}: ${errorText(error)}`);
        };
        this.#call(member, "record.get", { key }).catch(failed);
        this.#passTask(member, key).catch(failed);
      }
    return failures;
  }

  async #passTask(member: Member, queue: string): Promise<void> {
    await this.#call(member, "queue.create", { queue });
    const [{ tasks }] = await Promise.all([
      this.#call(member, "queue.pop", { queue, waitMs: roundEveryMs }),
      this.#call(member, "queue.push", { queue, payload: Buffer.of(1) }),
    ]);
    if (tasks.length === 0) throw new Error("a waiting pop did not get its task");
  }

  #call<V extends Verb>(member: Member, verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> {
    const text = `${verb} ${String(Object.values(request)[0])} at h${member.number}`;
    const call = { text, sinceMs: this.#world.time.monotonicMs() };
    const { requests } = must(member.node, `h${member.number} has stopped ${this.#phase}`);
    this.#pending.add(call);
    return requests
      .call(verb, request, { owner: detached })
      .finally(() => this.#pending.delete(call));
  }

  async #pass(ms: number): Promise<void> {
    await this.#world.pass(ms);
    const [oldest] = this.#pending;
    if (oldest !== undefined && this.#world.time.monotonicMs() - oldest.sinceMs > answerMaxMs)
      throw this.#violation(`${oldest.text} is not answered within ${answerMaxMs} ms`);
  }

  #enter(phase: string): void {
    this.#phase = phase;
    this.#world.trace.say("fault", -1, `requests continue ${phase}`);
  }

  #violation(text: string): Violation {
    return new Violation(-1, `Partial failure: ${this.#phase}, ${text}`);
  }
}

/** As on a copy-on-write file system, the log cannot even use the rest of its segment. */
export function fill(files: SimulatedFileSystem): void {
  files.capacityBytes = 0;
  files.fail({ on: "write", code: "ENOSPC", times: Infinity });
}
