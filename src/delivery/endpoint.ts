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
  /** Cut off somewhere behind `limits.handlerAnswerMaxBytes`. */
  readonly body: Buffer;
}

export interface Endpoint {
  /**
   * Sends one request and reads its answer; any number may run at once. Rejects with the system's
   * error if no whole answer came. When `signal` aborts, the request is dropped and rejects.
   */
  post(post: Post, signal: AbortSignal): Promise<Reply>;
  /** Closes its connections. */
  close(): void;
}
