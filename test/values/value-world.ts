/** A node with tiny segments on a simulated disk, which reads every large value from that disk. */
import assert from "node:assert/strict";
import type { Operation } from "../../simulator/disk-faults.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { randomValue } from "../../simulator/values/value-client.ts";
import { type HostOptions, ValueHost, placesOfValue } from "../../simulator/values/value-host.ts";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { Operation as LogOperation } from "../../src/machines/operation.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";

export const segmentBytes = 32_768;

export function valueOf(number: number, bytes = 1_000): Buffer {
  return randomValue(new SeededRandom(number), bytes);
}

export class ValueWorld {
  readonly clock = new SimulatedClock();
  files = new SimulatedFileSystem({ clock: this.clock, latencyMs: (each) => this.#latency(each) });
  /** The duration of a read in the log's directory. */
  readMs = 0;
  /** Those reads, except of indexes. */
  readonly reads: Operation[] = [];
  readonly indexReads: Operation[] = [];
  readonly errors: string[] = [];
  readonly warnings: string[] = [];
  #options: Partial<HostOptions> = {
    partitions: 1,
    walSegmentBytes: segmentBytes,
    values: { minBytes: 512, cacheBytes: 0 },
  };
  #host: ValueHost | undefined;
  #starts = 0;

  static async open(options: Partial<HostOptions> = {}): Promise<ValueWorld> {
    const world = new ValueWorld();
    await world.start(options);
    await world.call("queue.create", { queue: "q" });
    return world;
  }

  get host(): ValueHost {
    return must(this.#host);
  }

  get node() {
    return this.host.node;
  }

  get status() {
    return this.node.values.status;
  }

  async start(changes: Partial<HostOptions> = {}): Promise<void> {
    const { clock, files } = this;
    const logger = {
      ...silentLogger,
      warn: (_: object, text: string) => void this.warnings.push(text),
      error: (_: object, text: string) => void this.errors.push(text),
    };
    this.#options = { ...this.#options, ...changes };
    this.#host = await ValueHost.open({
      clock,
      files,
      logger,
      seed: ++this.#starts,
      ...this.#options,
    });
  }

  async crash(): Promise<void> {
    this.host.kill();
    this.files.crash(new SeededRandom(1));
    await this.clock.advanceSettled(1_000);
    this.files.restart();
  }

  async restart(changes?: Partial<HostOptions>): Promise<void> {
    await this.crash();
    await this.start(changes);
  }

  call<V extends Verb>(verb: V, request: RequestOf<V>) {
    return this.clock.drive(this.host.call(verb, request));
  }

  execute(operation: LogOperation) {
    return this.clock.drive(this.node.routeOf(operation.slot).execute(operation));
  }

  /** Stores `valueOf(number)` under each number. */
  async set(numbers: readonly number[]): Promise<void> {
    for (const number of numbers)
      await this.call("record.set", { key: `${number}`, value: valueOf(number) });
  }

  async delete(numbers: readonly number[]): Promise<void> {
    await this.clock.drive(
      Promise.all(numbers.map((number) => this.host.call("record.delete", { key: `${number}` }))),
    );
  }

  async push(numbers: readonly number[], queue = "q"): Promise<void> {
    for (const number of numbers)
      await this.call("queue.push", { queue, payload: valueOf(number) });
  }

  /** Reads the records together, and returns the numbers of those that are refused as damaged. */
  async damagedOf(numbers: readonly number[]): Promise<number[]> {
    const reads = numbers.map(async (number) => {
      const found = await this.host
        .call("record.get", { key: `${number}` })
        .catch((error: { code: string }) => assert.equal(error.code, "DATADAMAGED"));
      if (found === undefined) return [number];
      assert.deepEqual(found.value, valueOf(number));
      return [];
    });
    return (await this.clock.drive(Promise.all(reads))).flat();
  }

  /** Moves all values so far out of the log. */
  async turnOver(): Promise<void> {
    const { activeSegment } = this.node.wal;
    while (this.node.wal.activeSegment === activeSegment)
      await this.call("record.set", { key: "filler", value: valueOf(0, 500) });
    await this.clock.drive(this.node.checkpoint());
    await this.rest();
  }

  rest(): Promise<void> {
    return this.clock.advanceSettled(5_000);
  }

  /** Skips this much time, with a rest before and after it. */
  async after(ms: number): Promise<void> {
    await this.rest();
    this.clock.elapse(ms);
    await this.rest();
  }

  paths(pattern: RegExp): string[] {
    return this.files.paths().filter((path) => pattern.test(path));
  }

  placeOf(number: number) {
    return must(
      placesOfValue(this.files, valueOf(number))[0],
      `value ${number} is in no value file`,
    );
  }

  flip(number: number) {
    const place = this.placeOf(number);
    this.files.flipBit(place.path, place.offset + 700, 3);
    return place;
  }

  breakSector(number: number): void {
    const { path, offset } = this.placeOf(number);
    const range = { start: offset, end: offset + 1 };
    this.files.fail({ on: "read", code: "EIO", path, range, times: Infinity });
  }

  #latency(operation: Operation): number {
    if (operation.kind === "read" && operation.path.endsWith(".idx"))
      this.indexReads.push(operation);
    if (operation.kind !== "read" || !/\.(wal|val|pack)$/.test(operation.path)) return 0;
    this.reads.push(operation);
    return this.readMs;
  }
}
