/** The sessions that a client holds: keeps those being handled alive, and signals their loss. */
import type { Timer } from "../base/clock.ts";
import { type ErrorCode, TrubaError } from "../base/errors.ts";
import { present } from "../base/present.ts";
import { reasonOf } from "../protocol/reason.ts";
import type {
  RequestOf,
  ResponseOf,
  SessionHandle,
  StoredResponse,
  VerbOf,
} from "../protocol/requests.ts";
import type { Caller, WriteOptions } from "./caller.ts";
import type { Traced } from "./traced-caller.ts";

/** `held` alone can be written to. `grouped`: an atomic group is about to end it. */
export type SessionFate = "held" | "grouped" | "deleted" | "stored" | "lost";

/** Signs of life per silence period of a kind. */
export const signsInSilence = 3;

export class HeldSession implements SessionHandle {
  readonly session: string;
  readonly epoch: number;
  readonly detached: boolean;
  readonly traceparent: string | undefined;
  fate: SessionFate = "held";
  /** When the node last heard of it, by log time. */
  signMs: number;
  /** The interval of automatic signs of life; `undefined` = the owner sends them. */
  touchEveryMs: number | undefined;
  #controller: AbortController | undefined;
  /** Why it is lost. */
  lostBy: Error | undefined;

  constructor(handle: SessionHandle & Traced, detached: boolean, nowMs: number) {
    this.session = handle.session;
    this.epoch = handle.epoch;
    this.traceparent = handle.traceparent;
    this.detached = detached;
    this.signMs = nowMs;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.lostBy !== undefined) this.#controller.abort(this.lostBy);
    }
    return this.#controller.signal;
  }

  lose(error: Error): void {
    this.fate = "lost";
    this.lostBy = error;
    this.#controller?.abort(error);
  }

  /** Throws TrubaError FENCED unless it can be written to. */
  mustBeHeld(): void {
    if (this.fate === "held") return;
    const what =
      this.fate === "grouped" ? "is ended by an atomic group" : `was ${this.fate} before`;
    throw new TrubaError("FENCED", `session ${this.session} ${what}`, { cause: this.lostBy });
  }
}

/** The sessions that one client holds. */
export class SessionKeeper {
  readonly caller: Caller;
  readonly #held = new Set<HeldSession>();
  /** Those of them that are given signs of life. */
  readonly #touched = new Set<HeldSession>();
  #watch: Timer | undefined;

  constructor(caller: Caller) {
    this.caller = caller;
    caller.channel.onTimeJump?.(() => this.#look());
  }

  hold(
    handle: SessionHandle & Traced,
    options: { detached: boolean; touchEveryMs?: number },
  ): HeldSession {
    const held = new HeldSession(handle, options.detached, this.caller.channel.serverNowMs());
    held.touchEveryMs = options.touchEveryMs;
    this.#keep(held);
    return held;
  }

  append(held: HeldSession, data: Uint8Array, options?: WriteOptions): Promise<unknown> {
    return this.#write(held, "session.append", { data }, inTraceOf(held, options));
  }

  replace(held: HeldSession, data: Uint8Array, options?: WriteOptions): Promise<unknown> {
    return this.#write(held, "session.replace", { data }, inTraceOf(held, options));
  }

  touch(held: HeldSession, options?: WriteOptions): Promise<unknown> {
    return this.#write(held, "session.touch", {}, options);
  }

  delete(held: HeldSession, options?: WriteOptions): Promise<unknown> {
    this.end(held, "deleted");
    return this.#write(held, "session.delete", {}, inTraceOf(held, options));
  }

  store(held: HeldSession, afterMs?: number, options?: WriteOptions): Promise<StoredResponse> {
    this.end(held, "stored");
    return this.#write(held, "session.store", present({ afterMs }), inTraceOf(held, options));
  }

  /** Stores it, and keeps the error's text as its last error. */
  fail(held: HeldSession, afterMs: number, error: unknown): Promise<StoredResponse> {
    this.end(held, "stored");
    return this.#write(held, "session.store", { afterMs, reason: reasonOf(error) });
  }

  lose(held: HeldSession, error: Error): void {
    this.#held.delete(held);
    this.#touched.delete(held);
    if (held.fate !== "lost") held.lose(error);
  }

  /** A connection was lost: its sessions were stored for repeat. */
  loseConnected(error: Error): void {
    for (const held of this.#held) if (!held.detached) this.lose(held, error);
  }

  /** The client is closed. */
  loseAll(error: Error): void {
    for (const held of this.#held) this.lose(held, error);
  }

  /** The session is deleted or stored, by this keeper or by an atomic group. */
  end(held: HeldSession, fate: "deleted" | "stored"): void {
    held.fate = fate;
    this.#held.delete(held);
    this.#touched.delete(held);
  }

  #keep(held: HeldSession): void {
    this.#held.add(held);
    if (held.touchEveryMs !== undefined) this.#touched.add(held);
    this.#watchOn();
  }

  async #write<V extends VerbOf<"session">>(
    held: HeldSession,
    verb: V,
    fields: Omit<RequestOf<V>, keyof SessionHandle>,
    options?: WriteOptions,
  ): Promise<ResponseOf<V>> {
    const { session, epoch, fate } = held;
    const request = { session, epoch, ...fields } as RequestOf<V>;
    try {
      const response = await this.caller.call(verb, request, options);
      held.signMs = this.caller.channel.serverNowMs();
      return response;
    } catch (error) {
      const isLast = verb === "session.delete" || verb === "session.store";
      if (error instanceof TrubaError && isSessionLoss(error.code)) this.lose(held, error);
      else if (isLast && held.fate === fate) {
        // The owner keeps the session and may retry.
        held.fate = "held";
        this.#keep(held);
      }
      throw error;
    }
  }

  #watchOn(): void {
    if (this.#watch !== undefined || this.#touched.size === 0) return;
    this.#watch = this.caller.clock.after(250, () => {
      this.#watch = undefined;
      this.#look();
      this.#watchOn();
    });
  }

  #look(): void {
    const { channel } = this.caller;
    const nowMs = channel.serverNowMs();
    for (const held of this.#touched) {
      const { touchEveryMs = Infinity } = held;
      const silentMs = nowMs - held.signMs;
      if (silentMs < touchEveryMs) continue;
      // Where log time is an estimate the node decides.
      if (silentMs >= touchEveryMs * signsInSilence && channel.askTime === undefined) {
        const text = `session ${held.session} was silent for ${silentMs} ms of log time`;
        this.lose(held, new TrubaError("FENCED", text));
        continue;
      }
      // The next one is due after the same time again, also if this one fails.
      held.signMs = nowMs;
      this.touch(held).catch(() => {
        // Fenced: the signal says so. Anything else: the node stores it after its silence.
      });
    }
  }
}

/** Whether an error says that the session is somebody else's, or gone. */
export function isSessionLoss(code: ErrorCode | undefined): boolean {
  return code === "FENCED" || code === "NOSESSION" || code === "REPEATLIMIT";
}

function inTraceOf({ traceparent }: HeldSession, options?: WriteOptions): WriteOptions & Traced {
  return { ...options, traceparent };
}
