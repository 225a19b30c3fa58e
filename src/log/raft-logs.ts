/**
 * All Raft logs of a node, and the one write and sync that they share.
 *
 *     turn   take from each core that has something: stage what must be durable, queue what is committed, send what may go at once, one send per group
 *     flush  a turn, then one write for all, unless one is under way; when it has ended: what waited for it is acknowledged, and another turn
 *
 * A turn never waits for the disk: messages, heartbeats and reads go on while a slow sync is under way, and what must be durable is staged for the next one.
 *
 * Calls go down: from here to the log of a group (raft-log.ts), from there to the host of its core (core-host.ts). A log only says that it has something to do.
 */
import { assert, must } from "../base/assert.ts";
import { Fifo } from "../base/fifo.ts";
import { limits } from "../base/limits.ts";
import type { Random } from "../base/random.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import type { Wal } from "../wal/wal.ts";
import type { Stamp } from "./copy-group.ts";
import type { CopyIdentity } from "./raft-group.ts";
import { RaftLog } from "./raft-log.ts";

export interface RaftLogsOptions {
  readonly wal: Wal;
  readonly random: Random;
  /** Absent on a node that is alone. */
  readonly sender?: PeerSender | undefined;
  /** Asks for a call of {@link RaftLogs.flush} soon: a flush has ended, a message has come, a reader has taken what held others back. */
  readonly onFlushed?: (() => void) | undefined;
  /** A copy's place in the order in which those of its group campaign, from 0; absent: 0. */
  readonly priorityOf?: ((group: number) => number) | undefined;
  /** Whether entries that a member lacks stay behind a checkpoint; absent: they do not. */
  readonly keepsLog?: (() => boolean) | undefined;
  readonly stamp?: Stamp | undefined;
  /** Largest batch; at most what a segment of this WAL can hold. */
  readonly entryMaxBytes?: number | undefined;
}

export class RaftLogs {
  readonly #options: RaftLogsOptions;
  readonly #logs = new Map<number, RaftLog>();
  /** Logs with something to do, each once. */
  readonly #marked = new Fifo<RaftLog>();
  /** Logs that wait for the end of a flush. */
  readonly #waiting = new Set<RaftLog>();
  /** Until the first flush that makes nothing more to flush: then every only voter leads. */
  #starting = false;
  #failed = false;
  readonly #onDurable = (): void => this.#durable();

  constructor(options: RaftLogsOptions) {
    this.#options = options;
  }

  /**
   * The log of a group, to be read. `bootstrap` says who the copy is as long as its log does not: absent, replica 1 and only voter. Throws TrubaError
   * BADCONFIG when the log belongs to another copy, DATADAMAGED or DATAVERSION when it does not say to whom.
   */
  open(group: number, bootstrap?: CopyIdentity): RaftLog {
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
   * Every log opened since the last call, having been read, begins to take part. Nothing of it is written before. A group whose only voter is here leads when
   * the next {@link flush} has ended; others elect.
   */
  start(): void {
    this.#starting = true;
    for (const log of this.#logs.values()) {
      if (log.core !== undefined) continue;
      log.start();
      this.#mark(log);
    }
  }

  /** The copy leaves this node: it does nothing any more, and the next flush says so for ever. Its group may be opened again, as another copy. */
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
   * One turn of all logs, and a flush of what they stage, if none is under way: may be called at any time. Listeners are told of what it confirms, before this
   * returns if the disk is fast.
   */
  flush(): void {
    this.#turn();
    const { wal } = this.#options;
    if (!wal.busy && wal.stagedRecords > 0) this.#write();
  }

  /** The WAL cannot go on: what is under way may or may not be durable. */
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
      if (log.collect()) this.#waiting.add(log);
    }
    this.#options.sender?.flush?.();
  }

  #write(): void {
    this.#options.wal.flush(this.#onDurable);
  }

  #durable(): void {
    for (const log of this.#waiting) {
      log.durable();
      this.#mark(log);
    }
    this.#waiting.clear();
    // Who waits for the next flush says so again.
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
