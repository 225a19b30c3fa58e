/** A long reply, of which the client requests each chunk. That provides backpressure. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import type { ChunkedReply } from "../server-context.ts";
import type { RespClient } from "./resp-client.ts";

/**
 * Replies with the next chunk of `command`, or with null at the end. `begin` starts a new reply,
 * and cancels the connection's previous one.
 */
export function answerChunk(
  client: RespClient,
  command: string,
  begin?: (signal: AbortSignal) => ChunkedReply["chunks"],
): void {
  const { gone } = client;
  const replies = client.context.chunkedReplies;
  client.answerInTurn(async () => {
    if (begin !== undefined) {
      await replies.get(client)?.cancel();
      if (gone.aborted) throw disconnected();
      const cancelled = new AbortController();
      const chunks = begin(cancelled.signal);
      const cancel = async (): Promise<void> => {
        cancelled.abort(disconnected());
        await chunks.return();
      };
      gone.addEventListener("abort", () => void cancel(), { signal: cancelled.signal });
      replies.set(client, { command, chunks, cancel });
    }
    const current = replies.get(client);
    if (current?.command !== command)
      throw new TrubaError(
        "ERR",
        `nothing is in progress on this connection; send ${command} BEGIN`,
      );
    try {
      const { done, value } = await current.chunks.next();
      return (reply) => (done === true ? reply.nullBulk() : reply.ownedBulk(asBuffer(value)));
    } catch (error) {
      // Otherwise the next request would get null, which signals a complete reply.
      replies.delete(client);
      await current.cancel();
      throw error;
    }
  });
}

function disconnected(): TrubaError {
  return new TrubaError("CLOSED", "the client disconnected");
}
