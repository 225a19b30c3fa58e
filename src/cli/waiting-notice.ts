/**
 * What supervisors see of a restored node that waits for the other members. Members may be started
 * one after the other, each once the previous one has printed its "ready on" line or passes its
 * liveness check. So a waiting node does both, and reports that it is not ready for requests.
 *
 * A node that is restored from its archive only passes the check. No other node waits for its line,
 * and a script that does would connect too early.
 */
import { once } from "node:events";
import { type RequestListener, type ServerResponse, createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { addressText } from "../base/network/addresses.ts";
import type { Address } from "../base/network/network.ts";
import { type TlsFiles, tlsOptions } from "../base/network/node-tls.ts";
import { waitingText } from "../cluster/joining/restore-meeting.ts";
import { problemOf } from "../server/http/problem.ts";
import { withAddressHint } from "./own-port.ts";

export const httpAddressHint = "--http HOST:PORT, or disable HTTP with --http off";

const restoreText = "the node serves no requests until it has taken over its archive";

interface NoticeParts {
  readonly http: Address | "off";
  readonly tls: TlsFiles | undefined;
  /** Prints the "ready on" line. */
  announce(http: Address | undefined): void;
}

export class WaitingNotice {
  /** The HTTP address to listen on. A port of 0 is replaced once a port has been announced. */
  http: Address | "off";
  readonly #parts: NoticeParts;
  #restore: Promise<(() => void) | undefined> | undefined;

  constructor(parts: NoticeParts) {
    this.http = parts.http;
    this.#parts = parts;
  }

  /** Shows the notice until it is closed. Rejects with the system's error. */
  async show(): Promise<{ close(): Promise<void> }> {
    const close = await this.#listen(waitingText);
    // An open node waits as long for its peers before it prints the line.
    const timer = setTimeout(() => {
      this.#parts.announce(this.http === "off" ? undefined : this.http);
      process.stdout.write(`It serves no requests yet: ${waitingText}.\n`);
    }, limits.peerSilenceMaxMs);
    return {
      async close() {
        clearTimeout(timer);
        close();
      },
    };
  }

  /** Passes the liveness check until {@link endRestore}. */
  showRestore(logger: Logger): void {
    // The archive's last writer may still have the port, and free it in time.
    this.#restore ??= this.#listen(restoreText).then(
      (close) => {
        logger.info({ http: this.http === "off" ? "off" : addressText(this.http) }, restoreText);
        return close;
      },
      (error: unknown) => {
        logger.warn({ error: errorText(error) }, restoreText);
        return undefined;
      },
    );
  }

  async endRestore(): Promise<void> {
    (await this.#restore)?.();
  }

  /** Resolves with a function that closes the port. */
  async #listen(reason: string): Promise<() => void> {
    const answer: RequestListener = ({ url = "" }, response) => respond(url, response, reason);
    const { tls } = this.#parts;
    const server =
      tls === undefined ? createServer(answer) : createSecureServer(tlsOptions(tls), answer);
    if (this.http !== "off") {
      await once(server.listen(this.http), "listening").catch(withAddressHint(httpAddressHint));
      const bound = server.address();
      if (typeof bound === "object" && bound !== null)
        this.http = { ...this.http, port: bound.port };
    }
    return () => server.close().closeAllConnections();
  }
}

function respond(url: string, response: ServerResponse, reason: string): void {
  const isLive = url.split("?")[0] === "/health/live";
  const problem = problemOf(new TrubaError("LOADING", reason, { retryAfterMs: 1_000 }));
  const type = isLive ? "application/json" : "application/problem+json";
  response.writeHead(isLive ? 200 : problem.status, { "content-type": type, connection: "close" });
  response.end(JSON.stringify(isLive ? { status: "live" } : problem));
}
