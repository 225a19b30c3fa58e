/** One run of the soak: the load, the idle phase and the restart, and the verdict on them. */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { cpuMsOf, writtenBytes } from "../../support/processes/process-usage.ts";
import type { Series, Values } from "./figures.ts";
import { operationBytes } from "./loads.ts";
import { type Subject, probe, sampleOf } from "./sampling.ts";
import { type Plan, Target, bytesPerSecondOf, segmentBytesOf } from "./targets.ts";
import {
  type Conditions,
  type Fault,
  type Idling,
  type Restart,
  judgeArchiving,
  judgeGrowth,
  judgeIdling,
  judgeRestart,
} from "./verdict.ts";

export interface Outcome {
  readonly plan: Plan;
  readonly series: Series[];
  readonly idling: Idling[];
  readonly faults: Fault[];
  /** The lines that each process logged after the load had begun. */
  readonly logs: Record<string, string[]>;
  /** Of the nodes and the application together, under load. PostgreSQL is not included. */
  cpuPercent?: number;
  restart?: Restart;
}

/** Samples under load. The count is the same for any length, as is that of checkpoint cycles. */
const samplesCount = 72;
const samplesPerProbe = 4;
/** After the load, results expire and the last checkpoints finish. */
const calmMs = 15_000;
const idleMs = 10_000;

/**
 * Never rejects: an error is a fault of the outcome. `onStarted` follows the processes' start.
 * `targets` has the run's target until it has been disposed of.
 */
export async function play(
  plan: Plan,
  targets: Set<Target>,
  onStarted: () => void,
): Promise<Outcome> {
  const outcome: Outcome = { plan, series: [], idling: [], faults: [], logs: {} };
  let target: Target | undefined;
  try {
    target = await Target.create(plan);
    targets.add(target);
    await target.start();
    onStarted();
    await target.settle();
    await target.ask("load");
    await new Observation(target, outcome).run();
    outcome.faults.push(...(await target.archiving()).flatMap(judgeArchiving));
    outcome.restart = await target.restart();
    outcome.faults.push(...judgeRestart(outcome.restart, logStepBytesOf(plan)));
  } catch (error) {
    const texts = [String(error), ...(target?.lastWords() ?? [])];
    for (const subject of target?.subjects ?? [])
      outcome.logs[subject.name] = linesOf(subject).slice(-100);
    outcome.faults.push(...texts.map((text) => ({ text })));
  } finally {
    await target?.[Symbol.asyncDispose]();
    if (target) targets.delete(target);
  }
  return outcome;
}

/** A line with the run's costs, and one for each fault. */
export function summaryOf(outcome: Outcome): string {
  const title = `${outcome.plan.target} ${outcome.plan.scenario.name}`;
  const faults = outcome.faults.map(({ text }) => `violation: ${title}: ${text}`);
  return [`${title}: ${costsOf(outcome)}`, ...faults].join("\n");
}

export function costsOf({ faults, cpuPercent, idling, restart }: Outcome): string {
  const idle = idling.map((node) => node.cpuPercent.toFixed(1)).join(", ");
  return [
    faults.length === 0 ? "steady" : "FAILED",
    ...(cpuPercent === undefined ? [] : [`CPU ${cpuPercent.toFixed(0)} % under load`]),
    ...(idle === "" ? [] : [`${idle} % idle`]),
    ...(restart ? [`restart ${restart.wallMs} ms (${restart.cpuMs} ms of CPU)`] : []),
  ].join("; ");
}

/** Samples a target whose load has just begun, until the end of its idle phase. */
class Observation {
  readonly #target: Target;
  readonly #outcome: Outcome;
  readonly #startMs = performance.now();
  /** The lines that each process had logged before the load. */
  readonly #linesBefore: Map<Subject, number>;

  constructor(target: Target, outcome: Outcome) {
    this.#target = target;
    this.#outcome = outcome;
    this.#linesBefore = new Map(target.subjects.map((each) => [each, linesOf(each).length]));
  }

  async run(): Promise<void> {
    await this.#underLoad();
    await this.#target.ask("rest");
    await sleep(calmMs);
    await this.#whileIdle();
  }

  async #underLoad(): Promise<void> {
    const { plan, series, faults } = this.#outcome;
    const { loadMs } = plan;
    const cpuMs = (): number =>
      this.#target.subjects.reduce((sum, each) => sum + cpuMsOf(each.process.pid), 0);
    const cpuBeforeMs = cpuMs();
    for (let n = 0; n < samplesCount && this.#elapsedMs < loadMs; n++) {
      // The jitter keeps the samples from meeting a sawtooth at the same phase every time.
      await sleep(Math.max(0, ((n + Math.random()) * loadMs) / samplesCount - this.#elapsedMs));
      await this.#sample({ probes: n % samplesPerProbe === 1 });
    }
    this.#outcome.cpuPercent = (100 * (cpuMs() - cpuBeforeMs)) / this.#elapsedMs;
    faults.push(...series.flatMap((each) => judgeGrowth(each, conditionsOf(plan))));
  }

  /** Nothing is sampled between the two readings, because a sample costs CPU time. */
  async #whileIdle(): Promise<void> {
    const nodes = this.#target.subjects.filter(({ node }) => node !== undefined);
    const usage = (): { cpuMs: number; diskBytes: number }[] =>
      nodes.map(({ process: { pid } }) => ({ cpuMs: cpuMsOf(pid), diskBytes: writtenBytes(pid) }));
    await this.#sample({ probes: false });
    const before = usage();
    await sleep(idleMs);
    const after = usage();
    await this.#sample({ probes: false });
    for (const [at, { name }] of nodes.entries()) {
      const [first, last] = this.#seriesOf(name).samples.slice(-2);
      const rise = (figure: "rounds" | "written"): number =>
        must(last?.values[figure]) - must(first?.values[figure]);
      const [from, to] = [must(before[at]), must(after[at])];
      const idling = {
        name,
        rounds: rise("rounds"),
        logBytes: rise("written"),
        diskBytes: to.diskBytes - from.diskBytes,
        cpuPercent: (100 * (to.cpuMs - from.cpuMs)) / idleMs,
      };
      this.#outcome.idling.push(idling);
      this.#outcome.faults.push(...judgeIdling(idling));
    }
    // A probe collects garbage. That pause can cause an election, which writes to the log.
    await this.#sample({ probes: true });
  }

  async #sample({ probes }: { probes: boolean }): Promise<void> {
    const { operations } = await this.#target.ask("report");
    for (const subject of this.#target.subjects) {
      const { name } = subject;
      const logged = linesOf(subject).slice(this.#linesBefore.get(subject));
      this.#outcome.logs[name] = logged.slice(-100);
      const transfers = logged.filter((line) => line.includes("was elected leader")).length;
      this.#record(name, {
        ...(await sampleOf(subject)),
        ...(probes && (await probe(subject))),
        ...(name === "app" && { operations }),
        lines: logged.length - transfers,
        transfers,
      });
    }
    const tables = await this.#target.tableBytes();
    if (tables !== undefined) this.#record("db", { tables });
  }

  #record(name: string, values: Values): void {
    this.#seriesOf(name).samples.push({ ms: Math.round(this.#elapsedMs), values });
  }

  #seriesOf(name: string): Series {
    const { series } = this.#outcome;
    if (!series.some((each) => each.name === name)) series.push({ name, samples: [] });
    return must(series.find((each) => each.name === name));
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startMs;
  }
}

/** On PostgreSQL, each of the four partitions has a log of its own to replay. */
function logStepBytesOf(plan: Plan): number {
  return plan.target === "postgres" ? 4 * limits.databaseCheckpointBytes : segmentBytesOf(plan);
}

function conditionsOf(plan: Plan): Conditions {
  const { loadMs, scenario, target } = plan;
  const segmentBytes = segmentBytesOf(plan);
  const plannedCount = (bytesPerSecondOf(plan) * loadMs) / 3_000 / operationBytes;
  const minimumRises = {
    operations: Math.floor(plannedCount / 2),
    // One checkpoint cycle. With PostgreSQL, the node's own log has only documents.
    ...(target !== "postgres" && { written: 2 * segmentBytes }),
  };
  const changesDocuments = scenario.steady.includes("documents");
  return { loadMs, segmentBytes, changesDocuments, minimumRises };
}

function linesOf(subject: Subject): string[] {
  return subject.process.stderr.split("\n").slice(0, -1);
}
