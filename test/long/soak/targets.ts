/** Starts what a soak run measures: the nodes of a target, its database and its application. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { present } from "../../../src/base/present.ts";
import { testValueOptions, valuesEnvironment } from "../../support/value-options.ts";
import { programIn } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer } from "../../support/postgres/postgres-server.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { cpuMsOf } from "../../support/processes/process-usage.ts";
import {
  RunningProcess,
  type ServerProcess,
  fourPartitions,
} from "../../support/processes/program.ts";
import type { Assignment, Report } from "./application.ts";
import { type Subject, answerOf, sumOf } from "./sampling.ts";
import type { Scenario } from "./scenarios.ts";
import type { Archiving, Restart } from "./verdict.ts";

/** In this order, the runs of the long round fit two cores in two batches. */
const nodeCounts = { embedded: 1, server: 1, spread: 4, cluster: 3, postgres: 2 } as const;
export type TargetName = keyof typeof nodeCounts;
export const targetNames = Object.keys(nodeCounts) as TargetName[];

/** One run of the soak. */
export interface Plan {
  readonly target: TargetName;
  readonly scenario: Scenario;
  readonly loadMs: number;
  /** `undefined` for the target's default. */
  readonly segmentBytes: number | undefined;
  /** The built checkout under test. */
  readonly build: string;
}

const environment = valuesEnvironment(
  testValueOptions(),
  `--expose-gc --import ${import.meta.resolve("./probe.mjs")}`,
);

export function segmentBytesOf({ target, segmentBytes }: Plan): number {
  return (
    segmentBytes ?? (target === "embedded" ? limits.walSegmentMinBytes : limits.walSegmentBytes)
  );
}

/** The pace at which each third of the load holds two checkpoint cycles, of two segments each. */
export function bytesPerSecondOf(plan: Plan): number {
  // A spread node has three of the four partitions.
  const ofLog = (4.5 * segmentBytesOf(plan)) / (plan.target === "spread" ? 3 / 4 : 1);
  // The tables are full once each of the four partitions has stored two checkpoints.
  const ofTables = plan.target === "postgres" ? 8 * limits.databaseCheckpointBytes : 0;
  const minimum = 500_000;
  return Math.max(minimum, Math.max(ofLog, ofTables) / (plan.loadMs / 3_000));
}

/** The cores that a run needs, with a margin: a node takes a sixth of one for each MB/s. */
export function coresOf(plan: Plan): number {
  return (nodeCounts[plan.target] * bytesPerSecondOf(plan)) / 5_000_000;
}

/** `await using` kills all processes and removes their data. */
export class Target implements AsyncDisposable {
  readonly subjects: Subject[] = [];
  readonly #plan: Plan;
  /** Has no nodes for an embedded database, which only uses its directory. */
  readonly #cluster: ProcessCluster;
  readonly #database: PostgresServer | undefined;
  #application: RunningProcess | undefined;
  #firstCpuMs = 0;

  private constructor(plan: Plan, database: PostgresServer | undefined) {
    this.#plan = plan;
    this.#database = database;
    // The fixture would choose small segments, so even the default size is passed.
    const flags = [...fourPartitions, "--wal-segment-bytes", String(segmentBytesOf(plan))];
    if (plan.target === "spread") flags.push("--placement", "spread");
    if (database) flags.push("--log", database.checkedUrl, "--document-keep", "disk");
    this.#cluster = new ProcessCluster({ flags });
  }

  static async create(plan: Plan): Promise<Target> {
    return new Target(plan, plan.target === "postgres" ? await PostgresServer.create() : undefined);
  }

  async start(): Promise<void> {
    const { target, build } = this.#plan;
    const main = programIn(build);
    const serversCount = target === "embedded" ? 0 : nodeCounts[target];
    for (let n = 1; n <= serversCount; n++) {
      const flags = ["--name", `n${n}`, ...(this.#archive ? ["--archive", this.#archive] : [])];
      const server = await this.#cluster.add({ main, environment, flags });
      this.#firstCpuMs = server.cpuMs();
      const node = { directory: server.data, metrics: () => metricsOf(server) };
      this.subjects.push({ name: `n${n}`, process: server, node });
    }
    await this.#cluster.whole();
    await this.#startApplication();
    const own = { name: "app", process: this.#applicationProcess };
    if (target !== "embedded") return void this.subjects.push(own);
    this.#firstCpuMs = cpuMsOf(own.process.pid);
    const metrics = async (): Promise<string> => (await this.ask("report")).metrics;
    this.subjects.push({ ...own, node: { directory: this.#embeddedDirectory, metrics } });
  }

  /** Waits until a spread cluster has moved its replicas, which it does after a minute. */
  async settle(): Promise<void> {
    if (this.#plan.target !== "spread") return;
    const isBalanced = async (): Promise<boolean> => {
      for (const server of this.#cluster.nodes.toReversed()) {
        const metrics = await metricsOf(server);
        const counts = ["replicas", "leaders", "moves"].map((name) =>
          sumOf(metrics, [`truba_${name}`]),
        );
        if (counts.join() === "3,1,0") continue;
        return sleep(1_000, false);
      }
      return true;
    };
    await eventually(isBalanced, () => "the spread cluster does not balance itself", 180_000);
  }

  /** Sends a command to the application; see application.ts. */
  ask(command: "report" | "load" | "rest"): Promise<Report> {
    const { stdin } = must(this.#application).child;
    return answerOf(this.#applicationProcess, command, () => stdin.write(`${command}\n`));
  }

  /** The size of PostgreSQL's tables with their indexes, if the target has any. */
  async tableBytes(): Promise<number | undefined> {
    const text = await this.#database?.sql(`SELECT sum(pg_total_relation_size(oid)) FROM pg_class
      WHERE relkind = 'r' AND relnamespace = 'truba'::regnamespace`);
    return text === undefined ? undefined : Number(text);
  }

  /** What each node reports of the archive, if the target has one. */
  async archiving(): Promise<Archiving[]> {
    const reports: Archiving[] = [];
    for (const { name, node } of this.subjects) {
      if (node === undefined || this.#archive === undefined) continue;
      const metrics = await node.metrics();
      const metric = (suffix: string): number => sumOf(metrics, [`truba_archive_${suffix}`]);
      reports.push({
        name,
        lagSeconds: metric("lag_seconds"),
        // The lag of a cluster is the age of its hourly backup.
        lagMaxSeconds: this.#cluster.nodes.length > 1 ? metric("lag_limit_seconds") : 0,
        heldBytes: metric("held_bytes"),
        isWorking: metric("base_timestamp_seconds") > 0 && metric("failing") === 0,
      });
    }
    return reports;
  }

  /** Kills the last node, so that it must replay its log, and starts it again. */
  async restart(): Promise<Restart> {
    const server = this.#cluster.nodes.at(-1);
    await this.#application?.end("SIGKILL");
    await server?.kill();
    const startMs = performance.now();
    await (server?.start() ?? this.#startApplication());
    const wallMs = Math.round(performance.now() - startMs);
    const cpuMs = cpuMsOf((server ?? this.#applicationProcess).pid);
    await this.#cluster.whole();
    return { firstCpuMs: this.#firstCpuMs, cpuMs, wallMs };
  }

  /** The last lines of each process that has ended by itself. */
  lastWords(): string[] {
    const all = [...this.#cluster.nodes, ...(this.#application ? [this.#applicationProcess] : [])];
    return all
      .filter(({ pid }) => !existsSync(`/proc/${pid}`))
      .map(({ stderr }) => stderr.trim().split("\n").slice(-8).join("\n    "));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#application?.end("SIGKILL");
    await this.#cluster[Symbol.asyncDispose]();
    await this.#database?.[Symbol.asyncDispose]();
  }

  /** It lies outside the sampled directories, because it grows for a week. An old build has none. */
  get #archive(): string | undefined {
    const { target, build } = this.#plan;
    const isSupported = target !== "postgres" && existsSync(join(build, "src", "node", "archive"));
    return isSupported ? join(this.#cluster.directory.path, "archive") : undefined;
  }

  get #embeddedDirectory(): string {
    return join(this.#cluster.directory.path, "embedded");
  }

  get #applicationProcess(): Subject["process"] {
    const running = must(this.#application);
    return Object.assign(running, { pid: must(running.child.pid) });
  }

  async #startApplication(): Promise<void> {
    const { target, build, scenario } = this.#plan;
    const database =
      target === "embedded"
        ? {
            directory: this.#embeddedDirectory,
            segmentBytes: segmentBytesOf(this.#plan),
            ...present({ archive: this.#archive }),
          }
        : { addresses: this.#cluster.nodes.map(({ address }) => address) };
    const bytesPerSecond = bytesPerSecondOf(this.#plan);
    const assignment: Assignment = { build, scenario, bytesPerSecond, database };
    const program = join(import.meta.dirname, "application.ts");
    this.#application = new RunningProcess(
      [process.execPath, program, JSON.stringify(assignment)],
      {
        environment,
      },
    );
    await this.ask("report");
  }
}

async function metricsOf({ url }: ServerProcess): Promise<string> {
  return (await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(30_000) })).text();
}
