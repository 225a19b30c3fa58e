/** The sessions that a client holds: keeps those being handled alive, and signals their loss. */
import { TrubaError } from "../base/errors.ts";
import type { Timer } from "../base/clock.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { SessionHandle, StoredResponse } from "../protocol/requests.ts";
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

  async append(held: HeldSession, data: Uint8Array, options?: WriteOptions): Promise<void> {
    await this.#write(
      held,
      this.caller.call("session.append", { ...handleOf(held), data }, inTraceOf(held, options)),
    );
  }

  async replace(held: HeldSession, data: Uint8Array, options?: WriteOptions): Promise<void> {
    await this.#write(
      held,
      this.caller.call("session.replace", { ...handleOf(held), data }, inTraceOf(held, options)),
    );
  }

  async touch(held: HeldSession, options?: WriteOptions): Promise<void> {
    await this.#write(held, this.caller.call("session.touch", handleOf(held), options));
  }

  async delete(held: HeldSession, options?: WriteOptions): Promise<void> {
    this.#end(held, "deleted");
    await this.#lastWrite(
      held,
      this.caller.call("session.delete", handleOf(held), inTraceOf(held, options)),
    );
  }

  store(
    held: HeldSession,
    afterMs: number | undefined,
    options?: WriteOptions,
  ): Promise<StoredResponse> {
    this.#end(held, "stored");
    const after = afterMs === undefined ? {} : { afterMs };
    return this.#lastWrite(
      held,
      this.caller.call("session.store", { ...handleOf(held), ...after }, inTraceOf(held, options)),
    );
  }

  /** Stores it, and keeps the error's text as its last error. */
  fail(held: HeldSession, afterMs: number, error: unknown): Promise<StoredResponse> {
    this.#end(held, "stored");
    const request = { ...handleOf(held), afterMs, reason: reasonOf(error) };
    return this.#lastWrite(held, this.caller.call("session.store", request));
  }

  /** An atomic group has deleted or stored the session. */
  endedInGroup(held: HeldSession, fate: "deleted" | "stored"): void {
    this.#end(held, fate);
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

  #end(held: HeldSession, fate: "deleted" | "stored"): void {
    held.fate = fate;
    this.#held.delete(held);
    this.#touched.delete(held);
  }

  #keep(held: HeldSession): void {
    this.#held.add(held);
    if (held.touchEveryMs !== undefined) this.#touched.add(held);
    this.#watchOn();
  }

  /** If the write is refused, the owner keeps the session and may retry. */
  async #lastWrite<T>(held: HeldSession, answer: Promise<T>): Promise<T> {
    const fate = held.fate;
    try {
      return await this.#write(held, answer);
    } catch (error) {
      // Unless it is lost meanwhile.
      if (held.fate === fate) {
        held.fate = "held";
        this.#keep(held);
      }
      throw error;
    }
  }

  async #write<T>(held: HeldSession, answer: Promise<T>): Promise<T> {
    try {
      const response = await answer;
      held.signMs = this.caller.channel.serverNowMs();
      return response;
    } catch (error) {
      if (error instanceof TrubaError && isLoss(error)) this.lose(held, error);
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
function isLoss({ code }: TrubaError): boolean {
  return code === "FENCED" || code === "NOSESSION" || code === "REPEATLIMIT";
}

function inTraceOf({ traceparent }: HeldSession, options?: WriteOptions): WriteOptions & Traced {
  return { ...options, traceparent };
}

function handleOf({ session, epoch }: SessionHandle): SessionHandle {
  return { session, epoch };
}
