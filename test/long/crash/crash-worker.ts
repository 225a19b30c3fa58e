/**
 * One client of the crash test. It sends mixed load to its own keys. After a restart it checks
 * them, and resends the requests that got no reply.
 */
import assert from "node:assert/strict";
import { pick } from "../../../simulator/draws.ts";
import { formatUuid, makeUuidV7 } from "../../../src/base/uuid.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import type { Random } from "../../../src/base/random.ts";
import type { RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import { keyOf } from "../../support/numbered.ts";
import { Lost } from "../../support/processes/client.ts";
import type { Client } from "../../support/processes/client.ts";
import {
  advanceStep,
  createStep,
  deleteStep,
  groupStep,
  readStep,
  setStep,
  TrackedKey,
} from "./tracked-keys.ts";
import type { Step } from "./tracked-keys.ts";

const pipelineMax = 32;

export class CrashWorker {
  /** The number of steps that got a reply. */
  steps = 0;
  /** The number of steps that were resent. */
  repeats = 0;
  readonly #id: number;
  readonly #random: Random;
  /** Keys written with IFVERSION, one write at a time, so a lost or repeated write conflicts. */
  readonly #chains: readonly TrackedKey[];
  /** Keys that are set, created and deleted with request ids. */
  readonly #keys: readonly TrackedKey[];
  /** Keys that are written without request ids. */
  readonly #plain: readonly TrackedKey[];
  readonly #groups: readonly (readonly TrackedKey[])[];
  /** Steps that were sent and have no reply yet, in order. */
  readonly #open: Step[] = [];
  #count = 0;

  constructor(id: number, random: Random) {
    this.#id = id;
    this.#random = random;
    let next = id * 1_000;
    const keys = (count: number, tag = ""): TrackedKey[] =>
      Array.from({ length: count }, () => new TrackedKey(`${tag}${keyOf(next++)}`));
    this.#chains = keys(6);
    this.#keys = keys(24);
    this.#plain = keys(10);
    this.#groups = [0, 1, 2].map((group) => keys(3, `{worker-${id}-${group}}`));
  }

  /** Sends steps until the connection closes. Throws on any unexpected reply. */
  async load(client: Client): Promise<void> {
    while (!client.closed) {
      const steps: Step[] = [];
      const count = 1 + randomBelow(this.#random, pipelineMax);
      for (let i = 0; i < count; i++) steps.push(this.#step());
      if (!(await this.#send(client, steps))) return;
    }
  }

  /**
   * Checks after a restart that no acknowledged write is missing and no group is partial. Then
   * resends the pending steps, which must get the replies of a first attempt.
   */
  async recover(client: Client): Promise<void> {
    const before = await this.#read(client);
    for (const target of this.#all()) target.checkAfterRestart(before.get(target) ?? null);
    for (const group of this.#groups) {
      const states = group.map((target) => target.checkAfterRestart(before.get(target) ?? null));
      assert.equal(new Set(states).size, 1, `a group is partly applied: ${states.join(", ")}`);
    }
    for (const target of this.#plain) target.adopt(before.get(target) ?? null);

    const repeated = this.#open.splice(0).filter((step) => step.repeatable);
    this.repeats += repeated.length;
    const all = await this.#send(client, repeated);
    assert.ok(all, "the node disconnected without being killed");

    const after = await this.#read(client);
    for (const target of this.#all()) target.checkSettled(after.get(target) ?? null);
  }

  /** Returns whether all steps got a reply. The others stay pending. */
  async #send(client: Client, steps: readonly Step[]): Promise<boolean> {
    this.#open.push(...steps);
    const promises = client.pipeline(steps.flatMap((step) => step.commands));
    let at = 0;
    for (const step of steps) {
      const replies: RespReply[] = [];
      try {
        for (const promise of promises.slice(at, at + step.commands.length))
          replies.push(await promise);
      } catch (error) {
        if (error instanceof Lost) return false;
        throw error;
      }
      at += step.commands.length;
      try {
        step.answered(replies);
      } catch (error) {
        throw new Error(`worker ${this.#id}, ${step.name}`, { cause: error });
      }
      this.#open.shift();
      this.steps++;
    }
    return true;
  }

  async #read(client: Client): Promise<ReadonlyMap<TrackedKey, RespReply>> {
    const targets = this.#all();
    const replies = await Promise.all(
      client.pipeline(targets.map(({ key }) => ["RECORD.GET", key])),
    );
    return new Map(targets.map((target, at) => [target, replies[at] ?? null]));
  }

  #all(): TrackedKey[] {
    return [...this.#chains, ...this.#keys, ...this.#plain, ...this.#groups.flat()];
  }

  #step(): Step {
    const draw = randomBelow(this.#random, 100);
    if (draw < 20) return readStep(pick(this.#random, this.#all()));
    if (draw < 30)
      return groupStep(pick(this.#random, this.#groups), this.#value(), this.#requestId());
    if (draw < 45) return setStep(pick(this.#random, this.#plain), this.#value(), undefined);
    if (draw < 60) {
      // A key's version is known only while it has no pending write.
      const ready = this.#chains.filter(({ open }) => open.length === 0);
      if (ready.length > 0)
        return advanceStep(pick(this.#random, ready), this.#value(), this.#requestId());
    }
    const target = pick(this.#random, this.#keys);
    if (target.latest === undefined) return createStep(target, this.#value(), this.#requestId());
    if (chance(this.#random, 0.3)) return deleteStep(target, this.#requestId());
    return setStep(target, this.#value(), this.#requestId());
  }

  /**
   * Returns a unique value. Most values are a few KiB, to fill segments quickly; a few are large.
   */
  #value(): string {
    const length = chance(this.#random, 0.01) ? 65_536 : randomBelow(this.#random, 4_096);
    return `${this.#id}:${this.#count++}:`.padEnd(length, ".");
  }

  /** Returns either a UUIDv7, which contains a time, or a plain unique id. */
  #requestId(): string {
    if (chance(this.#random, 0.5)) return `request-${this.#id}-${this.#count++}`;
    return formatUuid(makeUuidV7(Date.now(), this.#random));
  }
}
