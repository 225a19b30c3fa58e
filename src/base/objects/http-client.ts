/**
 * Sends requests to one HTTP server. `fetch` does not report the progress of an upload, so it could
 * not tell a slow link from a dead one. Idle connections do not keep the process alive.
 */
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { offAbort, onAbort } from "../abort.ts";
import { TrubaError, systemErrorCode } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Clock, Timer } from "../time/clock.ts";
import { type Watch, watched } from "./watched-call.ts";

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** An upload notes its progress after each chunk. */
const chunkBytes = 262_144;
/** Some proxies never send `100 Continue`. */
const continueMaxMs = 1_000;

export class HttpClient {
  readonly #clock: Clock;
  #agent: Agent | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Follows no redirect. Rejects with a system error, a TrubaError, or the signal's reason. */
  send(request: HttpRequest, signal: AbortSignal | undefined): Promise<HttpAnswer> {
    const options = { clock: this.#clock, subject: request.url.origin, signal };
    return watched(options, (watch) =>
      (request.body?.length ?? 0) > chunkBytes
        ? this.#exchange(request, watch, true)
        : this.#exchangeOrRepeat(request, watch),
    );
  }

  /**
   * A router may drop a connection without a word. So a request without a response is sent again, on
   * a new connection. The first one stays open, because the store may just be slow.
   */
  async #exchangeOrRepeat(request: HttpRequest, watch: Watch): Promise<HttpAnswer> {
    const over = new AbortController();
    let timer: Timer | undefined;
    const end = (): void => {
      timer?.cancel();
      over.abort(watch.signal.reason);
    };
    onAbort(watch.signal, end);
    const noteProgress = (): void => {
      timer?.cancel();
      watch.noteProgress();
    };
    try {
      return await new Promise((resolve, reject) => {
        const send = (mayReuse: boolean): void => {
          const both = { signal: over.signal, noteProgress };
          this.#exchange(request, both, mayReuse).then(resolve, reject);
        };
        timer = this.#clock.after(limits.storeRepeatAfterMs, () => send(false));
        send(true);
      });
    } finally {
      end();
    }
  }

  async #exchange(request: HttpRequest, watch: Watch, mayReuse: boolean): Promise<HttpAnswer> {
    const outgoing = this.#open(request, mayReuse);
    const destroy = (): void => void outgoing.destroy();
    onAbort(watch.signal, destroy);
    let incoming: IncomingMessage | undefined;
    try {
      incoming = await this.#upload(outgoing, request.body, watch);
      const body = await readBody(incoming, watch);
      // After an early answer, the server would take the next request for the rest of this one.
      if (!outgoing.writableEnded) outgoing.destroy();
      return { status: incoming.statusCode ?? 0, headers: incoming.headers, body };
    } catch (error) {
      outgoing.destroy();
      watch.signal.throwIfAborted();
      // A server may close an idle connection while a request is on its way.
      const isClosed = /^(ECONNRESET|ECONNABORTED|EPIPE)$/.test(systemErrorCode(error) ?? "");
      if (!isClosed || !outgoing.reusedSocket || incoming !== undefined) throw error;
      return await this.#exchange(request, watch, false);
    } finally {
      offAbort(watch.signal, destroy);
    }
  }

  #open({ method, url, headers, body }: HttpRequest, mayReuse: boolean): ClientRequest {
    // Loaded here, because most programs never need them.
    const http =
      url.protocol === "https:"
        ? process.getBuiltinModule("node:https")
        : process.getBuiltinModule("node:http");
    this.#agent ??= new http.Agent({ keepAlive: true, timeout: limits.storeIdleMaxMs });
    const all = { ...headers };
    if (body !== undefined) all["content-length"] = String(body.length);
    // A server that refuses an upload midway resets the connection, and its reason is lost.
    if (body !== undefined && body.length > chunkBytes) all["expect"] = "100-continue";
    return http.request(url.href, { method, headers: all, agent: mayReuse && this.#agent });
  }

  #upload(
    outgoing: ClientRequest,
    body: Buffer | undefined,
    watch: Watch,
  ): Promise<IncomingMessage> {
    const answered = new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.on("response", resolve).on("error", reject);
    });
    if (body === undefined || body.length <= chunkBytes) {
      outgoing.end(body);
      return answered;
    }
    const begin = (): void => {
      timer.cancel();
      outgoing.off("continue", begin);
      writeChunks(outgoing, body, watch);
    };
    const timer = this.#clock.after(continueMaxMs, begin);
    outgoing.on("continue", begin);
    return answered.finally(() => timer.cancel());
  }
}

function writeChunks(outgoing: ClientRequest, rest: Buffer, watch: Watch): void {
  watch.noteProgress();
  if (rest.length <= chunkBytes) outgoing.end(rest, watch.noteProgress);
  else
    outgoing.write(rest.subarray(0, chunkBytes), (error) => {
      if (!error) writeChunks(outgoing, rest.subarray(chunkBytes), watch);
    });
}

async function readBody(incoming: IncomingMessage, watch: Watch): Promise<Buffer> {
  const chunks: Buffer[] = [];
  const announcedBytes = Number(incoming.headers["content-length"] ?? 0);
  let bytes = 0;
  watch.noteProgress();
  for await (const chunk of incoming as AsyncIterable<Buffer>) {
    watch.noteProgress();
    chunks.push(chunk);
    bytes += chunk.length;
    if (Math.max(bytes, announcedBytes) <= limits.archiveObjectMaxBytes) continue;
    const text = `the answer has more than ${limits.archiveObjectMaxBytes.toLocaleString("en-US")} bytes, so it is not part of an archive`;
    throw new TrubaError("BADCONFIG", text);
  }
  return Buffer.concat(chunks, bytes);
}
