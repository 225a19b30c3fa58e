/**
 * The memory of request ids: records set at a steady rate, each with an id, in the state machines
 * of a node's 16 partitions. Time is log time, so it takes as long as the machines do; there is no
 * log, network or other process. Checkpoints are taken as a node takes them, without a disk, so
 * forgotten rows leave memory.
 *
 *     node --import tsx --expose-gc bench/request-ids.ts [--rate 50000] [--seconds 720] [--ids library|others] [--flight 64]
 */
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { limits } from "../src/base/limits.ts";
import { SystemClock } from "../src/base/system-clock.ts";
import { SystemRandom } from "../src/base/system-random.ts";
import { formatUuid, makeUuidV4 } from "../src/base/uuid.ts";
import { RequestIds } from "../src/client/request-ids.ts";
import type { Moment } from "../src/machines/machine.ts";
import { OperationReader, OperationWriter, operationCodes } from "../src/machines/operation.ts";
import { encodeRecordSet, plainSet } from "../src/machines/records/record-encoding.ts";
import { MachineStack } from "../src/machines/stack.ts";
import { knownMs } from "../src/partition/forgetting.ts";
import { State } from "../src/state/state.ts";

const partitionsCount = 16;
const recordsPerPartition = 6_250;
const checkpointEveryMs = 5_000;
const batchMs = 10;

const { values } = parseArgs({
  options: {
    rate: { type: "string", default: "50000" },
    seconds: { type: "string", default: "720" },
    ids: { type: "string", default: "library" },
    flight: { type: "string", default: "64" },
  },
});
const rate = Number(values.rate);
const seconds = Number(values.seconds);
const flight = Number(values.flight);
const isLibrary = values.ids === "library";

const clock = new SystemClock();
const random = new SystemRandom();
const value = { source: Buffer.alloc(128, 0x61), start: 0, end: 128 };
const writer = new OperationWriter();
const reader = new OperationReader();

class Partition {
  readonly moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 1 };
  readonly state = new State(random.u32());
  readonly stack = new MachineStack(this.state, this.moment, { releasedMaxBytes: 0 });

  written = 0;
  /** Operation numbers by time, to forget old ids as a leader does. */
  readonly #notes: { readonly ms: number; readonly number: number }[] = [];

  apply(bytes: Buffer, timestamp: number): void {
    this.moment.timestamp = timestamp;
    let at = 0;
    while (at < bytes.length) {
      at = reader.open(bytes, at);
      const outcome = this.stack.apply(reader, this.moment);
      if (outcome.kind === "error") throw new Error(`${outcome.code} ${outcome.text}`);
    }
  }

  note(timestamp: number): void {
    this.#notes.push({ ms: timestamp, number: this.moment.number });
  }

  forget(timestamp: number): void {
    const [first] = this.#notes;
    if (first === undefined || timestamp - first.ms < knownMs()) return;
    this.#notes.shift();
    let rows: number;
    do {
      rows = this.stack.once.count;
      writer.begin(operationCodes.forget, undefined);
      writer.f64(first.number);
      writer.end();
      this.apply(writer.take(), timestamp);
    } while (this.stack.once.count < rows);
  }
}

const partitions = Array.from({ length: partitionsCount }, () => new Partition());
const ids = new RequestIds(random);
/** Numbers of the library's requests that have no answer yet. */
const open: number[] = [];

function nextId(): Buffer {
  if (!isLibrary) return Buffer.from(formatUuid(makeUuidV4(random)), "latin1");
  // Answers do not come in the order of the requests.
  if (open.length === flight) ids.settle(must(open.splice(random.u32() % flight, 1)[0]));
  const id = ids.next();
  open.push(ids.last);
  return Buffer.from(id, "latin1");
}

let written = 0;

function write(count: number, timestamp: number, withIds: boolean): void {
  written += count;
  for (const [index, partition] of partitions.entries()) {
    // The writes go round, so of each batch some partitions have one more.
    while (partition.written * partitionsCount + index < written) {
      const key = Buffer.alloc(16);
      key.writeUInt32LE(partition.written++ % recordsPerPartition, 0);
      writer.begin(operationCodes.recordSet, withIds ? nextId() : undefined);
      encodeRecordSet(writer, { buffer: key, bytes: 16 }, plainSet, value);
      writer.end();
    }
    partition.apply(writer.take(), timestamp);
  }
}

async function checkpoint(): Promise<void> {
  for (const { state } of partitions) await state.thaw(state.freeze(), true, clock);
}

/** Heap and external memory. */
function memoryBytes(): number {
  must(globalThis.gc, "run it with --expose-gc")();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const sum = (of: (partition: Partition) => number): number =>
  partitions.reduce((total, partition) => total + of(partition), 0);
const mib = (bytes: number): string => `${(bytes / 1_048_576).toFixed(0)} MiB`;

const startMs = 1_700_000_000_000;
write(recordsPerPartition * partitionsCount * 2, startMs, false);
await checkpoint();
const before = memoryBytes();
const began = clock.monotonicMs();
let most = 0;
let fullMs: number | undefined;
for (let ms = 0; ms < seconds * 1_000; ms += batchMs) {
  write((rate * batchMs) / 1_000, startMs + ms, true);
  if ((ms + batchMs) % checkpointEveryMs !== 0) continue;
  for (const partition of partitions) {
    partition.note(startMs + ms);
    partition.forget(startMs + ms);
  }
  const counted = sum(({ stack }) => stack.once.bytes);
  if (counted >= (limits.requestIdsBytes * 7) / 8) fullMs ??= ms;
  if ((ms + batchMs) % 60_000 === 0 || ms + checkpointEveryMs >= seconds * 1_000) {
    // Rows forgotten since the last checkpoint still take memory.
    const bytes = memoryBytes() - before;
    most = Math.max(most, bytes);
    const rows = sum(({ stack }) => stack.once.count).toLocaleString("en");
    const at = (ms + batchMs) / 1_000;
    console.log(`${at} s: ${rows} rows, counted ${mib(counted)}, taken ${mib(bytes)}`);
  }
  await checkpoint();
}
const took = (clock.monotonicMs() - began) / 1_000;
console.log(
  `${rate.toLocaleString("en")} writes/s with ids of ${values.ids} for ${seconds} s: ${mib(most)}; ` +
    `${fullMs === undefined ? "the default room is enough" : `the default room is full after ${fullMs / 1_000} s`}; ${took.toFixed(0)} s on this machine`,
);
