/** The public types of a mounted console. They name no type of Node.js or of a framework. */

/** Options of `console`. */
export interface ConsoleOptions {
  /**
   * What every visitor may do. If you connected with a token, its role is the upper limit. Default
   * `"read"`.
   */
  readonly role?: "read" | "write" | "admin" | undefined;
  /** The console's URL path, such as `/admin/jobs`. Not needed with Express's `app.use`. */
  readonly path?: string | undefined;
  /** The application's public origins, if a proxy changes the `Host` header. */
  readonly origins?: readonly string[] | undefined;
}

/** Accepts the request and response of `node:http`, Express or Fastify. */
export type ConsoleHandler = (request: object, response: object) => void;

/** A {@link ConsoleHandler} that is also a middleware of Koa, and a handler of `Request`s. */
export interface MountedConsole {
  /** Serves the request and response of `node:http`, Express or Fastify, or Koa's context. */
  (request: object, response: object): void;
  /** Answers a `Request`, as in the App Router of Next.js, Hono, Bun or Deno. */
  (request: Request): Promise<Response>;
}
