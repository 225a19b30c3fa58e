/** `db.console()`: checks the options at once, and loads the mount's code in the background. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { checkedOrigins } from "../base/network/origin.ts";
import { shown } from "../base/shown-value.ts";
import type { ConsoleOptions, MountedConsole } from "../client/console-options.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import type { RespChannel } from "../client/resp/resp-channel.ts";
import { type ConsoleBackend, type MountParts, isConsoleRole } from "../protocol/console.ts";

const consoleNames: NamesOf<ConsoleOptions> = { role: true, path: true, origins: true };

/** Returns the `console` method of a database. */
export function consoleOf(backend: ConsoleBackend) {
  return (given: ConsoleOptions<never>, logger: Logger): MountedConsole => {
    const { role, path, origins = [] } = optionsOf(given, consoleNames, "console", "BADCONFIG");
    if (typeof role !== "function" && !isConsoleRole(role))
      throw new TrubaError(
        "BADCONFIG",
        `role of console is ${shown(role)}; set it to "read", "write" or "admin" if the console is behind your login, or else to a function of the request that returns the visitor's role, or nothing to refuse the visitor`,
      );
    const parts = {
      backend,
      logger,
      roleOf: typeof role === "function" ? (role as MountParts["roleOf"]) : () => role,
      path: path === undefined ? undefined : checkedPath(path),
      origins: checkedOrigins(origins, "origins"),
    };
    return handlerOf(load(parts));
  };
}

async function load(parts: MountParts) {
  const { Mount } = await import("../server/console/mount.ts");
  const { serveKoa, serveNode } = await import("../server/console/node-visit.ts");
  const { serveFetch } = await import("../server/console/fetch-visit.ts");
  return { mount: new Mount(parts), serveFetch, serveKoa, serveNode };
}

/** Recognizes the framework by the arguments. Classes would not do: each bundle may have its own. */
function handlerOf(loading: ReturnType<typeof load>): MountedConsole {
  const handler = (first: object, second: object): unknown => {
    const { headers, req, res } = Object(first) as Record<string, unknown>;
    const { raw = second } = Object(second) as Record<string, unknown>;
    // Fastify would send what its handler returns.
    if (headers && hasMethod(raw, "writeHead"))
      return void loading.then(({ mount, serveNode }) => serveNode(mount, first, second));
    if (hasMethod(headers, "get") && hasMethod(first, "arrayBuffer"))
      return loading.then(({ mount, serveFetch }) => serveFetch(mount, first as Request));
    if (req && hasMethod(res, "writeHead") && "originalUrl" in first)
      return loading.then(({ mount, serveKoa }) => serveKoa(mount, first, second));
    throw new TrubaError(
      "BADVALUE",
      "the console does not know these arguments; pass it a Request, the request and response of node:http, Express or Fastify, or the context of Koa",
    );
  };
  return handler as MountedConsole;
}

function hasMethod(value: unknown, name: string): boolean {
  return typeof (Object(value) as Record<string, unknown>)[name] === "function";
}

/** Each request has a connection of its own, so that a slow one delays no other call. */
export function respBackend(channel: RespChannel): ConsoleBackend {
  return async function* ({ role, method, url, headers, body }, signal) {
    const words: (string | Uint8Array)[] = [
      role,
      method,
      url,
      new URLSearchParams(headers).toString(),
    ];
    for (let at = 0; at < body.length; at += limits.valueMaxBytes)
      words.push(body.subarray(at, at + limits.valueMaxBytes));
    yield* channel.stream("TRUBA.CONSOLE", words, signal);
  };
}

/** The path as browsers send it, without a trailing slash. */
function checkedPath(path: unknown): string {
  if (typeof path === "string" && /^\/(?!\/)[^?#*\\]*$/.test(path))
    return new URL(`http://host${path}`).pathname.replace(/\/$/, "");
  throw new TrubaError("BADCONFIG", `path is ${shown(path)}; it must be like "/admin/jobs"`);
}
