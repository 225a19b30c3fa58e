/** Serves a mount through the `Request` and `Response` of the Fetch standard. */
import { Readable } from "node:stream";
import { offAbort, onAbort } from "../../base/abort.ts";
import { limits } from "../../base/limits.ts";
import { type Chunks, type Mount, bodyConsumed, readVisitBody, visitorLeft } from "./mount.ts";

/** With these, a short response frees its connection even if nobody reads it. */
const readAheadChunks = 2;

export async function serveFetch(mount: Mount, request: Request): Promise<Response> {
  const { host, pathname, search } = new URL(request.url);
  // When a visitor leaves, some frameworks abort the request, and others cancel the response.
  const gone = new AbortController();
  const leave = (): void => gone.abort(visitorLeft());
  // This also keeps the request alive. A collected request's signal no longer aborts.
  const end = (): void => offAbort(request.signal, leave);
  if (request.signal.aborted) leave();
  else onAbort(request.signal, leave);
  const { chunks, ...head } = await mount.answer({
    incoming: request,
    method: request.method,
    url: pathname + search,
    wholeUrl: pathname + search,
    headers: {
      // The Host header wins, because Next.js puts its own address into the URL.
      host,
      ...Object.fromEntries(request.headers),
      // Next.js would compress a compressed body again.
      "accept-encoding": "identity",
    },
    keepsTrailingSlash: false,
    signal: gone.signal,
    body: () => bodyOf(request, gone.signal),
  });
  if (chunks === undefined) {
    // HEAD may have opened an event stream.
    leave();
    end();
  }
  const isDownload = "content-disposition" in head.headers;
  return new Response(chunks && streamOf(chunks, { gone, end, isDownload }), head);
}

async function bodyOf({ body, bodyUsed }: Request, signal: AbortSignal): Promise<Uint8Array> {
  if (body === null) return Buffer.alloc(0);
  if (bodyUsed || body.locked) throw bodyConsumed();
  const source = Readable.fromWeb(body, { signal });
  let bytes = 0;
  source.on("data", ({ length }: Buffer) => {
    bytes += length;
    if (bytes > limits.consoleDiscardMaxBytes) source.destroy();
  });
  return readVisitBody(source);
}

interface StreamParts {
  readonly gone: AbortController;
  readonly isDownload: boolean;
  readonly end: () => void;
}

function streamOf(chunks: Chunks, { gone, end, isDownload }: StreamParts): ReadableStream {
  const { signal } = gone;
  let isOpen = true;
  const start = (controller: ReadableStreamDefaultController): void => {
    const stop = (): void => {
      // Frameworks log a stream's error. But a backup that was cut short must not look complete.
      if (isDownload) controller.error(signal.reason);
      else if (isOpen) controller.close();
      void chunks.return().then(end, end);
    };
    if (signal.aborted) stop();
    else onAbort(signal, stop);
  };
  const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
    try {
      const next = await chunks.next();
      if (signal.aborted) return;
      if (next.done !== true) return controller.enqueue(next.value);
      controller.close();
    } catch (error) {
      controller.error(error);
    }
    isOpen = false;
    end();
  };
  const cancel = (): void => {
    isOpen = false;
    gone.abort(visitorLeft());
  };
  return new ReadableStream({ start, pull, cancel }, { highWaterMark: readAheadChunks });
}
