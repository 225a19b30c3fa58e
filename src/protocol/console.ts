/** How a mounted console passes an HTTP request to its node: in process, or by TRUBA.CONSOLE. */
import type { Logger } from "../base/logger.ts";

export const consoleRoles = ["read", "write", "admin"] as const;

export function isConsoleRole(value: unknown): value is ConsoleRequest["role"] {
  return consoleRoles.some((role) => role === value);
}

export interface ConsoleRequest {
  readonly role: (typeof consoleRoles)[number];
  readonly method: string;
  /** The path and query, without the mount's prefix. */
  readonly url: string;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export interface ConsoleHead {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Yields a {@link ConsoleHead} as JSON, and then the chunks of the body. A refused request is an
 * ordinary response. `signal` ends a wait or an event stream.
 */
export type ConsoleBackend = (
  request: ConsoleRequest,
  signal: AbortSignal,
) => AsyncGenerator<Uint8Array, void, void>;

/** A mount's node, and its checked options. */
export interface MountParts {
  readonly backend: ConsoleBackend;
  readonly logger: Logger;
  /** The application's code, so it may return or throw anything. */
  readonly roleOf: (request: object) => unknown;
  /** Without a trailing slash; `undefined` if the framework removes the prefix. */
  readonly path: string | undefined;
  readonly origins: readonly string[];
}

/** A node's side of its mounted consoles. */
export interface ConsoleService {
  readonly answer: ConsoleBackend;
  /** Records the data of the charts from now on, and not only from the first request on. */
  record(): void;
  /** Ends event streams, and refuses further requests. */
  stop(): void;
}
