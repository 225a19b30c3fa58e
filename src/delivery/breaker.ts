/**
 * The circuit breaker of one handler. It decides whether a failure is the handler's or the work's
 * fault, so that an outage uses up no attempts, and one bad task does not stall the rest.
 *
 *     closed   all slots are in use. It opens on a refusal, or on several failures in a row
 *     open     one probe is sent after each pause, which doubles. A response to a probe closes it
 *
 * A 503 may come from a proxy during an outage, or from one bad task. So work is *suspect* only if
 * it fails the same way again, and a request that started at or after its first failed one has
 * succeeded. Earlier requests prove nothing: a handler that shuts down gracefully still answers
 * them.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/**
 * Failures that may be the handler's fault:
 * - `unreachable`: the request was not sent.
 * - `throttled`: 429, or 503 with Retry-After.
 * - `unavailable`: 410, 502, 503 or 504.
 * - `unanswered`: a timeout or a broken connection.
 */
export type HandlerFault = "unreachable" | "throttled" | "unavailable" | "unanswered";

/** What the breaker knew about a request when it started. */
export interface SentRequest {
  /** Identifies the task or session. */
  readonly key: string;
  readonly startMs: number;
  readonly isProbe: boolean;
}

export interface HandlerFaultReport {
  readonly trouble: HandlerFault;
  readonly retryAfterMs: number;
  readonly reason: string;
}

export class Breaker {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  /** Work whose last request failed, with the start times of its first and last such failure. */
  readonly #failedWork = new Map<
    string,
    { trouble: HandlerFault; firstMs: number; lastMs: number }
  >();
  /** The start time of the most recently started request that succeeded. */
  #successMs = -Infinity;
  /** The shared start time of all requests in one event loop turn, which count as simultaneous. */
  #turnMs: number | undefined;
  #consecutiveFailures = 0;
  #reason: string | undefined;
  #probes = 0;
  #pause: { readonly timer: Timer; readonly endMs: number } | undefined;

  /** `onChange` is called when the breaker opens or closes, and when a pause ends. */
  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get isOpen(): boolean {
    return this.#reason !== undefined;
  }

  /** Why the breaker is open. */
  get reason(): string | undefined {
    return this.#reason;
  }

  get mayProbe(): boolean {
    return this.isOpen && this.#pause === undefined;
  }

  /** When this work last failed, on the monotonic clock; `undefined` if it has not failed. */
  lastFailedAtMs(key: string): number | undefined {
    return this.#failedWork.get(key)?.lastMs;
  }

  /**
   * Starts the next pause when a probe is sent, so a probe that hangs does not block later ones.
   */
  probed(): void {
    this.#pauseFor(Math.min(limits.probeMinMs * 2 ** ++this.#probes, limits.probeMaxMs));
  }

  sent(key: string): SentRequest {
    if (this.#turnMs === undefined) {
      this.#turnMs = this.#clock.monotonicMs();
      this.#clock.soon(() => (this.#turnMs = undefined));
    }
    return { key, startMs: this.#turnMs, isProbe: this.isOpen };
  }

  /** Records that the handler itself responded, with success or an error specific to this work. */
  answered({ key, startMs, isProbe }: SentRequest, isSuccess: boolean): void {
    this.#failedWork.delete(key);
    this.#consecutiveFailures = 0;
    if (isSuccess) this.#successMs = Math.max(this.#successMs, startMs);
    // Only a probe closes the breaker. An earlier request must not end a pause requested by a 429.
    if (!this.isOpen || !isProbe) return;
    this.#reason = undefined;
    this.#probes = 0;
    this.stop();
    this.#onChange();
  }

  /** Records a failure, and returns whether the delivery counts as an attempt. */
  failed(sent: SentRequest, { trouble, retryAfterMs, reason }: HandlerFaultReport): boolean {
    const isSuspect = trouble !== "unreachable" && this.#remember(sent, trouble);
    if (isSuspect && !this.isOpen) return trouble !== "throttled";
    const isRefusal = trouble === "unreachable" || trouble === "throttled";
    if (this.isOpen || isRefusal || ++this.#consecutiveFailures >= limits.breakerFailuresCount) {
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

  /** Remembers the failure, and returns whether the work is suspect. */
  #remember({ key, startMs }: SentRequest, trouble: HandlerFault): boolean {
    const before = this.#failedWork.get(key);
    const isAgain = before?.trouble === trouble;
    const firstMs = isAgain ? before.firstMs : startMs;
    this.#failedWork.delete(key);
    this.#failedWork.set(key, { trouble, firstMs, lastMs: startMs });
    for (const oldest of this.#failedWork.keys()) {
      if (this.#failedWork.size <= limits.breakerMemoryMaxCount) break;
      this.#failedWork.delete(oldest);
    }
    return isAgain && this.#successMs >= firstMs;
  }

  /** Starts or extends the pause. Never shortens it. */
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
