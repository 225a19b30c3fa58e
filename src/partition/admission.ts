/**
 * Decides whether a replica accepts a write, a read or a waiter now, and with which error it
 * rejects one. Nothing that is rejected here has entered the log, so every error is definite.
 *
 * The reasons come from the node (a shutdown, full memory or a full disk), from the replica (it is
 * stopped, absent, leaderless, catching up or stalled), or from the request (its id or its level).
 */
import { must } from "../base/assert.ts";
import { maxLevel } from "../base/feature-level.ts";
import { hasChecksum } from "../machines/once/request-id.ts";
import { limits } from "../base/limits.ts";
import type { SharedLog } from "../log/shared-log.ts";
import { type Growth, growthRanks } from "../machines/growth.ts";
import {
  type Operation,
  type AtomicOperations,
  OperationWriter,
  levelOfOperation,
  requestIdIn,
} from "../machines/operation.ts";
import { type ErrorOutcome, errorOf, errorOutcome } from "../machines/outcome.ts";
import type { MachineStack } from "../machines/stack.ts";
import { DiskAdmission } from "./disk-admission.ts";
import { LastReserve } from "./last-reserve.ts";
import { type Lifecycle, stopped } from "./lifecycle.ts";
import type { EncodedOperation, LocalLimits, WriteRefusal } from "./proposal-target.ts";
import type { RequestIdBudget } from "./request-id-budget.ts";
import type { SharedReserve } from "./shared-reserve.ts";
import { StallCheck, logBlocked } from "./stall-check.ts";

interface AdmissionParts {
  readonly id: number;
  readonly log: SharedLog;
  readonly stack: MachineStack;
  readonly lifecycle: Pick<Lifecycle, "isStopped">;
  readonly idRoom: RequestIdBudget;
  readonly reserve: SharedReserve | undefined;
  readonly isAbsent: boolean;
  readonly hasState: boolean;
  readonly isDamaged: boolean;
  readonly serves: () => boolean;
  readonly targetLevel: () => number;
  readonly askForLevel: ((level: number) => ErrorOutcome | undefined) | undefined;
  /** Whether too many responses wait for values from disk. */
  readonly hasReadBacklog: () => boolean;
}

/** An operation, a group, or the bytes of either. */
type Write = Operation | AtomicOperations | Buffer;

/** The questions that anyone may ask. Only the partition changes the answers. */
export type AdmissionView = LocalLimits & Pick<Admission, "admit" | "admitsOwn">;

export class Admission implements LocalLimits {
  readonly #parts: AdmissionParts;
  readonly #stack: MachineStack;
  readonly #reserve: LastReserve;
  readonly #stall: StallCheck;
  #refusal: WriteRefusal | undefined;
  #disk: DiskAdmission | undefined;
  #writer: OperationWriter | undefined;
  #leaderlessTicks = 0;
  /** Whether the log is replicated over the disks of a cluster, so that another node may serve. */
  #isMember = false;

  constructor(parts: AdmissionParts) {
    const { id, stack, reserve } = parts;
    this.#parts = parts;
    this.#stack = stack;
    this.#reserve = new LastReserve({ id, stack, admission: this }, reserve);
    this.#stall = new StallCheck(id);
  }

  get refusal(): WriteRefusal | undefined {
    return this.#refusal;
  }

  /**
   * Whether the node's own operations are allowed. They are on a full disk, as they release work.
   */
  get admitsOwn(): boolean {
    return this.#refusal === undefined || this.#refusal.admits !== undefined;
  }

  /** The error of every write while the log cannot grow. */
  get logFull(): ErrorOutcome | undefined {
    const outcome = this.#refusal?.outcome;
    return outcome?.code === "DISKFULL" && !this.admitsOwn ? outcome : undefined;
  }

  /** Whether waiters should turn to another node, because this one's disk is full. */
  get blocksWaiters(): boolean {
    return this.#isMember && (this.logFull !== undefined || this.#isDiskAtEnd);
  }

  get isBacklogged(): boolean {
    return this.#isDiskAtEnd || this.#parts.hasReadBacklog();
  }

  get #isDiskAtEnd(): boolean {
    return this.#refusal?.disk?.isAtEnd === true;
  }

  /** The number of consecutive ticks without a known leader. */
  get leaderlessTicks(): number {
    return this.#leaderlessTicks;
  }

  /** Whether there has been no leader for longer than operations wait for one. */
  get isLeaderless(): boolean {
    return this.#leaderlessTicks >= limits.leaderlessMaxLooks;
  }

  get isStalled(): boolean {
    return this.#stall.refusal !== undefined;
  }

  setRefusal(refusal: WriteRefusal | undefined): void {
    this.#refusal = refusal;
    this.#disk = refusal?.disk && new DiskAdmission(refusal.disk, this.#stack);
  }

  becomeMember(): void {
    this.#isMember = true;
  }

  /** Called every second. */
  tick(): void {
    this.#leaderlessTicks = this.#parts.log.reachedTerm > 0 ? 0 : this.#leaderlessTicks + 1;
  }

  leaderReached(): void {
    this.#leaderlessTicks = 0;
  }

  /** Called every second on a member. Returns the error for pending requests if it is stalled. */
  checkStall(isAwaited: boolean): ErrorOutcome | undefined {
    this.#stall.tick({ isAwaited, isDiskFull: this.logFull !== undefined });
    return this.#stall.refusal;
  }

  /** Called when entries were applied. */
  progressed(): void {
    this.#stall.progressed();
  }

  /**
   * Returns the reason to reject an operation now, or `undefined`. Call it before writing the
   * operation, and after checking the node's capacity (node/requests/backpressure.ts). A
   * `requestId` needs its `write`.
   */
  admit(
    growth: Growth = growthRanks.data,
    requestId?: Buffer,
    write?: Write,
  ): ErrorOutcome | undefined {
    if (this.#refusal !== undefined) {
      if (requestId !== undefined && !this.#parts.hasState) return this.noState();
      // A retried request adds no data, and its client needs the original response.
      const isRepeat = requestId !== undefined && this.#isRepeat(requestId, must(write));
      const needed = isRepeat ? Math.min(growth, growthRanks.settings) : growth;
      if (needed > (this.#refusal.admits ?? -1)) return this.#refusal.outcome;
    }
    const refusal = this.whyRejected();
    if (refusal !== undefined) return refusal;
    const { idRoom } = this.#parts;
    if (requestId === undefined) return undefined;
    if (idRoom.isFull(requestId) && !this.#isRepeat(requestId, must(write)))
      return idRoom.refusal();
    const isUpgrading = this.#stack.level.current < maxLevel;
    return isUpgrading && hasChecksum(requestId) ? this.#whyUnsupported(maxLevel) : undefined;
  }

  /** Like {@link admit}, but also checks what the operation needs: its level and disk space. */
  refusalOf(operation: Operation, requestId?: Buffer): ErrorOutcome | undefined {
    if (!this.#parts.hasState) return this.noState();
    const growth =
      this.#refusal === undefined ? growthRanks.data : this.#reserve.growthOfOperation(operation);
    return (
      this.admit(growth, requestId, operation) ??
      this.#whyUnsupported(levelOfOperation(operation)) ??
      this.#disk?.refusalOf([operation], requestId)
    );
  }

  refusalOfEncoded({ bytes, growth, level }: EncodedOperation): ErrorOutcome | undefined {
    if (!this.#parts.hasState) return this.noState();
    return (
      this.admit(this.#reserve.growthOfEncoded(bytes, growth), requestIdIn(bytes), bytes) ??
      this.#whyUnsupported(level) ??
      this.#disk?.refusalOfEncoded(bytes, requestIdIn(bytes))
    );
  }

  refusalOfAtomic(group: AtomicOperations, requestId?: Buffer): ErrorOutcome | undefined {
    if (!this.#parts.hasState) return this.noState();
    const growth =
      this.#refusal === undefined ? growthRanks.data : this.#reserve.growthOfAtomic(group);
    let refusal =
      this.admit(growth, requestId, group) ?? this.#disk?.refusalOf(group.operations(), requestId);
    if (this.#stack.level.current < maxLevel)
      for (const operation of group.operations())
        refusal ??= this.#whyUnsupported(levelOfOperation(operation));
    return refusal;
  }

  /** A stall rejects a read only if the replica `isBehind` the barrier of an earlier one. */
  mustAcceptRead(isBehind: boolean): void {
    if (this.#parts.lifecycle.isStopped) throw errorOf(stopped);
    if (!this.#parts.hasState) throw errorOf(this.noState());
    if (this.#isMember && this.isLeaderless) throw errorOf(this.noLeader());
    const { refusal } = this.#stall;
    if (refusal !== undefined && isBehind) throw errorOf(refusal);
  }

  mustAcceptWaiters(): void {
    if (this.blocksWaiters) throw errorOf(logBlocked);
    if (this.#parts.serves() && !this.#parts.lifecycle.isStopped) return;
    throw errorOf(must(this.whyRejected(), "a partition that is not serving must have a reason"));
  }

  leasesLeft(queue: string): number {
    return this.#disk?.leasesLeft(queue) ?? Infinity;
  }

  #isRepeat(requestId: Buffer, write: Write): boolean {
    return this.#stack.once.knows(requestId, () => {
      if (Buffer.isBuffer(write)) return write;
      const writer = (this.#writer ??= new OperationWriter());
      for (const operation of "code" in write ? [write] : write.operations())
        writer.write(operation, undefined);
      return writer.take();
    });
  }

  /** Rejects an operation above the applied feature level, as the previous release may read the log. */
  #whyUnsupported(needed: number): ErrorOutcome | undefined {
    if (needed <= this.#stack.level.current) return undefined;
    const refusal = needed > this.#parts.targetLevel() && this.#parts.askForLevel?.(needed);
    // Unless it is refused, the level is being raised, and the request can soon be repeated.
    return refusal || this.#catchingUp();
  }

  /** The replica's own reason to reject every operation, whatever the node allows. */
  whyRejected(): ErrorOutcome | undefined {
    if (this.#parts.lifecycle.isStopped) return stopped;
    if (!this.#parts.hasState) return this.noState();
    if (this.isLeaderless) return this.noLeader();
    if (!this.#parts.serves()) return this.#catchingUp();
    return this.#stall.refusal;
  }

  #catchingUp(): ErrorOutcome {
    const text = `this replica of partition ${this.#parts.id} is still catching up`;
    return errorOutcome("LOADING", text, limits.notLeaderRetryAfterMs);
  }

  noState(): ErrorOutcome {
    if (!this.#parts.isAbsent) return this.#catchingUp();
    const text = this.#parts.isDamaged
      ? `this node's replica of partition ${this.#parts.id} is damaged; use another node, and run "truba status"`
      : `this node has no replica of partition ${this.#parts.id}`;
    return errorOutcome("NOTLEADER", text, limits.notLeaderRetryAfterMs);
  }

  noLeader(): ErrorOutcome {
    const noMajority = `partition ${this.#parts.id} has no leader: a majority of its replicas cannot be reached`;
    const text = `${this.#parts.log.outage ?? noMajority}; nothing was done`;
    return errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs);
  }
}
