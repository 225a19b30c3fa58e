/** One subscription over HTTP: a stream of server-sent events, and requests that give it credit. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { afterSilence, type Clock, type Timer } from "../../base/time/clock.ts";
import { errorText, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Notice } from "../../protocol/notice.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import {
  channelClosed,
  type SendReclaim,
  type Subscription,
  type SubscriptionSink,
} from "../../protocol/channel.ts";
import { EventStreamDecoder, type ServerEvent } from "./event-stream.ts";
import {
  badAnswer,
  errorFrom,
  fromWire,
  type HttpExchange,
  itemsFrom,
  post,
  queryText,
  errorInResponse,
} from "./http-wire.ts";

export interface HttpStreamParts {
  readonly clock: Clock;
  /** Begins the stream. */
  open(signal: AbortSignal): Promise<Response>;
  /** Sends a request about the subscription. */
  send(sent: HttpExchange): Promise<unknown>;
  notice(notice: Notice): void;
  /**
   * Set if the stream delivers tasks or sessions, which the node reserves for a reclaim. Gives back
   * those that arrive after `close`.
   */
  readonly tooLate: ((items: readonly unknown[]) => Promise<void>) | undefined;
  readonly sink: SubscriptionSink<unknown>;
  /** The stream has ended. */
  over(): void;
}

/** A stream is considered lost after this long without data or a keep-alive. */
const silenceMaxMs = limits.eventKeepAliveMs * 2.5;

export class HttpStream implements Subscription {
  readonly #parts: HttpStreamParts;
  readonly #controller = new AbortController();
  readonly #decoder = new EventStreamDecoder();
  #id: string | undefined;
  /** Callbacks that wait for the id, or for the stream's end. */
  readonly #idWaiters: (() => void)[] = [];
  #endedBy: TrubaError | undefined;
  /** Credit not sent yet, because the id is still unknown or other credit is in flight. */
  #credit = 0;
  #ahead: number | undefined;
  /** Requests may overtake each other, which would leave the node with an outdated `ahead`. */
  #isSendingCredit = false;
  /** Resolves when the node has confirmed the graceful close, or the stream has ended. */
  readonly #stopped: Promise<void>;
  #onStopped = (): void => {};
  /** Resolves when no more items can arrive. */
  readonly #lastItem: Promise<void>;
  #onLastItem = (): void => {};
  readonly #returns: Promise<void>[] = [];
  #state: "open" | "closing" | "over" = "open";
  /** Set once no handler works on its items. */
  #isFinishing = false;
  #watch: Timer | undefined;

  constructor(parts: HttpStreamParts) {
    this.#parts = parts;
    this.#stopped = new Promise((resolve) => (this.#onStopped = resolve));
    this.#lastItem = new Promise((resolve) => (this.#onLastItem = resolve));
  }

  get #holdsWork(): boolean {
    return this.#parts.tooLate !== undefined;
  }

  get reclaim(): SendReclaim | undefined {
    return this.#holdsWork ? this.#reclaim : undefined;
  }

  readonly #reclaim: SendReclaim = async (verb, request, options) => {
    if (this.#id === undefined && this.#state !== "over") await this.#awaitId(options.signal);
    options.signal?.throwIfAborted();
    if (this.#state === "over") throw this.#endedBy ?? channelClosed();
    const sent = { ...options, ...post(`subscriptions/${this.#id}/${verb}`, request) };
    return fromWire(await this.#parts.send(sent)) as ResponseOf<typeof verb>;
  };

  #awaitId(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        offAbort(signal, wake);
        resolve();
      };
      onAbort(signal, wake);
      this.#idWaiters.push(wake);
    });
  }

  begin(): void {
    this.#run().then(
      () => this.end(new TrubaError("NOCONNECTION", "the node ended the stream")),
      (error: unknown) => {
        const known =
          error instanceof TrubaError ? error : new TrubaError("NOCONNECTION", errorText(error));
        this.end(known);
      },
    );
  }

  credit(count: number, ahead = this.#ahead): void {
    if (this.#state !== "open") return;
    this.#ahead = ahead;
    this.#credit += count;
    this.#flush();
  }

  /** The stream stays open, because ending it would return the delivered items. */
  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#flush();
  }

  async drained(): Promise<void> {
    await this.#lastItem;
    await Promise.all(this.#returns);
  }

  release(): void {
    void this.finish(limits.clientStopMaxMs);
  }

  /** Closes gracefully, so that items in flight are returned uncounted. */
  async finish(maxMs: number): Promise<void> {
    if (this.#holdsWork) {
      const mustRepeat = this.#state === "closing" && !this.#isFinishing;
      this.#isFinishing = true;
      if (mustRepeat) this.#flush();
      else this.close();
      const timer = this.#parts.clock.after(maxMs, () => this.#abort());
      await Promise.all([this.#stopped, this.#lastItem]);
      timer.cancel();
    }
    this.#abort();
  }

  #abort(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#onStopped();
    this.#onLastItem();
    for (const wake of this.#idWaiters.splice(0)) wake();
    this.#watch?.cancel();
    this.#controller.abort();
    this.#parts.over();
  }

  async #run(): Promise<void> {
    this.#resetSilenceTimer();
    const response = await this.#parts.open(this.#controller.signal);
    if (!response.ok) throw await errorInResponse(response);
    if (response.body === null) throw badAnswer("a stream without a body");
    const reader = response.body.getReader();
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      this.#resetSilenceTimer();
      for (const event of this.#decoder.push(value as Uint8Array)) this.#onEvent(event);
    }
  }

  #onEvent({ event, data }: ServerEvent): void {
    const value: unknown = JSON.parse(data);
    if (event === "subscription") this.#opened((value as { readonly id: string }).id);
    else if (event === "tasks" || event === "sessions") this.#items(itemsFrom(value));
    // Document events need no conversion.
    else if (event === "snapshot" || event === "change") this.#items([value as object]);
    else if (event === "notice") this.#noticed(fromWire(value) as Notice);
    else if (event === "stopped") this.#onLastItem();
    else if (event === "ended") this.#ended(errorFrom(value, 500));
  }

  #noticed(notice: Notice): void {
    this.#parts.notice(notice);
    // The node delivers nothing until it has heard from this stream's client.
    if (notice.type === "late")
      void this.#tell(post(`subscriptions/${this.#id}/credit`, { count: 0 }));
  }

  #opened(id: string): void {
    this.#id = id;
    for (const wake of this.#idWaiters.splice(0)) wake();
    this.#flush();
  }

  /** Handles the node ending the stream; the delivered items lose their holder. */
  #ended(error: TrubaError): void {
    const reported = error.retryable
      ? new TrubaError("NOCONNECTION", `${error.code} ${error.message}`)
      : error;
    this.end(reported);
  }

  #items(items: readonly object[]): void {
    if (this.#state === "open") this.#parts.sink.items(items);
    else if (this.#state === "closing" && this.#parts.tooLate !== undefined)
      this.#returns.push(this.#parts.tooLate(items));
  }

  /** Sends the close or the new credit, once the id is known. */
  #flush(): void {
    if (this.#id === undefined) return;
    const path = `subscriptions/${this.#id}`;
    if (this.#state !== "open") return void this.#stop(`/v1/${path}`);
    if (this.#isSendingCredit || (this.#credit === 0 && this.#ahead === undefined)) return;
    const credit = { count: this.#credit, ahead: this.#ahead };
    this.#credit = 0;
    this.#ahead = undefined;
    this.#isSendingCredit = true;
    void this.#tell(post(`${path}/credit`, credit)).then(() => {
      this.#isSendingCredit = false;
      if (this.#state === "open") this.#flush();
    });
  }

  async #stop(path: string): Promise<void> {
    const isWorking = this.#holdsWork && !this.#isFinishing;
    const query = queryText({ working: isWorking ? "true" : undefined, confirm: "true" });
    await this.#parts.send({ method: "DELETE", path: path + query }).catch(this.#onLastItem);
    if (!isWorking) this.#onStopped();
  }

  /** If a control request is lost, the stream has ended too. */
  #tell(sent: HttpExchange): Promise<unknown> {
    return this.#parts.send(sent).catch(() => {});
  }

  /** Restarts the silence timer. */
  #resetSilenceTimer(): void {
    this.#watch?.cancel();
    this.#watch = afterSilence(this.#parts.clock, silenceMaxMs, () => {
      this.end(new TrubaError("NOCONNECTION", `the stream was silent for ${silenceMaxMs} ms`));
    });
  }

  /** Like {@link end}, but first asks the node at `url`, which may be running, to reserve items. */
  leave(url: string, error: TrubaError): void {
    if (!this.#holdsWork || this.#id === undefined) return this.end(error);
    const path = `/v1/subscriptions/${this.#id}?reserve=true`;
    const untilMs = this.#parts.clock.monotonicMs() + 1_000;
    void this.#tell({ method: "DELETE", url, path, untilMs }).then(() => this.end(error));
  }

  /** Ends the stream and reports the error to the sink. */
  end(error: TrubaError): void {
    // The handlers of a stopping worker still need their items.
    const isReported = this.#state === "open" || (this.#state === "closing" && this.#holdsWork);
    this.#endedBy ??= error;
    this.#abort();
    if (isReported) this.#parts.sink.ended(error);
  }
}
