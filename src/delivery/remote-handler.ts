/** This node's client for one HTTP handler: timeouts, circuit breaker, back-off and counters. */
import { systemErrorCode } from "../base/errors.ts";
import { present } from "../base/present.ts";
import { Attempt } from "../client/attempt.ts";
import type { BackoffRange } from "../base/time/backoff-range.ts";
import { Backoff } from "../client/backoff.ts";
import type { Caller } from "../client/caller.ts";
import { ErrorReporter } from "../client/error-reporter.ts";
import type { HandlerStatus } from "../protocol/node-status.ts";
import { reasonOf } from "../protocol/reason.ts";
import { Breaker, type HandlerFault, type Verdict } from "./breaker.ts";
import type { Endpoint, Reply, SendAttempt } from "./endpoint.ts";
import { FailedReply } from "./failed-reply.ts";
import { type WebhookEvent, webhookPost } from "./webhook.ts";

export interface HandlerSettings {
  readonly source: "kind" | "queue";
  /** The name of the kind or queue. */
  readonly name: string;
  /** The keys that sign each request. If there are none, requests are unsigned. */
  readonly keys: readonly Buffer[];
  /** The timeout of one request, including its complete response. */
  readonly timeoutMs: number;
  /** How many deliveries this node runs concurrently. */
  readonly concurrency: number;
  /** The back-off after a first failure. */
  readonly delayMs: number;
}

/** A failure that the breaker has judged. */
class JudgedFailure extends Error {
  readonly verdict: Verdict;

  constructor(cause: unknown, verdict: Verdict) {
    super(reasonOf(cause));
    this.verdict = verdict;
  }
}

/** Whether a request failed for a reason unrelated to its work, so that it uses up no attempt. */
export function isUncounted(error: unknown): boolean {
  return error instanceof JudgedFailure && !error.verdict.counts;
}

/** The task or session that a request is about. */
export interface PostedWork {
  readonly key: string;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** Whether a failure that counts makes the work dead. */
  readonly isLast: boolean;
}

/** A delivery that has failed. */
export interface Failure {
  /** The id of the task or session. */
  readonly id: string | number;
  /** The number of consecutive failures, which determines the back-off. */
  readonly attempt: number;
}

export class RemoteHandler {
  readonly settings: Omit<HandlerSettings, "keys">;
  /** The signing keys. A configuration reload replaces them. */
  keys: HandlerSettings["keys"];
  /** The handler's name in log lines, such as `kind "checkout"`. */
  readonly title: string;
  readonly breaker: Breaker;
  /** Called when the breaker changes state. */
  onChange: (() => void) | undefined;
  /** Why no work can be taken for the handler, such as a missing queue. */
  obstacle: string | undefined;
  readonly #caller: Caller;
  readonly #endpoint: Endpoint;
  readonly #backoff: Backoff;
  readonly #failureLog: ErrorReporter<never>;
  readonly #counters = { requests: 0, requestsMs: 0, failures: 0 };
  #lastError: string | undefined;
  #wasOpen = false;

  constructor(caller: Caller, settings: HandlerSettings, endpoint: Endpoint) {
    const { source, name, delayMs } = settings;
    this.settings = settings;
    this.keys = settings.keys;
    this.title = `${source} ${JSON.stringify(name)}`;
    this.#caller = caller;
    this.#endpoint = endpoint;
    this.breaker = new Breaker(caller.clock, () => this.#changed());
    this.#backoff = new Backoff(caller.random, delayMs);
    this.#failureLog = new ErrorReporter(caller, this.title, undefined);
  }

  get status(): HandlerStatus {
    const { source, name } = this.settings;
    const reason = this.obstacle ?? this.breaker.reason;
    const texts = present({ lastError: this.#lastError, reason });
    return { source, name, up: reason === undefined, ...this.#counters, ...texts };
  }

  /**
   * Posts an event, exactly once. Rejects unless the status is 2xx; see {@link isUncounted}.
   * Aborting `lost` cancels the request.
   */
  async ask(work: PostedWork, event: WebhookEvent, lost: AbortSignal): Promise<Reply> {
    lost.throwIfAborted();
    const { clock } = this.#caller;
    const post = webhookPost(event, this.keys, clock.wallMs());
    const attempt = new Attempt(clock, this.settings.timeoutMs, [{ signal: lost }]);
    // A server that closes an idle connection as it is reused looks like a handler that has read
    // the request and crashed. Both count, so work that would die of it takes no such risk.
    const sending = { needsNewConnection: work.isLast, isConnecting: false };
    const sent = this.breaker.sent(work.key, work.isLast && work.attempt === 1);
    try {
      const reply = await attempt.run(() => this.#endpoint.post(post, attempt.signal, sending));
      if (reply.status < 200 || reply.status > 299) throw new FailedReply(reply, clock.wallMs());
      this.breaker.answered(sent, true);
      return reply;
    } catch (error) {
      if (lost.aborted) throw error;
      const trouble = troubleOf(error, sending);
      if (trouble === undefined) {
        this.breaker.answered(sent, false);
        throw error;
      }
      const report = { trouble, retryAfterMs: retryAfterOf(error), reason: reasonOf(error) };
      throw new JudgedFailure(error, this.breaker.failed(sent, report));
    } finally {
      attempt.end();
      this.#counters.requests++;
      this.#counters.requestsMs += clock.monotonicMs() - sent.startMs;
    }
  }

  /** Counts and logs a failed delivery. Returns the back-off in milliseconds. */
  failed(error: unknown, facts: Failure, own?: BackoffRange): number {
    this.#counters.failures++;
    this.#lastError = reasonOf(error);
    this.#failureLog.failed(this.#lastError, undefined, facts);
    const leastMs = error instanceof JudgedFailure ? error.verdict.delayMs : retryAfterOf(error);
    // A back-off may be hours long, which work that only shares an outage must not wait.
    if (isUncounted(error) && this.breaker.isOpen) return leastMs;
    return Math.max(this.#backoff.delayMs(facts.attempt, undefined, own), leastMs);
  }

  close(): void {
    this.breaker.stop();
    this.#endpoint.close();
  }

  #changed(): void {
    const { logger } = this.#caller;
    const { isOpen, reason } = this.breaker;
    if (isOpen && !this.#wasOpen)
      logger.warn(
        { reason },
        `the handler of ${this.title} is down, or rejects its work; sending only probes`,
      );
    if (!isOpen && this.#wasOpen) logger.info({}, `the handler of ${this.title} has recovered`);
    this.#wasOpen = isOpen;
    this.onChange?.();
  }
}

/**
 * With TLS 1.3, the server rejects a client certificate after the connection is established, but
 * before it reads the request. Any other error of TLS may come while the response is on its way.
 */
const handshakeAlert =
  /^ERR_SSL_.*ALERT_.*(?:CERTIFICATE|UNKNOWN_CA|ACCESS_DENIED|HANDSHAKE_FAILURE|DECRYPT_ERROR)/;

function troubleOf(error: unknown, { isConnecting }: SendAttempt): HandlerFault | undefined {
  if (error instanceof FailedReply) return error.trouble;
  const code = systemErrorCode(error) ?? "";
  const isRefused = code === "ECONNREFUSED" || handshakeAlert.test(code);
  return isConnecting || isRefused ? "unreachable" : "unanswered";
}

function retryAfterOf(error: unknown): number {
  return error instanceof FailedReply ? error.retryAfterMs : 0;
}
