/**
 * Rounds of kill -9 under mixed load. After each round, every acknowledged write is applied once
 * and no group is partial (P1, P3). Some rounds compare digests across the restart (P5).
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { until } from "../../support/checks.ts";
import { digestsOf } from "../../support/processes/client.ts";
import type { Client } from "../../support/processes/client.ts";
import { CrashWorker } from "./crash-worker.ts";
import { runServe, ServerProcess, fourPartitions } from "../../support/processes/program.ts";

export interface CrashOptions {
  readonly rounds: number;
  /** More rounds follow, up to four times as many in all, until this returns true. */
  readonly isEnough?: (summary: CrashSummary) => boolean;
  readonly seed: number;
  readonly directory: string;
  /** A kill comes after a random number of answered steps below this. */
  readonly loadMaxSteps: number;
  readonly onRound: (text: string) => void;
}

export interface CrashSummary {
  readonly steps: number;
  readonly repeats: number;
  readonly killsDuringStart: number;
  readonly digestsCompared: number;
  /** The number of log segments that were created. */
  readonly segments: number;
  /** The largest number of run files that any partition has created. */
  readonly runs: number;
}

const workersCount = 8;
const loadMaxMs = 120_000;
/** The node forgets request ids after ten minutes, which changes the digests. */
const quietMaxMs = 540_000;

export async function runCrashRounds(options: CrashOptions): Promise<CrashSummary> {
  const rounds = new CrashRounds(options);
  const { rounds: count, isEnough = () => true } = options;
  for (let round = 1, continues = true; continues; round++) {
    continues = round <= count || (round <= count * 4 && !isEnough(rounds.summary()));
    try {
      await (continues ? rounds.run(round) : rounds.end());
    } catch (error) {
      throw new Error(`round ${round} of seed ${options.seed}; data in ${options.directory}`, {
        cause: error,
      });
    }
  }
  return rounds.summary();
}

class CrashRounds {
  readonly #options: CrashOptions;
  readonly #random: SeededRandom;
  readonly #workers: readonly CrashWorker[];
  readonly #data: string;
  readonly #started = performance.now();
  #killsDuringStart = 0;
  #digestsCompared = 0;

  constructor(options: CrashOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#data = join(options.directory, "data");
    this.#workers = Array.from(
      { length: workersCount },
      (_, id) => new CrashWorker(id, new SeededRandom(options.seed * workersCount + id)),
    );
  }

  async run(round: number): Promise<void> {
    if (round > 1 && round % 4 === 0) await this.#killDuringStart();
    if (round % 5 === 0) await this.#restartAtRest(round % 2 === 0 ? "SIGTERM" : "SIGKILL");
    const loadSteps = randomBelow(this.#random, this.#options.loadMaxSteps);
    await using server = await this.#start();
    const clients = await this.#clients(server);
    // All writes that were acknowledged before the last kill must be present.
    await this.#recover(clients);
    const before = this.#steps();
    const loading = Promise.all(
      this.#workers.map((worker, at) => worker.load(client(clients, at))),
    ).catch((error: unknown) => {
      throw new Error(`the load failed; the node's log:\n${server.stderr}`, { cause: error });
    });
    let hasEnded = false;
    const isLoaded = (): boolean => hasEnded || this.#steps() - before >= loadSteps;
    // The load ends early only if it fails or the node exits.
    await Promise.race([
      loading.finally(() => (hasEnded = true)),
      until(isLoaded, `${loadSteps} steps are answered`, loadMaxMs),
    ]);
    // Replies follow a sync, so without this the kill would always come at the same phase.
    await sleep(randomBelow(this.#random, 20));
    const ended = await server.end("SIGKILL");
    assert.equal(ended.signal, "SIGKILL", `the node ended by itself:\n${ended.stderr}`);
    await loading;
    for (const one of clients) one.close();
    this.#options.onRound(`round ${round}: killed after ${this.#steps() - before} steps`);
  }

  /** Checks that the node starts after the last round, has all data, and stops cleanly. */
  async end(): Promise<void> {
    await using server = await this.#start();
    const clients = await this.#clients(server);
    await this.#recover(clients);
    for (const one of clients) one.close();
    const ended = await server.end("SIGTERM");
    assert.equal(ended.code, 0, ended.stderr);
  }

  summary(): CrashSummary {
    const segments = readdirSync(join(this.#data, "wal")).filter((name) => name.endsWith(".wal"));
    const runs = readdirSync(join(this.#data, "partitions"), { recursive: true, encoding: "utf8" })
      .map((name) => Number(/(\d+)\.run$/.exec(name)?.[1] ?? 0))
      .reduce((most, id) => Math.max(most, id), 0);
    return {
      steps: this.#steps(),
      repeats: this.#workers.reduce((sum, { repeats }) => sum + repeats, 0),
      killsDuringStart: this.#killsDuringStart,
      digestsCompared: this.#digestsCompared,
      segments: Number.parseInt(segments.sort().at(-1) ?? "0", 16),
      runs,
    };
  }

  #steps(): number {
    return this.#workers.reduce((sum, { steps }) => sum + steps, 0);
  }

  #serveOptions() {
    const flags = [...fourPartitions, "--log-level", "warn"];
    return { data: this.#data, flags };
  }

  #start(): Promise<ServerProcess> {
    return ServerProcess.start(this.#serveOptions());
  }

  #clients(server: ServerProcess): Promise<Client[]> {
    return Promise.all(this.#workers.map(() => server.connect()));
  }

  async #recover(clients: readonly Client[]): Promise<void> {
    await Promise.all(this.#workers.map((worker, at) => worker.recover(client(clients, at))));
  }

  /** Kills the node during recovery, or just after it. */
  async #killDuringStart(): Promise<void> {
    const afterMs = randomBelow(this.#random, 400);
    await runServe(this.#serveOptions(), afterMs);
    this.#killsDuringStart++;
  }

  /** Compares the digests before and after a restart, with no requests in between. */
  async #restartAtRest(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    let before: readonly string[];
    {
      await using server = await this.#start();
      using one = await server.connect();
      before = await digestsOf(one);
      const ended = await server.end(signal);
      if (signal === "SIGTERM") assert.equal(ended.code, 0, ended.stderr);
    }
    await using server = await this.#start();
    using one = await server.connect();
    const after = await digestsOf(one);
    if (performance.now() - this.#started < quietMaxMs) {
      assert.deepEqual(after, before, `digests before ${signal} and after the restart (P5)`);
      this.#digestsCompared++;
    }
    await server.end("SIGKILL");
  }
}

function client(clients: readonly Client[], at: number): Client {
  const one = clients[at];
  assert.ok(one !== undefined);
  return one;
}
