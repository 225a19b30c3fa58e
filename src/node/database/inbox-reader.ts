/**
 * Moves inbox rows into the logs (log/database/inbox.ts), as part of the node's exchanges with the
 * database.
 *
 * Claims make it safe for any number of nodes to do this. To avoid wasted work, only the oldest
 * node does. Another node takes over if the first waiting row stays unclaimed.
 *
 * An exchange reads only near the newest rows (inbox-cursor.ts). Once a second, a summary query on
 * the second connection scans the whole table. It finds rows that sent no notification, rejected
 * rows, and the claims of dead nodes.
 */
import { must } from "../../base/assert.ts";
import { minLevel } from "../../base/feature-level.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import type {
  ClaimedRows,
  InboxAnswer,
  InboxRead,
  InboxRequest,
  InboxRow,
  InboxSettlement,
  InboxSummary,
  DatabaseInbox,
} from "../../log/database/inbox.ts";
import type { Partition } from "../../partition/partition.ts";
import { InboxBarriers } from "./inbox-barriers.ts";
import { InboxCursor } from "./inbox-cursor.ts";
import { announce, claimsOf, settlementOf } from "./inbox-entries.ts";
import { InboxRetries } from "./inbox-retries.ts";

interface InboxReaderParts {
  readonly inbox: DatabaseInbox;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  partitions(): readonly Partition[];
  /** Whether this is the oldest of the nodes that are up and caught up. */
  isOldest(): boolean;
  notifies(): boolean;
  /** Requests an exchange with the database. */
  want(): void;
}

/** Settlements are deferred by this long, so that they do not delay the delivery of new tasks. */
const settleMs = 10;
/** How long a node keeps reading the inbox after it has taken over. */
const takeoverMs = 1_000;
/** The maximum fraction of the connection's time that slow summary queries may use. */
const summaryShare = 0.05;
/** The oldest node may be unable to write, so other nodes act on one in this many summaries. */
const fallbackEveryCount = 10;

export class InboxReader {
  /** The latest summary, or `undefined` if there is no usable inbox. */
  summary: InboxSummary | undefined;
  readonly #parts: InboxReaderParts;
  readonly #barriers: InboxBarriers;
  readonly #retries: InboxRetries;
  /** Whether the next exchange should include an inbox request. */
  #isDue = false;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;
  #askedAtMs = -Infinity;
  /** Rows that have been read but not yet claimed. */
  #rows: readonly InboxRow[] = [];
  /** Claims that have not been settled yet. */
  #claimed: ClaimedRows[] = [];
  #cursor = new InboxCursor();
  #first = { number: 0, sinceMs: 0 };
  #isOldest = false;
  #takenOverUntilMs = -Infinity;
  #quietUntilMs = -Infinity;
  #nextSummaryMs = -Infinity;
  #summaryTookMs = 0;
  #summariesCount = 0;
  #stopped = false;

  constructor(parts: InboxReaderParts) {
    this.#parts = parts;
    this.#barriers = new InboxBarriers(parts.clock);
    this.#retries = new InboxRetries(parts);
    parts.inbox.onNews(() => this.#scheduleExchange(this.#reads ? 0 : limits.inboxStalledMs));
  }

  /** Called every second. Never rejects, because outages are reported by the exchanges. */
  async check(): Promise<void> {
    const { inbox, clock } = this.#parts;
    this.#isOldest = this.#parts.isOldest();
    const startMs = clock.monotonicMs();
    if (startMs < this.#nextSummaryMs) return;
    this.#nextSummaryMs = Infinity;
    const summary = await inbox.summary().catch(() => "failed" as const);
    const tookMs = summary === "failed" ? 0 : clock.monotonicMs() - startMs;
    // Use the faster of two summaries: one may have just waited for the connection or this process.
    const pauseMs = Math.min(tookMs, this.#summaryTookMs) / summaryShare;
    this.#summaryTookMs = tookMs;
    this.#nextSummaryMs = startMs + Math.min(pauseMs, limits.inboxSummaryMaxMs);
    if (summary === "failed") return;
    this.summary = summary;
    if (summary !== undefined && !this.#stopped) this.#summarized(summary);
  }

  /** See {@link InboxBarriers}. A read barrier afterwards covers the rows' tasks. Never rejects. */
  async barrier(): Promise<void> {
    if (this.#stopped || !this.#parts.inbox.isUsable) return;
    const passed = this.#barriers.wait();
    this.#scheduleExchange(0);
    await passed;
  }

  /** Builds the inbox's part of the exchange that is starting. */
  request(): InboxRequest | undefined {
    const { clock, random } = this.#parts;
    const nowMs = clock.monotonicMs();
    const polls = !this.#parts.notifies() && nowMs - this.#askedAtMs >= limits.databasePollMs / 2;
    if (!this.#isDue && !(polls && this.summary !== undefined)) return undefined;
    this.#isDue = false;
    this.#askedAtMs = nowMs;
    const partitions = this.#parts.partitions();
    const rows = this.#rows;
    this.#rows = [];
    // A state that is being replaced may not match the cursor that the database will check. Claims
    // bypass admission, so they must also wait here until older data has been raised to `minLevel`.
    if (!partitions.every(({ mayPropose, level }) => mayPropose && level >= minLevel)) {
      this.#claimed = [];
      return undefined;
    }
    const settlements = this.#settlements(partitions);
    // Rows stay in the database while memory is full or this node lags in applying entries.
    const admits =
      this.#claimed.length <= partitions.length &&
      partitions.every((partition) => partition.admission.admit() === undefined);
    const claims = claimsOf(admits ? rows : [], {
      partitionsCount: partitions.length,
      level: Math.min(...partitions.map(({ level }) => level)),
      random,
    });
    this.#barriers.asked();
    return { settlements, ...claims, read: this.#read(admits) };
  }

  /**
   * Handles an exchange's response. A failed exchange is not retried: the next summary covers it.
   */
  answered({ claims, read }: InboxRequest, answer: InboxAnswer): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [index, { log, rows }] of claims.entries()) {
      const position = must(answer.positions[index]);
      const numbers = rows.map(({ number }) => number);
      if (position > 0) this.#claimed.push({ log, position, numbers });
    }
    this.#rows = answer.rows;
    this.#retries.read(answer.rows);
    this.#cursor.advance(read, answer);
    const isBusy = answer.isQuiet && nowMs < this.#quietUntilMs;
    if (answer.isQuiet) this.#quietUntilMs = nowMs + limits.inboxQuietMs;
    this.#barriers.answered(answer);
    if (this.#claimed.length > 0 || this.#barriers.isWaiting) this.#scheduleExchange(settleMs);
    if (isBlocked(claims, answer)) return this.#scheduleExchange(limits.inboxStalledMs);
    if (answer.rows.length > 0) return this.#scheduleExchange(isBusy ? gatherMs(answer.rows) : 0);
    if (read.count === 0) this.#maybeTakeOver(answer.first, nowMs);
    // A push that sent no notification may commit much later. Poll, with backoff up to a second.
    const sinceQuietMs = nowMs - this.#quietUntilMs;
    if (sinceQuietMs < 1_000) this.#scheduleExchange(Math.max(1, sinceQuietMs));
  }

  /** Reads from the start again, because a failover or restore reuses numbers of rows. */
  rewind(): void {
    this.#cursor = new InboxCursor();
    this.#rows = [];
  }

  stop(): void {
    this.#stopped = true;
    this.#barriers.releaseAll();
    this.#timer?.timer.cancel();
  }

  get #reads(): boolean {
    return this.#isOldest || this.#parts.clock.monotonicMs() < this.#takenOverUntilMs;
  }

  #summarized({ first, refused, claimed }: InboxSummary): void {
    if (first > 0) this.#cursor.include(first);
    if (++this.#summariesCount % fallbackEveryCount === 0 || this.#isOldest) {
      this.#retries.probe(refused);
      for (const claim of claimed) this.#adopt(claim);
      // Also settle rejections whose rows an operator has deleted.
      for (const { id: log, stack } of this.#parts.partitions().filter((each) => each.hasState))
        for (const position of stack.inbox.positions()) this.#adopt({ log, position, numbers: [] });
    }
    if (first > 0 || this.#claimed.length > 0 || this.#retries.isDue) this.#scheduleExchange(0);
  }

  /** Adopts only applied claims. After a failover, the log may never reach a later position. */
  #adopt(claim: ClaimedRows): void {
    const { log, position } = claim;
    if (position > (this.#parts.partitions()[log]?.position ?? -Infinity)) return;
    if (!this.#claimed.some((known) => known.log === log && known.position === position))
      this.#claimed.push(claim);
  }

  #settlements(partitions: readonly Partition[]): InboxSettlement[] {
    const settlements: InboxSettlement[] = [];
    this.#claimed = this.#claimed.filter((claim) => {
      const partition = must(partitions[claim.log]);
      // A failover can drop an entry that was never read back, silently shortening the log.
      if (partition.position < claim.position)
        return claim.position <= partition.log.status().committed;
      const settlement = settlementOf(claim, partition.stack.inbox);
      this.#retries.settled(settlement);
      settlements.push(settlement);
      return false;
    });
    return settlements;
  }

  #read(admits: boolean): InboxRead {
    const count = admits && this.#reads ? limits.inboxReadMaxCount : 0;
    return { ...this.#cursor.nextStart(), count, retries: admits ? this.#retries.take() : [] };
  }

  /** Takes over reading if the same row stays first for too long. */
  #maybeTakeOver(first: number, nowMs: number): void {
    if (first !== this.#first.number) this.#first = { number: first, sinceMs: nowMs };
    if (first === 0) return;
    if (this.#reads || nowMs - this.#first.sinceMs < limits.inboxStalledMs)
      return this.#scheduleExchange(limits.inboxStalledMs);
    this.#takenOverUntilMs = nowMs + takeoverMs;
    this.#scheduleExchange(0);
  }

  /**
   * Schedules an exchange. There is one timer: the earliest time wins, and each response resets it.
   */
  #scheduleExchange(delayMs: number): void {
    const { clock } = this.#parts;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#stopped || this.#isDue || (delayMs > 0 && atMs >= (this.#timer?.atMs ?? Infinity)))
      return;
    this.#timer?.timer.cancel();
    this.#timer = undefined;
    if (delayMs > 0) {
      this.#timer = { atMs, timer: clock.after(delayMs, () => this.#scheduleExchange(0)) };
      return;
    }
    this.#isDue = true;
    announce(this.#rows, this.#parts.partitions());
    this.#parts.want();
  }
}

/**
 * A round trip costs the database as much as several pushes. Under load, the next exchange
 * therefore waits one millisecond per row that the last one read. A backlog is read without a
 * pause.
 */
function gatherMs({ length }: readonly InboxRow[]): number {
  return length < limits.inboxReadMaxCount ? Math.min(length, limits.inboxGatherMaxMs) : 0;
}

/** Whether the claims failed and the same rows came back, because a transaction has locked one. */
function isBlocked(claims: InboxRequest["claims"], { rows }: InboxAnswer): boolean {
  const tried = new Set(claims.flatMap((claim) => claim.rows.map(({ id }) => id)));
  return tried.size > 0 && tried.size === rows.length && rows.every(({ id }) => tried.has(id));
}
