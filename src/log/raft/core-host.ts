/**
 * Hosts the Raft core of a started replica, and carries out its Readies.
 *
 *     Ready: messages          sent in the same turn
 *            entries, hard     staged in the WAL; the next flush makes them durable
 *            afterAppend, ack  handled once that flush and all earlier ones have completed
 *            committed         passed to the reader, which applies entries as it takes them
 *
 * Records are staged in the core's order, so a Ready is durable when its flush is. A Ready with
 * nothing to stage waits for the disk only if an earlier Ready of this replica is still waiting.
 *
 * `raft-log.ts` calls the host, which calls back only when the replica is removed from its group.
 */
import { assert, must } from "../../base/assert.ts";
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import type { RaftStart } from "../../raft/options.ts";
import type { PeerSender } from "../../raft/peer-sender.ts";
import { Raft } from "../../raft/raft.ts";
import {
  type Configuration,
  type Entry,
  type EntryFetch,
  type Message,
  type Ready,
  type ReplicaId,
  noReplicaId,
} from "../../raft/vocabulary.ts";
import type { Wal } from "../../wal/wal.ts";
import { termIn } from "./checkpoint-tokens.ts";
import { CommittedReader } from "./committed-reader.ts";
import { type ConfigurationPoints, isSoleVoter, pointsOf } from "./configuration-points.ts";
import { type LogToken, decodeToken, encodeToken } from "./log-token.ts";
import type { PendingEntries } from "./pending-entries.ts";
import type { CheckpointPoint } from "./raft-group.ts";
import type { RecoveredReplica } from "./recovered-replica.ts";
import type { Position } from "../shared-log.ts";
import { WalStager } from "./wal-stager.ts";
import { fromStoredBody } from "./stored-entry.ts";
import { LogTrimmer } from "./log-trimmer.ts";

export interface CoreHostParts {
  readonly wal: Wal;
  readonly group: number;
  readonly random: Random;
  readonly sender: PeerSender | undefined;
  /** The replica's place in its group's campaign order, starting at 0. */
  readonly priority: number;
  readonly entryMaxBytes: number;
  /** Whether to keep a group's checkpointed entries from `index` on, which a member still lacks. */
  readonly keepsLog: (group: number, index: number) => boolean;
  readonly changes: PendingEntries<Configuration>;
  /** Called when this replica is removed from its group. */
  readonly onRemoved: () => void;
}

/** A write of this replica that is not known to be durable yet. */
interface Unsynced {
  /** The number of the flush that makes the write durable: see `Wal.flushes`. */
  readonly flush: number;
  /** The Ready to acknowledge to the core, if any. */
  readonly ready: Ready | undefined;
}

/** The core's options for all groups. Only etcd raft's test scenarios use other values. */
const coreOptions = () =>
  ({
    electionTicks: limits.raftElectionTicks,
    heartbeatTicks: limits.raftHeartbeatTicks,
    preVote: true,
    checkQuorum: true,
    maxMessageBytes: limits.raftMessageMaxBytes,
    maxInflightMessages: limits.raftInflightMaxMessages,
    maxInflightBytes: limits.raftInflightMaxBytes,
    maxUncommittedBytes: limits.raftUncommittedMaxBytes,
    maxApplyingBytes: limits.raftApplyingMaxBytes,
    cacheBytes: limits.raftCacheBytes,
    readMode: "safe",
    stepDownOnRemoval: true,
    votesTellCommit: true,
    commitNotices: true,
    validateChanges: true,
    forwardProposals: true,
    applyUnstable: false,
  }) as const;

/** Twice the leader's window of messages, so that a working disk does not reach it. */
const unsyncedMaxCount = 512;
/** The first tick may follow the sync immediately, so this leaves at least two whole ones. */
const voteRoundTripTicks = 3;

export class CoreHost {
  readonly #parts: CoreHostParts;
  readonly #replica: ReplicaId;
  readonly #staging: WalStager;
  readonly #trimming: LogTrimmer;
  #raft: Raft;
  #reader: CommittedReader;
  #points: ConfigurationPoints;
  /** They end at the next tick, so that the core does not repeat them in a tight loop. */
  readonly #failedFetches: EntryFetch[] = [];
  #outbox: Message[] = [];
  readonly #unsynced = new Fifo<Unsynced>();
  /** The number of the flush that writes the newest staged record. */
  #flush = 0;
  /** The Ready with this replica's newest vote, until that vote is durable. */
  #unsyncedVote: Ready | undefined;
  #votedTerm = 0;
  /** The ticks for which that vote has waited, and the ticks since it became durable. */
  #voteTicks = { unsynced: 0, sent: 0 };

  /** Stages the records that must precede the first message. A sole voter campaigns immediately. */
  constructor(parts: CoreHostParts, recovered: RecoveredReplica) {
    const { wal, group } = parts;
    const { replica, points } = recovered;
    this.#parts = parts;
    this.#replica = replica;
    this.#staging = new WalStager(wal, group);
    this.#trimming = new LogTrimmer({ wal, group, replica });
    this.#points = points;
    const { start, staged, checkpoint } = recovered.start();
    this.#raft = this.#newCore(this.#withUnusedTerm(start));
    this.#reader = this.#newReader(start.applied, Math.min(recovered.read, start.applied));
    this.#trimming.checkpointed(this.#raft, checkpoint, points);
    if (staged) this.#staged();
    if (this.#raft.isOnlyVoter) this.#raft.campaign();
  }

  get raft(): Raft {
    return this.#raft;
  }

  get reader(): CommittedReader {
    return this.#reader;
  }

  get points(): ConfigurationPoints {
    return this.#points;
  }

  get checkpoint(): CheckpointPoint {
    return this.#trimming.checkpoint;
  }

  /**
   * Whether some writes may not be durable yet. If so, call {@link durable} after the next flush.
   */
  get hasUnsyncedWrites(): boolean {
    return this.#unsynced.length > 0;
  }

  /**
   * Whether an election is waiting for this replica's vote to reach the disk. Meanwhile the replica
   * neither times out nor responds to pre-votes. If syncs take longer than the election timeout,
   * either would start a new election before this one finishes, and no leader would be elected.
   *
   * After such a slow sync the other voters are already asking for pre-votes. So the wait continues
   * until the winner has had time to announce itself.
   */
  get isVoting(): boolean {
    if (this.#raft.leader !== noReplicaId) return false;
    if (this.#unsyncedVote !== undefined) return true;
    const { unsynced, sent } = this.#voteTicks;
    return unsynced >= limits.raftElectionTicks && sent < voteRoundTripTicks;
  }

  /** Advances the timers of the core, unless it {@link isVoting}. */
  tickCore(sendsHeartbeat: boolean): void {
    if (this.#unsyncedVote === undefined) this.#voteTicks.sent++;
    else this.#voteTicks.unsynced++;
    if (!this.isVoting) this.#raft.tick(sendsHeartbeat);
  }

  /**
   * Whether further appends must be dropped. The leader sends one with every heartbeat, and their
   * responses would pile up for as long as the disk is full.
   */
  get isBacklogged(): boolean {
    return this.#unsynced.length >= unsyncedMaxCount;
  }

  /** Carries out a Ready, except for {@link send} and {@link fetch}. */
  carryOut(ready: Ready): void {
    assert(ready.snapshot === undefined, "a Ready with a snapshot must go through install()");
    for (const message of ready.messages) this.#outbox.push(message);
    const staged = this.#staging.stage(ready);
    const answers = ready.afterAppend.length > 0 || ready.ack !== undefined;
    if (staged) this.#noteVote(ready);
    if (staged) this.#staged(ready);
    else if (answers && this.hasUnsyncedWrites) this.#unsynced.push({ flush: this.#flush, ready });
    else if (answers) this.#acknowledge(ready);
    for (const entry of ready.committed) this.#reader.push(entry);
  }

  /** Reads the entries that the core requested from the WAL, and delivers them to the core. */
  fetch({ fetches }: Ready): void {
    for (const wanted of fetches)
      try {
        this.#fetch(wanted);
      } catch (error) {
        const isDisk = error instanceof TrubaError || systemErrorCode(error) !== undefined;
        if (!isDisk || wanted.from > this.#reader.read) throw error;
        // Only another replica needs these entries, and it can get the next checkpoint instead.
        this.#failedFetches.push(wanted);
      }
  }

  send(): void {
    if (this.#outbox.length === 0) return;
    const messages = this.#outbox;
    this.#outbox = [];
    this.#parts.sender?.send(this.#parts.group, messages);
  }

  /** Called after a flush. Acknowledges to the core the Readies that are now durable. */
  durable(): void {
    const { flushes } = this.#parts.wal;
    for (;;) {
      const { first } = this.#unsynced;
      if (first === undefined || first.flush > flushes) return;
      this.#unsynced.shift();
      if (first.ready === this.#unsyncedVote) this.#unsyncedVote = undefined;
      if (first.ready !== undefined) this.#acknowledge(first.ready);
    }
  }

  /** Records a durable checkpoint at `position`: peers may fetch it, and the log may be trimmed. */
  checkpointed(position: Position): void {
    if (position > this.checkpoint.position)
      this.#trimming.checkpointed(this.#raft, position, this.#points);
    this.#trim();
  }

  tick(): void {
    this.#trim();
    for (const wanted of this.#failedFetches.splice(0)) this.#raft.entriesFetched(wanted, []);
    // Only entries known to be committed are protected from a sole voter that has lost them
    // (raft/divergence.ts). Its followers therefore persist the commit index, to know it after a
    // restart.
    if (this.#raft.followsSoleVoter && this.#staging.stageCommit()) this.#staged();
  }

  /**
   * Whether a leader's checkpoint contains the entries committed on this replica, judging by its
   * token. Throws the same errors as `Raft.agreesWithLeader`.
   */
  isContinuedBy({ position, token }: CheckpointPoint, message: Message): boolean {
    const index = Math.min(position, this.#raft.committed);
    const term = termIn(decodeToken(token).terms ?? [], index);
    return term === undefined || this.#raft.agreesWithLeader(message, index, term);
  }

  /** Resets the log to the checkpoint in `ready`. Returns the flush that makes this durable. */
  install(position: Position, ready: Ready): number {
    const { index, term, configuration, configurationIndex } = must(ready.snapshot);
    assert(position === index, "the installed checkpoint must be the announced one");
    if (ready.hard !== undefined) this.#staging.stageHard(ready.hard);
    const replica = this.#replica;
    this.#stageReset(index, { replica, term, configuration, configurationIndex });
    this.#reader = this.#newReader(index, index);
    for (const message of ready.messages) this.#outbox.push(message);
    return this.#staged(ready);
  }

  /**
   * Like {@link install}, but for a checkpoint that no leader sent. A new core starts after the
   * checkpoint, with the same term and vote unless the checkpoint's term is higher.
   */
  restartAtCheckpoint(position: Position, token: Uint8Array): number {
    const found = { ...decodeToken(token), replica: this.#replica };
    const { term, vote } = this.#raft;
    const isLater = found.term > term;
    const hardState = isLater
      ? { term: found.term, vote: noReplicaId, commit: position }
      : { term, vote, commit: position };
    this.#stageReset(position, found);
    this.#staging.stageHard(hardState);
    const { configuration, configurationIndex } = found;
    const runs = [{ first: position, term: found.term }];
    const range = { base: position, last: position, applied: position, runs };
    this.#raft = this.#newCore({ configuration, configurationIndex, hardState, ...range });
    this.#reader = this.#newReader(position, position);
    // Drop the pending responses of the replaced core.
    this.#unsynced.clear();
    this.#unsyncedVote = undefined;
    const flush = this.#staged();
    if (this.#raft.isOnlyVoter) this.#raft.campaign();
    return flush;
  }

  /**
   * After a failure, passes the remaining committed entries to the reader, if they are readable.
   */
  salvage(): void {
    const { reader, raft } = this;
    try {
      while (reader.read === reader.last && raft.hasReady()) {
        const ready = raft.ready();
        for (const entry of ready.committed) reader.push(entry);
        this.fetch(ready);
      }
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
    }
  }

  /** Trims the log up to the checkpoint, except for entries that are kept for other replicas. */
  #trim(): void {
    if (this.checkpoint.position <= this.#raft.baseIndex) return;
    const { keepsLog, group } = this.#parts;
    this.#trimming.trim(this.#raft, this.#points, keepsLog(group, this.#raft.trimLimit + 1));
  }

  /**
   * Makes a sole voter with followers skip a random number of terms. If its data directory is an
   * old copy, no other voter prevents it from winning the same term twice. Followers would then
   * confuse the entries from before and after the restore. A copy made before it had followers
   * needs no skip, because the other nodes refuse to connect to it.
   */
  #withUnusedTerm(start: RaftStart): RaftStart {
    const { configuration, hardState } = start;
    const hasFollowers = configuration.learners.length > 0;
    if (hardState.term === 0 || !hasFollowers || !isSoleVoter(configuration, this.#replica))
      return start;
    const term = hardState.term + 1 + randomBelow(this.#parts.random, limits.raftTermSkipMaxCount);
    return { ...start, hardState: { ...hardState, term, vote: noReplicaId } };
  }

  #newCore(start: RaftStart): Raft {
    const { random, priority } = this.#parts;
    return new Raft({ ...coreOptions(), id: this.#replica, random, priority, start });
  }

  #newReader(applied: Position, read: Position): CommittedReader {
    const { wal, group, changes, onRemoved } = this.#parts;
    const parts = { raft: this.#raft, wal, group, replica: this.#replica, changes, onRemoved };
    return new CommittedReader({ ...parts, points: this.#points, applied }, read);
  }

  #stageReset(position: Position, token: LogToken): void {
    const { wal, group } = this.#parts;
    wal.stageReset(group, position, token.term, encodeToken(token));
    this.#points = pointsOf(token);
  }

  #noteVote(ready: Ready): void {
    const { hard } = ready;
    if (hard === undefined || hard.vote === noReplicaId || hard.term === this.#votedTerm) return;
    this.#votedTerm = hard.term;
    this.#unsyncedVote = ready;
    this.#voteTicks = { unsynced: 0, sent: 0 };
  }

  /** Records a staged write; `ready` is acknowledged once it is durable. Returns its flush. */
  #staged(ready?: Ready): number {
    this.#flush = this.#parts.wal.flushes + 1;
    this.#unsynced.push({ flush: this.#flush, ready });
    return this.#flush;
  }

  #acknowledge({ afterAppend, ack }: Ready): void {
    for (const message of afterAppend) {
      if (message.to === this.#replica) this.#raft.step(message);
      else this.#outbox.push(message);
    }
    if (ack !== undefined) this.#raft.appendDone(ack);
  }

  #fetch(wanted: EntryFetch): void {
    const { wal, group } = this.#parts;
    const entries: Entry[] = [];
    for (const { index, term, body } of wal.read(group, wanted.from, wanted.maxBytes)) {
      if (index >= wanted.to) break;
      entries.push({ index, term, ...fromStoredBody(body) });
    }
    this.#raft.entriesFetched(wanted, entries);
  }
}
