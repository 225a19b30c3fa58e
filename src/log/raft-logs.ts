/**
 * All Raft logs of a node, and the one write and sync that they share.
 *
 *     turn   for each core with work: stage its records, queue its committed entries, and send
 *            the messages that need no sync (one send per group)
 *     flush  a turn, then one write for all, unless one is under way; when the write ends,
 *            acknowledge it and take another turn
 *
 * A turn never waits for the disk. Messages, heartbeats and reads go on during a slow sync, and new
 * records are staged for the next one.
 *
 * Calls go down: to a group's log (raft-log.ts), then to its core's host (core-host.ts). A log only
 * reports that it has work.
 */
import { assert, must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import { limits } from "../base/limits.ts";
import type { Random } from "../base/random.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import type { Wal } from "../wal/wal.ts";
import type { BatchStamper } from "./replica-group.ts";
import type { ReplicaIdentity } from "./raft-group.ts";
import { RaftLog } from "./raft-log.ts";

export interface RaftLogsOptions {
  readonly wal: Wal;
  readonly random: Random;
  /** Absent on a node that is alone. */
  readonly sender?: PeerSender | undefined;
  /** Asks for {@link RaftLogs.flush} soon: a flush ended, a message came, or a reader made room. */
  readonly onFlushed?: (() => void) | undefined;
  /** A replica's place in the order in which those of its group campaign, from 0; absent: 0. */
  readonly priorityOf?: ((group: number) => number) | undefined;
  /** Whether entries that a member lacks stay behind a checkpoint; absent: they do not. */
  readonly keepsLog?: (() => boolean) | undefined;
  readonly stamp?: BatchStamper | undefined;
  /** Largest batch; it must fit a segment of this WAL. */
  readonly entryMaxBytes?: number | undefined;
}

export class RaftLogs {
  readonly #options: RaftLogsOptions;
  readonly #logs = new Map<number, RaftLog>();
  /** Logs with something to do, each once. */
  readonly #marked = new Fifo<RaftLog>();
  /** Logs that wait for the end of a flush, each once. */
  readonly #waiting = new Fifo<RaftLog>();
  /** True until a flush ends with nothing more staged: by then every sole voter leads. */
  #starting = false;
  #failed = false;
  readonly #onDurable = (): void => this.#durable();

  constructor(options: RaftLogsOptions) {
    this.#options = options;
  }

  /**
   * Opens a group's log for reading. `bootstrap` is the replica's identity until its log records
   * one; the default is replica 1, sole voter. Throws BADCONFIG for another replica's log, and
   * DATADAMAGED or DATAVERSION if its identity is unreadable.
   */
  open(group: number, bootstrap?: ReplicaIdentity): RaftLog {
    assert(!this.#logs.has(group), "a log is opened twice");
    const { wal, random, sender, priorityOf, entryMaxBytes, stamp } = this.#options;
    const log: RaftLog = new RaftLog({
      wal,
      group,
      bootstrap,
      random,
      sender,
      priority: priorityOf?.(group) ?? 0,
      entryMaxBytes: entryMaxBytes ?? limits.raftEntryMaxBytes,
      keepsLog: this.#options.keepsLog ?? (() => false),
      stamp,
      onWork: (soon) => {
        this.#mark(log);
        if (soon) this.#wake();
      },
    });
    this.#logs.set(group, log);
    return log;
  }

  /**
   * Starts the logs opened and read since the last call; they write nothing before. A sole voter
   * leads once the next {@link flush} has ended; other groups elect.
   */
  start(): void {
    this.#starting = true;
    for (const log of this.#logs.values()) {
      if (log.core !== undefined) continue;
      log.start();
      this.#mark(log);
    }
  }

  /** Stops the replica; the next flush records its removal. The group may reopen with a new id. */
  remove(group: number): void {
    const log = must(this.#logs.get(group), "a log is removed that is not open");
    const { term = 0, vote = 0 } = log.core ?? {};
    log.fail(new Error("the copy was removed from this node"));
    this.#logs.delete(group);
    this.#options.wal.stageRemoved(group, term, vote);
  }

  /** One tick of all groups, to be called every `raftTickMs`. */
  tick(): void {
    for (const log of this.#logs.values()) if (log.tick()) this.#mark(log);
    if (this.ready) this.#wake();
  }

  /** Whether {@link flush} has something to do now. */
  get ready(): boolean {
    if (this.#failed) return false;
    return this.#marked.length > 0 || (!this.busy && this.#options.wal.stagedRecords > 0);
  }

  /** A write is under way. */
  get busy(): boolean {
    return this.#options.wal.busy;
  }

  /**
   * Runs one turn of all logs and flushes their records, unless a flush is under way. May be called
   * at any time. With a fast disk, listeners hear of committed entries before this returns.
   */
  flush(): void {
    this.#turn();
    const { wal } = this.#options;
    if (!wal.busy && wal.stagedRecords > 0) this.#write();
  }

  /** The WAL cannot go on: writes under way may or may not be durable. */
  fail(error: Error): void {
    this.#failed = true;
    for (const log of this.#logs.values()) log.fail(error);
  }

  #mark(log: RaftLog): void {
    if (log.marked) return;
    log.marked = true;
    this.#marked.push(log);
  }

  #wake(): void {
    this.#options.onFlushed?.();
  }

  #turn(): void {
    for (let log = this.#marked.shift(); log !== undefined; log = this.#marked.shift()) {
      log.marked = false;
      if (!log.collect() || log.awaitsFlush) continue;
      log.awaitsFlush = true;
      this.#waiting.push(log);
    }
    this.#options.sender?.flush?.();
  }

  #write(): void {
    this.#options.wal.flush(this.#onDurable);
  }

  #durable(): void {
    for (let log = this.#waiting.shift(); log !== undefined; log = this.#waiting.shift()) {
      log.awaitsFlush = false;
      log.durable();
      this.#mark(log);
    }
    // Logs that wait for the next flush register again.
    this.#turn();
    if (this.#starting) {
      this.#starting = this.#options.wal.stagedRecords > 0;
      if (this.#starting) {
        this.#write();
        return;
      }
    }
    this.#wake();
  }
}
