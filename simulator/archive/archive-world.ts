/** What outlives the nodes of one seed: time, the store with its faults, and the clients' histories. */
import { must } from "../../src/base/assert.ts";
import { asError } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { Trace, type TraceLine } from "../cluster/trace.ts";
import { pick, share } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedFileSystem, type SimulatedFileSystemOptions } from "../simulated-file-system.ts";
import type { CallFate } from "../simulated-store.ts";
import { History } from "./history.ts";

/** The situations that a run counts. */
export const archiveCounts = [
  "writes",
  "confirmations",
  "bases",
  "expiredBases",
  "lostRequests",
  "lostAnswers",
  "repeatedRequests",
  "lateRequests",
  "requestsAfterDeath",
  "outagesWithHold",
  "gaps",
  "deaths",
  "deathsInEmptyStart",
  "deathsInRestore",
  "deathsInBase",
  "deathsInRetention",
  "deathsInClose",
  "cleanStops",
  "startsWithoutArchive",
  "lostDisks",
  "rewinds",
  "oldCopies",
  "replacedWriters",
  "races",
  "newestRestores",
  "timedRestores",
  "refusedTimes",
  "refusedGaps",
  "advisedRestores",
  "idleChecks",
] as const;

export type ArchiveCounts = Record<(typeof archiveCounts)[number], number>;

export const directory = "/data";
export const segmentBytes = 32_768;
/** How long a hanging call takes to fail, and how late a request can arrive. */
export const hangMs = 20_000;

export class ArchiveWorld {
  readonly time = new SimulatedClock();
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly shape: ReturnType<typeof drawShape>;
  readonly objects = new Map<string, Buffer>();
  readonly counts = Object.fromEntries(archiveCounts.map((name) => [name, 0])) as ArchiveCounts;
  /** The databases that have had the archive, oldest first. */
  readonly histories = [new History()];
  /** A healthy store still delays and repeats requests. */
  store: "healthy" | "faulty" | "down" = "faulty";
  /** Called with `VERB KEY` for each request of any node. */
  onRequest: ((text: string) => void) | undefined;
  #failure: Error | undefined;

  constructor(seed: number, onLine?: (line: TraceLine) => void) {
    this.random = new SeededRandom(seed);
    this.trace = new Trace(() => this.time.monotonicMs(), onLine);
    this.shape = drawShape(this.random);
    this.trace.say("host", -1, JSON.stringify(this.shape));
  }

  get history(): History {
    return must(this.histories.at(-1));
  }

  /** An empty disk, or a copy of one from another machine. */
  newDisk(from?: SimulatedFileSystem): SimulatedFileSystem {
    const { random, shape } = this;
    const options: SimulatedFileSystemOptions = {
      clock: this.time,
      latencyMs: ({ kind }) =>
        kind === "sync" || kind === "read" ? randomBelow(random, shape.diskMaxMs + 1) : 0,
    };
    return from?.clone(options) ?? new SimulatedFileSystem(options);
  }

  drawFate(isCutOff: boolean): CallFate {
    const { random, shape, counts } = this;
    const error = "NOCONNECTION";
    const arrivalMs = randomBelow(random, shape.storeMaxMs);
    const answerMs = arrivalMs + 1 + randomBelow(random, shape.storeMaxMs);
    const failureMs = chance(random, shape.hangs) ? hangMs : answerMs;
    const lateMs = arrivalMs + randomBelow(random, pick(random, [answerMs, 1_000, hangMs]));
    const occurs = (name: keyof typeof shape.rates): boolean => {
      const isDrawn = chance(random, shape.rates[name]);
      if (isDrawn) counts[name]++;
      return isDrawn;
    };
    if (isCutOff || this.store === "down") return { arrivalsMs: [], answerMs: failureMs };
    if (occurs("repeatedRequests")) return { arrivalsMs: [arrivalMs, lateMs], answerMs };
    if (this.store === "faulty") {
      if (occurs("lostRequests")) return { arrivalsMs: [], answerMs: failureMs };
      if (occurs("lostAnswers")) return { arrivalsMs: [arrivalMs], answerMs: failureMs, error };
      if (occurs("lateRequests")) return { arrivalsMs: [lateMs], answerMs, error };
    }
    return { arrivalsMs: [arrivalMs], answerMs };
  }

  /** Reports a violation from a callback. The current or next {@link pass} throws it. */
  fail(error: unknown): void {
    this.#failure ??= asError(error);
  }

  /** Lets time pass, until `isDone` or for `maxMs`. */
  async pass(maxMs: number, isDone = (): boolean => false): Promise<void> {
    for (let ms = 0; ms < maxMs && !isDone() && this.#failure === undefined;) {
      const stepMs = Math.min(maxMs - ms, 5 + Math.floor(ms / 8), 1_000);
      await this.time.advanceSettled(stepMs);
      ms += stepMs;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  async until(what: string, isDone: () => boolean): Promise<void> {
    await this.pass(3_600_000, isDone);
    if (!isDone()) throw new SimulationError(`waited an hour for ${what}`);
  }
}

function drawShape(random: SeededRandom) {
  return {
    partitions: pick(random, [1, 2, 3, 4]),
    diskMaxMs: pick(random, [0, 1, 6]),
    storeMaxMs: pick(random, [1, 20, 150]),
    pageCount: pick(random, [2, 7, 1_000]),
    hangs: share(random, 0.2),
    rates: {
      lostRequests: share(random, 0.1),
      lostAnswers: share(random, 0.1),
      lateRequests: share(random, 0.1),
      repeatedRequests: share(random, 0.2),
    },
    restore: chance(random, 0.5),
    everyMs: pick(random, [100, 1_000, 1_000]),
    keepMs: pick(random, [120_000, 120_000, 604_800_000]),
    asks: pick(random, [0.01, 0.05, 0.3]),
    tuning: {
      pieceBytes: pick(random, [1_000, 8_000, 1_000_000]),
      partBytes: pick(random, [2_000, 16_000, 1_000_000]),
      baseMinBytes: pick(random, [1, 100_000, 1_000_000]),
      basePiecesCount: pick(random, [4, 10, 100]),
    },
  };
}
