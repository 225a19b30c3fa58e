/** One partition over a log in memory, with virtual time and a minimal turn of the node. */
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { MemoryLog } from "../log/memory-log.ts";
import type { SharedLog } from "../../src/log/shared-log.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import type { OutcomeSink } from "../../src/partition/answer.ts";
import type { PipelineLoad } from "../../src/partition/batch-builder.ts";
import { LogClock, logClockTickMs } from "../../src/partition/log-clock.ts";
import { Partition, type PartitionParts } from "../../src/partition/partition.ts";
import { RequestIdBudget } from "../../src/partition/request-id-budget.ts";
import type { NodeWatch } from "../../src/partition/failure-detector.ts";
import { CheckpointStore } from "../../src/state/checkpoint-store.ts";
import { decodeBatch, encodeOperation } from "../../simulator/node-operations.ts";
import type { LoggedBatch, PlainOperation } from "../../simulator/node-operations.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";

export class PartitionWorld<L extends SharedLog = MemoryLog> implements OutcomeSink {
  readonly clock: SimulatedClock;
  readonly log: L;
  readonly files: SimulatedFileSystem;
  readonly load: PipelineLoad = { bytes: 0, operations: 0, committed: 0 };
  readonly idRoom: RequestIdBudget;
  /** The number of this incarnation of the node. */
  readonly writer: number;
  /** All responses in order, each with its tag and outcome. */
  readonly answers: { readonly tag: number; readonly outcome: Outcome }[] = [];
  readonly #node: number;
  readonly #appended: Buffer[] = [];
  readonly #watch: NodeWatch | undefined;
  /** Whether a turn seals the batch. If not, operations accumulate as they do during a flush. */
  sealing = true;
  #partition: Partition | undefined;
  #parts: PartitionParts | undefined;
  #woken = false;
  #nextTag = 0;

  private constructor(
    writer: number,
    node: number,
    parts: { clock: SimulatedClock; log: L; files: SimulatedFileSystem },
    watch: NodeWatch | undefined,
  ) {
    this.#watch = watch;
    this.writer = writer;
    this.#node = node;
    this.clock = parts.clock;
    this.idRoom = new RequestIdBudget(parts.clock, limits.requestIdsBytes);
    this.log = parts.log;
    this.files = parts.files;
  }

  /** Opens a new partition whose log always leads, or restarts on the log and files of `from`. */
  static async open(from?: PartitionWorld, writer = 1): Promise<PartitionWorld> {
    if (from !== undefined) return PartitionWorld.again(from, writer);
    const clock = new SimulatedClock();
    return PartitionWorld.over(new MemoryLog(clock), clock, writer);
  }

  /** Opens a new partition over the given log. */
  static async over<L extends SharedLog>(
    log: L,
    clock: SimulatedClock,
    writer = 1,
    node = 1,
    watch?: NodeWatch,
  ): Promise<PartitionWorld<L>> {
    const files = new SimulatedFileSystem({ clock, directories: ["/data"] });
    return PartitionWorld.again({ log, clock, files }, writer, node, watch);
  }

  static async again<L extends SharedLog>(
    from: { clock: SimulatedClock; log: L; files: SimulatedFileSystem },
    writer: number,
    node = 1,
    watch?: NodeWatch,
  ): Promise<PartitionWorld<L>> {
    const world = new PartitionWorld<L>(writer, node, from, watch);
    await world.#open();
    return world;
  }

  get partition(): Partition {
    return must(this.#partition);
  }

  /** The batches that went into the log, without the one that sets the feature level at the start. */
  get batches(): LoggedBatch[] {
    return this.#appended
      .map(decodeBatch)
      .filter((batch) => batch !== undefined)
      .filter(({ operations }) => operations.some(({ operation }) => operation.kind !== "level"));
  }

  /** The number of operations in each batch. */
  get batchSizes(): number[] {
    return this.batches.map(({ operations }) => operations.length);
  }

  /** Submits the operation to the partition and returns its tag. */
  issue(operation: PlainOperation, requestId?: string): number {
    const tag = this.#nextTag++;
    encodeOperation(this.partition.open(), operation, requestId);
    this.partition.enqueue(this, tag);
    return tag;
  }

  /** Issues the operation and runs all ready work. */
  async send(operation: PlainOperation, requestId?: string): Promise<number> {
    const tag = this.issue(operation, requestId);
    await this.run();
    return tag;
  }

  settle(tag: number, outcome: Outcome): void {
    this.answers.push({ tag, outcome });
  }

  /** Returns the error code of a tag's outcome, or its kind if it is not an error. */
  codeOf(tag: number): string {
    const outcome = this.answer(tag);
    return outcome.kind === "error" ? outcome.code : outcome.kind;
  }

  /** Returns a tag's outcome. Throws unless there is exactly one. */
  answer(tag: number): Outcome {
    const found = this.answers.filter((answer) => answer.tag === tag);
    if (found.length !== 1) throw new Error(`operation ${tag} was answered ${found.length} times`);
    return must(found[0]).outcome;
  }

  /** Runs all ready work without advancing the clock. */
  async run(): Promise<void> {
    await this.clock.settle();
  }

  stop(): void {
    this.partition.end("stop");
  }

  /** Creates the object that would take over from the partition. */
  successor(): Partition {
    return new Partition(must(this.#parts), this.partition);
  }

  async #open(): Promise<void> {
    const { clock, log, files } = this;
    const options = { files, clock, logger: silentLogger, directory: "/data/0000", partition: 0 };
    const { store } = await clock.drive(CheckpointStore.open(options));
    const append = log.append.bind(log);
    log.append = (bytes) => {
      this.#appended.push(Buffer.from(bytes));
      return append(bytes);
    };
    this.#parts = {
      id: 0,
      log,
      store,
      clock,
      logClock: this.#logClock(),
      random: new SeededRandom(this.writer),
      logger: silentLogger,
      load: this.load,
      node: this.#node,
      incarnation: this.writer,
      partitionsCount: 1,
      releasedMaxBytes: 1_048_576,
      idRoom: this.idRoom,
      watch: this.#watch,
      wake: () => this.#wake(),
    };
    const partition = new Partition(this.#parts);
    this.#partition = partition;
    await clock.drive(partition.load());
    partition.applyCommitted(Infinity);
    await this.run();
  }

  /** Creates a log clock that is polled regularly, as the node's turns poll it. */
  #logClock(): LogClock {
    const logClock = new LogClock(this.clock);
    const look = (): void => {
      this.clock.after(logClockTickMs, look);
      logClock.now();
      this.#partition?.tick();
    };
    look();
    return logClock;
  }

  #wake(): void {
    if (this.#woken) return;
    this.#woken = true;
    this.clock.soon(() => {
      this.#woken = false;
      if (this.sealing) this.partition.seal();
      // The node's turns do the same.
      if (this.partition.hasPendingWork) this.partition.applyCommitted(Infinity);
    });
  }
}
