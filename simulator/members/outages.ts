/** Short faults that destroy no disk, while the operator changes the members. */
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { readinessError } from "../../src/node/readiness.ts";
import { drawInterval } from "../cluster/swarm.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "./member-host.ts";
import type { MemberWorld } from "./member-world.ts";

/** Longer than `dead-after`, so that voters are replaced too. */
const outageMaxMs = 3_000;

/** The time limit for a step under faults, followed by the limit without them. */
const faultyMs = 6_000;
const calmMs = 60_000;

/** `isolate` cuts a host off from all others; `mute` blocks one direction of one path. */
export type OutageKind = "end" | "pause" | "partition" | "cut" | "isolate" | "mute";

const usualKinds: readonly OutageKind[] = ["end", "end", "pause", "partition", "cut"];

export class Outages {
  /** The hosts in service. Only these get faults and are restarted. */
  readonly targets = new Set<MemberHost>();
  isCalm = false;
  #endMs = -Infinity;
  readonly #world: MemberWorld;
  readonly #random: Random;

  constructor(world: MemberWorld, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  get members(): MemberHost[] {
    return this.#world.hosts.filter((host) => this.targets.has(host));
  }

  /** The time since the end of the last fault; negative while one lasts. */
  get quietMs(): number {
    return this.#world.time.monotonicMs() - this.#endMs;
  }

  /** Records that a fault starts now. */
  note(durationMs = 0): void {
    this.#endMs = Math.max(this.#endMs, this.#world.time.monotonicMs() + durationMs);
  }

  /**
   * Waits for a condition, suspending faults if it takes long. Throws Violation on a timeout or if
   * a member refuses to start. `goal` may describe what is still missing.
   */
  async until(
    goal: string | (() => string),
    holds: () => boolean,
    underFaultsMs = faultyMs,
  ): Promise<void> {
    const checked = (): boolean => {
      for (const { name, refusal } of this.targets)
        if (refusal !== undefined) throw new Violation(-1, `Members: ${name} exits: ${refusal}`);
      return holds();
    };
    if (await this.#world.within(underFaultsMs, checked)) return;
    const wasCalm = this.isCalm;
    this.isCalm = true;
    if (!(await this.#world.within(calmMs, checked))) {
      const why = this.members.map(
        ({ name, node }) => `${name}: ${node && readinessError(node)?.message}`,
      );
      const text = typeof goal === "string" ? goal : goal();
      throw new Violation(-1, `liveness: timed out waiting until ${text}; ${why.join("; ")}`);
    }
    this.isCalm = wasCalm;
  }

  start(everyMs: number, kinds = usualKinds): void {
    this.#world.time.after(drawInterval(this.#random, everyMs), () => {
      if (!this.isCalm && this.targets.size > 0) this.#strike(kinds);
      this.start(everyMs, kinds);
    });
  }

  /** Ends a process, and starts it again after `downMs`. */
  interrupt(host: MemberHost, downMs: number): void {
    host.end(chance(this.#random, 0.5) ? "kill" : "powerLoss");
    this.#world.time.after(downMs, () => {
      if (this.targets.has(host) && host.refusal === undefined) host.start();
    });
  }

  partition({ name }: MemberHost, other: MemberHost, durationMs: number): void {
    const { network, time } = this.#world;
    network.partition(name, other.name);
    time.after(durationMs, () => network.heal(name, other.name));
  }

  #strike(kinds: readonly OutageKind[]): void {
    const { network, time, trace } = this.#world;
    const random = this.#random;
    const host = pick(random, [...this.targets]);
    const other = pick(random, this.#world.hosts);
    const { name, clock } = host;
    const durationMs = randomBelow(random, outageMaxMs);
    const kind = pick(random, kinds);
    this.note(kind === "cut" ? 0 : durationMs);
    trace.say("fault", -1, `${kind} of ${name} (${other.name}) for ${durationMs} ms`);
    if (kind === "end") this.interrupt(host, durationMs);
    else if (kind === "cut") network.cut(name, other.name);
    else if (kind === "pause") {
      clock?.pause();
      time.after(durationMs, () => clock?.resume());
    } else if (kind === "isolate") {
      for (const each of this.#world.hosts)
        if (each !== host) this.partition(host, each, durationMs);
    } else if (other !== host && kind === "mute") {
      network.partitionOneWay(name, other.name);
      time.after(durationMs, () => network.heal(name, other.name));
    } else if (other !== host) this.partition(host, other, durationMs);
  }
}
