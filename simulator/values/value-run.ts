/**
 * Seeded crashes of a node whose values stay on disk. Each process draws its own threshold, cache
 * and segment size. Most power cuts are aimed at keeping and copying.
 *
 *     P1  after each crash every value is readable and right
 *     P5  the digests and the live bytes do not depend on the files that hold the values
 *     P7  a flipped bit affects only its own value, which is never returned
 *     P8  the files stay within their bound, and vanish after the last deletion
 */
import { createHash } from "node:crypto";
import { must } from "../../src/base/assert.ts";
import { asError, errorText } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { withLimits } from "../cluster/small-limits.ts";
import { PowerLossError } from "../disk-error.ts";
import type { Fault, Operation } from "../disk-faults.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import { DamagedClient } from "./damaged-client.ts";
import { QueueClient, keepMs } from "./queue-client.ts";
import { RecordClient } from "./record-client.ts";
import { SessionClient } from "./session-client.ts";
import type { ValueClient } from "./value-client.ts";
import { ValueHost, valueFileBytes } from "./value-host.ts";

export interface ValueRun {
  crashes: number;
  /** The power cuts at an operation on a value file or the catalog. */
  aimedCuts: number;
  packs: number;
  damagedReads: number;
  /** SHA-256 of all disk operations. */
  trace: string;
}

const keeperFiles = /\.(val|pack|idx)$|catalog/;
const segmentSizes = [16_384, 32_768];
const valueMaxBytes = 900;
const faults: readonly Fault[] = [
  { on: "write", path: keeperFiles, code: "ENOSPC" },
  { on: "sync", path: /\.(pack|idx)$|catalog/, code: "EIO" },
  { on: "rename", path: /catalog$/, code: "EIO" },
  { on: "unlink", path: /\.(pack|idx)$/, code: "EIO" },
  { on: "open", path: /\.(val|pack|idx)$/, code: "EMFILE" },
  { on: "write", path: /\.run$/, code: "ENOSPC" },
  { on: "syncDirectory", path: /partitions/, code: "EIO" },
];

/** Plays one seed. Throws SimulationError, naming the command that plays it again. */
export async function valueRun(seed: number): Promise<ValueRun> {
  const small = {
    valueReadMaxBytes: 2_048,
    valueIndexCacheBytes: 1_024,
    valueIndexPageExtents: 4,
    valuePendingMaxBytes: 1,
    valueScrubEveryMs: 5_000,
    valueCachedQueueBytes: 2_048,
  };
  const backlog = { bundleAfterTasks: 0, bundleMaxTasks: 2 + (seed % 5), walSparseBatchBytes: 1 };
  const drawn = {
    ...(seed % 3 === 0 && small),
    ...(seed % 2 === 0 && backlog),
  };
  try {
    return await withLimits(drawn, () => new Run(seed).play());
  } catch (cause) {
    const text = `seed ${seed} with values on disk: ${errorText(cause)}`;
    throw new SimulationError(`${text}\n  again: npm run simulate:crash -- --seed ${seed}`, {
      cause,
    });
  }
}

class Run {
  readonly #random: SeededRandom;
  readonly #clock = new SimulatedClock();
  readonly #files: SimulatedFileSystem;
  readonly #partitions: number;
  readonly #damaged: DamagedClient;
  readonly #clients: readonly ValueClient[];
  readonly #trace = createHash("sha256");
  readonly #counts = { crashes: 0, aimedCuts: 0, packs: 0 };
  /** The power fails after this many further operations on value files. */
  #cutAfter = Infinity;

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    const own = (name: string) => [name, new SeededRandom(random.u32()), valueMaxBytes] as const;
    this.#random = random;
    this.#partitions = 1 + randomBelow(random, 3);
    this.#damaged = new DamagedClient(...own("old"));
    const others = [
      new QueueClient(...own("queue")),
      new SessionClient(...own("session")),
      new RecordClient(...own("more")),
    ];
    this.#clients = [
      this.#damaged,
      new RecordClient(...own("record")),
      ...others.filter(() => chance(random, 0.7)),
    ];
    const [syncMs, readMs] = [pick(this.#random, [0, 0.1, 8]), pick(this.#random, [0, 1, 20, 300])];
    const latencyMs = ({ kind, path }: Operation): number => {
      if (kind === "sync") return syncMs;
      return kind === "read" && keeperFiles.test(path) && chance(random, 0.3) ? readMs : 0;
    };
    this.#files = new SimulatedFileSystem({ clock: this.#clock, latencyMs });
    this.#files.onOperation = (operation) => this.#observe(operation);
  }

  async play(): Promise<ValueRun> {
    for (let lives = 2 + randomBelow(this.#random, 4); lives > 0; lives--) await this.#live();
    const host = await this.#open();
    await this.#work(host, 40);
    this.#files.clearFaults();
    await this.#clock.advanceSettled(keepMs + 10_000);
    this.#checkBound(host);
    await this.#drain(await this.#changeLayout(host));
    return {
      ...this.#counts,
      damagedReads: this.#damaged.refusedCount,
      trace: this.#trace.digest("hex"),
    };
  }

  #observe({ kind, path, position }: Operation): void {
    this.#trace.update(`${kind} ${path} ${position}\n`);
    if (kind === "create" && path.endsWith(".pack")) this.#counts.packs++;
    if (!keeperFiles.test(path) || this.#cutAfter-- > 0) return;
    this.#counts.aimedCuts++;
    this.#cutAfter = Infinity;
    // The syncs of the directory lie between the operations on value files.
    if (chance(this.#random, 0.5)) return this.#files.failAfter(1);
    throw new PowerLossError(kind);
  }

  /** Runs one process until it dies. */
  async #live(): Promise<void> {
    const random = this.#random;
    const files = this.#files;
    if (chance(random, 0.7)) this.#cutAfter = randomBelow(random, pick(this.#random, [10, 80]));
    else files.failAfter(randomBelow(random, pick(this.#random, [40, 1_000])));
    const host = await this.#open().catch((error: unknown) => {
      if (files.alive) throw error;
    });
    if (host !== undefined) await this.#work(host, 20 + randomBelow(random, 120));
    host?.kill();
    const isKill = chance(random, 0.3);
    if (isKill) files.kill();
    else files.crash(random);
    await this.#clock.advanceSettled(1_000);
    files.restart();
    files.failAfter(Infinity);
    files.clearFaults();
    this.#cutAfter = Infinity;
    this.#counts.crashes++;
    if (!isKill) this.#damaged.flipSome(files);
  }

  #open(minBytes = pick(this.#random, [1, 1, 100, 512])): Promise<ValueHost> {
    return ValueHost.open({
      clock: this.#clock,
      files: this.#files,
      seed: this.#random.u32(),
      partitions: this.#partitions,
      walSegmentBytes: pick(this.#random, segmentSizes),
      values: {
        minBytes,
        cacheBytes: pick(this.#random, [0, 0, 400_000, limits.valueCacheMinBytes]),
      },
    });
  }

  #work(host: ValueHost, steps: number): Promise<void> {
    const random = this.#random;
    const faultProbability = pick(this.#random, [0, 0, 0.03]);
    return this.#withEach(host, async (client) => {
      await client.verify(host);
      for (let step = 0; step < steps; step++) {
        await client.step(host);
        if (chance(random, 0.01)) void host.node.checkpoint();
        if (chance(random, faultProbability))
          this.#files.fail({ ...pick(this.#random, faults), skip: randomBelow(random, 3) });
        await delay(host.process, randomBelow(random, 20));
      }
    });
  }

  /** Runs the clients side by side, until they have finished or the power fails. */
  async #withEach(host: ValueHost, use: (client: ValueClient) => Promise<void>): Promise<void> {
    const end: { isDone?: true; error?: Error } = {};
    Promise.all(this.#clients.map(use)).then(
      () => (end.isDone = true),
      (error: unknown) => (end.error = asError(error)),
    );
    for (let ms = 0; host.isAlive && end.isDone === undefined; ms += 20) {
      await this.#clock.advanceSettled(20);
      if (host.isAlive && host.fatal !== undefined) throw host.fatal;
      if (end.error !== undefined) throw end.error;
      if (ms > 1_800_000) throw new SimulationError("a client is never answered");
    }
  }

  #checkBound({ node }: ValueHost): void {
    const bytes = valueFileBytes(this.#files);
    const maxBytes = 2 * node.values.status.liveBytes + 2 * node.wal.segmentBytes;
    if (bytes > maxBytes)
      throw new SimulationError(`P8: the value files have ${bytes} bytes, not at most ${maxBytes}`);
  }

  /** Copies every sparse file, and restarts. A load counts the live bytes anew. */
  async #changeLayout(host: ValueHost): Promise<ValueHost> {
    const before = summaryOf(host);
    host.node.values.files.setDiskShort(true);
    await this.#clock.drive(host.node.checkpoint());
    await this.#clock.advanceSettled(5_000);
    await this.#clock.drive(host.stop());
    const next = await this.#open(must(host.node.partitions[0]).stack.values.minBytes);
    if (summaryOf(next) === before) return next;
    throw new SimulationError(
      `P5: the node had ${before}; after a pass and a restart it has ${summaryOf(next)}`,
    );
  }

  async #drain(host: ValueHost): Promise<void> {
    await this.#withEach(host, (client) => client.verify(host));
    await this.#withEach(host, (client) => client.clear(host));
    await this.#clock.advanceSettled(10_000);
    const left = this.#files.paths().filter((path) => /\.(val|pack|idx)$/.test(path));
    const { liveBytes } = host.node.values.status;
    if (left.length > 0 || liveBytes > 0)
      throw new SimulationError(
        `P8: the empty node has ${liveBytes} live bytes, and the files [${left.join(" ")}]`,
      );
    await this.#clock.drive(host.stop());
  }
}

function summaryOf({ node }: ValueHost): string {
  const digests = node.partitions.map(({ state }) => state.digest).join(", ");
  return `${node.values.status.liveBytes} live bytes and the digests ${digests}`;
}
