/**
 * Keeps work that crashes its process from killing the work beside it. A crash counts against all
 * that the process runs. So a *suspect*, a task, session or run that keeps losing its worker, runs
 * alone: all workers of the database pause, and their work ends and is stored first.
 *
 * Suspects wait in a line. That is safe, because their deliveries are *provisional*: the node counts
 * no loss until the worker reports that it begins. This also protects a suspect that is still on
 * its way when other work crashes the process.
 *
 * Work may run for hours, or wait for other work, so every wait is bounded.
 */
import { contextVariable } from "../base/async-context.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Clock } from "../base/time/clock.ts";
import { pause } from "../base/time/pause.ts";

/** A worker of the database. */
export interface Member {
  /** Names its queue, kind or workflow. */
  readonly of: string;
  isTaking(): boolean;
  /** Resolves when the node has its settlements, and the work that was on its way. Never rejects. */
  settled(): Promise<void>;
  /** {@link Isolation.isPaused} may have changed. */
  follow(): void;
}

export interface Suspect {
  /** Such as `task 7`. */
  readonly name: string;
  /** Multiplies the time for which other suspects wait for it. Default 1. */
  readonly patience?: number;
  /** False once it is lost, or must not start for another reason. */
  mayStart(): boolean;
  /** Makes a provisional delivery count. */
  begin(signal: AbortSignal): Promise<unknown>;
  /** Never rejects. */
  run(): Promise<void>;
  /** Returns it uncounted, if it is still held. Never rejects. */
  giveBack(): Promise<void> | void;
}

interface Turn {
  readonly member: Member;
  readonly suspect: Suspect;
  readonly sinceMs: number;
  /** The workers for whose results the suspect has waited. */
  readonly awaited: Set<Member>;
  /** Ends the retries of `begin`, for which a stopping worker must not wait. */
  readonly stop: AbortController;
  decide(starts: boolean): void;
}

/** How often the line is checked for suspects that must go back. */
const checkMs = 1_000;

export class Isolation {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #members = new Set<Member>();
  /** In order of arrival. */
  readonly #line = new Set<Turn>();
  readonly #running = new Set<Turn>();
  readonly #current = contextVariable<Turn>();
  readonly #wakers = new Set<() => void>();
  /** The ordinary work of this round. Work that outlasts a wait for it is not waited for again. */
  #workCount = 0;
  #round = 0;
  #isServing = false;
  #isPaused = false;
  /** Since when other work has waited for suspects, and when the end of a line last resumed it. */
  #drainedAtMs = 0;
  #resumedAtMs = -Infinity;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  join(member: Member): void {
    this.#members.add(member);
  }

  /** The member takes no more work, so its waiting suspects go back. */
  stopped(member: Member): void {
    for (const turn of this.#running) if (turn.member === member) turn.stop.abort();
    this.recheck();
  }

  /** Gives back the waiting suspects that may no longer start. */
  recheck(): void {
    this.#dismiss();
    this.#wake();
  }

  /** The member has stopped, and its work has ended. */
  leave(member: Member): void {
    this.#members.delete(member);
  }

  /** Whether the members must take and start no ordinary work. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Ordinary work or its settlement begins. Pass the result to {@link endWork}. */
  beginWork(): number {
    this.#workCount++;
    return this.#round;
  }

  endWork(round: number): void {
    if (round === this.#round && --this.#workCount === 0 && this.#isPaused) this.#wake();
  }

  /** Runs the suspect in its turn, or gives it back. Never rejects. */
  async run(member: Member, suspect: Suspect): Promise<void> {
    if (!member.isTaking()) return suspect.giveBack();
    const sinceMs = this.#clock.monotonicMs();
    const turn: Turn = {
      member,
      suspect,
      sinceMs,
      awaited: new Set(),
      stop: new AbortController(),
      decide() {},
    };
    const starts = new Promise<boolean>((resolve) => (turn.decide = resolve));
    this.#line.add(turn);
    if (this.#isServing) this.#wake();
    else void this.#serveLine();
    if ((await starts) && (await maybeBegin(turn)))
      await this.#current.run(turn, () => suspect.run());
    else await suspect.giveBack();
    this.#running.delete(turn);
    if (this.#running.size === 0) this.#current.disable();
    this.#wake();
  }

  /** The calling code waits for a result of this queue or workflow, which a pause could hold up. */
  awaits(of: string): void {
    const turn = this.#current.getStore();
    if (turn === undefined) return;
    for (const member of this.#members) if (member.of === of) turn.awaited.add(member);
    this.#wake();
  }

  async #serveLine(): Promise<void> {
    this.#isServing = true;
    // A pause sends further suspects back, so each may form a line of its own. They share one limit.
    let continues = this.#clock.monotonicMs() - this.#resumedAtMs < limits.isolationBreakMs;
    for (let [turn] = this.#line; turn !== undefined; [turn] = this.#line) {
      if (!this.#isPaused) {
        await this.#pauseFor(turn);
        if (!continues) this.#drainedAtMs = this.#clock.monotonicMs();
        continues = false;
      } else if (this.#clock.monotonicMs() - this.#drainedAtMs < limits.isolationPauseMaxMs) {
        await this.#serve(turn);
        if (this.#isPaused) await this.#settled();
      } else {
        this.#pause(false);
        await this.#until(() => this.#line.size === 0, limits.isolationBreakMs);
      }
    }
    this.#isServing = false;
    if (this.#isPaused) this.#resumedAtMs = this.#clock.monotonicMs();
    this.#pause(false);
  }

  async #pauseFor({ member, suspect }: Turn): Promise<void> {
    this.#logger.warn(
      {},
      `the workers of this process pause so that ${suspect.name} of ${member.of} runs alone, because it may have crashed an earlier worker`,
    );
    this.#pause(true);
    await this.#drained();
  }

  async #drained(): Promise<void> {
    const isOver = (): boolean => this.#line.size === 0 || this.#workCount === 0;
    await this.#until(isOver, limits.isolationPauseMaxMs);
    if (isOver()) return;
    this.#round++;
    this.#workCount = 0;
  }

  /** Starts a suspect. Resolves when the next one may start. */
  async #serve(turn: Turn): Promise<void> {
    await this.#settled();
    if (this.#isPaused) await this.#drained();
    if (!this.#line.delete(turn)) return;
    // With this halving, any number of endless suspects start within twice the limit.
    const turnMs =
      (limits.isolationTurnMaxMs * (turn.suspect.patience ?? 1)) / 2 ** this.#running.size;
    const endMs = this.#clock.monotonicMs() + turnMs;
    const isOver = (): boolean => !this.#running.has(turn) || this.#clock.monotonicMs() >= endMs;
    const awaited = (): Turn | undefined =>
      [...this.#line].find(({ member }) => turn.awaited.has(member));
    this.#running.add(turn);
    turn.decide(true);
    await this.#until(
      () => isOver() || turn.awaited.size > 0,
      Math.min(turnMs, limits.isolationPauseMaxMs),
    );
    if (isOver()) return;
    this.#pause(false);
    for (;;) {
      await this.#until(() => isOver() || awaited() !== undefined, turnMs);
      const needed = awaited();
      if (isOver() || needed === undefined) return;
      await this.#serve(needed);
    }
  }

  /** Finished work suffers a loss too, until its acknowledgement is durable. */
  async #settled(): Promise<void> {
    let isSettled = false;
    void Promise.all([...this.#members].map((member) => member.settled())).then(() => {
      isSettled = true;
      this.#wake();
    });
    await this.#until(() => isSettled, limits.isolationPauseMaxMs);
  }

  /** Checks `holds` at each {@link #wake}. Keeps no timer once all workers have stopped. */
  async #until(holds: () => boolean, maxMs: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + maxMs;
    const isAnyTaking = (): boolean => [...this.#members].some((member) => member.isTaking());
    while (!holds() && this.#clock.monotonicMs() < endMs && isAnyTaking()) {
      const leftMs = Math.max(1, Math.ceil(endMs - this.#clock.monotonicMs()));
      await pause(this.#clock, Math.min(checkMs, leftMs), undefined, this.#wakers);
      this.#dismiss();
    }
  }

  /** After a long wait, all but the first suspect go back, because another process may be idle. */
  #dismiss(): void {
    const [first] = this.#line;
    const overdueMs = this.#clock.monotonicMs() - limits.isolationPauseMaxMs;
    for (const turn of this.#line) {
      if (mayStart(turn) && (turn === first || turn.sinceMs > overdueMs)) continue;
      this.#line.delete(turn);
      turn.decide(false);
    }
  }

  #pause(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    for (const member of this.#members) member.follow();
  }

  #wake(): void {
    for (const wake of this.#wakers) wake();
  }
}

function mayStart({ member, suspect }: Turn): boolean {
  return member.isTaking() && suspect.mayStart();
}

/** Without the node's confirmation a crash would not count, and could repeat for ever. */
async function maybeBegin(turn: Turn): Promise<boolean> {
  try {
    await turn.suspect.begin(turn.stop.signal);
  } catch {
    return false;
  }
  return mayStart(turn);
}
