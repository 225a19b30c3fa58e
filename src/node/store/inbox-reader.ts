/**
 * Moves the rows of the inbox into the logs (log/inbox.ts), as part of the node's exchanges.
 *
 * Claims make it safe for any number of nodes to do this. To avoid wasted work only the oldest node
 * does, and the others take over while the first waiting row does not move.
 *
 * An exchange reads only near the newest rows: while any transaction in the database stays open,
 * deleted rows remain in the index, and reading from the start would get slower and slower. A
 * summary of the whole table, once a second on the other connection, finds late commits, refused
 * rows, and the claims of dead nodes.
 */
import { must } from "../../base/assert.ts";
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
  StoreInbox,
} from "../../log/inbox.ts";
import type { Partition } from "../../partition/partition.ts";
import { announce, claimsOf, settlementOf } from "./inbox-entries.ts";
import { InboxRetries } from "./inbox-retries.ts";

interface InboxReaderParts {
  readonly inbox: StoreInbox;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  partitions(): readonly Partition[];
  /** Of the nodes that are up and caught up. */
  isOldest(): boolean;
  notifies(): boolean;
  /** Asks for an exchange. */
  want(): void;
}

/** Settlements wait so long, in order not to delay the delivery of the new tasks. */
const settleMs = 10;
/** A node that has taken over reads for so long. */
const takeoverMs = 1_000;
/** A slow summary takes at most this share of the time of its connection. */
const summaryShare = 0.05;
/** The oldest node may be unable to write. So the others act on one of so many summaries. */
const standInEveryCount = 10;

export class InboxReader {
  /** The latest. `undefined`: there is no usable inbox. */
  summary: InboxSummary | undefined;
  readonly #parts: InboxReaderParts;
  readonly #retries: InboxRetries;
  /** The next exchange gets a request. */
  #isDue = false;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;
  #askedAtMs = -Infinity;
  /** Read, and not yet claimed. */
  #rows: readonly InboxRow[] = [];
  /** Not yet settled. */
  #claimed: ClaimedRows[] = [];
  /** The `after` of the next read. */
  #after = 0;
  /** A waiting row that the summary has found. */
  #found = Infinity;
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
    this.#retries = new InboxRetries(parts);
    parts.inbox.onNews(() => this.#askAfter(this.#reads ? 0 : limits.inboxStalledMs));
  }

  /** Called every second. Never rejects: the exchanges report an outage. */
  async check(): Promise<void> {
    const { inbox, clock } = this.#parts;
    this.#isOldest = this.#parts.isOldest();
    const startMs = clock.monotonicMs();
    if (startMs < this.#nextSummaryMs) return;
    this.#nextSummaryMs = Infinity;
    const summary = await inbox.summary().catch(() => "failed" as const);
    const tookMs = summary === "failed" ? 0 : clock.monotonicMs() - startMs;
    // One slow summary may only have waited for the connection, or for this process.
    const pauseMs = Math.min(tookMs, this.#summaryTookMs) / summaryShare;
    this.#summaryTookMs = tookMs;
    this.#nextSummaryMs = startMs + Math.min(pauseMs, limits.inboxSummaryMaxMs);
    if (summary === "failed") return;
    this.summary = summary;
    if (summary !== undefined && !this.#stopped) this.#summarized(summary);
  }

  /** The inbox's part of the exchange that begins now. */
  request(): InboxRequest | undefined {
    const { clock, random } = this.#parts;
    const nowMs = clock.monotonicMs();
    const polls = !this.#parts.notifies() && nowMs - this.#askedAtMs >= limits.storePollMs / 2;
    if (!this.#isDue && !(polls && this.summary !== undefined)) return undefined;
    this.#isDue = false;
    this.#askedAtMs = nowMs;
    const partitions = this.#parts.partitions();
    const rows = this.#rows;
    this.#rows = [];
    // A state that is being replaced may not match the cursor that the store will check.
    if (!partitions.every(({ mayPropose, level }) => mayPropose && level >= 2)) {
      this.#claimed = [];
      return undefined;
    }
    const settlements = this.#settlements(partitions);
    // Rows stay in the database while memory is full, or while this node is behind in applying.
    const admits =
      this.#claimed.length <= partitions.length &&
      partitions.every((partition) => partition.admit() === undefined);
    const claims = claimsOf(admits ? rows : [], { partitions: partitions.length, random });
    return { settlements, ...claims, read: this.#read(admits) };
  }

  /** After a failed exchange nothing is repeated: the next summary finds what is left to do. */
  answered({ claims, read }: InboxRequest, answer: InboxAnswer): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [index, { log, rows }] of claims.entries()) {
      const position = must(answer.positions[index]);
      const numbers = rows.map(({ number }) => number);
      if (position > 0) this.#claimed.push({ log, position, numbers });
    }
    this.#rows = answer.rows;
    this.#retries.read(answer.rows);
    this.#after = Math.max(read.after, answer.first - limits.inboxLookBackCount);
    const isBusy = answer.isQuiet && nowMs < this.#quietUntilMs;
    if (answer.isQuiet) this.#quietUntilMs = nowMs + limits.inboxQuietMs;
    if (this.#claimed.length > 0) this.#askAfter(settleMs);
    if (isBlocked(claims, answer)) return this.#askAfter(limits.inboxStalledMs);
    if (answer.rows.length > 0) return this.#askAfter(isBusy ? gatherMs(answer.rows) : 0);
    if (read.count === 0) this.#watch(answer.first, nowMs);
    // A push that sent no notification may commit much later. The pauses double up to a second.
    const sinceQuietMs = nowMs - this.#quietUntilMs;
    if (sinceQuietMs < 1_000) this.#askAfter(Math.max(1, sinceQuietMs));
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.timer.cancel();
  }

  get #reads(): boolean {
    return this.#isOldest || this.#parts.clock.monotonicMs() < this.#takenOverUntilMs;
  }

  #summarized({ first, refused, claimed }: InboxSummary): void {
    if (first > 0) this.#found = Math.min(this.#found, first);
    if (++this.#summariesCount % standInEveryCount === 0 || this.#isOldest) {
      this.#retries.probe(refused);
      for (const claim of claimed) this.#adopt(claim);
      // Refusals whose rows an operator has deleted.
      for (const { id: log, stack } of this.#parts.partitions())
        for (const position of stack.inbox.positions()) this.#adopt({ log, position, numbers: [] });
    }
    if (first > 0 || this.#claimed.length > 0 || this.#retries.isDue) this.#askAfter(0);
  }

  /** Only applied claims: after a failover, the log may never reach the position of another. */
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
      // A failover can take an entry that was never read back, and so shorten the log unnoticed.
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
    const after = Math.min(this.#after, this.#found - 1);
    this.#found = Infinity;
    const count = admits && this.#reads ? limits.inboxReadMaxCount : 0;
    return { after, count, retries: admits ? this.#retries.take() : [] };
  }

  /** Takes over if the same row stays first. */
  #watch(first: number, nowMs: number): void {
    if (first !== this.#first.number) this.#first = { number: first, sinceMs: nowMs };
    if (first === 0) return;
    if (this.#reads || nowMs - this.#first.sinceMs < limits.inboxStalledMs)
      return this.#askAfter(limits.inboxStalledMs);
    this.#takenOverUntilMs = nowMs + takeoverMs;
    this.#askAfter(0);
  }

  /** One timer serves all reasons: the earliest wins, and each answer sets the next. */
  #askAfter(delayMs: number): void {
    const { clock } = this.#parts;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#stopped || this.#isDue || (delayMs > 0 && atMs >= (this.#timer?.atMs ?? Infinity)))
      return;
    this.#timer?.timer.cancel();
    this.#timer = undefined;
    if (delayMs > 0) {
      this.#timer = { atMs, timer: clock.after(delayMs, () => this.#askAfter(0)) };
      return;
    }
    this.#isDue = true;
    announce(this.#rows, this.#parts.partitions());
    this.#parts.want();
  }
}

/**
 * A round trip costs the database as much as several pushes. So under load the next one waits, a
 * millisecond for each row of the last. A backlog is read without a pause.
 */
function gatherMs({ length }: readonly InboxRow[]): number {
  return length < limits.inboxReadMaxCount ? Math.min(length, limits.inboxGatherMaxMs) : 0;
}

/** The claims have failed, and the same rows are back: an open transaction has locked one. */
function isBlocked(claims: InboxRequest["claims"], { rows }: InboxAnswer): boolean {
  const tried = new Set(claims.flatMap((claim) => claim.rows.map(({ id }) => id)));
  return tried.size > 0 && tried.size === rows.length && rows.every(({ id }) => tried.has(id));
}
