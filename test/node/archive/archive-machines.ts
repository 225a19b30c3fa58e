/** Simulated machines that share one archive. Their data is a queue of numbered tasks. */
import { compress } from "../../../src/node/archive/compression.ts";
import { ProcessClock } from "../../../simulator/process-clock.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../../simulator/simulated-file-system.ts";
import { type CallFate, SimulatedStore } from "../../../simulator/simulated-store.ts";
import { must } from "../../../src/base/assert.ts";
import type { Inode } from "../../../src/base/files/file-system.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { detached } from "../../../src/machines/owner.ts";
import { decodePiece, numberOfKey } from "../../../src/node/archive/archive-format.ts";
import type { ArchiveOptions } from "../../../src/node/archive/archive-options.ts";
import { restoreArchive } from "../../../src/node/archive/reading/archive-restore.ts";
import { Node, type NodeOptions } from "../../../src/node/node.ts";
import type { RequestOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { textOf } from "../../support/checks.ts";
import { stopNode } from "../../support/node-builder.ts";

export const segmentBytes = 65_536;
export const healthy = (): CallFate => ({});
export const down = (): CallFate => ({ arrivalsMs: [] });
export const hanging = (): CallFate => ({ arrivalsMs: [], answerMs: 30_000 });
export const denied = (): CallFate => ({ arrivalsMs: [], error: "BADCONFIG" });

type Settings = Partial<ArchiveOptions> | "off";

export class Site {
  readonly clock = new SimulatedClock({ wallMs: Date.UTC(2027, 0, 5) });
  readonly random = new SeededRandom(5);
  readonly objects = new Map<string, Buffer>();

  machine(files = new SimulatedFileSystem({ clock: this.clock })): Machine {
    return new Machine(this, files);
  }

  /** Starts a machine whose task 1 is archived. */
  async running(settings: Settings = {}): Promise<Machine> {
    const machine = await this.machine().start(settings);
    await machine.push(1);
    await machine.archived();
    return machine;
  }

  pass(ms: number): Promise<void> {
    return this.clock.advanceSettled(ms);
  }

  /** Returns a time with no write near it. */
  async moment(): Promise<number> {
    await this.pass(20);
    return this.clock.wallMs() - 10;
  }

  keys(folder: string): string[] {
    return [...this.objects.keys()].filter((key) => key.startsWith(`${folder}/`)).toSorted();
  }

  get pieces() {
    return this.keys("log").map(
      (key) => decodePiece(must(this.objects.get(key)), must(numberOfKey(key))).header,
    );
  }

  get gaps(): (string | undefined)[] {
    return this.pieces.filter(({ kind }) => kind === "gap").map(({ reason }) => reason);
  }

  /** Restores the archive onto a new machine, which is not started. */
  async restore(atMs?: number): Promise<Machine> {
    const machine = this.machine();
    const store = new SimulatedStore(this.clock, { objects: this.objects });
    machine.files.makeDirectorySync("data");
    await this.clock.drive(restoreArchive(machine.environment, { store, directory: "data", atMs }));
    return machine;
  }

  async restoredTasks(atMs?: number): Promise<number[]> {
    const machine = await (await this.restore(atMs)).start("off");
    const tasks = await machine.tasks();
    await machine.stop();
    return tasks;
  }
}

export class Machine {
  readonly files: SimulatedFileSystem;
  /** The warnings and errors of all starts. */
  log = "";
  fateOf: SimulatedStore["fateOf"] = healthy;
  ignoresCondition = false;
  storeName: string | undefined;
  requestsCount = 0;
  readonly #site: Site;
  #clock: ProcessClock;
  #node: Node | undefined;

  constructor(site: Site, files: SimulatedFileSystem) {
    this.#site = site;
    this.files = files;
    this.#clock = new ProcessClock(site.clock);
  }

  get environment() {
    const note = (_: object, text: string): void => void (this.log += `${text}\n`);
    const logger = { ...silentLogger, warn: note, error: note };
    const { random } = this.#site;
    return { clock: this.#clock, random, files: this.files, network: new NodeNetwork(), logger };
  }

  get node(): Node {
    return must(this.#node);
  }

  get archive() {
    return must(this.node.archive);
  }

  get report() {
    return must(this.archive.report);
  }

  /** Like {@link start}, but the caller moves the clock. */
  async open(settings: Settings = {}, options: Partial<NodeOptions> = {}): Promise<this> {
    const { clock, objects } = this.#site;
    const store = new SimulatedStore(clock, { objects, client: this.#clock });
    store.ignoresCondition = this.ignoresCondition;
    Object.assign(store, { name: this.storeName ?? store.name });
    store.fateOf = (call) => {
      this.requestsCount++;
      return this.fateOf(call);
    };
    const small = { compress, pieceBytes: segmentBytes };
    this.#node = await Node.open(this.environment, {
      dataDirectory: "data",
      partitions: 2,
      walSegmentBytes: segmentBytes,
      diskReserveBytes: segmentBytes,
      archive:
        settings === "off"
          ? undefined
          : { store, ...settings, tuning: { ...small, ...settings.tuning } },
      ...options,
    });
    return this;
  }

  start(settings?: Settings, options?: Partial<NodeOptions>): Promise<this> {
    return this.#site.clock.drive(this.open(settings, options));
  }

  stop(): Promise<void> {
    return this.#site.clock.drive(stopNode(this.node));
  }

  kill(): void {
    this.#clock.kill();
    this.files.kill();
    this.files.restart();
    this.#clock = new ProcessClock(this.#site.clock);
  }

  /** Like a snapshot of the disk. */
  copy(): Machine {
    const copy = this.#site.machine(this.files.clone());
    copy.kill();
    return copy;
  }

  /** Like `cp -a`. */
  copyFiles(inode: Inode = { number: "3", birthMs: 2 }): Machine {
    const copy = this.copy();
    copy.files.inode = inode;
    return copy;
  }

  archived(): Promise<void> {
    return this.#site.clock.drive(this.archive.archived(), { maxMs: 600_000 });
  }

  call<V extends Verb>(verb: V, request: RequestOf<V>) {
    return this.#site.clock.drive(this.node.requests.call(verb, request, { owner: detached }));
  }

  async push(task: number): Promise<void> {
    await this.call("queue.push", { queue: "default", payload: Buffer.from(String(task)) });
  }

  async tasks(): Promise<number[]> {
    const { tasks } = await this.call("queue.peek", { queue: "default", count: 100 });
    return tasks.map(({ payload }) => Number(textOf(payload)));
  }

  /** Fills segments of the log, without adding data. */
  async churn(segmentsCount: number): Promise<void> {
    const last = this.node.wal.activeSegment + segmentsCount;
    while (this.node.wal.activeSegment < last) {
      await this.call("record.set", { key: "churn", value: Buffer.alloc(12_000, "x") });
      await this.#site.pass(10);
    }
  }
}
