/** The sessions that a client holds: keeps those being handled alive, and signals their loss. */
import type { Timer } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { YoungSet } from "../../base/young-map.ts";
import type { Notice } from "../../protocol/notice.ts";
import { reasonOf, workerStopped } from "../../protocol/reason.ts";
import type { StoredResponse } from "../../protocol/results/session-results.ts";
import type {
  AnyRequest,
  DeliveredSession,
  RequestOf,
  ResponseOf,
  SessionHandle,
  VerbOf,
} from "../../protocol/verbs/requests.ts";
import { timeLeftMs } from "../attempt.ts";
import {
  type Caller,
  type FullNodeWait,
  isDiskFull,
  isUnstorable,
  refusedCode,
  type WriteOptions,
} from "../caller.ts";
import type { Loss, SendReclaim } from "../../protocol/channel.ts";
import { FatalError } from "../fatal-error.ts";
import { Reclaims } from "../reclaims.ts";
import {
  type GivenSession,
  heartbeatsPerSilence,
  HeldSession,
  type HoldOptions,
} from "./held-session.ts";
import { type Answer, Unstored } from "./next-operation.ts";
import type { Traced } from "../traced-caller.ts";

const heartbeatCheckMs = 250;

/** A record that is written together with the end of a delivery. */
export interface LastRecord {
  readonly how: "append" | "replace";
  readonly data: Uint8Array;
}

type Turn = Omit<RequestOf<"session.turn">, keyof SessionHandle>;

export class SessionKeeper {
  readonly caller: Caller;
  #lastLoss: Loss | undefined;
  readonly #held = new YoungSet<HeldSession>();
  readonly #reclaims: Reclaims<HeldSession>;
  /** The held sessions that get automatic heartbeats. */
  readonly #touched = new YoungSet<HeldSession>();
  #watch: Timer | undefined;
  /** When {@link #watch} is due, by the monotonic clock. */
  #checkDueMs = Infinity;
  #shortestSilenceMs = Infinity;

  constructor(caller: Caller) {
    this.caller = caller;
    this.#reclaims = new Reclaims(caller);
    caller.channel.onTimeJump?.(() => this.#sendHeartbeats());
  }

  /** The last loss of the connection that holds all sessions. */
  get lastLoss(): Loss | undefined {
    return this.#lastLoss;
  }

  /**
   * For a new session, `after` is the {@link lastLoss} from before its request: the retry of a
   * request returns the session that an earlier connection owns.
   */
  hold(
    handle: GivenSession,
    options: HoldOptions & { readonly after?: Loss | undefined },
  ): HeldSession {
    const held = new HeldSession(handle, options, this.caller.channel.serverNowMs());
    const silenceMs = (held.touchEveryMs ?? Infinity) * heartbeatsPerSilence;
    this.#shortestSilenceMs = Math.min(this.#shortestSilenceMs, silenceMs);
    held.holdSince("after" in options ? options.after : this.#lastLoss);
    this.#track(held);
    return held;
  }

  append(
    held: HeldSession,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<ResponseOf<"session.append">> {
    return this.#whileFull(held, options, (traced) =>
      this.#write(held, "session.append", { data }, traced),
    );
  }

  replace(
    held: HeldSession,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<ResponseOf<"session.replace">> {
    return this.#whileFull(held, options, (traced) =>
      this.#write(held, "session.replace", { data }, traced),
    );
  }

  touch(held: HeldSession, options?: WriteOptions): Promise<unknown> {
    return this.#write(held, "session.touch", {}, options);
  }

  /**
   * Call it before each step of a handler, until it returns `undefined`. After a stall of this
   * process, another worker may have the session. Rejects as a write does.
   */
  confirmStart(held: HeldSession): Promise<unknown> | undefined {
    const unconfirmedMs = this.caller.channel.serverNowMs() - held.confirmedAtMs;
    return unconfirmedMs < (held.extraRetryMs * 3) / 4 ? undefined : this.touch(held);
  }

  /** Call it right before code that may block this process. Its timeout replaces an earlier one. */
  startHandler(held: HeldSession, timeoutMs = Infinity): void {
    const timesOutAtMs = this.caller.clock.monotonicMs() + timeoutMs;
    if (timesOutAtMs === held.timesOutAtMs) return;
    held.timesOutAtMs = timesOutAtMs;
    this.#nameRunning(held);
  }

  /** Call when the node has missed a heartbeat. */
  renewAll(): void {
    for (const held of this.#touched) this.#nameRunning(held);
    this.#sendHeartbeats();
  }

  /** Makes a provisional delivery count. */
  begin(held: HeldSession, signal?: AbortSignal): Promise<unknown> {
    return this.#write(held, "session.touch", { begin: true }, { signal });
  }

  delete(held: HeldSession, options?: WriteOptions): Promise<unknown> {
    return this.#whileFull(held, options, (traced) => {
      this.end(held, "deleted");
      return this.#write(held, "session.delete", {}, traced);
    });
  }

  store(held: HeldSession, afterMs?: number, options?: WriteOptions): Promise<StoredResponse> {
    return this.#whileFull(held, options, (traced) => {
      this.end(held, "stored");
      return this.#write(held, "session.store", present({ afterMs }), traced);
    });
  }

  /** Ends the delivery as the handler requested, atomically with the last record. */
  finish(
    held: HeldSession,
    end: NonNullable<Answer<never>["end"]>,
    last?: LastRecord,
  ): Promise<unknown> {
    // A deleted session has no records, so its last one need not be written.
    if (end.how === "delete") return this.delete(held);
    const { afterMs } = end;
    if (end.how === "sleep") return this.sleep(held, { afterMs, last });
    if (last === undefined) return this.store(held, afterMs);
    const { session, epoch } = held;
    const requests: AnyRequest[] = [
      { verb: `session.${last.how}`, request: { session, epoch, data: last.data } },
      { verb: "session.store", request: { session, epoch, afterMs } },
    ];
    return this.#whileFull(held, undefined, (traced) => {
      this.end(held, "stored");
      const options = { ...traced, extraMs: held.extraRetryMs };
      return this.#send(
        held,
        async () => (await this.caller.atomic(requests, options))[1] as StoredResponse,
      );
    });
  }

  /** Stores the session with an optional record, and resets its repeats. */
  sleep(
    held: HeldSession,
    { afterMs, last }: { readonly afterMs: number; readonly last?: LastRecord | undefined },
    options?: WriteOptions,
  ): Promise<unknown> {
    const written = last && { records: [last.data], replace: last.how === "replace" };
    return this.#whileFull(held, options, (traced) =>
      this.#leave(held, { ...written, next: "sleep", afterMs }, traced),
    );
  }

  /** Writes the record of a step that is done. An invalid record rejects with {@link Unstored}. */
  async recordStep<T>(write: () => Promise<T>): Promise<T> {
    try {
      return await write();
    } catch (error) {
      throw isUnstorable(error) ? new Unstored(error) : error;
    }
  }

  /** The number of consecutive failures if this delivery fails too, for the back-off. */
  failureNumber({ failures = 0 }: DeliveredSession): number {
    return failures + 1;
  }

  /** Stores the session, with the error as its last one. A FatalError makes it dead. */
  fail(
    held: HeldSession,
    afterMs: number,
    error: unknown,
    isFatal = error instanceof FatalError,
  ): Promise<unknown> {
    const failure = this.caller.failureOf(error);
    if (isFatal) return this.#leave(held, { next: "dead", ...failure });
    return this.#leave(held, { next: "retry", afterMs, ...failure });
  }

  /** Marks the session dead when a finished step cannot be recorded, so it is not repeated. */
  failToStore(held: HeldSession, error: unknown): Promise<unknown> {
    const reason = `its result cannot be stored: ${reasonOf(error)}`;
    return this.#leave(held, { next: "dead", reason });
  }

  /** Stores the session without counting this delivery. */
  release(held: HeldSession, afterMs = 0): Promise<unknown> {
    return this.#leave(held, { next: "release", afterMs });
  }

  /** Like {@link release}, for a session whose handler was running. */
  interrupt(held: HeldSession): Promise<unknown> {
    if (!held.runsOnce) return this.release(held);
    return this.#leave(held, { next: "retry", reason: workerStopped });
  }

  noticed(notice: Extract<Notice, SessionHandle>): void {
    for (const held of this.#held) {
      if (held.session !== notice.session || held.epoch !== notice.epoch) continue;
      if (notice.type === "signalled") held.signalled(notice.index, notice);
      else if (notice.type === "nudged") held.nudge();
      else this.lose(held, new TrubaError("NOSESSION", `session ${held.session} was removed`));
    }
  }

  /**
   * The session's handler has ended, but its last write may be in flight, as after a timeout. If
   * that fails, nobody repeats it. So the heartbeats stop, and the silence timeout expires.
   */
  abandon(held: HeldSession): void {
    held.abandon();
    this.#untrack(held);
  }

  /** The session stays held, until its handler ends it or its silence timeout expires. */
  stopHeartbeats(held: HeldSession): void {
    this.#touched.delete(held);
  }

  lose(held: HeldSession, error: Error): void {
    this.#untrack(held);
    held.lose(error);
  }

  /** Reclaims or loses the sessions of a lost connection, or those `ofStream` if that was lost. */
  disconnected(loss: Loss, ofStream?: ReadonlySet<HeldSession>): void {
    if (loss.failure !== undefined) return this.loseAll(loss.failure);
    if (ofStream === undefined) this.#lastLoss = loss;
    const text = "the connection was lost, so the node has taken the session back";
    for (const held of ofStream ?? this.#held) {
      if (held.detached || !this.#held.has(held) || loss.spares?.(held.session) === true) continue;
      if (loss.reclaim === undefined) this.lose(held, new TrubaError("FENCED", text));
      else this.#reclaim(held, loss.reclaim);
    }
  }

  /** The client is closed, or the node has failed. */
  loseAll(error: Error): void {
    for (const held of this.#held) this.lose(held, error);
    this.#watch?.cancel();
  }

  /** The session is deleted or stored, by this keeper or by an atomic group. */
  end(held: HeldSession, fate: "deleted" | "stored"): void {
    held.end(fate);
    this.#untrack(held);
  }

  /** Updates the session from the response to a write, which may have been in an atomic group. */
  answered(held: HeldSession, response: object): void {
    held.answered(response);
    if (!("deleted" in response) || held.signals.length <= held.readSignalsCount) return;
    const text = `session ${held.session} was deleted with signals that its holder has not read; they have had no effect`;
    this.caller.logger.warn({}, text);
  }

  /** Repeats a handler's write while the node is full. The session keeps its heartbeats. */
  #whileFull<T>(
    held: HeldSession,
    options: WriteOptions | undefined,
    write: (options: WriteOptions & Traced & { fullWait?: FullNodeWait }) => Promise<T>,
  ): Promise<T> {
    const { onFull, traceparent } = held;
    if (onFull === undefined) return write({ ...options, traceparent });
    let isRetry = false;
    const attempt = (fullWait: FullNodeWait): Promise<T> => {
      if (isRetry) held.mustBeHeld();
      isRetry = true;
      return this.caller.trackResult(write({ ...options, traceparent, fullWait }));
    };
    return this.caller.whileFull(attempt, onFull, options);
  }

  #nameRunning(held: HeldSession): void {
    const { session, epoch, isRun, timesOutAtMs, writesCount } = held;
    const { channel, clock } = this.caller;
    if (channel.nameRunning === undefined || timesOutAtMs === undefined) return;
    if (!this.#touched.has(held)) return;
    // A process that still responds after the timeout has enforced it, or its code had ended.
    const isOver = writesCount > 0 || timesOutAtMs <= clock.monotonicMs();
    const timeoutMs = isOver ? undefined : timeLeftMs(clock, timesOutAtMs);
    channel.nameRunning({
      session,
      epoch,
      isRun,
      leaseMs: Math.round(held.extraRetryMs),
      timeoutMs,
    });
  }

  #untrack(held: HeldSession): void {
    this.#held.delete(held);
    this.#touched.delete(held);
  }

  #track(held: HeldSession): void {
    if (held.isAbandoned) return;
    this.#held.add(held);
    if (held.touchEveryMs !== undefined) this.#touched.add(held);
    this.#scheduleHeartbeats();
    // The session was not tracked while its first or last write was in flight.
    const missed = held.heldSince === this.#lastLoss ? undefined : this.#lastLoss?.reclaim;
    if (missed !== undefined && !held.detached) this.#reclaim(held, missed);
  }

  #reclaim(held: HeldSession, send: SendReclaim): void {
    const { channel } = this.caller;
    const { session, epoch, lastHeartbeatMs, touchEveryMs = Infinity } = held;
    const leftMs = lastHeartbeatMs + touchEveryMs * heartbeatsPerSilence - channel.serverNowMs();
    held.holdSince(this.#lastLoss);
    if (this.#reclaims.interrupt([held]).length === 0) return;
    this.#reclaims.start({
      items: [held],
      isWanted: () => held.fate === "held",
      // If the time had passed before, as in a stall, the node may still let the delivery resume.
      maxMs: leftMs > 0 ? leftMs : Infinity,
      send: (options) => send("session.reclaim", { session, epoch }, options),
      answered: (response) => {
        held.noteHeartbeat(channel.serverNowMs());
        held.answered(response);
        this.#nameRunning(held);
        // The notices of the gap are lost. A run fetches its signals with its next turn.
        held.nudge();
      },
      failed: (error) => {
        // The client's own last write may have ended the delivery. Its response reports any loss.
        if (held.fate !== "held") return;
        if (error.code === "NOCONNECTION")
          this.interrupt(held).catch(() => {
            // The node stores the session when its reservation ends.
          });
        const text = `session ${session}: ${error.message}`;
        this.lose(held, isSessionLoss(error.code) ? error : new TrubaError("FENCED", text));
      },
    });
  }

  #leave(held: HeldSession, turn: Turn, options?: WriteOptions): Promise<unknown> {
    this.end(held, "stored");
    const written = this.#write(held, "session.turn", turn, options);
    if (turn.reason === undefined) return written;
    return written.catch((error: unknown) => {
      if (!isDiskFull(error) || held.fate !== "held") throw error;
      // Without its text, a failure needs no space.
      const { reason: _reason, stack: _stack, ...rest } = turn;
      return this.#leave(held, rest, options);
    });
  }

  #write<V extends VerbOf<"session">>(
    held: HeldSession,
    verb: V,
    fields: Omit<RequestOf<V>, keyof SessionHandle>,
    options?: WriteOptions,
  ): Promise<ResponseOf<V>> {
    const { session, epoch } = held;
    const request = { session, epoch, ...fields } as RequestOf<V>;
    const isHeartbeat = verb === "session.touch";
    const limited = isHeartbeat ? options : { ...options, extraMs: held.extraRetryMs };
    return this.#send(held, () => this.caller.call(verb, request, limited), isHeartbeat);
  }

  async #send<Response extends object>(
    held: HeldSession,
    send: () => Promise<Response>,
    isHeartbeat = false,
  ): Promise<Response> {
    const { fate } = held;
    if (!isHeartbeat) held.writesCount++;
    const sentAtMs = this.caller.channel.serverNowMs();
    try {
      const response = await send();
      held.confirmedAtMs = Math.max(held.confirmedAtMs, sentAtMs);
      held.noteHeartbeat(this.caller.channel.serverNowMs());
      this.answered(held, response);
      return response;
    } catch (error) {
      const isLast = fate === "deleted" || fate === "stored";
      if (error instanceof TrubaError && isSessionLoss(refusedCode(error))) this.lose(held, error);
      else if (isLast && held.fate === fate) {
        held.resume();
        this.#track(held);
      }
      throw error;
    } finally {
      if (!isHeartbeat) held.writesCount--;
    }
  }

  #scheduleHeartbeats(): void {
    if (this.#watch !== undefined || this.#touched.size === 0) return;
    const { clock } = this.caller;
    this.#checkDueMs = clock.monotonicMs() + heartbeatCheckMs;
    this.#watch = clock.after(heartbeatCheckMs, () => {
      this.#watch = undefined;
      this.#sendHeartbeats();
      this.#checkDueMs = Infinity;
      this.#scheduleHeartbeats();
    });
  }

  #sendHeartbeats(): void {
    const { channel, clock, stalls } = this.caller;
    const hasStalled = stalls.noteCheck(this.#checkDueMs, this.#shortestSilenceMs);
    const nowMs = channel.serverNowMs();
    const ownMs = clock.monotonicMs();
    for (const held of this.#touched) {
      const { touchEveryMs = Infinity, unansweredSinceMs = Infinity } = held;
      const idleMs = nowMs - held.lastHeartbeatMs;
      // A node that is cut off from its database cannot report the end of the silence timeout.
      const unheardMs = channel.isOnDatabase
        ? Math.floor(touchEveryMs + ownMs - unansweredSinceMs)
        : 0;
      if (unheardMs >= touchEveryMs * heartbeatsPerSilence && !hasStalled) {
        const text = `session ${held.session} was silent for ${unheardMs} ms of log time`;
        this.lose(held, new TrubaError("FENCED", text));
      } else if (idleMs >= touchEveryMs) {
        held.beginHeartbeat(nowMs, ownMs);
        this.touch(held).catch(() => {
          // Fencing aborts the signal. After other errors, the silence timeout is the fallback.
        });
      }
    }
  }
}

/** Whether an error code means that the session has another owner, is dead or was deleted. */
export function isSessionLoss(code: string | undefined): boolean {
  return code === "FENCED" || code === "NOSESSION" || code === "REPEATLIMIT";
}

/** The error for a session that reached its repeat limit although its handler did not fail. */
export function repeatsUsedUp({ session, repeats }: DeliveredSession): TrubaError {
  const text = `session ${session} is dead: it was stored after ${repeats} deliveries, the limit of its kind; a sleep does not count`;
  return new TrubaError("REPEATLIMIT", text);
}
