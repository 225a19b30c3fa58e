/** The transport to one handler: HTTP in the server, a stand-in in the simulator. */

export interface Post {
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** JSON in UTF-8. */
  readonly body: Buffer;
}

export interface Reply {
  readonly status: number;
  /** The header Retry-After. */
  readonly retryAfter?: string | undefined;
  readonly location?: string | undefined;
  readonly contentEncoding?: string | undefined;
  /** Cut off somewhere behind `limits.handlerAnswerMaxBytes`. */
  readonly body: Buffer;
}

/** One try to send a request. */
export interface Sending {
  /** No idle connection is used: the other side may have dropped them all. */
  readonly needsNewConnection: boolean;
  /** Set by the endpoint while it has no connection, so nothing can have reached the handler. */
  isConnecting: boolean;
}

export interface Endpoint {
  /**
   * Sends one request and reads its answer; any number may run at once. Rejects with the system's
   * error if no whole answer came. When `signal` aborts, the request is dropped and rejects.
   */
  post(post: Post, signal: AbortSignal, sending: Sending): Promise<Reply>;
  /** Closes its connections. */
  close(): void;
}
