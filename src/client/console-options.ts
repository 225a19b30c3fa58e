/** The public types of a mounted console. They name no type of Node.js or of a framework. */

/** `read` allows no actions, `write` allows all but downloading a backup, and `admin` allows all. */
export type ConsoleRole = "read" | "write" | "admin";

/**
 * Returns the role of a request's visitor, or nothing to refuse the visitor. `request` is the first
 * argument of the console's handler, such as the request of Express or the context of Koa.
 */
export type ConsoleRoleOf<Incoming> = (
  request: Incoming,
) => ConsoleRole | undefined | null | false | PromiseLike<ConsoleRole | undefined | null | false>;

/** Options of `console`. `Incoming` is the type of your framework's request. */
export interface ConsoleOptions<Incoming = object> {
  /**
   * Required: the role of every visitor, if the console is behind your login, or a function that
   * finds it for each request. If you connected with a token, its role is the upper limit.
   */
  readonly role: ConsoleRole | ConsoleRoleOf<Incoming>;
  /** The console's URL path, such as `/admin/jobs`. Not needed with Express's `app.use`. */
  readonly path?: string | undefined;
  /** The application's public origins, if a proxy changes the `Host` header. */
  readonly origins?: readonly string[] | undefined;
}

/** Accepts the request and response of `node:http`, Express or Fastify. */
export type ConsoleHandler = (request: object, response: object) => void;

/** A {@link ConsoleHandler} that is also a middleware of Koa, and a handler of `Request`s. */
export interface MountedConsole<Incoming = object> {
  /** Serves the request and response of `node:http`, Express or Fastify, or Koa's context. */
  (request: Incoming, response: object): void;
  /** Answers a `Request`, as in the App Router of Next.js, Hono, Bun or Deno. */
  (request: Incoming & Request): Promise<Response>;
}
