/** Reads server-sent events from a socket, as a browser would. */
import { once } from "node:events";
import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { must } from "../../../src/base/assert.ts";
import type { Address } from "../../../src/base/network/network.ts";
import { until } from "../../support/checks.ts";

export interface ReadEvent {
  readonly event: string;
  readonly data: unknown;
}

export class EventReader {
  readonly #events: ReadEvent[] = [];
  readonly #response: IncomingMessage;
  comments = 0;
  ended = false;
  #text = "";

  private constructor(response: IncomingMessage) {
    this.#response = response;
    response.setEncoding("utf8");
    response.on("data", (chunk: string) => this.#take(chunk));
    response.on("error", () => {});
    response.on("close", () => {
      this.ended = true;
    });
  }

  /** Opens a stream. Rejects with the HTTP status if it is not 200. */
  static async open(address: Address, path: string, headers = {}): Promise<EventReader> {
    const asked = request({
      ...address,
      path,
      headers: { accept: "text/event-stream", ...headers },
    });
    asked.on("error", () => {});
    const [response] = (await once(asked.end(), "response")) as [IncomingMessage];
    if (response.statusCode === 200) return new EventReader(response);
    response.destroy();
    throw new Error(`status ${response.statusCode}`);
  }

  get headers(): IncomingMessage["headers"] {
    return this.#response.headers;
  }

  /** Returns the next event, or rejects if none arrives in time. */
  async next(timeoutMs = 10_000): Promise<ReadEvent> {
    await until(() => this.#events.length > 0 || this.ended, "an event came", timeoutMs);
    return must(this.#events.shift(), "the stream has ended");
  }

  pause(): void {
    this.#response.pause();
  }

  resume(): void {
    this.#response.resume();
  }

  close(): void {
    this.#response.destroy();
  }

  #take(chunk: string): void {
    this.#text += chunk;
    for (let end = this.#text.indexOf("\n\n"); end >= 0; end = this.#text.indexOf("\n\n")) {
      const block = this.#text.slice(0, end);
      this.#text = this.#text.slice(end + 2);
      if (block.startsWith(":")) {
        this.comments++;
        continue;
      }
      const event = /^event: (.*)$/m.exec(block)?.[1] ?? "";
      const data = /^data: (.*)$/m.exec(block)?.[1] ?? "null";
      this.#events.push({ event, data: JSON.parse(data) as unknown });
    }
  }
}
