/** One handler as this node sees it: timed requests, the breaker, back-off and counters. */
import { errorText, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { Attempt } from "../client/attempt.ts";
import { Backoff } from "../client/backoff.ts";
import type { Caller } from "../client/caller.ts";
import { Complaints } from "../client/complaints.ts";
import { Breaker } from "./breaker.ts";
import type { Endpoint, Post, Reply } from "./endpoint.ts";
import { type WebhookEvent, webhookPost } from "./webhook.ts";

export interface HandlerSettings {
  readonly source: "kind" | "queue";
  /** Of the kind or queue. */
  readonly name: string;
  /** Keys that sign each request; none: requests have no signature. */
  readonly keys: readonly Buffer[];
  /** For one request with its whole answer. */
  readonly timeoutMs: number;
  /** Deliveries that this node runs at once. */
  readonly concurrency: number;
  /** The back-off after a first failure. */
  readonly delayMs: number;
}

/** Counted by this node since its start. */
export interface HandlerStatus extends Pick<HandlerSettings, "source" | "name"> {
  /** The breaker is closed. */
  readonly up: boolean;
  readonly requests: number;
  /** Time of all those requests. */
  readonly requestsMs: number;
  readonly failures: number;
  readonly lastError?: string;
}

/** These speak of the service. Any other status may be caused by one session or task. */
const downStatuses: ReadonlySet<number> = new Set([429, 502, 503, 504]);

export class RemoteHandler {
  readonly settings: HandlerSettings;
  /** `kind "checkout"`, for the log. */
  readonly title: string;
  /** Called when {@link slots} may have changed. */
  onSlots: (() => void) | undefined;
  readonly #caller: Caller;
  readonly #endpoint: Endpoint;
  readonly #breaker: Breaker;
  readonly #backoff: Backoff;
  readonly #complaints: Complaints<never>;
  readonly #counters = { requests: 0, requestsMs: 0, failures: 0 };
  #lastError: string | undefined;

  constructor(caller: Caller, settings: HandlerSettings, endpoint: Endpoint) {
    const { source, name, delayMs } = settings;
    this.settings = settings;
    this.title = `${source} ${JSON.stringify(name)}`;
    this.#caller = caller;
    this.#endpoint = endpoint;
    this.#breaker = new Breaker(caller.clock, () => this.onSlots?.());
    const maxMs = Math.max(delayMs, limits.handlerBackoffMaxMs);
    this.#backoff = new Backoff(caller.random, delayMs, maxMs);
    this.#complaints = new Complaints(caller, this.title, undefined);
  }

  /** Deliveries that may run at once now. */
  get slots(): number {
    return this.#breaker.slots(this.settings.concurrency);
  }

  get status(): HandlerStatus {
    const { source, name } = this.settings;
    const status = { source, name, up: this.#breaker.isClosed, ...this.#counters };
    return this.#lastError === undefined ? status : { ...status, lastError: this.#lastError };
  }

  /** Posts an event, and rejects unless the status is 2xx. `lost` drops the request. */
  async ask(event: WebhookEvent, lost: AbortSignal): Promise<Reply> {
    lost.throwIfAborted();
    const { clock } = this.#caller;
    const post = webhookPost(event, this.settings.keys, clock.wallMs());
    const attempt = new Attempt(clock, this.settings.timeoutMs, [() => lost]);
    const startMs = clock.monotonicMs();
    let isUp = false;
    try {
      const reply = await attempt.run(() => this.#send(post, attempt.signal));
      isUp = !downStatuses.has(reply.status);
      if (reply.status < 200 || reply.status > 299) throw new FailedReply(reply, clock.wallMs());
      return reply;
    } finally {
      attempt.end();
      this.#counters.requests++;
      this.#counters.requestsMs += clock.monotonicMs() - startMs;
      if (!lost.aborted) this.#found(isUp);
    }
  }

  /** Counts and logs a failed delivery. Returns the back-off in milliseconds. */
  failed(
    error: unknown,
    facts: { readonly attempt: number; readonly id: string | number },
  ): number {
    this.#counters.failures++;
    this.#lastError = errorText(error);
    this.#complaints.failed(this.#lastError, undefined, facts);
    const askedMs = error instanceof FailedReply ? error.retryAfterMs : 0;
    return Math.max(this.#backoff.delayMs(facts.attempt), askedMs);
  }

  close(): void {
    this.#breaker.stop();
    this.#endpoint.close();
  }

  /** A server may close an idle connection just as it is used, so a reset gets a second try. */
  async #send(post: Post, signal: AbortSignal): Promise<Reply> {
    try {
      return await this.#endpoint.post(post, signal);
    } catch (error) {
      const code = systemErrorCode(error);
      if (signal.aborted || (code !== "ECONNRESET" && code !== "EPIPE")) throw error;
      return await this.#endpoint.post(post, signal);
    }
  }

  #found(isUp: boolean): void {
    const { logger } = this.#caller;
    const wasClosed = this.#breaker.isClosed;
    if (isUp) this.#breaker.answered();
    else this.#breaker.unanswered();
    if (wasClosed === this.#breaker.isClosed) return;
    if (isUp) logger.info({}, `the handler of ${this.title} answers again`);
    else logger.warn({}, `the handler of ${this.title} is down: it gets one probe at a time`);
  }
}

/** An answer whose status is not 2xx. */
class FailedReply extends Error {
  /** From Retry-After, which is seconds or a date (RFC 9110 §10.2.3); 0 without it. */
  readonly retryAfterMs: number;

  constructor({ status, body, retryAfter = "" }: Reply, nowMs: number) {
    const text = body.toString("utf8", 0, 256).trim();
    super(`the handler answered ${status}${text === "" ? "" : `: ${shown(text)}`}`);
    const isSeconds = /^\d+$/.test(retryAfter);
    const ms = isSeconds ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - nowMs;
    this.retryAfterMs = ms > 0 ? Math.min(ms, limits.handlerWaitMaxMs) : 0;
  }
}
