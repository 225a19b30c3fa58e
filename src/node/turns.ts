/**
 * The turn that serves all partitions of a node, and its triggers.
 *
 *     turn   seal batches → one write and fdatasync for all → apply commits → tell the surfaces
 *
 * During a slow sync operations gather, while messages, reads and applying go on.
 */
import { must } from "../base/assert.ts";
import { checkAfter, type Clock, type Timer } from "../base/time/clock.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { RaftLogs } from "../log/raft-logs.ts";
import type { PipelineLoad } from "../partition/gather.ts";
import { logClockLookMs } from "../partition/log-clock.ts";
import type { Partition } from "../partition/partition.ts";
import type { Wal } from "../wal/wal.ts";
import type { Replicas } from "./replicas.ts";
import { TurnSchedule } from "./turn-schedule.ts";

/** The node, as its turns see it. */
export interface TurningNode {
  /** No turn does anything any more. */
  hasEnded(): boolean;
  /** Writes wait for disk space. */
  isDiskFull(): boolean;
  fail(error: Error): void;
  /** Outcomes have been settled. */
  turnEnded(): void;
  secondPassed(): void;
  tickPassed(): void;
}

/**
 * Another user of the node's turns: it gathers for the same log, and hears when that is durable.
 */
export interface Guest {
  /** There is something that {@link seal} would stage. */
  readonly gathered: boolean;
  /** Nothing is in hand. */
  readonly idle: boolean;
  /** Stages the gathered records; called while the log is not busy. */
  seal(): void;
  /** Checks which records have become durable; called in every turn. */
  confirm(): void;
}

/** The engine of a log in a store. The write-ahead log then holds documents only. */
interface TurningStore {
  readonly busy: boolean;
  flush(): void;
  look(): void;
}

const lookEveryMs = logClockLookMs;

export class Turns {
  readonly #clock: Clock;
  readonly #logs: RaftLogs;
  readonly #store: TurningStore | undefined;
  readonly #wal: Wal;
  readonly #replicas: Replicas;
  readonly #load: PipelineLoad;
  readonly #node: TurningNode;
  readonly #guest: () => Guest | undefined;
  /** No turn before {@link begin}. */
  readonly schedule: TurnSchedule;
  readonly #timers = new Map<"second" | "tick", Timer>();
  /** Looks in a row, one a second, that found writes waiting and none committed. */
  #silentLooks = 0;
  /** The count of commits at the last look. */
  #committed = 0;
  /** The partition that goes first. */
  #first = 0;
  #isTicking = false;
  /** A round of batches has left since the last tick. */
  #mayHold = false;

  constructor(parts: {
    clock: Clock;
    logs: RaftLogs;
    store?: TurningStore | undefined;
    wal: Wal;
    replicas: Replicas;
    load: PipelineLoad;
    node: TurningNode;
    /** `undefined` until it has been opened. */
    guest: () => Guest | undefined;
  }) {
    this.#clock = parts.clock;
    this.#logs = parts.logs;
    this.#store = parts.store;
    this.#wal = parts.wal;
    this.#replicas = parts.replicas;
    this.#load = parts.load;
    this.#node = parts.node;
    this.#guest = parts.guest;
    this.schedule = new TurnSchedule({
      clock: parts.clock,
      turn: () => this.#turn(),
      gathered: () => (this.#sealsNow ? this.#load.operations : 0),
    });
  }

  /** `ticking`: the groups have other replicas, for which time counts. */
  begin(ticking: boolean): void {
    this.schedule.asked = false;
    this.wake();
    this.#everySecond();
    if (ticking) this.beginTicks();
  }

  /** The groups have other replicas from now on. */
  beginTicks(): void {
    if (!this.#isTicking) this.#everyTick();
    this.#isTicking = true;
  }

  end(): void {
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /** Asks for a turn. */
  wake(): void {
    this.schedule.wake();
  }

  get #hasOthers(): boolean {
    return this.#isTicking || this.#store !== undefined;
  }

  /**
   * A leader has one round of batches in flight, so that more operations share its three syncs.
   * Each tick lets a round pass, so that a stuck partition does not stop the others.
   */
  get #holdsBatches(): boolean {
    return this.#mayHold && this.#replicas.partitions.some(({ isCommitting }) => isCommitting);
  }

  /** Whether a turn would hand the gathered operations to the node's own log. */
  get #sealsNow(): boolean {
    return this.#store === undefined && !this.#logs.busy && !this.#holdsBatches;
  }

  #turn(): void {
    if (this.#node.hasEnded()) return;
    const { partitions } = this.#replicas;
    const guest = this.#guest();
    try {
      const holds = this.#holdsBatches;
      if (!holds && !(this.#store ?? this.#logs).busy) {
        for (const partition of partitions) if (partition.gathered) partition.seal();
        this.#mayHold = this.#isTicking;
      }
      if (!this.#logs.busy && guest?.gathered === true) guest.seal();
      this.#store?.flush();
      if (this.#logs.ready) {
        // Entries that a fast disk commits within this call are applied below, in this turn.
        const { asked } = this.schedule;
        this.schedule.asked = true;
        this.#logs.flush();
        // Sealing may have asked for the next turn: a second one beside it would ask for two more.
        this.schedule.asked = asked;
      }
      if (this.#node.hasEnded()) return;
      guest?.confirm();
      this.#apply(partitions);
      if (holds && !this.#holdsBatches && partitions.some(({ gathered }) => gathered)) this.wake();
    } catch (error) {
      this.#node.fail(error instanceof Error ? error : new Error(String(error)));
      return;
    }
    this.#node.turnEnded();
  }

  /** Applies at least one partition's commits; those that miss the deadline go first next turn. */
  #apply(partitions: readonly Partition[]): void {
    const first = this.#first;
    let applied = false;
    let sinceMs = this.#clock.monotonicMs();
    const deadline = sinceMs + limits.applyTurnMaxMs;
    for (let i = 0; i < partitions.length; i++) {
      const index = (first + i) % partitions.length;
      const partition = must(partitions[index]);
      if (!partition.hasNews) continue;
      const nowMs = applied ? this.#clock.monotonicMs() : sinceMs;
      // Another one like the last would end too late.
      if (applied && 2 * nowMs - sinceMs > deadline) {
        this.#first = index;
        this.wake();
        return;
      }
      sinceMs = nowMs;
      applied = true;
      if (!partition.applyCommitted(deadline, nowMs)) this.wake();
    }
  }

  /**
   * Seals an idle log, and stops the node when pending writes stay uncommitted for too long. That
   * is counted in looks, so a stall of the process counts once: the disk may have finished
   * meanwhile.
   */
  #everySecond(): void {
    const timer = checkAfter(this.#clock, lookEveryMs, () => {
      if (this.#node.hasEnded()) return;
      this.#replicas.logClock.now();
      for (const partition of this.#replicas.partitions) partition.look();
      this.#node.secondPassed();
      this.#store?.look();
      // Among others only the own disk counts: their absence is no reason to stop.
      const hasOthers = this.#hasOthers;
      const waiting = hasOthers
        ? this.#logs.busy
        : this.#replicas.partitions.some(({ ledTerm, idle }) => ledTerm > 0 && !idle);
      const committed = hasOthers ? this.#wal.flushes : this.#load.committed;
      // A write that waits for disk space has not failed.
      const isSilent = committed === this.#committed && waiting && !this.#node.isDiskFull();
      this.#committed = committed;
      this.#silentLooks = isSilent ? this.#silentLooks + 1 : 0;
      const silentMs = this.#silentLooks * lookEveryMs;
      if (silentMs > limits.confirmSilenceMaxMs) {
        this.#node.fail(new TrubaError("STOPPED", `no write was confirmed for ${silentMs} ms`));
        return;
      }
      // Wakes for work that came meanwhile, and for a checkpoint that failed before.
      if (!this.#logs.busy && !this.#logs.ready) this.#wal.seal(() => this.wake());
      this.#everySecond();
    });
    this.#timers.set("second", timer);
  }

  #everyTick(): void {
    const timer = this.#clock.after(limits.raftTickMs, () => {
      if (this.#node.hasEnded()) return;
      this.#logs.tick();
      this.#node.tickPassed();
      if (this.#holdsBatches) this.wake();
      this.#mayHold = false;
      this.#everyTick();
    });
    this.#timers.set("tick", timer);
  }
}
