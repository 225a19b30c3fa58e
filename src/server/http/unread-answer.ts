/** Counts unread HTTP responses toward the node's limit. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Reader, UnreadAnswers } from "../unread-answers.ts";

/** Connections whose client has read at least one response. */
const readingSockets = new WeakSet<Socket>();

/** Resolves when the node can buffer the response to a request. */
export function roomForAnswer(unread: UnreadAnswers, { socket }: IncomingMessage): Promise<void> {
  const isReading = readingSockets.has(socket);
  return new Promise((resolve) => {
    const check = (): void => {
      if (socket.destroyed || unread.admits(isReading, check)) resolve();
    };
    check();
  });
}

/** Counts a response that is about to be sent, until the client has read it. */
export function countAnswer(unread: UnreadAnswers, response: ServerResponse, bytes: number): void {
  const { socket } = response;
  const reader: Reader = {
    get unreadBytes() {
      return response.writableEnded ? response.writableLength : bytes;
    },
    destroy: () => response.destroy(),
  };
  unread.count(reader);
  response.once("finish", () => {
    if (socket !== null) readingSockets.add(socket);
  });
  response.once("close", () => unread.forget(reader));
}
