/** The ports of an embedded database. The server code is loaded on first use. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { unloadable } from "../base/unloadable.ts";
import { addressText } from "../base/network/addresses.ts";
import { warnOfSurplus } from "../base/surplus-arguments.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import { emergencyStop } from "../node/emergency-stop.ts";
import type { Node } from "../node/node.ts";
import type { ConsoleBackend, ConsoleRequest, ConsoleService } from "../protocol/console.ts";
import type { Listening, ListenOptions } from "./embedded-truba.ts";

const listenNames: NamesOf<ListenOptions> = {
  port: true,
  clientPort: true,
  host: true,
  tokens: { ifMissing: "pass the accepted tokens, or [] to give every client full access" },
  httpOrigins: true,
  insecure: true,
};

/** Open ports, as src/server returns them. */
interface OpenPorts {
  readonly http: Address;
  readonly client: Address | undefined;
  close(): Promise<void>;
  stop(): Promise<void>;
}

interface PortsParts {
  readonly node: Node;
  readonly logger: Logger;
  /** Free space of the disk that holds the data, in bytes. */
  readonly freeBytes: () => number;
}

export class Ports {
  readonly #parts: PortsParts;
  /** Includes ports that are still opening. */
  readonly #open = new Set<Promise<OpenPorts>>();
  #mounts: ConsoleService | undefined;
  #closed = false;

  constructor(parts: PortsParts) {
    this.#parts = parts;
  }

  async listen(given?: ListenOptions): Promise<Listening> {
    const options = withDefaults(given);
    this.#mustBeOpen();
    const opening = this.#begin(options);
    this.#open.add(opening);
    const ports = await opening.catch((error: unknown) => {
      this.#open.delete(opening);
      throw error;
    });
    this.#mustBeOpen();
    const { http, client } = ports;
    const close = async (...surplus: unknown[]): Promise<void> => {
      warnOfSurplus("listening.close", surplus);
      if (!this.#open.delete(opening)) return;
      await ports.close();
      await ports.stop();
    };
    return {
      url: `http://${addressText(http)}`,
      port: http.port,
      clientAddress: client && addressText(client),
      close,
      [Symbol.asyncDispose]: close,
    };
  }

  /** Whether other processes may be connected. */
  get isListening(): boolean {
    return this.#open.size > 0;
  }

  /** Needs no open port. */
  async metrics(): Promise<string> {
    const { metricsText } = await import("../server/metrics/metrics-text.ts");
    this.#mustBeOpen();
    return metricsText(this.#parts.node, this.#parts.freeBytes);
  }

  /** Answers a request of a mounted console. Needs no open port. */
  async *answer(request: ConsoleRequest, signal: AbortSignal): ReturnType<ConsoleBackend> {
    const { embeddedContext } = await import("../server/embedded-context.ts");
    this.#mustBeOpen();
    this.#mounts ??= must(embeddedContext(this.#parts).mounts);
    yield* this.#mounts.answer(request, signal);
  }

  /** Stops accepting connections. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#mounts?.stop();
    await this.#each((ports) => ports.close());
  }

  /** Closes all connections. The node must be drained first. */
  async stop(): Promise<void> {
    await this.#each((ports) => ports.stop());
  }

  async #begin(options: ReturnType<typeof withDefaults>): Promise<OpenPorts> {
    const { EmbeddedPorts } = await loadServer();
    return EmbeddedPorts.open({ ...this.#parts, ...options });
  }

  async #each(end: (ports: OpenPorts) => Promise<void>): Promise<void> {
    const ended = [...this.#open].map(async (opening) => {
      const ports = await opening.catch(() => undefined);
      if (ports !== undefined) await end(ports);
    });
    await Promise.all(ended);
  }

  #mustBeOpen(): void {
    const { failure } = this.#parts.node;
    if (failure !== undefined) throw emergencyStop(failure);
    if (this.#closed) throw new TrubaError("CLOSED", "the database is closed");
  }
}

/** Checks the options without opening a port. Rejects with TrubaError BADCONFIG. */
export async function checkedListenOptions(given: ListenOptions | undefined) {
  const options = withDefaults(given);
  (await loadServer()).checkedPortOptions(options);
  return options;
}

function withDefaults(given: ListenOptions | undefined) {
  const options = optionsOf(given, listenNames, "listen", "BADCONFIG");
  const { host = "127.0.0.1", port = 8_080, clientPort } = options;
  const { tokens = [], httpOrigins = [], insecure = false } = options;
  return { host, port, clientPort, tokens, httpOrigins, insecure };
}

function loadServer() {
  return import("../server/embedded-ports.ts").catch(unloadable);
}
