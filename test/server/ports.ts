/** Builds the server context and the client port for a node from `openNode`. */
import { createHash } from "node:crypto";
import type { Clock } from "../../src/base/time/clock.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Encryption } from "../../src/base/network/network.ts";
import type { Node } from "../../src/node/node.ts";
import { Access, type TokenSettings } from "../../src/server/access.ts";
import { ClientPort } from "../../src/server/resp/client-port.ts";
import { CommandIndex } from "../../src/server/resp/command-index.ts";
import { commandTable } from "../../src/server/resp/command-table.ts";
import { processFacts } from "../../src/server/status/process-facts.ts";
import { ServerContext } from "../../src/server/server-context.ts";

type ContextParts = ConstructorParameters<typeof ServerContext>[0];

export interface ContextOptions extends Partial<
  Pick<ContextParts, "advertised" | "logger" | "unreadMaxBytes" | "rereadFiles" | "version">
> {
  /** Without tokens, every client may do everything. */
  readonly tokens?: readonly TokenSettings[];
}

export function tokenOf<R extends TokenSettings["role"]>(name: string, role: R, secret = name) {
  return { name, role, sha256: createHash("sha256").update(secret).digest("hex") };
}

export const advertised = { host: "127.0.0.1", port: 8765 };

export function serverContext(
  node: Node,
  clock: Clock,
  options: ContextOptions = {},
): ServerContext {
  const access = new Access(options.tokens ?? []);
  const defaults = { logger: silentLogger, advertised, version: "0.1.0", processFacts };
  return new ServerContext({ ...defaults, ...options, node, clock, access });
}

export function clientPort(context: ServerContext, encryption?: Encryption): ClientPort {
  return new ClientPort(context, new CommandIndex(commandTable()), encryption);
}
