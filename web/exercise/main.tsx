/**
 * The test page of the course exercise. It uses only /replace, /get, /vclock and /ws, by relative
 * URLs, so /d/NAME/test shows the document NAME.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { must } from "../../src/base/assert.ts";
import { useRefreshed } from "../documents/refreshing.ts";
import { absolute, storeToken, storedToken } from "../http.ts";
import { renderPage } from "../render-page.ts";
import { base64Of } from "../values.ts";

const retryMs = 2_000;
/** Older messages are dropped, so that the page stays usable for days. */
const messagesMaxCount = 5_000;
/** Messages that arrive within this time are rendered together. */
const batchMs = 50;

interface Message {
  readonly number: number;
  readonly text: string;
}

function TestPage() {
  const [token, setToken] = useState(storedToken());
  const [needsToken, setNeedsToken] = useState(false);
  const [answer, setAnswer] = useState({ tone: "", text: "" });
  const { connection, messages } = useMessages(token);
  const request = async (url: string, options: RequestInit) => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const response = await fetch(absolute(url), { ...options, headers, cache: "no-store" });
    const text = await response.text();
    if (response.status === 401 && token === storedToken()) setNeedsToken(true);
    const { ok, status, statusText } = response;
    return { ok, text: ok ? text : `${status}: ${text.trim() || statusText || "refused"}` };
  };
  const replace = async (body: string): Promise<void> => {
    setAnswer({ tone: "", text: "…" });
    const { ok, text } = await request("replace", { method: "POST", body }).catch(() => ({
      ok: false,
      text: "The node does not answer. The patch may or may not have been applied.",
    }));
    setAnswer(ok ? { tone: "good", text: doneText(text.trim()) } : { tone: "bad", text });
  };
  const signIn = (typed: string): void => {
    storeToken(typed.trim());
    setToken(typed.trim());
    setNeedsToken(false);
  };
  const useText = (url: string) => {
    const reasons = { keys: [token], changes: [messages], pauseMs: 0 };
    const { value, error } = useRefreshed((signal) => request(url, { signal }), reasons);
    return error === undefined ? value?.text : "The node does not answer.";
  };
  return (
    <main>
      <p class={`badge ${connection.tone}`} role="status">
        {connection.text}
      </p>
      {needsToken && (
        <form id="access" onSubmit={submitting("token", signIn)}>
          <label for="token">This node needs a token</label>
          <div class="row">
            <input
              id="token"
              type="password"
              autocomplete="current-password"
              pattern="[ -~]+"
              required
            />
            <button type="submit">Sign in</button>
          </div>
        </form>
      )}
      <h1>/replace</h1>
      <form name="replace" onSubmit={submitting("text", (text) => void replace(text))}>
        <label for="text">JSON Patch</label>
        <textarea id="text" name="text" rows={5} spellcheck={false} aria-describedby="answer" />
        <button type="submit">Submit</button>
      </form>
      <p id="answer" class={answer.tone} role="status">
        {answer.text}
      </p>
      <h1>/get</h1>
      <div id="get" class="received" tabIndex={0}>
        {useText("get")}
      </div>
      <h1>/vclock</h1>
      <div id="vclock" class="received" tabIndex={0}>
        {useText("vclock")}
      </div>
      <h1>/ws</h1>
      <Log messages={messages} />
    </main>
  );
}

/** The message log. It follows new messages while it is scrolled to the end. */
function Log({ messages }: { messages: readonly Message[] }) {
  const log = useRef<HTMLDivElement>(null);
  const { scrollTop = 0, clientHeight = 0, scrollHeight = 0 } = log.current ?? {};
  const wasAtEnd = scrollTop + clientHeight >= scrollHeight - 8;
  useLayoutEffect(() => {
    if (wasAtEnd) log.current?.scrollTo(0, log.current.scrollHeight);
  }, [messages]);
  return (
    <div ref={log} id="output" class="received" role="log" aria-label="Messages" tabIndex={0}>
      {messages.map(({ number, text }) => (
        <div key={number}>{text}</div>
      ))}
    </div>
  );
}

function useMessages(token: string | undefined) {
  const [connection, setConnection] = useState({ tone: "", text: "connecting…" });
  const [messages, setMessages] = useState<readonly Message[]>([]);
  const [attempt, setAttempt] = useState(0);
  useLayoutEffect(() => {
    const socket = new WebSocket(new URL("ws", location.href.replace(/^http/, "ws")), offer(token));
    const stop = new AbortController();
    const { signal } = stop;
    let received: Message[] = [];
    let number = 0;
    let batch: ReturnType<typeof setTimeout> | undefined;
    const show = (): void => {
      batch = undefined;
      received = received.slice(-messagesMaxCount);
      setMessages([...received]);
    };
    const opened = (): void => {
      setConnection({ tone: "good", text: "connected" });
      // Clear the list, because each connection replays the stream from its beginning.
      show();
    };
    const receive = ({ data }: MessageEvent): void => {
      received.push({ number: number++, text: String(data) });
      batch ??= setTimeout(show, batchMs);
    };
    const closed = (): void => {
      setConnection({ tone: "bad", text: "not connected" });
      setTimeout(() => signal.aborted || setAttempt(attempt + 1), retryMs);
    };
    socket.addEventListener("open", opened, { signal });
    socket.addEventListener("message", receive, { signal });
    socket.addEventListener("close", closed, { signal });
    return () => {
      stop.abort();
      clearTimeout(batch);
      socket.close();
    };
  }, [token, attempt]);
  return { connection, messages };
}

/** The WebSocket subprotocols. They carry the token, because a browser cannot add a header. */
function offer(token: string | undefined): string[] {
  if (token === undefined) return [];
  const coded = base64Of(token).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  return ["truba", `truba.bearer.${coded}`];
}

/** Truba returns the new transaction's id. Most other servers of the exercise return no body. */
function doneText(answer: string): string {
  try {
    const { Source, Id } = JSON.parse(answer) as { Source?: unknown; Id?: unknown };
    if (typeof Source === "string" && typeof Id === "number") return `Done: ${Source}:${Id}.`;
  } catch {
    // Any other response is shown unchanged.
  }
  return answer === "" ? "Done." : `Done: ${answer}`;
}

/** Returns a submit handler that passes the text of one field to `use`. */
function submitting(field: string, use: (text: string) => void) {
  return (event: Event & { readonly currentTarget: HTMLFormElement }): void => {
    event.preventDefault();
    use((must(event.currentTarget.elements.namedItem(field)) as HTMLInputElement).value);
  };
}

renderPage(<TestPage />);
