/** A session that a client holds: its state, its signals and its abort signal. */
import { assert } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Loss } from "../../protocol/channel.ts";
import type {
  DeliveredSession,
  ResponseOf,
  SessionHandle,
  WaitingSignal,
} from "../../protocol/verbs/requests.ts";
import type { Abortable } from "../attempt.ts";
import type { Traced } from "../traced-caller.ts";
import { isFinalStop } from "../unknown-outcome.ts";

/** A last write counts from its call, so the node's response can still change the fate. */
type SessionFate =
  /** Only now can the application write to it. */
  | "held"
  /** An atomic group is about to end it. */
  | "grouped"
  | "deleted"
  | "stored"
  | "lost";

/** The number of heartbeats per silence timeout. */
export const heartbeatsPerSilence = 3;

/** A new or a delivered session. */
export type GivenSession = SessionHandle & Traced & Pick<DeliveredSession, "run" | "once">;

export interface HoldOptions {
  readonly detached: boolean;
  readonly touchEveryMs?: number;
}

export class HeldSession implements SessionHandle {
  readonly session: string;
  readonly epoch: number;
  readonly detached: boolean;
  readonly traceparent: string | undefined;
  /** The interval of automatic heartbeats; `undefined` = the owner calls `touch` itself. */
  readonly touchEveryMs: number | undefined;
  readonly isRun: boolean;
  /** It must not start twice, so an interrupted delivery counts. */
  readonly runsOnce: boolean;
  /** A log time at which it was certainly held. A response may have waited through a stall. */
  confirmedAtMs: number;
  /** When its running code times out, by the monotonic clock. Set once it is named to the node. */
  timesOutAtMs: number | undefined;
  onSignal: ((signal: WaitingSignal) => void) | undefined;
  /**
   * Set while a handler runs the session: its writes then wait for a full node. Called at each
   * refusal, and may throw to give up.
   */
  onFull: ((error: unknown, tries: number) => void) | undefined;
  /** Set once a handler runs it. The application then gets the signal of that attempt. */
  attempt: Abortable | undefined;
  /** When the oldest heartbeat without a response was sent, by the monotonic clock. */
  unansweredSinceMs: number | undefined;
  /** The writes of its handler that have no response yet. */
  writesCount = 0;
  /** How many of its {@link signals} the program has read. */
  readSignalsCount = 0;
  #fate: SessionFate = "held";
  #lastHeartbeatMs: number;
  #lostBy: Error | undefined;
  #heldSince: Loss | undefined;
  #isDead = false;
  #isAbandoned = false;
  readonly #signals: WaitingSignal[] = [];
  #controller: AbortController | undefined;
  #nudgeListener: (() => void) | undefined;
  #wasNudged = false;

  constructor(handle: GivenSession, options: HoldOptions, nowMs: number) {
    this.session = handle.session;
    this.epoch = handle.epoch;
    this.traceparent = handle.traceparent;
    this.detached = options.detached;
    this.isRun = handle.run !== undefined;
    this.runsOnce = handle.once === true;
    this.touchEveryMs = options.touchEveryMs;
    this.#lastHeartbeatMs = this.confirmedAtMs = nowMs;
  }

  get fate(): SessionFate {
    return this.#fate;
  }

  /** The log time of the session's last write or heartbeat. */
  get lastHeartbeatMs(): number {
    return this.#lastHeartbeatMs;
  }

  /** How long a write is retried beyond the client's `timeout`: a handler's silence timeout. */
  get extraRetryMs(): number {
    return (this.touchEveryMs ?? 0) * heartbeatsPerSilence;
  }

  /** The error that caused the loss of the session. */
  get lostBy(): Error | undefined {
    return this.#lostBy;
  }

  /** The last loss of a connection before the session was requested or reclaimed. */
  get heldSince(): Loss | undefined {
    return this.#heldSince;
  }

  /** True if the session reached its repeat limit or was marked dead. */
  get isDead(): boolean {
    return this.#isDead;
  }

  /** True once its handler has ended. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /** The signals known to have arrived during this delivery. */
  get signals(): readonly WaitingSignal[] {
    return this.#signals;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#lostBy !== undefined) this.#controller.abort(this.#lostBy);
    }
    return this.#controller.signal;
  }

  /** For a workflow run: a signal may be waiting at the node. */
  nudge(): void {
    this.#wasNudged = true;
    this.#nudgeListener?.();
  }

  /** Calls the listener at each {@link nudge}, and at once if there has already been one. */
  watchNudges(listener: () => void): void {
    this.#nudgeListener = listener;
    if (this.#wasNudged) listener();
  }

  /**
   * Skips duplicates from notices and responses. After a gap, the next response has all signals.
   */
  signalled(index: number, signal: WaitingSignal): void {
    if (index !== this.#signals.length) return;
    this.#signals.push(signal);
    this.onSignal?.(signal);
  }

  /** Updates the state from the response to a write. */
  answered({ status, signals = [] }: Partial<ResponseOf<"session.turn">>): void {
    this.#isDead ||= status === "dead";
    for (const [index, signal] of signals.entries()) this.signalled(index, signal);
  }

  noteHeartbeat(nowMs: number): void {
    this.#lastHeartbeatMs = nowMs;
    this.unansweredSinceMs = undefined;
  }

  /** The next heartbeat is due after a full interval, even if this one fails. */
  beginHeartbeat(nowMs: number, monotonicMs: number): void {
    this.#lastHeartbeatMs = nowMs;
    this.unansweredSinceMs ??= monotonicMs;
  }

  holdSince(loss: Loss | undefined): void {
    this.#heldSince = loss;
  }

  joinGroup(): void {
    assert(this.#fate === "held", "a session joins an atomic group while it is not held");
    this.#fate = "grouped";
  }

  /** The group was not applied. A session that was lost meanwhile stays so. */
  leaveGroup(): void {
    if (this.#fate === "grouped") this.#fate = "held";
  }

  /** Any fate allows this: the response to a group or a run's turn may arrive after a loss. */
  end(fate: "deleted" | "stored"): void {
    this.#fate = fate;
  }

  /** The last write has failed, so the owner keeps the session and may retry. */
  resume(): void {
    const hasEnded = this.#fate === "deleted" || this.#fate === "stored";
    assert(hasEnded, "a session resumes without a last write");
    this.#fate = "held";
  }

  abandon(): void {
    assert(!this.#isAbandoned, "the handler of a session ends twice");
    this.#isAbandoned = true;
  }

  lose(error: Error): void {
    if (this.#fate === "lost") return;
    this.#fate = "lost";
    this.#lostBy = error;
    this.#controller?.abort(error);
  }

  /** Throws TrubaError FENCED unless it can be written to. */
  mustBeHeld(): void {
    if (this.#fate === "held") return;
    if (isFinalStop(this.#lostBy)) throw this.#lostBy;
    const what =
      this.#fate === "grouped" ? "is ended by an atomic group" : `was already ${this.#fate}`;
    throw new TrubaError("FENCED", `session ${this.session} ${what}`, { cause: this.#lostBy });
  }
}
