/**
 * The circuit breaker of one handler. It decides whether the handler or the work is at fault, so
 * that an outage uses up no attempts, and bad work does not stall the rest.
 *
 *     closed   all slots are used. A refusal opens it, and so do several troubles in a row
 *     open     one probe is sent after each pause, which doubles. An answer to a probe closes it
 *
 * A 503 may come from a proxy in an outage, or from one bad task. So work is *suspect* only when it
 * meets the same trouble again, and a request that began no earlier than its first has succeeded.
 * Earlier requests prove nothing: a handler that stops in order still answers them.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/**
 * - `unreachable`: the request was not sent.
 * - `throttled`: 429, or 503 with Retry-After.
 * - `unavailable`: 410, 502, 503 or 504.
 * - `unanswered`: a timeout or a broken connection.
 */
export type Trouble = "unreachable" | "throttled" | "unavailable" | "unanswered";

/** A request, as it began. */
export interface Sent {
  /** Names the task or session. */
  readonly key: string;
  readonly startMs: number;
  readonly isProbe: boolean;
}

export interface Troubled {
  readonly trouble: Trouble;
  readonly retryAfterMs: number;
  readonly reason: string;
}

export class Breaker {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  /** Work whose last request met a trouble, with the start of its first and last such request. */
  readonly #troubled = new Map<string, { trouble: Trouble; firstMs: number; lastMs: number }>();
  /** The latest start of a request that has succeeded. */
  #successMs = -Infinity;
  /** Requests of one turn of the event loop count as simultaneous. */
  #turnMs: number | undefined;
  #troublesInRow = 0;
  #reason: string | undefined;
  #probes = 0;
  #pause: { readonly timer: Timer; readonly endMs: number } | undefined;

  /** `onChange` is called when it opens or closes, and when a pause is over. */
  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get isOpen(): boolean {
    return this.#reason !== undefined;
  }

  /** Why it is open. */
  get reason(): string | undefined {
    return this.#reason;
  }

  get mayProbe(): boolean {
    return this.isOpen && this.#pause === undefined;
  }

  /** When this work last met a trouble, by the monotonic clock; `undefined` if it is fresh. */
  troubledAtMs(key: string): number | undefined {
    return this.#troubled.get(key)?.lastMs;
  }

  /** The next pause begins with the probe, so a probe that hangs holds up no other. */
  probed(): void {
    this.#pauseFor(Math.min(limits.probeMinMs * 2 ** ++this.#probes, limits.probeMaxMs));
  }

  sent(key: string): Sent {
    if (this.#turnMs === undefined) {
      this.#turnMs = this.#clock.monotonicMs();
      this.#clock.soon(() => (this.#turnMs = undefined));
    }
    return { key, startMs: this.#turnMs, isProbe: this.isOpen };
  }

  /** The handler itself has answered, with success or with an error of this work. */
  answered({ key, startMs, isProbe }: Sent, isSuccess: boolean): void {
    this.#troubled.delete(key);
    this.#troublesInRow = 0;
    if (isSuccess) this.#successMs = Math.max(this.#successMs, startMs);
    // An earlier request that succeeds must not end the pause that a 429 has asked for.
    if (!this.isOpen || !isProbe) return;
    this.#reason = undefined;
    this.#probes = 0;
    this.stop();
    this.#onChange();
  }

  /** Returns whether the delivery counts as an attempt. */
  failed(sent: Sent, { trouble, retryAfterMs, reason }: Troubled): boolean {
    const isSuspect = trouble !== "unreachable" && this.#remember(sent, trouble);
    if (isSuspect && !this.isOpen) return trouble !== "throttled";
    const isRefusal = trouble === "unreachable" || trouble === "throttled";
    if (this.isOpen || isRefusal || ++this.#troublesInRow >= limits.breakerFailuresCount) {
      this.#pauseFor(Math.max(this.isOpen ? 0 : limits.probeMinMs, retryAfterMs));
      this.#reason = reason;
      this.#onChange();
    }
    return trouble === "unanswered";
  }

  stop(): void {
    this.#pause?.timer.cancel();
    this.#pause = undefined;
  }

  /** Returns whether the work is suspect. */
  #remember({ key, startMs }: Sent, trouble: Trouble): boolean {
    const before = this.#troubled.get(key);
    const isAgain = before?.trouble === trouble;
    const firstMs = isAgain ? before.firstMs : startMs;
    this.#troubled.delete(key);
    this.#troubled.set(key, { trouble, firstMs, lastMs: startMs });
    for (const oldest of this.#troubled.keys()) {
      if (this.#troubled.size <= limits.breakerMemoryMaxCount) break;
      this.#troubled.delete(oldest);
    }
    return isAgain && this.#successMs >= firstMs;
  }

  /** A pause only grows. */
  #pauseFor(pauseMs: number): void {
    const endMs = this.#clock.monotonicMs() + pauseMs;
    if (pauseMs === 0 || endMs <= (this.#pause?.endMs ?? -Infinity)) return;
    this.stop();
    const timer = this.#clock.after(pauseMs, () => {
      this.#pause = undefined;
      this.#onChange();
    });
    this.#pause = { timer, endMs };
  }
}
