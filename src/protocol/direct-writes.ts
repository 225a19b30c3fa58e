/** The port through which a client passes a write to a node in its own thread, without RESP. */
import type { RespError } from "./resp/resp-reply.ts";
import type { AnyRequest } from "./verbs/requests.ts";

/** Gets the response, or the error as the connection would have sent it, in a later microtask. */
export type DirectAnswer = (answer: object | RespError) => void;

export interface DirectWrites {
  /**
   * Executes the write as the connection's next request. Returns false if it must be sent instead:
   * it is no plain write, it is invalid, or it would have to wait.
   */
  maybeWrite(asked: AnyRequest, requestId: string | undefined, answer: DirectAnswer): boolean;
}
