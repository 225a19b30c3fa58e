/** Raft logs over a WAL on the simulated disk, and the part of the node's turn that they need. */
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { ReplicaIdentity } from "../../../src/log/raft/raft-group.ts";
import type { RaftLog } from "../../../src/log/raft/raft-log.ts";
import { RaftLogs } from "../../../src/log/raft/raft-logs.ts";
import type { PeerSender } from "../../../src/raft/peer-sender.ts";
import type { LogEntry } from "../../../src/log/shared-log.ts";
import { Wal } from "../../../src/wal/wal.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../../simulator/simulated-file-system.ts";
import { drain } from "../../contract/shared-log.ts";

/** A little less than a segment of {@link segmentBytes} can hold. */
export const entryMaxBytes = 30_000;
const segmentBytes = 65_536;

export interface LogDiskOptions {
  /** A sync of more than 2 ms makes the log use the thread pool. */
  readonly syncMs?: number;
  readonly clock?: SimulatedClock;
  readonly sender?: PeerSender;
  readonly bootstrap?: ReplicaIdentity;
  readonly priority?: number;
  readonly seed?: number;
}

export class LogDisk {
  readonly clock: SimulatedClock;
  readonly files: SimulatedFileSystem;
  /** The duration of each later sync. */
  syncMs: number;
  readonly #options: LogDiskOptions;
  readonly #random: SeededRandom;
  #open: { wal: Wal; logs: RaftLogs; byGroup: Map<number, RaftLog> } | undefined;

  constructor(options: LogDiskOptions = {}, files?: SimulatedFileSystem) {
    const { syncMs = 0, clock = new SimulatedClock(), seed = 1 } = options;
    const latencyMs = ({ kind }: { kind: string }): number => (kind === "sync" ? this.syncMs : 0);
    this.syncMs = syncMs;
    this.clock = clock;
    this.files = files ?? new SimulatedFileSystem({ clock, directories: ["/data"], latencyMs });
    this.#options = options;
    this.#random = new SeededRandom(seed);
  }

  /** Returns the same disk with different options. */
  reopened(options: Omit<LogDiskOptions, "clock"> = {}): LogDisk {
    return new LogDisk({ ...options, clock: this.clock }, this.files);
  }

  get wal(): Wal {
    return must(this.#open).wal;
  }

  get logs(): RaftLogs {
    return must(this.#open).logs;
  }

  log(group: number): RaftLog {
    return must(must(this.#open).byGroup.get(group));
  }

  /** Opens and starts the groups. A sole replica then leads, and its empty entry is durable. */
  async open(groups: readonly number[] = [1]): Promise<void> {
    await this.openOnly(groups);
    this.logs.start();
    await this.settle();
  }

  /** Opens the groups without starting them, like the first phase of a node's startup. */
  async openOnly(groups: readonly number[] = [1]): Promise<void> {
    const { sender, bootstrap, priority = 0 } = this.#options;
    const wal = await this.clock.drive(
      Wal.open({
        files: this.files,
        clock: this.clock,
        logger: silentLogger,
        directory: "/data/wal",
        segmentBytes,
        nodeId: 7,
        reserveBytes: 0,
        onFailure: (error) => this.#open?.logs.fail(error),
        onSpace: () => {},
      }),
    );
    const logs = new RaftLogs({
      wal,
      random: this.#random,
      sender,
      priorityOf: () => priority,
      entryMaxBytes,
    });
    const byGroup = new Map<number, RaftLog>();
    this.#open = { wal, logs, byGroup };
    for (const group of groups) byGroup.set(group, logs.open(group, bootstrap));
  }

  /** Flushes until nothing is left to do. */
  async settle(): Promise<void> {
    for (;;) {
      if (this.logs.ready) this.logs.flush();
      else if (!this.logs.busy) break;
      await this.clock.advanceSettled(1);
    }
    await this.clock.settle();
  }

  /** Reads all committed entries, and lets the log run between reads. */
  async read(group: number): Promise<LogEntry[]> {
    const entries: LogEntry[] = [];
    for (;;) {
      const some = drain(this.log(group), 1_048_576);
      if (some.length === 0) return entries;
      entries.push(...some);
      await this.settle();
    }
  }

  async close(): Promise<void> {
    await this.clock.drive(this.wal.close());
  }

  /** The process ends abruptly; unsynced data may be lost. */
  async crash(): Promise<void> {
    await this.clock.drive(this.wal.abandon());
  }

  async reopen(groups: readonly number[] = [1]): Promise<void> {
    await this.close();
    await this.open(groups);
  }
}

/** Opens a disk with the log of group 1. `await using` closes it. */
export async function openDisk(...options: ConstructorParameters<typeof LogDisk>) {
  const disk = new LogDisk(...options);
  await disk.open();
  return Object.assign(disk, { [Symbol.asyncDispose]: () => disk.close() });
}
