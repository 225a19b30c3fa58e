/**
 * Decides when a standalone node sends a piece or a base, repeats what fails, and answers those who
 * wait for the archive. No write ever waits for it. An idle node sends only the bases that are due
 * by their age, and the signs of life that it has promised.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, asError, hasCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { retryDelayMs } from "../../base/objects/retrying-store.ts";
import { delay } from "../../base/time/clock.ts";
import { type LogCursor, isBefore } from "../../wal/log-cursor.ts";
import { ArchiveRefusal, CopyRefusal, isOperational, spentClaimText } from "./archive-errors.ts";
import type { Base, PieceHeader } from "./archive-format.ts";
import type { BaseUploads } from "./base-uploads.ts";
import { HistoryWriter, type ShippedPiece, type WriterParts } from "./history-writer.ts";

interface Waiter {
  /** The piece must reach this place. */
  readonly end: LogCursor;
  readonly needsBase: boolean;
  settle(result: PieceHeader | Error): void;
}

export class Shipper {
  /** Why the last attempt has failed. An `ArchiveRefusal` is final. */
  failure: Error | undefined;
  readonly #environment: Environment;
  readonly #parts: WriterParts;
  readonly #writer: HistoryWriter;
  readonly #bases: BaseUploads;
  readonly #stop = new AbortController();
  readonly #waiters = new Set<Waiter>();
  /**
   * `stopping`: no base begins. In the last two phases the log is closed, and its rest is sent. With
   * `handover`, another process of the directory goes on, so the archive is not marked as closed.
   */
  #phase: "running" | "stopping" | "closing" | "handover" = "running";
  #running: Promise<void> | undefined;
  /** Set while the loop sleeps. */
  #wake: (() => void) | undefined;
  #shipped: ShippedPiece | undefined;
  #failuresCount = 0;
  /** The monotonic time at which the last attempt began, or else failed. */
  #triedAtMs = -Infinity;
  /** The monotonic time at which the first of the failed attempts began. */
  #failingSinceMs = Infinity;

  constructor(environment: Environment, parts: WriterParts, bases: BaseUploads) {
    this.#environment = environment;
    this.#parts = parts;
    this.#writer = new HistoryWriter(environment, parts);
    this.#bases = bases;
  }

  get base(): Base | undefined {
    return this.#parts.backlog.gap === undefined ? this.#writer.base : undefined;
  }

  /** The pieces or the time since the last base, relative to those that make a new one due. */
  get baseAgeRatio(): number {
    const { basePiecesCount, baseMinBytes, keepMs } = this.#parts.settings;
    const { last, base } = this.#writer;
    if (last === undefined) return 0;
    if (base === undefined) return Infinity;
    const bytesRatio = (last.totalBytes - base.totalBytes) / Math.max(base.bytes, baseMinBytes);
    // Only a new base lets old objects expire.
    const ageMs = Math.abs(this.#environment.clock.wallMs() - base.endMs);
    const timeRatio = ageMs / (keepMs * limits.archiveBaseAgeRatio);
    return Math.max(bytesRatio, timeRatio, (last.number - base.number) / basePiecesCount);
  }

  /** Whether no piece is likely to be stored soon. */
  get isStuck(): boolean {
    const busyMs = this.#environment.clock.monotonicMs() - this.#triedAtMs;
    const isSlow = this.#wake === undefined && busyMs > limits.archiveSlowMs;
    return this.failure !== undefined || (isSlow && this.#running !== undefined);
  }

  /** Refuses a start on another's archive. A directory with data also starts without the store. */
  async check(isNew: boolean): Promise<void> {
    const { settings, state } = this.#parts;
    const url = settings.store.name;
    const isKnown = state.hasWrittenTo(url);
    if (state.current.awaitsBase) return;
    if (settings.claim && isKnown && !state.isCopy)
      this.#environment.logger.warn({ url }, spentClaimText);
    const needsStore = isNew || this.#writer.mayClaim || (isKnown && state.current.isReplaced);
    const timeout = new AbortController();
    const timer = this.#environment.clock.after(limits.archiveStartMaxMs, () => {
      if (!needsStore) timeout.abort(new TrubaError("NOCONNECTION", `${url} is slow`));
    });
    try {
      await this.#writer.connect(timeout.signal);
    } catch (error) {
      // The first attempt reports it.
      if (error instanceof CopyRefusal) return;
      // Keys that have worked may expire, and that must not keep the database down.
      const isMistake =
        error instanceof ArchiveRefusal || (!isKnown && hasCode(error, "BADCONFIG"));
      if (needsStore || isMistake || !isOperational(error)) throw error;
    } finally {
      timer.cancel();
    }
  }

  /** Begins to send. After a claim, it resolves only with the first base. */
  async start(): Promise<void> {
    const { state, settings } = this.#parts;
    this.#running = this.#run();
    if (!state.current.awaitsBase) return;
    if (settings.claim) settings.onWaiting?.();
    while (this.#shipped?.hasBase !== true) {
      this.#stop.signal.throwIfAborted();
      if (this.#parts.node.failure !== undefined) throw this.#parts.node.failure;
      if (this.#bases.failure !== undefined) throw this.#bases.failure;
      if (
        hasCode(this.failure, "BADCONFIG") ||
        this.#failuresCount >= limits.archiveAttemptsMaxCount
      )
        throw must(this.failure);
      await delay(this.#environment.clock, pollMs);
    }
    await state.save({ awaitsBase: undefined });
  }

  /** Makes the loop check whether a piece is due. */
  wake(): void {
    if (this.#writer.last === undefined) this.#bases.abort();
    this.#wake?.();
  }

  async archived(signal: AbortSignal | undefined): Promise<void> {
    await this.#reach(true, signal);
  }

  /** Lets a base that is under way finish. A process that never runs for long needs that. */
  async finishBase(endMs: number, hasSuccessor: boolean): Promise<void> {
    const { clock } = this.#environment;
    const isBusy = (): boolean =>
      this.#bases.isRunning || this.#isBaseDue || (this.base === undefined && this.#bases.canBegin);
    // Without any base, no write can be restored. So the last process waits through failures.
    const isWorthIt = (): boolean => !this.isStuck || (!hasSuccessor && this.base === undefined);
    const canGoOn = (): boolean =>
      !this.#stop.signal.aborted && this.#parts.node.failure === undefined;
    while (isBusy() && isWorthIt() && canGoOn() && clock.monotonicMs() < endMs)
      await delay(clock, pollMs);
    this.#phase = "stopping";
    this.#bases.abort();
  }

  /** Sends the rest of a closed log, and then `closed`, unless a successor goes on. */
  async close(maxMs: number, hasSuccessor: boolean): Promise<void> {
    const closed = new TrubaError("STOPPED", "the node stopped before its writes were archived");
    const timer = this.#environment.clock.after(maxMs, () => this.stop(closed), true);
    this.#phase = hasSuccessor ? "handover" : "closing";
    this.#writer.checkSoon();
    this.#failuresCount = 0;
    this.wake();
    await this.#running;
    timer.cancel();
    this.stop(closed);
  }

  /** Ends all work at once. Those who wait get `reason`. */
  stop(reason: Error): void {
    this.#stop.abort(reason);
    this.#bases.abort();
    this.#wake?.();
    for (const waiter of this.#waiters) waiter.settle(reason);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted && this.#parts.node.engine.isAlone) {
      const waitMs = this.#triedAtMs + this.#pauseMs - this.#environment.clock.monotonicMs();
      if (waitMs > 0) await this.#sleep(waitMs);
      else await this.#attempt(signal).catch((error: unknown) => this.#noteFailure(error));
      if (this.#isDone) return;
    }
  }

  get #isDone(): boolean {
    if (this.#phase !== "handover") return this.#shipped?.header.kind === "closed";
    // The successor waits for the directory, and sends the rest. So an outage must not hold it up.
    const cursor = this.#writer.last?.cursor;
    const isSent = cursor !== undefined && !isBefore(cursor, this.#parts.node.wal.durableEnd);
    return isSent || this.#failuresCount >= limits.archiveHandoverAttemptsCount;
  }

  /** The time from the last attempt to the next. */
  get #pauseMs(): number {
    const { settings, node } = this.#parts;
    const shipped = this.#shipped;
    const cursor = this.#writer.last?.cursor;
    const isClosed = this.#phase === "closing" || this.#phase === "handover";
    if (this.#failuresCount > 0) {
      const maxMs = isClosed ? limits.archiveCloseRetryMaxMs : Infinity;
      return Math.min(retryDelayMs(this.#failuresCount), maxMs);
    }
    if (isClosed || shipped === undefined || cursor === undefined) return 0;
    const hasBase = this.base !== undefined;
    // A base begins at a new piece, and the first one counts only with another.
    if (shipped.isFull || this.#isBaseDue || hasBase !== shipped.hasBase) return 0;
    if (cursor.segment < node.wal.durableEnd.segment) return 0;
    for (const { needsBase } of this.#waiters) if (hasBase || !needsBase) return 0;
    const idleMs = settings.restore ? limits.archiveAliveEveryMs : Infinity;
    return this.#hasEntries ? Math.min(settings.everyMs, idleMs) : idleMs;
  }

  get #hasEntries(): boolean {
    const cursor = this.#writer.last?.cursor;
    return cursor !== undefined && isBefore(cursor, this.#parts.node.wal.entriesEnd);
  }

  get #isBaseDue(): boolean {
    const mayBegin = this.#phase === "running" && this.#parts.node.failure === undefined;
    return mayBegin && this.#bases.canBegin && this.baseAgeRatio >= 1;
  }

  #sleep(maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer?.cancel();
        this.#wake = undefined;
        resolve();
      };
      const { clock } = this.#environment;
      // A script that ends without `close` still archives its last writes, with the same patience.
      const failingMs = clock.monotonicMs() - this.#failingSinceMs;
      const keepsAlive =
        this.failure === undefined
          ? this.#hasEntries
          : this.#parts.backlog.sinceMs !== undefined && failingMs < limits.archiveCloseMaxMs;
      const timer = maxMs < Infinity ? clock.after(maxMs, wake, keepsAlive) : undefined;
      this.#wake = wake;
    });
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#environment;
    this.#triedAtMs = clock.monotonicMs();
    const piece = await this.#writer.ship(this.#phase === "closing", signal);
    this.#shipped = piece;
    if (piece === undefined || piece.header.history === piece.header.number) this.#bases.abort();
    if (piece === undefined || signal.aborted) return;
    if (this.failure !== undefined)
      logger.info({ url: this.#parts.settings.store.name }, "the archive is being written again");
    this.failure = undefined;
    this.#failuresCount = 0;
    this.#failingSinceMs = Infinity;
    for (const waiter of this.#waiters) this.#maybeAnswer(waiter);
    if (this.#isBaseDue) this.#beginBase(piece);
  }

  #beginBase(piece: ShippedPiece): void {
    this.#bases.begin({
      piece,
      lastPiece: (signal) => this.#reach(false, signal),
      stored: (base) => {
        if (this.#writer.last?.history === base.history) this.#writer.base = base;
        this.wake();
      },
    });
  }

  #noteFailure(thrown: unknown): void {
    const { clock, logger } = this.#environment;
    const { node, backlog, settings, state } = this.#parts;
    if (this.#stop.signal.aborted && isOperational(thrown)) return;
    const error = asError(thrown);
    const facts = { url: settings.store.name };
    this.failure = error;
    this.#failingSinceMs = Math.min(this.#failingSinceMs, this.#triedAtMs);
    this.#triedAtMs = clock.monotonicMs();
    backlog.storeLag();
    if (!isOperational(error)) {
      this.stop(error);
      node.fail(error);
    } else if (error instanceof ArchiveRefusal) {
      this.stop(error);
      if (state.current.awaitsBase) return;
      // A copy that took the archive by accident must not stop the original.
      if (!error.isReplaced) logger.error(facts, `writes are not archived: ${error.message}`);
      else node.fail(new TrubaError("DATALOCKED", error.message, { retryable: false }));
    } else if (
      ++this.#failuresCount === limits.archiveWarnAttemptsCount &&
      this.#phase === "running"
    )
      logger.warn(facts, `writes are not archived, and wait in the log: ${error.message}`);
  }

  /** Resolves with a stored piece that has all entries that are durable now. */
  #reach(needsBase: boolean, signal: AbortSignal | undefined): Promise<PieceHeader> {
    return new Promise((resolve, reject) => {
      const abort = (): void => waiter.settle(asError(signal?.reason));
      const waiter: Waiter = {
        end: this.#parts.node.wal.entriesEnd,
        needsBase,
        settle: (result) => {
          this.#waiters.delete(waiter);
          offAbort(signal, abort);
          if ("history" in result) resolve(result);
          else reject(result);
        },
      };
      signal?.throwIfAborted();
      this.#stop.signal.throwIfAborted();
      onAbort(signal, abort);
      this.#waiters.add(waiter);
      this.#maybeAnswer(waiter);
      this.wake();
    });
  }

  #maybeAnswer(waiter: Waiter): void {
    const piece = this.#shipped;
    if (piece === undefined || piece.header !== this.#writer.last) return;
    if (isBefore(must(piece.header.cursor), waiter.end)) return;
    if (piece.hasBase || !waiter.needsBase) waiter.settle(piece.header);
  }
}

/** How often a start or a stop checks on a base. */
const pollMs = 5;
