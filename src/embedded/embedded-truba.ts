/** What `open` gives: the database, and how others reach it through this process. */
import type { Clock } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { ProcessHold } from "../base/process-hold.ts";
import type { Random } from "../base/random.ts";
import type { Channel } from "../client/channel.ts";
import { Truba, type TrubaOptions } from "../client/truba.ts";

/** Options of `listen`. */
export interface ListenOptions {
  /** Port for HTTP and the pages. Default 8080; 0 takes any that is free. */
  readonly port?: number;
  /** Port for `connect`, the command line and Redis clients; 0 takes any that is free. Default: there is none. */
  readonly clientPort?: number;
  /** Address of this machine to listen on. Default `127.0.0.1`, which this machine alone reaches; any other wants `tokens`. */
  readonly host?: string;
  /** Who may come. Default: everybody who reaches the ports may do everything. */
  readonly tokens?: readonly ListenToken[];
  /** Origins of other pages that may use it, such as `https://app.example`. */
  readonly httpOrigins?: readonly string[];
  /** Listens beyond this machine without tokens. */
  readonly insecure?: boolean;
}

/** A token that `listen` lets in, as `truba token` prints it. */
export interface ListenToken {
  readonly name: string;
  readonly role: "read" | "write" | "admin" | "peer";
  /** SHA-256 of the secret, in 64 hexadecimal digits. */
  readonly sha256: string;
}

/** Ports that a database listens on. */
export interface Listening extends AsyncDisposable {
  /** Where HTTP and the pages are: `http://127.0.0.1:8080`. */
  readonly url: string;
  /** The port of HTTP. */
  readonly port: number;
  /** `HOST:PORT` for `connect`; `undefined` without `clientPort`. */
  readonly clientAddress: string | undefined;
  /** Answers what is in hand and frees the ports. The database stays open. */
  close(): Promise<void>;
}

/** A database in this process: a {@link Truba} that can listen. */
export class EmbeddedTruba extends Truba {
  readonly #ports: Pick<EmbeddedTruba, "listen" | "metrics">;

  /** For `open`; others take that. */
  constructor(
    channel: Channel,
    world: {
      clock: Clock;
      random: Random;
      hold: ProcessHold | undefined;
      logger: Logger | undefined;
    },
    options: TrubaOptions,
    ports: Pick<EmbeddedTruba, "listen" | "metrics">,
  ) {
    super(channel, world, options);
    this.#ports = ports;
  }

  /**
   * Serves the database over HTTP, with its pages, as `truba serve` does; with `clientPort` also to `connect`, the command line and Redis clients. Other programs of this machine reach it, and
   * no others unless `host` says so. Closing the database ends it.
   *
   * ```ts
   * const { url } = await db.listen({ port: 8080 }); // http://127.0.0.1:8080
   * ```
   *
   * Rejects with the system's error when a port is taken (EADDRINUSE), with TrubaError BADCONFIG when the options are not right, CLOSED when the database is closed.
   */
  listen(options?: ListenOptions): Promise<Listening> {
    return this.#ports.listen(options);
  }

  /** The metrics of the database in Prometheus' text format, for your own `/metrics`. Opens no port. */
  metrics(): Promise<string> {
    return this.#ports.metrics();
  }
}
