/** Counts unread HTTP answers towards the node's limit. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Reader, UnreadAnswers } from "../unread-answers.ts";

/** Connections that have taken an answer. */
const taking = new WeakSet<Socket>();

/** Resolves when something may be read for a request. */
export function roomForAnswer(unread: UnreadAnswers, { socket }: IncomingMessage): Promise<void> {
  const takes = taking.has(socket);
  return new Promise((resolve) => {
    const goOn = (): void => {
      if (socket.destroyed || unread.admits(takes, goOn)) resolve();
    };
    goOn();
  });
}

/** Counts an answer that is about to be sent, until it is taken. */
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
    if (socket !== null) taking.add(socket);
  });
  response.once("close", () => unread.forget(reader));
}
