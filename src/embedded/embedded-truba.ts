/** The result of `open`: a database that can also serve other processes. */
import type { ClientWorld } from "../client/caller.ts";
import type { Channel } from "../client/channel.ts";
import { Truba, type TrubaOptions } from "../client/truba.ts";

/** Options of `listen`. */
export interface ListenOptions {
  /** Port for HTTP and the console. Default 8080; 0 takes any that is free. */
  readonly port?: number;
  /** Port for `connect`, the command line and Redis clients; 0 = any free port. Default: none. */
  readonly clientPort?: number;
  /** The address to listen on. Default `127.0.0.1` (this machine only); others need `tokens`. */
  readonly host?: string;
  /** The accepted tokens. Default: every client that reaches the ports has full access. */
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
  /** Where HTTP and the console are: `http://127.0.0.1:8080`. */
  readonly url: string;
  /** The port of HTTP. */
  readonly port: number;
  /** `HOST:PORT` for `connect`; `undefined` without `clientPort`. */
  readonly clientAddress: string | undefined;
  /** Answers pending requests and frees the ports. The database stays open. */
  close(): Promise<void>;
}

/** What {@link EmbeddedTruba.backup} has written. */
export interface BackupResult {
  readonly bytes: number;
  readonly partitions: number;
  readonly documents: number;
}

/** What `open` adds to a client. */
export interface Administration extends Pick<
  EmbeddedTruba,
  "listen" | "metrics" | "finishUpgrade"
> {
  backupStream(): AsyncIterable<Uint8Array>;
  backupFile(file: unknown): Promise<BackupResult>;
}

/** A database in this process: a {@link Truba} that can listen. */
export class EmbeddedTruba extends Truba {
  readonly #administration: Administration;

  /** For `open`; others take that. */
  constructor(
    channel: Channel,
    world: ClientWorld,
    options: TrubaOptions,
    administration: Administration,
  ) {
    super(channel, world, options);
    this.#administration = administration;
  }

  /**
   * Serves HTTP and the console, as `truba serve` does; with `clientPort` also `connect`, the
   * command line and Redis clients. Only this machine can reach it unless `host` is set. Closing
   * the database closes the ports.
   *
   * ```ts
   * const { url } = await db.listen({ port: 8080 }); // http://127.0.0.1:8080
   * ```
   *
   * Rejects with the system's error if a port is taken (EADDRINUSE), or with TrubaError BADCONFIG
   * (invalid options) or CLOSED.
   */
  listen(options?: ListenOptions): Promise<Listening> {
    return this.#administration.listen(options);
  }

  /** The metrics in Prometheus' text format, for your own `/metrics`. Opens no port. */
  metrics(): Promise<string> {
    return this.#administration.metrics();
  }

  /**
   * Backs up all partitions and documents while the database goes on serving. The backup holds
   * every write acknowledged before it began; `truba restore` reads it. With a path or `file:` URL
   * it is written to that file, which appears only when complete. Without one, it is a stream that
   * begins with its first read.
   *
   * ```ts
   * const { bytes } = await db.backup("./nightly.backup");
   * await pipeline(db.backup(), createGzip(), upload);
   * ```
   *
   * Rejects with TrubaError OVERLOADED (another backup runs), DOCUMENTDAMAGED, NOQUORUM or STOPPED
   * (closed, or not read for a minute), or with the file system's error.
   */
  backup(file: string | URL): Promise<BackupResult>;
  backup(): AsyncIterable<Uint8Array>;
  backup(...file: [(string | URL)?]): Promise<BackupResult> | AsyncIterable<Uint8Array> {
    // A path that is `undefined` by mistake must not pass for a finished backup.
    if (file.length === 0) return this.#administration.backupStream();
    return this.#administration.backupFile(file[0]);
  }

  /**
   * Enables this version's features for a log in PostgreSQL, once all instances run it. Older
   * versions cannot open the log afterwards. Calling it again changes nothing. `without` names dead
   * instances that are still listed.
   *
   * ```ts
   * const { level } = await db.finishUpgrade();
   * ```
   *
   * Rejects with TrubaError BADCHANGE if an instance has an older version.
   */
  finishUpgrade(options?: { readonly without?: readonly string[] }): Promise<{ level: number }> {
    return this.#administration.finishUpgrade(options);
  }
}
