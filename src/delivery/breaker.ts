/**
 * The circuit breaker of one handler. It decides whether a failure is the handler's or the work's
 * fault, so that an outage uses up no attempts, and rejected work does not stall the rest.
 *
 *     closed   all slots are in use
 *     open     one probe is sent after each pause. A response that is not a fault closes it
 *
 * A failed connection or Retry-After opens it, and the pauses then double. Several other faults in
 * a row open it too, with short pauses: the next work may be good, so it must soon be tried.
 *
 * A 503 may come from a proxy during an outage, or from one bad task. So work is *suspect* only if
 * it fails the same way again, and a request that started at or after its first failed one has
 * succeeded. Earlier requests prove nothing: a handler that shuts down gracefully still answers
 * them.
 *
 * A proxy also answers 502 or 503 if the handler has read the request and then crashed. So these
 * always count for work with a single attempt. Each such probe kills work, so the pauses double.
 */
import type { Clock, Timer } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";

/**
 * Failures that may be the handler's fault:
 * - `unreachable`: the request was not sent.
 * - `deferred`: 429 or 503 with Retry-After.
 * - `throttled`: 429.
 * - `unavailable`: 410, 502 or 503.
 * - `unanswered`: a timeout, 504 or a broken connection. The handler may have done the work.
 */
export type HandlerFault = "unreachable" | "deferred" | "throttled" | "unavailable" | "unanswered";

/** What the breaker knew about a request when it started. */
export interface SentRequest {
  /** Identifies the task or session. */
  readonly key: string;
  readonly startMs: number;
  readonly isProbe: boolean;
  /** Whether the handler must not get this work twice. */
  readonly isOnlyAttempt: boolean;
}

export interface HandlerFaultReport {
  readonly trouble: HandlerFault;
  readonly retryAfterMs: number;
  readonly reason: string;
}

export interface Verdict {
  /** Whether the delivery counts as an attempt. */
  readonly counts: boolean;
  /** The least delay before the work is due again. */
  readonly delayMs: number;
}

interface FailedWork {
  readonly trouble: HandlerFault;
  /** The start time of the first request that has failed in this way. */
  readonly firstMs: number;
  readonly wasProbe: boolean;
  readonly delayMs: number;
}

/**
 * The factor by which the delay grows with each 429. A rate limit rejects good work by chance, so a
 * delay that doubled would keep unlucky work waiting long after the backlog has gone.
 */
const rateLimitGrowth = 1.25;

function isRateLimit(trouble: HandlerFault): boolean {
  return trouble === "throttled" || trouble === "deferred";
}

/** Whether a request that was sent has used up the only attempt of its work. */
function endsWork({ isOnlyAttempt }: SentRequest, trouble: HandlerFault): boolean {
  return isOnlyAttempt && (trouble === "unavailable" || trouble === "unanswered");
}

function grownDelayMs({ trouble, delayMs }: FailedWork, isSuspect: boolean): number {
  const grownMs = Math.ceil(delayMs * (isRateLimit(trouble) ? rateLimitGrowth : 2));
  // Work that only shares an outage must soon be tried again.
  return Math.min(grownMs, isSuspect ? limits.backoffDefaultMaxMs : limits.probeMaxMs);
}

export class Breaker {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  /** Work whose last request failed. */
  readonly #failedWork = new Map<string, FailedWork>();
  /** The start time of the most recently started request that succeeded. */
  #successMs = -Infinity;
  /** The shared start time of all requests in one event loop turn, which count as simultaneous. */
  #turnMs: number | undefined;
  #consecutiveFailures = 0;
  #reason: string | undefined;
  /** The number of probes since the pauses began to double; `undefined` while they are short. */
  #probes: number | undefined;
  #pause: { readonly timer: Timer; readonly endMs: number } | undefined;
  /** When the last rejected probe is due again. */
  #lastReturnMs = -Infinity;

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

  /** Starts the next pause before the response, so a probe that hangs does not block later ones. */
  probed(): void {
    if (this.#probes !== undefined) this.#probes++;
    this.#pauseFor(this.#pauseMs);
  }

  sent(key: string, isOnlyAttempt = false): SentRequest {
    if (this.#turnMs === undefined) {
      this.#turnMs = this.#clock.monotonicMs();
      this.#clock.soon(() => (this.#turnMs = undefined));
    }
    return { key, startMs: this.#turnMs, isProbe: this.isOpen, isOnlyAttempt };
  }

  /** Records that the handler itself responded, with success or an error specific to this work. */
  answered({ key, startMs, isProbe }: SentRequest, isSuccess: boolean): void {
    const before = this.#failedWork.get(key);
    // That was an outage, so its failures must not count against other work in the next one.
    if (isSuccess && before?.trouble === "unavailable" && before.wasProbe) this.#failedWork.clear();
    this.#failedWork.delete(key);
    this.#consecutiveFailures = 0;
    if (isSuccess) this.#successMs = Math.max(this.#successMs, startMs);
    // Only a probe closes the breaker. An earlier request must not end a pause of Retry-After.
    if (!this.isOpen || !isProbe) return;
    this.#reason = this.#probes = undefined;
    this.#lastReturnMs = -Infinity;
    this.stop();
    this.#onChange();
  }

  failed(sent: SentRequest, report: HandlerFaultReport): Verdict {
    const { trouble } = report;
    if (trouble === "unreachable") {
      this.#noteFault(sent, report);
      return { counts: false, delayMs: 0 };
    }
    const last = this.#failedWork.get(sent.key);
    const before = last?.trouble === trouble ? last : undefined;
    const isSuspect = before !== undefined && this.#successMs >= before.firstMs;
    const isOwnFault =
      isSuspect && !this.isOpen && (trouble === "unavailable" || trouble === "unanswered");
    if (!isOwnFault) this.#noteFault(sent, report);
    const counts = isOwnFault || trouble === "unanswered" || endsWork(sent, trouble);
    // After an attempt that counts, the backoff of the work takes over.
    const grownMs = before && !counts ? grownDelayMs(before, isSuspect) : limits.probeMinMs;
    const delayMs = Math.max(grownMs, report.retryAfterMs, this.#stepAside(sent, report));
    const firstMs = before?.firstMs ?? sent.startMs;
    this.#remember(sent.key, { trouble, firstMs, wasProbe: sent.isProbe, delayMs });
    return { counts, delayMs };
  }

  stop(): void {
    this.#pause?.timer.cancel();
    this.#pause = undefined;
  }

  get #pauseMs(): number {
    if (this.#probes === undefined) return limits.rejectionPauseMs;
    return Math.min(limits.probeMinMs * 2 ** this.#probes, limits.probeMaxMs);
  }

  #noteFault(sent: SentRequest, fault: HandlerFaultReport): void {
    const pausesAll = fault.trouble === "unreachable" || fault.trouble === "deferred";
    const isLongRun = ++this.#consecutiveFailures >= limits.breakerFailuresCount;
    if (!(pausesAll || isLongRun || this.isOpen)) return;
    const doubles = pausesAll || endsWork(sent, fault.trouble);
    const isNew = !this.isOpen || (doubles && this.#probes === undefined);
    if (doubles) this.#probes ??= 0;
    else if (sent.isProbe) this.#probes = undefined;
    this.#pauseFor(Math.max(isNew ? this.#pauseMs : 0, pausesAll ? fault.retryAfterMs : 0));
    this.#reason = fault.reason;
    this.#onChange();
  }

  /**
   * A task returns to its place, ahead of all later ones. So rejected probes return one by one, and
   * so far apart that other probes go to work that has not been tried.
   */
  #stepAside({ isProbe }: SentRequest, { trouble, retryAfterMs }: HandlerFaultReport): number {
    if (!isProbe) return 0;
    const nowMs = this.#clock.monotonicMs();
    const pausesCount =
      trouble === "deferred" ? limits.probesPerDeferredReturnCount : limits.probesPerReturnCount;
    const gapMs = pausesCount * Math.max(this.#pauseMs, retryAfterMs);
    const delayMs = Math.max(0, this.#lastReturnMs - nowMs) + gapMs;
    // Other faults are usually an outage, after which a large backlog must not take long to return.
    const maxMs = isRateLimit(trouble) ? limits.handlerWaitMaxMs : limits.backoffDefaultMaxMs;
    this.#lastReturnMs = nowMs + Math.min(delayMs, maxMs);
    return Math.ceil(this.#lastReturnMs - nowMs);
  }

  #remember(key: string, failed: FailedWork): void {
    this.#failedWork.delete(key);
    this.#failedWork.set(key, failed);
    for (const oldest of this.#failedWork.keys()) {
      if (this.#failedWork.size <= limits.breakerMemoryMaxCount) break;
      this.#failedWork.delete(oldest);
    }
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
