/** The ports of an embedded database. The server code is loaded on first use. */
import { TrubaError, errorText } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Address } from "../base/network/network.ts";
import { addressText } from "../client/addresses.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import type { Node } from "../node/node.ts";
import type { Listening, ListenOptions } from "./embedded-truba.ts";

const listenNames: NamesOf<ListenOptions> = {
  port: true,
  clientPort: true,
  host: true,
  tokens: true,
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
  #closed = false;

  constructor(parts: PortsParts) {
    this.#parts = parts;
  }

  async listen(given?: ListenOptions): Promise<Listening> {
    const options = optionsOf(given, listenNames, "listen", "BADCONFIG");
    this.#mustBeOpen();
    const opening = this.#begin(options);
    this.#open.add(opening);
    const ports = await opening.catch((error: unknown) => {
      this.#open.delete(opening);
      throw error;
    });
    this.#mustBeOpen();
    const { http, client } = ports;
    const close = async (): Promise<void> => {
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

  /** Needs no open port, but uses the server code. */
  async metrics(): Promise<string> {
    const { metricsText } = await loadServer();
    this.#mustBeOpen();
    return metricsText(this.#parts);
  }

  /** Stops accepting connections. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#each((ports) => ports.close());
  }

  /** Closes all connections. The node must be drained first. */
  async stop(): Promise<void> {
    await this.#each((ports) => ports.stop());
  }

  async #begin(options: ListenOptions): Promise<OpenPorts> {
    const { EmbeddedPorts } = await loadServer();
    const { host = "127.0.0.1", port = 8_080, clientPort } = options;
    const { tokens = [], httpOrigins = [], insecure = false } = options;
    const reach = { host, port, clientPort, tokens, httpOrigins, insecure };
    return EmbeddedPorts.open({ ...this.#parts, ...reach });
  }

  async #each(end: (ports: OpenPorts) => Promise<void>): Promise<void> {
    const ended = [...this.#open].map(async (opening) => {
      const ports = await opening.catch(() => undefined);
      if (ports !== undefined) await end(ports);
    });
    await Promise.all(ended);
  }

  #mustBeOpen(): void {
    if (this.#closed) throw new TrubaError("CLOSED", "the database is closed");
  }
}

/** The server's CommonJS dependencies fail to load when they are bundled into an ES module. */
function loadServer() {
  return import("../server/embedded-ports.ts").catch((cause: unknown) => {
    const text = `cannot load the server: ${errorText(cause)}; if this program is bundled, mark "truba" as external`;
    throw new TrubaError("BADCONFIG", text, { cause });
  });
}
