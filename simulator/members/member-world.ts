/** Machines on one simulated network, and the rules that hold for their clusters at all times. */
import { must } from "../../src/base/assert.ts";
import type { Environment } from "../../src/base/environment.ts";
import { errorText } from "../../src/base/errors.ts";
import type { Random } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { protocolVersion } from "../../src/documents/links/wire.ts";
import { documentLinks } from "../../src/node/document-links.ts";
import type { Node } from "../../src/node/node.ts";
import type { FailureWorld } from "../cluster/checkers/partial-failure.ts";
import { LinkNetwork } from "../cluster/network/link-network.ts";
import { Trace, type TraceLine } from "../cluster/trace.ts";
import { Violation } from "../cluster/violation.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedNetwork } from "../simulated-network.ts";
import { type Ending, type HostWorld, MemberHost } from "./member-host.ts";
import { RosterChecks } from "../cluster/checkers/roster-checks.ts";

const stepMs = 10;

/** Rounds latency up to whole milliseconds, so that many arrivals share an instant. */
class CoarseNetwork extends SimulatedNetwork {
  override drawLatencyMs(): number {
    return Math.ceil(super.drawLatencyMs());
  }
}

interface WorldOptions {
  readonly onLine?: ((line: TraceLine) => void) | undefined;
  readonly hosts?: number;
  /** The maximum one-way latency. */
  readonly latencyMaxMs?: number;
}

export class MemberWorld implements HostWorld {
  readonly time = new SimulatedClock();
  readonly random: Random;
  readonly trace: Trace;
  readonly network: SimulatedNetwork;
  readonly hosts: readonly MemberHost[];
  readonly rosters: RosterChecks;
  /** Run after each step; they throw Violation. */
  readonly checks: (() => void)[] = [];
  /** Called when a host's process has ended. */
  readonly endListeners = new Set<(host: MemberHost) => void>();
  /** Called when a host's process gets SIGTERM. */
  readonly stopListeners = new Set<(host: MemberHost) => void>();
  deaths = 0;
  readonly #links: LinkNetwork;
  #violation: Violation | undefined;

  constructor(seed: number, { onLine, hosts = 6, latencyMaxMs = 3 }: WorldOptions = {}) {
    const clock = this.time;
    this.random = new SeededRandom(seed);
    this.trace = new Trace(() => clock.monotonicMs(), onLine);
    const latencyMs = { min: 0.1, max: latencyMaxMs };
    const random = new SeededRandom(this.random.u32());
    this.network = new CoarseNetwork({ clock, random, latencyMs, splitProbability: 0.05 });
    const paths = {
      isBlocked: (from: number, to: number) => this.network.isBlocked(`h${from}`, `h${to}`),
      drawDelayMs: () => this.network.drawLatencyMs(),
    };
    this.#links = new LinkNetwork({ clock, random, trace: this.trace, paths });
    this.hosts = Array.from({ length: hosts }, (_, number) => new MemberHost(this, number));
    this.rosters = new RosterChecks(this.trace);
  }

  host(number: number): MemberHost {
    return must(this.hosts[number]);
  }

  opened({ number }: MemberHost, node: Node, environment: Environment): void {
    const { clock } = environment;
    const dialer = this.#links.dialer(number, clock);
    const dialers = { peers: dialer, members: dialer, usesTls: false };
    const links = documentLinks(node, environment, { peers: [], listens: true }, dialers);
    this.#links.listen(number, {
      clock,
      accept(link) {
        links.acceptTruba(link);
        return protocolVersion;
      },
    });
    links.start();
    this.rosters.opened(node);
  }

  stops(host: MemberHost): void {
    for (const listener of this.stopListeners) listener(host);
  }

  ended(host: MemberHost, how: Ending): void {
    this.#links.gone(host.number, how === "powerLoss");
    this.deaths++;
    for (const listener of this.endListeners) listener(host);
  }

  failed({ name }: MemberHost, cause: unknown): void {
    this.violate(new Violation(-1, `${name} has failed: ${errorText(cause)}`, { cause }));
  }

  /** These hosts, as the check of lasting faults uses them. */
  failureWorld(members: readonly MemberHost[]): FailureWorld {
    const { time, trace, network } = this;
    return {
      members,
      time,
      trace,
      block: (from, to) => network.partitionOneWay(this.host(from).name, this.host(to).name),
      unblockAll: () => network.healAll(),
      pass: (ms) => this.pass(ms),
    };
  }

  /** Saves a violation found in a callback, for the next step to throw. */
  violate(violation: Violation): void {
    this.#violation ??= violation;
  }

  /** Throws Violation. */
  async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      await this.time.advanceSettled(stepMs);
      if (this.#violation !== undefined) throw this.#violation;
      for (const { name, node } of this.hosts) if (node) this.rosters.check(name, node);
      for (const check of this.checks) check();
    }
  }

  /** Resolves with whether the condition held within the time. Throws Violation. */
  async within(maxMs: number, holds: () => boolean): Promise<boolean> {
    for (let waitedMs = 0; !holds(); waitedMs += stepMs) {
      if (waitedMs >= maxMs) return false;
      await this.pass(stepMs);
    }
    return true;
  }

  /** The outcome of a call into a node; `undefined` if there is none in time. */
  async outcome<T>(call: Promise<T>, maxMs = 10_000): Promise<PromiseSettledResult<T> | undefined> {
    let settled: PromiseSettledResult<T> | undefined;
    void Promise.allSettled([call]).then(([result]) => (settled = result));
    await this.within(maxMs, () => settled !== undefined);
    return settled;
  }
}
