/**
 * One node on a simulated disk, with clients that remember their answers, and a model. The test
 * crashes and restarts the node, which is then checked:
 *
 *     P1  answered writes are there, with their versions; answers equal the model's
 *     P3  a request id takes effect once; a repeat gets the first answer
 *     P7  refused writes are absent; unknown ones are whole or absent, in log order
 *     P5  number, log time, rows and horizon are those of the model
 *
 * Errors found are thrown as `SimulationError`; the caller adds the seed.
 */
import { createHash } from "node:crypto";
import { must } from "../src/base/assert.ts";
import type { Environment } from "../src/base/environment.ts";
import { silentLogger } from "../src/base/logger.ts";
import type { Random } from "../src/base/random.ts";
import { SeededRandom } from "../src/base/seeded-random.ts";
import type { ErrorOutcome, Outcome } from "../src/machines/outcome.ts";
import { Node } from "../src/node/node.ts";
import type { Partition } from "../src/partition/partition.ts";
import type { CrashChooser } from "./crash-chooser.ts";
import type { Operation } from "./disk-faults.ts";
import { idWithTarget, PartitionModel, textOfOutcome } from "./node-model.ts";
import { compareState, digestsOf, SimulationError } from "./node-state.ts";
import { decodeBatch, encodeOperation, isOwn, textOfOperation } from "./node-operations.ts";
import type { LoggedBatch, PlainOperation } from "./node-operations.ts";
import { ProcessClock } from "./process-clock.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import { SimulatedFileSystem } from "./simulated-file-system.ts";
import { SimulatedNetwork } from "./simulated-network.ts";

/** One operation of one client. */
export interface Issued {
  readonly partition: number;
  readonly operation: PlainOperation;
  readonly requestId: string | undefined;
  readonly text: string;
  outcome: Outcome | undefined;
}

/** A batch that a node gave to its log. */
interface Appended {
  readonly position: number;
  readonly bytes: Buffer;
  readonly batch: LoggedBatch;
  /** The requests, in the order of the batch; `undefined` for the node's own. */
  readonly issued: readonly (Issued | undefined)[];
}

/** The known facts of one partition. */
interface PartitionView {
  readonly model: PartitionModel;
  /** Appended to the log but not yet fed to the model. */
  appended: Appended[];
  /** Submitted to the current process but not yet in a batch. */
  queue: Issued[];
}

export interface SimulationOptions {
  readonly seed: number;
  readonly partitions: number;
  readonly segmentBytes: number;
  readonly latencyMs?: (operation: Operation) => number;
}

export const dataDirectory = "/srv/data";
/** The errors allowed for an operation that was not done, or whose outcome is unknown. */
const unanswered: ReadonlySet<string> = new Set(["UNKNOWNOUTCOME", "STOPPED", "TOOLARGE"]);

export class NodeSimulation {
  readonly options: SimulationOptions;
  readonly clock: SimulatedClock;
  readonly files: SimulatedFileSystem;
  readonly random: Random;
  readonly trace = createHash("sha256");
  readonly #views: readonly PartitionView[];
  /** The first answer to each UUIDv7 request id. */
  readonly #firstAnswers: Map<string, string>;
  #process: ProcessClock | undefined;
  #node: Node | undefined;
  #fatal: Error | undefined;
  #recovered = "";
  /** A violation found in a sink, which must not throw. */
  #violation: string | undefined;

  constructor(
    options: SimulationOptions,
    from?: {
      clock: SimulatedClock;
      files: SimulatedFileSystem;
      views: readonly PartitionView[];
      firstAnswers: Map<string, string>;
    },
  ) {
    this.options = options;
    this.clock = from?.clock ?? new SimulatedClock();
    const { latencyMs } = options;
    this.files =
      from?.files ??
      new SimulatedFileSystem({
        clock: this.clock,
        directories: ["/srv"],
        ...(latencyMs === undefined ? {} : { latencyMs }),
      });
    this.random = new SeededRandom(options.seed);
    this.#views =
      from?.views ??
      Array.from({ length: options.partitions }, () => ({
        model: new PartitionModel(),
        appended: [],
        queue: [],
      }));
    this.#firstAnswers = from?.firstAnswers ?? new Map();
    this.files.onOperation = ({ kind, path, position, length }) => {
      this.trace.update(`${kind} ${path} ${position ?? ""} ${length ?? ""}\n`);
    };
  }

  get node(): Node {
    return must(this.#node, "no node runs");
  }

  /** Why the node stopped by itself, if it did. */
  get fatal(): Error | undefined {
    return this.#fatal;
  }

  get wall(): ProcessClock {
    return must(this.#process);
  }

  /** Clones the simulation without its process, to explore another outcome. Call `die` next. */
  fork(seed = this.options.seed): NodeSimulation {
    this.#checkUnanswered();
    const views = this.#views.map(({ model, appended }) => ({
      model: model.clone(),
      appended: [...appended],
      queue: [],
    }));
    return new NodeSimulation(
      { ...this.options, seed },
      {
        clock: this.clock,
        files: this.files.clone(),
        views,
        firstAnswers: new Map(this.#firstAnswers),
      },
    );
  }

  /** Starts and checks the node. Returns whether it came up; throws on a failure without cause. */
  async open(): Promise<boolean> {
    const process = new ProcessClock(this.clock);
    this.#process = process;
    this.#fatal = undefined;
    const environment: Environment = {
      clock: process,
      random: new SeededRandom(this.random.u32()),
      files: this.files,
      network: new SimulatedNetwork({ clock: this.clock, random: this.random }),
      logger: silentLogger,
    };
    const opening = Node.open(environment, {
      dataDirectory,
      partitions: this.options.partitions,
      replicationFactor: 1,
      name: "simulated",
      walSegmentBytes: this.options.segmentBytes,
      diskReserveBytes: 2 ** 28,
      // The model is compared with the rows. simulator/values has the crashes with references.
      values: { minBytes: Infinity },
    }).then((node) => this.#adopt(node));
    try {
      await this.clock.drive(opening);
    } catch (error) {
      if (error instanceof SimulationError || this.files.alive) throw error;
      return false;
    }
    this.reconcile();
    return true;
  }

  /** Checks the recovered state and starts watching appends, before the new node's first turn. */
  #adopt(node: Node): void {
    // Removing a crash's leftovers may fail silently, so a node can open on a dead disk.
    if (!this.files.alive) throw new Error("the power went while the node opened");
    this.#node = node;
    this.#recovered = digestsOf(node);
    node.onFatal((error) => {
      this.#fatal = error;
    });
    for (const [id, view] of this.#views.entries()) {
      const partition = must(node.partitions[id]);
      this.#compareLog(node, partition, view);
      compareState(partition, view.model);
      this.#watch(partition, view);
    }
  }

  /** Feeds the model the previous process's batches that reached the log. */
  #compareLog(node: Node, partition: Partition, view: PartitionView): void {
    const { model } = view;
    const end = partition.position;
    // Each term and each writer begins with one extra entry.
    if (end - 2 < model.position) {
      throw new SimulationError(
        `P1: partition ${partition.id} recovered entries up to ${end - 2}; those up to ${model.position} were acknowledged`,
      );
    }
    let pending = view.appended;
    while (model.position < end) {
      const [entry] = node.wal.read(partition.id, model.position + 1, 0);
      const body = must(entry).body;
      const next = pending[0];
      if (next !== undefined && next.position === model.position + 1 && body.equals(next.bytes)) {
        pending = pending.slice(1);
        this.#feed(view, next, false);
        continue;
      }
      const batch = decodeBatch(body);
      if (batch?.operations.some(({ operation }) => operation.kind !== "level") === true) {
        throw new SimulationError(
          `entry ${model.position + 1} of partition ${partition.id} was never appended there`,
        );
      }
      // The log's own entry, or the level that a start sets: no later append has survived.
      pending = [];
      model.feed(batch);
    }
    view.appended = [];
    view.queue = [];
  }

  /** Sees each batch that the partition gives to its log. */
  #watch(partition: Partition, view: PartitionView): void {
    const { log } = partition;
    const append = log.append.bind(log);
    log.append = (bytes) => {
      const before = log.status().last;
      const position = append(bytes);
      const batch = must(decodeBatch(Buffer.from(bytes)), "a writer begins once");
      const issued = batch.operations.map(({ operation, requestId }) => {
        if (isOwn(operation)) return undefined;
        const next = view.queue.shift();
        if (next === undefined || `${requestId} ${textOfOperation(operation)}` !== next.text)
          this.#violation ??= `a batch holds ${textOfOperation(operation).slice(0, 80)}, which is not what was asked for next`;
        return next;
      });
      if (log.status().last > before)
        view.appended.push({ position: before + 1, bytes: Buffer.from(bytes), batch, issued });
      return position;
    };
  }

  /** Submits an operation. The returned object gets its outcome, unless the node dies. */
  issue(partition: number, operation: PlainOperation, requestId?: string): Issued {
    const text = `${requestId} ${textOfOperation(operation)}`;
    const issued: Issued = { partition, operation, requestId, text, outcome: undefined };
    const owner = must(this.node.partitions[partition]);
    const refused = owner.admission.admit();
    if (refused !== undefined) {
      issued.outcome = refused;
      return issued;
    }
    encodeOperation(owner.open(), operation, requestId);
    must(this.#views[partition]).queue.push(issued);
    owner.enqueue(
      {
        settle: (_tag, outcome) => {
          this.trace.update(`${textOfOutcome(outcome)}\n`);
          if (issued.outcome !== undefined) this.#violation ??= `${text} was answered twice`;
          issued.outcome = outcome;
        },
      },
      0,
    );
    return issued;
  }

  /** Feeds the model with all that the node has applied, and compares the answers. */
  reconcile(): void {
    if (this.#violation !== undefined) throw new SimulationError(this.#violation);
    for (const [id, view] of this.#views.entries()) {
      const { position } = must(this.node.partitions[id]);
      for (;;) {
        const next = view.appended[0];
        if (next === undefined || next.position > position) break;
        view.appended.shift();
        while (view.model.position + 1 < next.position) view.model.feed(undefined);
        this.#feed(view, next, true);
      }
    }
  }

  #feed(view: PartitionView, { batch, issued }: Appended, answered: boolean): void {
    const outcomes = view.model.feed(batch);
    for (const [index, one] of issued.entries()) {
      if (one === undefined) continue;
      const expected = must(outcomes[index]);
      this.#compareAnswer(one, expected, answered);
      if (one.requestId !== undefined)
        this.#compareRepeat(idWithTarget(one.requestId, one.operation), expected);
    }
  }

  #compareAnswer({ text, outcome }: Issued, expected: Outcome, answered: boolean): void {
    const found = outcome === undefined ? "no answer" : textOfOutcome(outcome);
    if (found === textOfOutcome(expected)) return;
    const unknown =
      outcome === undefined || (outcome.kind === "error" && outcome.code === "UNKNOWNOUTCOME");
    if (!answered && unknown) return;
    throw new SimulationError(
      `${text.slice(0, 120)} was answered ${found}; it is in the log and the model answers ${textOfOutcome(expected)}`,
    );
  }

  /** P3 as a client sees it: a UUIDv7 id always has the same outcome. */
  #compareRepeat(requestId: string, outcome: Outcome): void {
    if (requestId[14] !== "7" || outcome.kind === "error") return;
    const text = outcome.kind === "group" ? statusesOf(outcome) : textOfOutcome(outcome);
    const first = this.#firstAnswers.get(requestId);
    if (first === undefined) this.#firstAnswers.set(requestId, text);
    else if (first !== text)
      throw new SimulationError(`P3: ${requestId} was answered ${first}, then ${text}`);
    for (const { model } of this.#views) {
      if ((model.effects.get(requestId) ?? 0) > 1)
        throw new SimulationError(`P3: ${requestId} took effect twice`);
    }
  }

  /** Compares everything. No operation may be in flight. */
  verify(): void {
    this.reconcile();
    for (const [id, view] of this.#views.entries()) {
      if (view.appended.length > 0 || view.queue.length > 0)
        throw new SimulationError(`partition ${id} has operations that were not applied`);
      compareState(must(this.node.partitions[id]), view.model);
    }
  }

  /** Each partition's number and digest at the last start, before any new proposal. */
  get recovered(): string {
    return this.#recovered;
  }

  /** Whether every operation sent to the current process was answered. */
  get quiet(): boolean {
    return this.#views.every(({ appended, queue }) => appended.length === 0 && queue.length === 0);
  }

  async stop(): Promise<void> {
    const { node } = this;
    await this.clock.drive(node.drain().then(() => node.stop()));
    this.verify();
    this.#end();
  }

  /** Ends the process by a kill, or by a power loss with a chooser. Its earlier answers count. */
  async die(how: "kill" | Random | CrashChooser): Promise<void> {
    this.#checkUnanswered();
    this.#process?.kill();
    if (how === "kill") this.files.kill();
    else this.files.crash(how);
    // Let its in-flight calls fail; their errors are ignored.
    await this.clock.advanceSettled(1_000);
    this.files.restart();
    this.#end();
  }

  /** An operation without an outcome must have one of the allowed errors. */
  #checkUnanswered(): void {
    if (this.#node === undefined) return;
    this.reconcile();
    for (const { appended, queue } of this.#views) {
      const all = [...queue, ...appended.flatMap(({ issued }) => issued)];
      for (const one of all) {
        const outcome = one?.outcome;
        if (outcome === undefined) continue;
        const code = outcome.kind === "error" ? outcome.code : "";
        if (!unanswered.has(code))
          throw new SimulationError(
            `P1: ${must(one).text.slice(0, 80)} was answered ${textOfOutcome(outcome)} before it was applied`,
          );
      }
    }
  }

  #end(): void {
    [this.#node, this.#process] = [undefined, undefined];
  }
}

/** Whether the outcome says that the operation was not done. */
export function isRefusal(outcome: Outcome | undefined): outcome is ErrorOutcome {
  return outcome?.kind === "error" && outcome.code !== "UNKNOWNOUTCOME";
}

function statusesOf(outcome: Outcome): string {
  if (outcome.kind !== "group") return textOfOutcome(outcome);
  return outcome.outcomes
    .map((inner) => (inner.kind === "value" ? "value" : textOfOutcome(inner)))
    .join("; ");
}
