/** The sessions that a client holds: keeps those being handled alive, and signals their loss. */
import type { Timer } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import type { Notice } from "../../protocol/notice.ts";
import { reasonOf } from "../../protocol/reason.ts";
import type {
  AnyRequest,
  DeliveredSession,
  RequestOf,
  ResponseOf,
  SessionHandle,
  StoredResponse,
  VerbOf,
  WaitingSignal,
} from "../../protocol/requests.ts";
import { pause } from "../backoff.ts";
import {
  type Caller,
  isNodeFull,
  isUnstorable,
  refusedCode,
  type WriteOptions,
} from "../caller.ts";
import { type Answer, Unstored } from "./next-operation.ts";
import type { Traced } from "../traced-caller.ts";

/** `held` alone can be written to. `grouped`: an atomic group is about to end it. */
export type SessionFate = "held" | "grouped" | "deleted" | "stored" | "lost";

/** Signs of life per silence period of a kind. */
export const signsInSilence = 3;
const fullNodeRetryMs = 500;

/** A record that is written together with the end of a delivery. */
export interface LastRecord {
  readonly how: "append" | "replace";
  readonly data: Uint8Array;
}

type Turn = Omit<RequestOf<"session.turn">, keyof SessionHandle>;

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
  /** It was stored at its repeat limit, or given up. */
  isDead = false;
  /** The signals that wait for the end of this delivery, as far as they are known. */
  readonly signals: WaitingSignal[] = [];
  onSignal: ((signal: WaitingSignal) => void) | undefined;
  /** Of a workflow's run: a signal waits at the node. */
  onNudge: (() => void) | undefined;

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

  /** Notices and answers repeat each other. After a gap, the next answer brings them all. */
  signalled(index: number, signal: WaitingSignal): void {
    if (index !== this.signals.length) return;
    this.signals.push(signal);
    this.onSignal?.(signal);
  }

  /** Takes note of the answer to one of its writes. */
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

  append(
    held: HeldSession,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<ResponseOf<"session.append">> {
    return this.#write(held, "session.append", { data }, inTraceOf(held, options));
  }

  replace(
    held: HeldSession,
    data: Uint8Array,
    options?: WriteOptions,
  ): Promise<ResponseOf<"session.replace">> {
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

  /** Ends the delivery as a handler has answered. Its last record is written too, or nothing. */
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
    this.end(held, "stored");
    return this.#send(held, async () => (await this.caller.atomic(requests))[1] as StoredResponse);
  }

  /** Stores it, with a record perhaps, and resets its repeats. Needs feature level 2. */
  sleep(
    held: HeldSession,
    { afterMs, last }: { readonly afterMs: number; readonly last?: LastRecord | undefined },
    options?: WriteOptions,
  ): Promise<unknown> {
    const written = last && { records: [last.data], replace: last.how === "replace" };
    return this.#leave(held, { ...written, next: "sleep", afterMs }, inTraceOf(held, options));
  }

  /**
   * Writes the record of a step that is done. While the node is full the session is kept and the
   * write is retried, unless `onFull` throws. An invalid record rejects with {@link Unstored}.
   */
  async recordStep(
    held: HeldSession,
    write: () => Promise<unknown>,
    onFull?: (error: unknown, tries: number) => void,
  ): Promise<void> {
    for (let tries = 1; ; tries++) {
      try {
        return void (await write());
      } catch (error) {
        if (!isNodeFull(error)) throw isUnstorable(error) ? new Unstored(error) : error;
        onFull?.(error, tries);
      }
      await pause(this.caller.clock, fullNodeRetryMs, held.signal);
    }
  }

  /** Which failure in a row the end of this delivery would be, for the back-off. */
  failureNumber({ repeats, failures = 0 }: DeliveredSession): number {
    return this.caller.hasLevel2 ? failures + 1 : repeats;
  }

  /** Stores it, and keeps the error's text as its last error. */
  fail(held: HeldSession, afterMs: number, error: unknown): Promise<unknown> {
    return this.#leaveOrStore(held, "retry", { afterMs, reason: reasonOf(error) });
  }

  /** Its step is done, but cannot be recorded. It is dead, so that the step is not repeated. */
  failToStore(held: HeldSession, afterMs: number, error: unknown): Promise<unknown> {
    if (!this.caller.hasLevel2) return this.fail(held, afterMs, error);
    const reason = `its result cannot be stored: ${reasonOf(error)}`;
    return this.#leave(held, { next: "dead", reason });
  }

  /** Stores it without counting this delivery. */
  release(held: HeldSession, afterMs = 0): Promise<unknown> {
    return this.#leaveOrStore(held, "release", { afterMs });
  }

  noticed(notice: Extract<Notice, SessionHandle>): void {
    for (const held of this.#held) {
      if (held.session !== notice.session || held.epoch !== notice.epoch) continue;
      if (notice.type === "signalled") held.signalled(notice.index, notice);
      else if (notice.type === "nudged") held.onNudge?.();
      else this.lose(held, new TrubaError("NOSESSION", `session ${held.session} was removed`));
    }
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

  #leave(held: HeldSession, turn: Turn, options?: WriteOptions): Promise<unknown> {
    this.end(held, "stored");
    return this.#write(held, "session.turn", turn, options);
  }

  /** Below feature level 2 there is only `store`, which counts and rounds up to a second. */
  #leaveOrStore(
    held: HeldSession,
    next: "retry" | "release",
    fields: Pick<Turn, "afterMs" | "reason">,
  ): Promise<unknown> {
    if (this.caller.hasLevel2) return this.#leave(held, { next, ...fields });
    this.end(held, "stored");
    return this.#write(held, "session.store", fields);
  }

  #write<V extends VerbOf<"session">>(
    held: HeldSession,
    verb: V,
    fields: Omit<RequestOf<V>, keyof SessionHandle>,
    options?: WriteOptions,
  ): Promise<ResponseOf<V>> {
    const { session, epoch } = held;
    const request = { session, epoch, ...fields } as RequestOf<V>;
    return this.#send(held, () => this.caller.call(verb, request, options));
  }

  async #send<Response extends object>(
    held: HeldSession,
    send: () => Promise<Response>,
  ): Promise<Response> {
    const { fate } = held;
    try {
      const response = await send();
      held.signMs = this.caller.channel.serverNowMs();
      held.answered(response);
      return response;
    } catch (error) {
      const isLast = fate === "deleted" || fate === "stored";
      if (error instanceof TrubaError && isSessionLoss(refusedCode(error))) this.lose(held, error);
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
export function isSessionLoss(code: string | undefined): boolean {
  return code === "FENCED" || code === "NOSESSION" || code === "REPEATLIMIT";
}

/** The report of a session that its handler stored without a failure, and that died of it. */
export function repeatsUsedUp({ session, repeats }: DeliveredSession): TrubaError {
  const text = `session ${session} is dead: it was stored after ${repeats} deliveries, the limit of its kind; a sleep does not count`;
  return new TrubaError("REPEATLIMIT", text);
}

function inTraceOf({ traceparent }: HeldSession, options?: WriteOptions): WriteOptions & Traced {
  return { ...options, traceparent };
}
