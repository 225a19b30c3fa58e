/**
 * Runs a connection's pipelined requests one at a time (RFC 9112 §9.3.2), so a read sees the write
 * before it. Node would run them concurrently and only order the answers. A long pipeline pauses
 * the socket.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { limits } from "../../base/limits.ts";

interface Pipeline {
  count: number;
  /** Resolves when the last one of the line is answered. */
  last: Promise<void>;
}

export class Pipelines {
  readonly #lines = new WeakMap<Socket, Pipeline>();

  /** Resolves when all earlier requests of the connection are answered; `undefined`: they are. */
  turn({ socket }: IncomingMessage, response: ServerResponse): Promise<void> | undefined {
    const line = this.#lines.get(socket) ?? begin(socket);
    this.#lines.set(socket, line);
    const before = line.count === 0 ? undefined : line.last;
    line.count++;
    if (isLong(line)) socket.pause();
    line.last = new Promise((resolve) => {
      response.once("close", () => {
        const wasLong = isLong(line);
        line.count--;
        if (wasLong && !isLong(line)) socket.resume();
        resolve();
      });
    });
    return before;
  }
}

function begin(socket: Socket): Pipeline {
  const line = { count: 0, last: Promise.resolve() };
  // Node goes on reading for the body of each request, also of those that are here already.
  socket.on("resume", () => {
    if (isLong(line)) socket.pause();
  });
  return line;
}

function isLong({ count }: Pipeline): boolean {
  return count > limits.httpPipelinedMaxCount;
}
