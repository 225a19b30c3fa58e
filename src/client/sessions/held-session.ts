/** A session that a client holds: its state, its signals and its abort signal. */
import { TrubaError } from "../../base/errors.ts";
import type { Loss } from "../../protocol/channel.ts";
import type { ResponseOf, SessionHandle, WaitingSignal } from "../../protocol/verbs/requests.ts";
import type { Traced } from "../traced-caller.ts";
import { isFinalStop } from "../unknown-outcome.ts";

/** Only a `held` session can be written to. `grouped`: an atomic group is about to end it. */
export type SessionFate = "held" | "grouped" | "deleted" | "stored" | "lost";

export class HeldSession implements SessionHandle {
  readonly session: string;
  readonly epoch: number;
  readonly detached: boolean;
  readonly traceparent: string | undefined;
  fate: SessionFate = "held";
  /** The log time of the session's last write or heartbeat. */
  lastHeartbeatMs: number;
  /** The interval of automatic heartbeats; `undefined` = the owner calls `touch` itself. */
  touchEveryMs: number | undefined;
  #controller: AbortController | undefined;
  /** The error that caused the loss of the session. */
  lostBy: Error | undefined;
  /** The last loss of a connection before the session was requested or reclaimed. */
  after: Loss | undefined;
  /** True if the session reached its repeat limit or was marked dead. */
  isDead = false;
  /** True once its handler has ended. See {@link SessionKeeper.abandon}. */
  isAbandoned = false;
  /** The signals known to have arrived during this delivery. */
  readonly signals: WaitingSignal[] = [];
  onSignal: ((signal: WaitingSignal) => void) | undefined;
  /** For a workflow run: called when a signal is waiting at the node. */
  onNudge: (() => void) | undefined;
  /**
   * Set while a handler runs the session: its writes then wait for a full node. Called at each
   * refusal, and may throw to give up.
   */
  onFull: ((error: unknown, tries: number) => void) | undefined;

  constructor(handle: SessionHandle & Traced, detached: boolean, nowMs: number) {
    this.session = handle.session;
    this.epoch = handle.epoch;
    this.traceparent = handle.traceparent;
    this.detached = detached;
    this.lastHeartbeatMs = nowMs;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.lostBy !== undefined) this.#controller.abort(this.lostBy);
    }
    return this.#controller.signal;
  }

  /**
   * Skips duplicates from notices and responses. After a gap, the next response has all signals.
   */
  signalled(index: number, signal: WaitingSignal): void {
    if (index !== this.signals.length) return;
    this.signals.push(signal);
    this.onSignal?.(signal);
  }

  /** Updates the state from the response to a write. */
  answered({ status, signals = [] }: Partial<ResponseOf<"session.turn">>): void {
    this.isDead ||= status === "dead";
    for (const [index, signal] of signals.entries()) this.signalled(index, signal);
  }

  lose(error: Error): void {
    this.fate = "lost";
    this.lostBy = error;
    this.#controller?.abort(error);
  }

  /** Throws TrubaError FENCED unless it can be written to. */
  mustBeHeld(): void {
    if (this.fate === "held") return;
    if (isFinalStop(this.lostBy)) throw this.lostBy;
    const what =
      this.fate === "grouped" ? "is ended by an atomic group" : `was already ${this.fate}`;
    throw new TrubaError("FENCED", `session ${this.session} ${what}`, { cause: this.lostBy });
  }
}
