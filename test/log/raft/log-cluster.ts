/**
 * Replicas of one group on simulated disks, with the turns, transport and checkpoint transfer that
 * a log needs. Messages arrive in order unless a test cuts a link.
 */
import { must } from "../../../src/base/assert.ts";
import type { RaftLog } from "../../../src/log/raft/raft-log.ts";
import { RaftInvariants } from "../../../simulator/raft/invariants.ts";
import { messageTypes } from "../../../src/raft/vocabulary.ts";
import type { Configuration, Message, ReplicaId } from "../../../src/raft/vocabulary.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { LogDisk } from "./log-disk.ts";
import { configurationOf } from "../../raft/cores.ts";

const group = 1;
/** Enough ticks for any election, and for undecided requests to time out. */
const ticksMax = 200;

export interface LogClusterOptions {
  readonly configuration: Configuration;
  /** Replicas that exist, if more than the configuration names. */
  readonly replicas?: readonly ReplicaId[];
  readonly syncMs?: number;
}

export class LogCluster {
  readonly clock = new SimulatedClock();
  readonly disks = new Map<ReplicaId, LogDisk>();
  readonly invariants = new RaftInvariants();
  /** Links that drop every message, as `from>to`. */
  readonly cut = new Set<string>();
  /** Installed checkpoints, by replica and position. */
  readonly installed: { readonly replica: ReplicaId; readonly position: number }[] = [];
  /** Every batch that each replica has read since its disk was created. */
  readonly history = new Map<ReplicaId, string[]>();
  readonly #options: LogClusterOptions;
  readonly #down = new Set<ReplicaId>();
  /** Replicas that are excluded from the invariant checks. */
  readonly #unseen = new Set<ReplicaId>();
  /** All sent messages, one list for each call of `send`. */
  readonly sent: (readonly Message[])[] = [];
  #wires: Message[] = [];

  private constructor(options: LogClusterOptions) {
    this.#options = options;
  }

  static async open(options: LogClusterOptions): Promise<LogCluster> {
    const cluster = new LogCluster(options);
    const { configuration, replicas } = options;
    for (const replica of replicas ?? [...configuration.voters, ...configuration.learners])
      await cluster.add(replica);
    return cluster;
  }

  /** Adds a replica on a new disk. */
  async add(replica: ReplicaId): Promise<void> {
    const { configuration, syncMs } = this.#options;
    const disk = new LogDisk({
      clock: this.clock,
      ...(syncMs === undefined ? {} : { syncMs }),
      sender: {
        send: (_, messages) => {
          this.sent.push(messages);
          this.#wires.push(...messages);
        },
      },
      bootstrap: { replica, configuration },
      priority: replica - 1,
      seed: replica,
    });
    this.disks.set(replica, disk);
    await this.start(replica);
  }

  /** Restarts a stopped replica, from its log alone or from a checkpoint. */
  async start(
    replica: ReplicaId,
    from?: { position: number; token?: Uint8Array; installed?: boolean },
  ): Promise<void> {
    const disk = this.disk(replica);
    // A reset to a checkpoint drops conflicting entries, which would look like data loss.
    if (from?.installed === true) this.#unseen.add(replica);
    await disk.openOnly([group]);
    this.#down.delete(replica);
    const log = this.log(replica);
    if (from !== undefined) log.readFrom(from.position, from.token, from.installed);
    disk.logs.start();
    await this.settle();
  }

  /** Kills the replica's process. Messages that it has sent still arrive. */
  async stop(replica: ReplicaId): Promise<void> {
    this.#down.add(replica);
    await this.disk(replica).crash();
    this.invariants.replicaRestarted(replica);
  }

  async close(): Promise<void> {
    for (const replica of this.disks.keys()) if (!this.#down.has(replica)) await this.stop(replica);
  }

  disk(replica: ReplicaId): LogDisk {
    return must(this.disks.get(replica));
  }

  log(replica: ReplicaId): RaftLog {
    return this.disk(replica).log(group);
  }

  /** Cuts the links between this replica and all others, in both directions. */
  isolate(replica: ReplicaId): void {
    for (const other of this.disks.keys()) {
      this.cut.add(`${other}>${replica}`);
      this.cut.add(`${replica}>${other}`);
    }
  }

  heal(): void {
    this.cut.clear();
  }

  /** Ticks the given replicas, by default all of them. */
  async tick(count = 1, replicas: Iterable<ReplicaId> = this.disks.keys()): Promise<void> {
    const ticking = [...replicas];
    for (let i = 0; i < count; i++) {
      for (const replica of ticking) if (!this.#down.has(replica)) this.disk(replica).logs.tick();
      await this.settle();
    }
  }

  /** Ticks until a leader has read its entire log, and returns that leader. */
  async elect(replicas: Iterable<ReplicaId> = this.disks.keys()): Promise<ReplicaId> {
    const asked = [...replicas];
    for (let i = 0; i < ticksMax; i++) {
      for (const replica of asked) await this.read(replica);
      const leader = asked.find((replica) => this.log(replica).status().role === "leader");
      if (leader !== undefined) return leader;
      await this.tick();
    }
    throw new Error(`no leader after ${ticksMax} ticks`);
  }

  /** Returns the committed batches that the replica has not read yet. */
  async read(replica: ReplicaId): Promise<string[]> {
    if (this.#down.has(replica)) return [];
    const texts: string[] = [];
    for (;;) {
      const entries = this.log(replica).committed(1_048_576);
      if (entries.length === 0) break;
      for (const entry of entries) if (entry.batch.length > 0) texts.push(entry.batch.toString());
      await this.settle();
    }
    this.history.set(replica, [...(this.history.get(replica) ?? []), ...texts]);
    return texts;
  }

  /** Runs turns, disks and message delivery until no work is left. */
  async settle(): Promise<void> {
    while (await this.#step());
  }

  /** Like `settle`, but for a fixed time, even if a slow disk has work left. */
  async run(ms: number): Promise<void> {
    for (let i = 0; i < ms; i++) await this.#step();
  }

  /** Returns whether there was anything to do. */
  async #step(): Promise<boolean> {
    let worked = false;
    for (const [replica, { logs }] of this.disks) {
      if (this.#down.has(replica)) continue;
      worked ||= logs.ready || logs.busy;
      if (logs.ready) logs.flush();
    }
    this.#observe();
    const messages = this.#wires;
    this.#wires = [];
    for (const message of messages) this.#deliver(message);
    await this.clock.advanceSettled(1);
    return worked || messages.length > 0;
  }

  #deliver(message: Message): void {
    const { from, to } = message;
    if (!this.disks.has(to) || this.#down.has(to) || this.cut.has(`${from}>${to}`)) {
      if (message.type === messageTypes.snapshot) this.log(from).group.snapshotSent(to, false);
      return;
    }
    if (message.type === messageTypes.snapshot) this.install(message);
    else this.log(to).group.step(message);
    this.#observe();
  }

  #observe(): void {
    const copies = [...this.disks.keys()].filter(
      (replica) => !this.#down.has(replica) && !this.#unseen.has(replica),
    );
    this.invariants.observe(copies.map((replica) => this.log(replica).group.raft));
  }

  /** Installs the sender's newest checkpoint, as the transport would. */
  install(message: Message): void {
    const replica = message.to;
    const log = this.log(replica);
    const source = this.log(message.from).group;
    const checkpoint = source.checkpointToken();
    const { position, token } = checkpoint;
    if (log.installing(message, checkpoint)) {
      this.installed.push({ replica, position });
      void log.resetTo(position, token);
    }
    source.snapshotSent(replica, true);
  }
}

/** Starts three voters and elects a leader. */
export async function electedThree() {
  const cluster = await LogCluster.open({ configuration: configurationOf([1, 2, 3]) });
  const leader = await cluster.elect();
  return { cluster, leader, others: [1, 2, 3].filter((replica) => replica !== leader) };
}
