/**
 * Multiplexes a client's event streams on one connection (`/v1/streams`), since a browser opens at
 * most six per host over all tabs. Each stream looks like a separate `Response`. A node without
 * that route gets one request per stream.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import type { Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { EventStreamDecoder } from "./event-stream.ts";
import { type HttpExchange, post } from "./http-wire.ts";

export interface SharedStreamsParts {
  readonly clock: Clock;
  fetch(sent: HttpExchange): Promise<Response>;
}

const headers = { accept: "text/event-stream" };
const comment = new TextEncoder().encode(":\n\n");

export class SharedStreams {
  readonly #parts: SharedStreamsParts;
  #connection: Multiplex | undefined;
  /** The node lacks the route, or several nodes share one host name. */
  #isUnsupported = false;

  constructor(parts: SharedStreamsParts) {
    this.#parts = parts;
  }

  /** Opens the stream at `path`. Rejects if the connection is lost, or with BADQUEUENAME. */
  async open(path: string, signal: AbortSignal): Promise<Response> {
    if (!this.#isUnsupported) {
      this.#connection ??= new Multiplex(this.#parts, (connection) => {
        if (this.#connection === connection) this.#connection = undefined;
      });
      const answer = await this.#connection.open(path, signal);
      if (answer !== undefined) return answer;
      this.#isUnsupported = true;
    }
    // The URL would lose this segment, and lead to another route.
    const [, name] = /^\/v1\/queues\/(\.\.?)\//.exec(path) ?? [];
    if (name !== undefined)
      throw new TrubaError(
        "BADQUEUENAME",
        `the queue "${name}" cannot be named in a URL, and /v1/streams is not available at this address; connect over RESP, or use another name`,
      );
    return this.#parts.fetch({ method: "GET", path, headers, signal });
  }
}

type Controller = ReadableStreamDefaultController<Uint8Array>;

class Multiplex {
  readonly #parts: SharedStreamsParts;
  readonly #over: (connection: Multiplex) => void;
  readonly #abort = new AbortController();
  readonly #streams = new Map<number, Controller>();
  /** The signals of the streams that are requested, and neither open nor aborted yet. */
  readonly #waiting = new Set<AbortSignal>();
  #last = 0;
  #isOver = false;
  #beatMs: number;
  /** The connection's id, or the node's error response. */
  readonly #id: Promise<string | Response>;

  constructor(parts: SharedStreamsParts, over: (connection: Multiplex) => void) {
    this.#parts = parts;
    this.#over = over;
    this.#beatMs = parts.clock.monotonicMs();
    this.#id = new Promise((resolve, reject) => {
      this.#run(resolve).then(
        () => reject(this.#end(new Error("the node closed the connection"))),
        (error: unknown) => reject(this.#end(error)),
      );
    });
    // `open` reports the error.
    this.#id.catch(() => {});
  }

  /** Resolves with `undefined` if streams cannot share a connection to this node. */
  async open(path: string, signal: AbortSignal): Promise<Response | undefined> {
    const stopWaiting = (): void => {
      offAbort(signal, stopWaiting);
      this.#waiting.delete(signal);
      this.#endIfUnused();
    };
    this.#waiting.add(signal);
    onAbort(signal, stopWaiting);
    try {
      const id = await this.#id;
      if (typeof id !== "string") return id.status === 404 ? undefined : id.clone();
      signal.throwIfAborted();
      return await this.#begin(id, path, signal);
    } finally {
      stopWaiting();
    }
  }

  async #begin(id: string, path: string, signal: AbortSignal): Promise<Response | undefined> {
    const number = ++this.#last;
    const close = (): void => {
      offAbort(signal, abort);
      if (!this.#streams.delete(number)) return;
      // If all streams end together, closing the connection is enough.
      queueMicrotask(() => {
        if (!this.#endIfUnused()) this.#remove(id, number);
      });
    };
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => void this.#streams.set(number, controller),
      cancel: close,
    });
    const abort = (): void => {
      this.#streams.get(number)?.error(signal.reason);
      close();
    };
    onAbort(signal, abort);
    const answer = await this.#request(post(`streams/${id}`, { stream: number, path }));
    if (answer.ok) {
      // It was aborted while opening, so its items must go back.
      if (!this.#streams.has(number)) this.#remove(id, number);
      return new Response(body);
    }
    this.#streams.delete(number);
    offAbort(signal, abort);
    const problem = (await answer
      .clone()
      .json()
      .catch(() => undefined)) as { code?: unknown } | undefined;
    if (problem?.code !== "NOSUBSCRIPTION") return answer;
    if (this.#abort.signal.aborted || this.#isOver) throw new Error("the connection was lost");
    // The connection is open, so a proxy has sent the request to another node.
    return undefined;
  }

  /**
   * Closes one stream. If the request is lost, the connection and its streams have ended anyway.
   */
  #remove(id: string, number: number): void {
    this.#request({ method: "DELETE", path: `/v1/streams/${id}/${number}` }).catch(() => {});
  }

  /** Sends a request about the connection, and stops waiting for its response when that closes. */
  async #request(sent: HttpExchange): Promise<Response> {
    const { signal } = this.#abort;
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    signal.throwIfAborted();
    onAbort(signal, abort);
    try {
      return await this.#parts.fetch({ ...sent, signal: controller.signal });
    } finally {
      offAbort(signal, abort);
    }
  }

  async #run(opened: (id: string | Response) => void): Promise<void> {
    const { signal } = this.#abort;
    const answer = await this.#parts.fetch({ method: "GET", path: "/v1/streams", headers, signal });
    if (!answer.ok || answer.body === null) return opened(answer);
    const decoder = new EventStreamDecoder();
    const reader = answer.body.getReader();
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return undefined;
      this.#beat();
      for (const { event, data } of decoder.push(value)) {
        if (event === "connection") opened((JSON.parse(data) as { readonly id: string }).id);
        else this.#route(event, data);
      }
    }
  }

  /** Routes an event to its stream: `7 snapshot` is the event `snapshot` of stream 7. */
  #route(event: string, data: string): void {
    const [number = "", name = ""] = event.split(" ");
    const controller = this.#streams.get(Number(number));
    if (controller === undefined) return;
    if (name !== "closed")
      return controller.enqueue(new TextEncoder().encode(`event: ${name}\ndata: ${data}\n\n`));
    this.#streams.delete(Number(number));
    controller.close();
    return void this.#endIfUnused();
  }

  /** Passes a keep-alive on to all streams. */
  #beat(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#beatMs < limits.eventKeepAliveMs / 2) return;
    this.#beatMs = nowMs;
    for (const controller of this.#streams.values()) controller.enqueue(comment);
  }

  #endIfUnused(): boolean {
    if (this.#streams.size > 0 || this.#waiting.size > 0) return false;
    this.#over(this);
    this.#abort.abort();
    return true;
  }

  #end(error: unknown): unknown {
    this.#isOver = true;
    this.#over(this);
    for (const controller of this.#streams.values()) controller.error(error);
    this.#streams.clear();
    this.#endIfUnused();
    return error;
  }
}
