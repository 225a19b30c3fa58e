/** Holds the database, serves the page, and passes messages and events between the two. */
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { open } from "truba";
import { chat, modelCalls } from "./definitions.js";

const { PORT = 3000 } = process.env;
const messageMaxBytes = 100_000;
const files = new Map([
  ["/", ["index.html", "text/html"]],
  ["/page.js", ["page.js", "text/javascript"]],
]);

const db = await open("./data", { shared: true });
await db.queue(modelCalls).create();
const chats = db.workflows(chat);
// This example has no login. With one, pass a function of the request as the role.
const showConsole = db.console({ role: "read", path: "/console" });

async function route(request, response) {
  const { method, url, headers } = request;
  if (url.startsWith("/console")) return showConsole(request, response);
  if (files.has(url)) {
    const [name, type] = files.get(url);
    return response
      .writeHead(200, { "content-type": type })
      .end(await readFile(new URL(`public/${name}`, import.meta.url)));
  }
  const [, id, approval] = /^\/chats\/([\w-]{1,64})(?:\/approvals\/([\w-]{36}))?$/.exec(url) ?? [];
  if (id === undefined) return response.writeHead(404).end();
  if (method !== "POST") return sendEvents(id, Number(headers["last-event-id"] ?? 0), response);

  const bytes = Number(headers["content-length"]);
  if (!(bytes > 0 && bytes <= messageMaxBytes))
    return response.writeHead(400).end(`a message must have 1 to ${messageMaxBytes} bytes`);
  const body = await text(request);
  const requestId = headers["idempotency-key"];
  if (approval === undefined) await chats.signal(id, "message", body, { start: null, requestId });
  else await chats.signal(id, `approval ${approval}`, body);
  return response.writeHead(204).end();
}

/** Whenever this response ends, the browser asks again with the id of its last event. */
function sendEvents(id, after, response) {
  const gone = new AbortController();
  response.writeHead(200, { "content-type": "text/event-stream" }).on("close", () => gone.abort());
  return pipeline(async function* () {
    yield "retry: 500\n\n";
    try {
      for await (const event of chats.events(id, { after, signal: gone.signal }))
        yield `id: ${event.number}\ndata: ${JSON.stringify(event)}\n\n`;
    } catch (error) {
      // Only the first message starts the run.
      if (error.code !== "NORUN") throw error;
    }
  }, response);
}

createServer((request, response) => {
  route(request, response).catch((error) => {
    if (!response.headersSent) response.writeHead(500).end(error.message);
  });
}).listen(PORT, "127.0.0.1", () => console.log(`The chat is at http://127.0.0.1:${PORT}/`));
