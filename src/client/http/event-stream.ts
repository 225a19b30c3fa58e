/** Feeds chunks of bytes to `eventsource-parser`, which reads server-sent events from text. */
import { createParser } from "eventsource-parser";

export interface ServerEvent {
  /** `message` unless named. */
  readonly event: string;
  readonly data: string;
}

export class EventStreamDecoder {
  readonly #toText = new TextDecoder();
  readonly #events: ServerEvent[] = [];
  readonly #parser = createParser({
    onEvent: ({ event = "message", data }) => void this.#events.push({ event, data }),
  });

  /** Returns the events that these bytes complete. A chunk may end inside a character. */
  push(bytes: Uint8Array): ServerEvent[] {
    this.#parser.feed(this.#toText.decode(bytes, { stream: true }));
    return this.#events.splice(0);
  }
}
