/** The transport to one handler: HTTP in the server, a fake in the simulator. */

export interface Post {
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** JSON in UTF-8. */
  readonly body: Buffer;
}

export interface Reply {
  readonly status: number;
  /** The Retry-After header. */
  readonly retryAfter?: string | undefined;
  /** The header Truba-Fatal. */
  readonly fatal?: string | undefined;
  readonly location?: string | undefined;
  readonly contentEncoding?: string | undefined;
  /** Truncated at some point after `limits.handlerAnswerMaxBytes`. */
  readonly body: Buffer;
}

/** The state of one attempt to send a request. */
export interface SendAttempt {
  /** Do not reuse an idle connection, because the handler may be closing it. */
  readonly needsNewConnection: boolean;
  /** The endpoint sets this while it is connecting, when nothing can have reached the handler. */
  isConnecting: boolean;
}

export interface Endpoint {
  /**
   * Sends one request and reads its response. Any number may run concurrently. Rejects with the
   * system's error if the response is incomplete. Aborting `signal` cancels the request and
   * rejects.
   */
  post(post: Post, signal: AbortSignal, sending: SendAttempt): Promise<Reply>;
  /** Closes its connections. */
  close(): void;
}
