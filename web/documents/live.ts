/**
 * Follows a document by server-sent events. They are read through `fetch`, because `EventSource`
 * cannot send a token. Each connection begins with a snapshot, so no change is missed.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { must } from "../../src/base/assert.ts";
import type { Json } from "../../src/base/json.ts";
import { EventStreamDecoder } from "../../src/client/http/event-stream.ts";
import { Tree } from "../../src/patch/tree.ts";
import type { DocumentEvent } from "../../src/protocol/documents.ts";
import { NoResponseError, type Problem, ResponseError, send } from "../http.ts";
import { useStatus } from "../node-context.ts";
import { type Polled, useLoading } from "../polling.ts";
import { keepsShape, maybeApply, operationsOf } from "./operations.ts";
import { documentUrl } from "./requests.ts";

/** The node sends a keep-alive every 15 s, so a connection that is silent this long is dead. */
const silenceMaxMs = 60_000;
/** A tab hidden this long disconnects, as browsers allow only six connections per host. */
const hiddenMaxMs = 60_000;
const highlightMs = 1_600;
const highlightMaxCount = 500;

/** Each change creates a new object of this type, but modifies `value` in place. */
export interface LiveDocument {
  readonly name: string;
  readonly value: Json;
  /** Stays the same object while only scalars change, so that the tree keeps its layout. */
  readonly shape: object;
  readonly transactions: number;
  readonly final: number;
  readonly sources: readonly string[];
  /** Recently changed pointers, each with the time at which its highlight ends. */
  readonly highlights: ReadonlyMap<string, number>;
}

/** `error` is set from the loss of the connection until the next snapshot. */
export function useLiveDocument(name: string): Polled<LiveDocument> {
  const [live, setLive] = useState<Polled<LiveDocument>>({});
  const connection = useRef<AbortController | undefined>(undefined);
  const isWanted = useWasRecentlyVisible();
  useLayoutEffect(
    () => () => {
      connection.current?.abort();
      connection.current = undefined;
    },
    [isWanted],
  );
  // The frame polls the node's status, and each response triggers a reconnect if one is needed.
  useLayoutEffect(() => {
    if (!isWanted || connection.current !== undefined) return;
    const { signal } = (connection.current = new AbortController());
    let frame = 0;
    const show = (value: LiveDocument): void => {
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(() => setLive({ value }));
    };
    follow(name, signal, show).catch((error: unknown) => {
      if (signal.aborted) return;
      cancelAnimationFrame(frame);
      connection.current = undefined;
      setLive(({ value }) => ({ value, error }));
    });
  }, [isWanted, useStatus()]);
  useLoading((live.value ?? live.error) === undefined);
  return live;
}

async function follow(name: string, signal: AbortSignal, show: (document: LiveDocument) => void) {
  const highlights = new Map<string, number>();
  let tree = new Tree({});
  let shape = {};
  for await (const event of eventsOf(name, signal)) {
    const nowMs = Date.now();
    for (const [pointer, untilMs] of highlights) if (untilMs < nowMs) highlights.delete(pointer);
    if (event.kind === "snapshot" || !keepsShape(tree.value, operationsOf(event))) shape = {};
    if (event.kind === "snapshot") tree = new Tree(JSON.parse(event.text) as Json);
    else {
      if (!maybeApply(tree, operationsOf(event))) throw new Error("The page has missed a change.");
      for (const { path } of operationsOf(event))
        if (highlights.size < highlightMaxCount) highlights.set(path, nowMs + highlightMs);
    }
    const { transactions, final } = event;
    const sources = Object.keys(event.vclock).sort();
    show({ name, value: tree.value, shape, transactions, final, sources, highlights });
  }
}

/** Yields the document's events. It never returns, and throws when the stream ends. */
async function* eventsOf(name: string, signal: AbortSignal): AsyncGenerator<DocumentEvent> {
  const end = new AbortController();
  const watch = () => setTimeout(() => end.abort(), silenceMaxMs);
  let silence = watch();
  try {
    const { body } = await send(documentUrl(name, "/events"), {
      headers: { accept: "text/event-stream" },
      signal: AbortSignal.any([signal, end.signal]),
    });
    const reader = must(body).getReader();
    const decoder = new EventStreamDecoder();
    for (;;) {
      const bytes = (await reader.read().catch(() => undefined))?.value;
      if (bytes === undefined) throw new NoResponseError("the stream of events has ended");
      clearTimeout(silence);
      silence = watch();
      for (const { event, data } of decoder.push(bytes)) {
        if (event === "ended") throw new ResponseError(503, JSON.parse(data) as Problem);
        if (event === "snapshot" || event === "change") yield JSON.parse(data) as DocumentEvent;
      }
    }
  } finally {
    clearTimeout(silence);
    end.abort();
  }
}

function useWasRecentlyVisible(): boolean {
  const [wasVisible, setWasVisible] = useState(true);
  useLayoutEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const check = (): void => {
      clearTimeout(timer);
      if (document.hidden) timer = setTimeout(() => setWasVisible(false), hiddenMaxMs);
      else setWasVisible(true);
    };
    check();
    document.addEventListener("visibilitychange", check);
    return () => {
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", check);
    };
  }, []);
  return wasVisible;
}
