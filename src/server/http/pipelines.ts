/**
 * Runs a connection's pipelined requests one at a time (RFC 9112 §9.3.2), so a read sees the write
 * before it. Node would run them concurrently and only order the responses. A long pipeline pauses
 * the socket.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { limits } from "../../base/limits.ts";

interface Pipeline {
  count: number;
  /** Resolves when the last request in the pipeline has been answered. */
  last: Promise<void>;
}

export class Pipelines {
  readonly #pipelines = new WeakMap<Socket, Pipeline>();

  /**
   * Resolves when the connection's earlier requests are answered; `undefined` if there are none.
   */
  turn({ socket }: IncomingMessage, response: ServerResponse): Promise<void> | undefined {
    const pipeline = this.#pipelines.getOrInsertComputed(socket, begin);
    const before = pipeline.count === 0 ? undefined : pipeline.last;
    pipeline.count++;
    if (isLong(pipeline)) socket.pause();
    pipeline.last = new Promise((resolve) => {
      response.once("close", () => {
        const wasLong = isLong(pipeline);
        pipeline.count--;
        if (wasLong && !isLong(pipeline)) socket.resume();
        resolve();
      });
    });
    return before;
  }
}

function begin(socket: Socket): Pipeline {
  const pipeline = { count: 0, last: Promise.resolve() };
  // Node resumes the socket to read each request's body, even a buffered one, so pause it again.
  socket.on("resume", () => {
    if (isLong(pipeline)) socket.pause();
  });
  return pipeline;
}

function isLong({ count }: Pipeline): boolean {
  return count > limits.httpPipelinedMaxCount;
}
