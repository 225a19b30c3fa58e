/** One process of a standalone node with an archive, from its start to its end. */
import { must } from "../../src/base/assert.ts";
import { asError } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { ArchiveOptions, ArchiveReport } from "../../src/node/archive/archive-options.ts";
import { isConfirmed } from "../../src/node/identity/identity.ts";
import { compress } from "../../src/node/archive/compression.ts";
import { Node } from "../../src/node/node.ts";
import { operationNumbers } from "../disk-faults.ts";
import { pick } from "../draws.ts";
import { ProcessClock } from "../process-clock.ts";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedNetwork } from "../simulated-network.ts";
import { type CallFate, SimulatedStore, type StoreCall } from "../simulated-store.ts";
import { type ArchiveWorld, directory, segmentBytes } from "./archive-world.ts";

export type StartFlags = Pick<ArchiveOptions, "restore" | "claim"> | "off";

export class ArchiveProcess {
  readonly clock: ProcessClock;
  readonly files: SimulatedFileSystem;
  readonly promisesAlive: boolean;
  phase: "starting" | "serving" | "closing" | "ended" = "starting";
  /** Why the start was refused, or the node stopped by itself. */
  error: Error | undefined;
  /** Whether none of its requests reach the store. */
  isCutOff = false;
  requestsCount = 0;
  /** Whether it has logged that its stop leaves writes out of the archive. */
  hasWarned = false;
  onFatal: ((error: Error) => void) | undefined;
  readonly #world: ArchiveWorld;
  readonly #name: string;
  readonly #wasEmpty: boolean;
  #node: Node | undefined;
  /** It dies at an operation of its disk or store that matches, after `count` others. */
  #doom: { readonly pattern: RegExp; count: number } | undefined;
  #isRestoring = false;
  #lastChange = "";
  #lastArrivalMs = 0;

  constructor(world: ArchiveWorld, files: SimulatedFileSystem, flags: StartFlags) {
    this.#world = world;
    this.#name = `process ${world.trace.events}`;
    this.#wasEmpty = !isConfirmed(files, directory);
    this.clock = new ProcessClock(world.time);
    this.files = files;
    this.promisesAlive = flags !== "off" && flags.restore === true;
    files.onOperation = ({ kind, position = 0, length = 0 }) => {
      world.trace.mix("disk", operationNumbers[kind], position, length, 0);
      this.#maybeDie("disk");
    };
    this.#say(`starts with ${JSON.stringify(flags)}`);
    this.#open(flags).catch((error: unknown) => this.#end(asError(error)));
  }

  get node(): Node {
    return must(this.#node, "the node has started");
  }

  get hasServed(): boolean {
    return this.#node !== undefined;
  }

  get report(): ArchiveReport {
    return must(this.node.archive?.report);
  }

  /** Plans a death at one of the next operations whose text matches: `disk`, or `VERB KEY`. */
  doom(pattern: RegExp, maxCount: number): void {
    this.#doom = { pattern, count: randomBelow(this.#world.random, maxCount) };
  }

  kill(): void {
    const { counts, time } = this.#world;
    if (this.phase === "ended") return;
    counts.deaths++;
    if (this.phase === "closing") counts.deathsInClose++;
    if (this.phase === "starting" && this.#wasEmpty) counts.deathsInEmptyStart++;
    if (this.#isRestoring) counts.deathsInRestore++;
    if (this.#lastChange.startsWith("create parts")) counts.deathsInBase++;
    if (this.#lastChange.startsWith("delete")) counts.deathsInRetention++;
    if (this.#lastArrivalMs > time.monotonicMs()) counts.requestsAfterDeath++;
    this.#say("dies");
    this.#end();
  }

  /** Resolves with whether the process lived to the end of its stop. */
  async stop(): Promise<boolean> {
    let isClean = false;
    const stop = async (): Promise<void> => {
      await this.node.drain();
      await this.node.stop();
      isClean = this.phase === "closing";
      this.#end();
    };
    this.#say("stops");
    this.phase = "closing";
    stop().catch((error: unknown) => this.#end(asError(error)));
    await this.#world.until("a stop", () => this.phase === "ended");
    if (this.error !== undefined) throw this.error;
    return isClean;
  }

  /** A copy of the disk as the next process would find it, after a kill or a power cut. */
  copyDisk(): SimulatedFileSystem {
    const { random } = this.#world;
    const files = this.files.clone();
    if (chance(random, 0.3)) files.kill();
    else files.crash(random);
    files.restart();
    return files;
  }

  async #open(flags: StartFlags): Promise<void> {
    const { time, shape, objects } = this.#world;
    const { clock, files } = this;
    const { everyMs, keepMs, partitions } = shape;
    const random = new SeededRandom(this.#world.random.u32());
    const network = new SimulatedNetwork({ clock: time, random });
    const log = (_fields: object, text: string): void => this.#log(text);
    const logger = { debug() {}, info() {}, warn: log, error: log };
    const store = new SimulatedStore(time, { objects, client: clock });
    store.pageCount = shape.pageCount;
    store.fateOf = (call) => this.#fateOf(call);
    const tuning = { ...shape.tuning, compress };
    this.#node = await Node.open(
      { clock, random, files, network, logger },
      {
        dataDirectory: directory,
        partitions,
        diskReserveBytes: segmentBytes,
        values: { minBytes: 512, cacheBytes: pick(random, [0, 400_000]) },
        archive: flags === "off" ? undefined : { store, everyMs, keepMs, tuning, ...flags },
      },
    );
    if (this.phase === "ended") return;
    this.#say("serves");
    this.phase = "serving";
    this.#doom = undefined;
    this.#node.onFatal((error) => {
      if (this.phase !== "ended") this.onFatal?.(error);
      this.#end(error);
    });
  }

  #fateOf({ verb, key }: StoreCall): CallFate {
    if (this.phase === "ended") return { arrivalsMs: [] };
    const { time, trace, counts } = this.#world;
    const fate = this.#world.drawFate(this.isCutOff);
    const text = `${verb} ${key}`;
    trace.say("message", -1, `${this.#name}: ${text} ${JSON.stringify(fate)}`);
    this.requestsCount++;
    this.#world.onRequest?.(text);
    if (key.startsWith("parts/")) this.#isRestoring = verb === "get";
    if (text.startsWith("create probe")) this.#isRestoring = false;
    if (verb === "create" || verb === "delete") {
      const arrivalMs = time.monotonicMs() + (fate.arrivalsMs?.at(-1) ?? -Infinity);
      this.#lastChange = text;
      this.#lastArrivalMs = Math.max(this.#lastArrivalMs, arrivalMs);
      if (key.startsWith("bases/") && arrivalMs >= 0 && fate.error === undefined)
        counts[verb === "create" ? "bases" : "expiredBases"]++;
    }
    this.#maybeDie(text);
    return fate;
  }

  #maybeDie(operation: string): void {
    if (this.#doom?.pattern.test(operation) === true && this.#doom.count-- === 0) this.kill();
  }

  #log(text: string): void {
    if (this.phase === "ended") return;
    this.#say(`logs: ${text}`);
    if (text.includes("gets a gap")) this.#world.counts.gaps++;
    if (this.phase === "closing" && text.includes("are not archived")) this.hasWarned = true;
  }

  #end(error?: Error): void {
    if (this.phase === "ended") return;
    if (error !== undefined) this.#say(`fails: ${error.message}`);
    this.phase = "ended";
    this.error = error;
    this.clock.kill();
    this.files.failAfter(0);
  }

  #say(text: string): void {
    this.#world.trace.say("host", -1, `${this.#name} ${text}`);
  }
}
