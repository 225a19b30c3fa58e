/**
 * The ports of an embedded node, as in `truba serve`: HTTP with its pages, and optionally the
 * client port. The library loads this file only when a program opens a port.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { checkedOrigins } from "../base/network/origin.ts";
import { shown } from "../base/shown-value.ts";
import type { Node } from "../node/node.ts";
import { Access, type TokenSettings, roles } from "./access.ts";
import { ClientPort } from "./resp/client-port.ts";
import { CommandIndex } from "./resp/command-index.ts";
import { commandTable } from "./resp/command-table.ts";
import { NodeConsole } from "./console/node-console.ts";
import { embeddedContext } from "./embedded-context.ts";
import { isLocalHost } from "./http/admittance.ts";
import { HttpPort } from "./http/http-port.ts";
import { connectionBounds, openFilesMax } from "./open-files.ts";
import type { ServerContext } from "./server-context.ts";

/** The program's options, which are validated here. */
export interface EmbeddedPortsParts {
  readonly node: Node;
  readonly logger: Logger;
  readonly host: string;
  /** The HTTP port. */
  readonly port: number;
  /** The port for RESP and the line protocol; `undefined` to open none. */
  readonly clientPort: number | undefined;
  readonly tokens: readonly TokenSettings[];
  readonly httpOrigins: readonly string[];
  readonly insecure: boolean;
  /** Returns the free space on the data disk, in bytes. */
  readonly freeBytes: () => number;
}

export class EmbeddedPorts {
  readonly http: Address;
  readonly client: Address | undefined;
  readonly #http: HttpPort;
  readonly #client: ClientPort | undefined;

  private constructor(
    http: { readonly port: HttpPort; readonly address: Address },
    client: { readonly port: ClientPort; readonly address: Address } | undefined,
  ) {
    this.http = http.address;
    this.#http = http.port;
    this.client = client?.address;
    this.#client = client?.port;
  }

  /** Listens. Throws TrubaError BADCONFIG, or the system's error (EADDRINUSE, …). */
  static async open(parts: EmbeddedPortsParts): Promise<EmbeddedPorts> {
    const { node, logger, host, freeBytes } = parts;
    const { origins, access } = checkedPortOptions(parts);
    const bounds = connectionBounds(openFilesMax());
    const advertised = { host, port: 0 };
    const context = embeddedContext({ node, logger, advertised, access });
    const client = await openClientPort(context, host, parts.clientPort);
    advertised.port = client?.address.port ?? 0;
    const port = new HttpPort({
      context,
      access,
      origins,
      insecure: parts.insecure,
      freeBytes,
      bounds: { connectionsMaxCount: bounds.http },
    });
    context.mounts = new NodeConsole(context, port.activity);
    try {
      const address = await port.listen({ host, port: parts.port });
      return new EmbeddedPorts({ port, address }, client);
    } catch (error) {
      await port.close();
      await client?.port.close();
      await client?.port.stop();
      throw error;
    }
  }

  /** Stops accepting connections, and closes the HTTP port after its pending responses. */
  async close(): Promise<void> {
    await this.#client?.close();
    await this.#http.close();
  }

  /** Flushes replies and closes client connections. A stopping node must be drained first. */
  async stop(): Promise<void> {
    await this.#client?.stop();
  }
}

/** Throws TrubaError BADCONFIG. */
export function checkedPortOptions(
  parts: Omit<EmbeddedPortsParts, "node" | "logger" | "freeBytes">,
) {
  const { host } = parts;
  if (typeof host !== "string" || host.trim() === "")
    throw invalidOption("host", host, "an address of this machine, such as 127.0.0.1");
  if (typeof parts.insecure !== "boolean")
    throw invalidOption("insecure", parts.insecure, "true or false");
  checkPort("port", parts.port);
  if (parts.clientPort !== undefined) checkPort("clientPort", parts.clientPort);
  const origins = checkedOrigins(parts.httpOrigins, "httpOrigins");
  const access = new Access(checkedTokens(parts.tokens));
  if (!access.required && !parts.insecure && !isLocalHost(host))
    throw new TrubaError(
      "BADCONFIG",
      `${host} can be reached from other machines and no tokens are configured, so anyone could read and write all data; configure tokens, listen on 127.0.0.1, or set insecure: true`,
    );
  return { origins, access };
}

async function openClientPort(
  context: ServerContext,
  host: string,
  wanted: number | undefined,
): Promise<{ readonly port: ClientPort; readonly address: Address } | undefined> {
  if (wanted === undefined) return undefined;
  const port = new ClientPort(context, new CommandIndex(commandTable()));
  return { port, address: await port.listen(new NodeNetwork(), { host, port: wanted }) };
}

function checkPort(name: string, port: unknown): void {
  if (typeof port === "number" && Number.isInteger(port) && port >= 0 && port <= 65_535) return;
  throw invalidOption(name, port, "a whole number from 0 to 65535, where 0 picks a free port");
}

function invalidOption(name: string, value: unknown, range: string): TrubaError {
  return new TrubaError("BADCONFIG", `${name} is ${shown(value)}; it must be ${range}`);
}

function checkedTokens(given: readonly TokenSettings[]): readonly TokenSettings[] {
  const names = new Set<string>();
  for (const token of listOf(given, "tokens", limits.tokensMaxCount)) {
    const isTwice = names.has(token?.name);
    const problem = isTwice
      ? `the token ${shown(token.name)} is listed twice`
      : tokenProblem(token);
    if (problem !== undefined) throw new TrubaError("BADCONFIG", problem);
    names.add(token.name);
  }
  return given;
}

/** Errors show only a token's name and role, in case the secret was given instead of its hash. */
function tokenProblem(token: unknown): string | undefined {
  const { name, role, sha256 } = (token ?? {}) as Partial<Record<keyof TokenSettings, unknown>>;
  if (typeof name !== "string" || !/^[!-+\--~]+$/.test(name) || name.length > limits.nameMaxBytes)
    return `the name of a token must be 1 to ${limits.nameMaxBytes} printable ASCII characters without spaces and commas`;
  const title = `the token ${shown(name)}`;
  if (!roles.some((known) => known === role))
    return `${title} has the role ${shown(role)}; it must be one of ${roles.join(", ")}`;
  if (typeof sha256 === "string" && /^[0-9a-f]{64}$/i.test(sha256)) return undefined;
  return `the sha256 of ${title} must be the 64 hexadecimal digits of a SHA-256, as \`truba token\` prints them`;
}

/** Validates a list at run time, since JavaScript callers can pass any value. */
function listOf<Item>(given: readonly Item[], name: string, max: number): readonly Item[] {
  if (Array.isArray(given) && given.length <= max) return given;
  const what = Array.isArray(given) ? `has ${given.length} entries` : `is ${shown(given)}`;
  throw new TrubaError("BADCONFIG", `${name} ${what}; it must be a list of at most ${max}`);
}
