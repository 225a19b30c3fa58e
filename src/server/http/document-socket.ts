/**
 * A document's events by WebSocket, at the address of its server-sent events. Each message is one
 * event in JSON, with the event's name as its `kind`. Client messages are ignored.
 */
import { type Clock, type Timer, afterSilence } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type MessageLink, closeCodes } from "../../documents/links/message-link.ts";
import { checkDocumentName } from "../../protocol/text-formats.ts";
import type { ServerContext } from "../server-context.ts";
import type { Reader, UnreadAnswers } from "../unread-answers.ts";
import type { UpgradeRoute } from "../websocket/upgrades.ts";
import type { DocumentStreams } from "./document-streams.ts";
import type { EventOutput } from "./event-output.ts";
import { problemOf } from "./problem.ts";
import { documentEventsPath } from "./routes/document-event-routes.ts";

/** A client with more unread bytes counts as slow. Server-sent events buffer about as much. */
const fullAtBytes = 65_536;

/** Small, because client messages are ignored. */
const clientMessageMaxBytes = 4_096;

/** The WebSocket route for document event streams. */
export function documentEventUpgrade(
  streams: DocumentStreams,
  context: Pick<ServerContext, "clock" | "unread">,
): UpgradeRoute {
  return {
    path: documentEventsPath,
    role: () => "read",
    open: (call) => {
      const name = call.parameters["name"] ?? "";
      checkDocumentName(name);
      const link = call.accept({ maxMessageBytes: clientMessageMaxBytes, compress: false });
      if (link === undefined) return;
      const output = new SocketEvents(link, context);
      try {
        streams.open(name, output);
      } catch (error) {
        if (!(error instanceof TrubaError)) throw error;
        output.send("ended", problemOf(error));
        output.end();
      }
    },
  };
}

export class SocketEvents implements EventOutput, Reader {
  readonly #link: MessageLink;
  readonly #clock: Clock;
  readonly #unread: UnreadAnswers;
  /** Set while the client is slow. */
  #timer: Timer | undefined;
  #over = false;
  #drained: () => void = () => {};
  #closed: () => void = () => {};
  readonly #retry = (): void => this.#drained();

  constructor(link: MessageLink, { clock, unread }: Pick<ServerContext, "clock" | "unread">) {
    this.#link = link;
    this.#clock = clock;
    this.#unread = unread;
    link.bind({
      message: () => {},
      binary: () => {},
      drained: () => this.#handleDrain(),
      closed: () => {
        this.#over = true;
        this.#timer?.cancel();
        unread.forget(this);
        this.#closed();
      },
    });
  }

  get full(): boolean {
    return this.#isSlow || !this.#unread.admits(true, this.#retry);
  }

  get unreadBytes(): number {
    return this.#link.bufferedBytes;
  }

  destroy(): void {
    this.#link.close(closeCodes.refused, "the client is not reading");
  }

  get #isSlow(): boolean {
    return this.#link.bufferedBytes > fullAtBytes;
  }

  send(event: string, data: unknown): void {
    this.sendText(event, JSON.stringify(data));
  }

  /** Adds the event's name as `kind` unless the JSON has it. */
  sendText(event: string, json: string): void {
    const kind = `{"kind":${JSON.stringify(event)}`;
    const members = json.slice(1);
    this.#link.send(json.startsWith(kind) ? json : `${kind},${members}`, false);
    if (!this.#isSlow) return;
    this.#unread.count(this);
    // Disconnect a client that reads nothing for too long.
    this.#timer ??= afterSilence(this.#clock, limits.eventStallMaxMs, () => this.destroy());
  }

  end(): void {
    this.#link.close(closeCodes.goingAway, "the stream has ended");
  }

  onDrained(listener: () => void): void {
    this.#drained = listener;
  }

  onClosed(listener: () => void): void {
    this.#closed = listener;
    if (this.#over) this.#clock.soon(listener);
  }

  #handleDrain(): void {
    if (this.#timer === undefined || this.#isSlow) return;
    this.#unread.count(this);
    this.#timer.cancel();
    this.#timer = undefined;
    this.#drained();
  }
}
