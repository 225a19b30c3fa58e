/** Short faults that destroy no disk, while the operator changes the members. */
import { type Random, chance, randomBelow } from "../../src/base/random.ts";
import { drawInterval, pick } from "../cluster/swarm.ts";
import type { MemberHost } from "./member-host.ts";
import type { MemberWorld } from "./member-world.ts";

/** Beyond `dead-after`, so that votes move too. */
const outageMaxMs = 3_000;

export class Outages {
  /** The hosts in service. Faults strike only these, and they are started again. */
  readonly targets = new Set<MemberHost>();
  isCalm = false;
  readonly #world: MemberWorld;
  readonly #random: Random;

  constructor(world: MemberWorld, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  start(everyMs: number): void {
    this.#world.time.after(drawInterval(this.#random, everyMs), () => {
      if (!this.isCalm && this.targets.size > 0) this.#strike();
      this.start(everyMs);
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

  #strike(): void {
    const { network, time, trace } = this.#world;
    const random = this.#random;
    const host = pick(random, [...this.targets]);
    const other = pick(random, this.#world.hosts);
    const { name, clock } = host;
    const durationMs = randomBelow(random, outageMaxMs);
    const kind = pick(random, ["end", "end", "pause", "partition", "cut"] as const);
    trace.say("fault", -1, `${kind} of ${name} (${other.name}) for ${durationMs} ms`);
    if (kind === "end") this.interrupt(host, durationMs);
    else if (kind === "cut") network.cut(name, other.name);
    else if (kind === "pause") {
      clock?.pause();
      time.after(durationMs, () => clock?.resume());
    } else if (other !== host) this.partition(host, other, durationMs);
  }
}
