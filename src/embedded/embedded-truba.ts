/** The result of `open`: a database that can also serve other processes. */
import { guardMethods } from "../base/surplus-arguments.ts";
import type { CallLimits, ClientWorld } from "../client/caller.ts";
import type { Duration } from "../client/duration.ts";
import type { Channel } from "../protocol/channel.ts";
import { Truba, type TrubaOptions } from "../client/truba.ts";

/** Options of `listen`. */
export interface ListenOptions {
  /** The port for HTTP and the console; 0 picks a free port. Default 8080. */
  readonly port?: number | undefined;
  /** The port for `connect`, the CLI and Redis clients; 0 picks a free port. Default: none. */
  readonly clientPort?: number | undefined;
  /** The address to listen on. A non-loopback address requires `tokens`. Default `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The accepted tokens, as `truba token` prints them. Default: local clients have full access. */
  readonly tokens?: readonly ListenToken[];
  /** Other web origins that may call the HTTP API, such as `https://app.example`. */
  readonly httpOrigins?: readonly string[] | undefined;
  /** Serves other machines without `tokens`: on a non-loopback address, or through a proxy. */
  readonly insecure?: boolean | undefined;
}

/** An access token that `listen` accepts, in the form that `truba token` prints. */
export interface ListenToken {
  readonly name: string;
  readonly role: "read" | "write" | "admin" | "peer";
  /** The SHA-256 hash of the secret, as 64 hexadecimal digits. */
  readonly sha256: string;
}

/** Ports that a database listens on. */
export interface Listening extends AsyncDisposable {
  /** The base URL of the HTTP API and the console, such as `http://127.0.0.1:8080`. */
  readonly url: string;
  /** The HTTP port. */
  readonly port: number;
  /** `HOST:PORT` for `connect`; `undefined` without `clientPort`. */
  readonly clientAddress: string | undefined;
  /**
   * Finishes pending requests and closes the ports. The database stays open.
   * @example await listening.close();
   */
  close(): Promise<void>;
}

/** The size in bytes, and the numbers of partitions and documents, of a finished backup. */
export interface BackupResult {
  readonly bytes: number;
  readonly partitions: number;
  readonly documents: number;
}

/** Options of `archived`. */
export interface ArchivedOptions extends CallLimits {
  /** How long to wait. Default: the `timeout` of `open`. */
  readonly timeout?: Duration | undefined;
}

/** What `open` adds to a client. */
export interface Administration extends Pick<
  EmbeddedTruba,
  "listen" | "metrics" | "archived" | "finishUpgrade"
> {
  backupStream(): AsyncIterable<Uint8Array>;
  backupFile(file: unknown): Promise<BackupResult>;
}

/** A database that runs in this process: a {@link Truba} that can also serve other processes. */
export class EmbeddedTruba extends Truba {
  static {
    guardMethods(this, "db", { counts: { backup: 1 } });
  }

  readonly #administration: Administration;

  /** Internal. Use `open` to get an instance. */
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
   * Serves the HTTP API and the console, as `truba serve` does. With `clientPort` it also serves
   * `connect`, the command line and Redis clients. The ports are reachable only from this machine
   * unless `host` is set. Closing the database closes them, after up to 5 s for running work. With
   * `shared`, they must be fixed, and are open whenever this process is the owner.
   *
   * Rejects with the system's error if a port is in use (EADDRINUSE), or with TrubaError BADCONFIG
   * (invalid options) or CLOSED.
   * @example const { url } = await db.listen({ port: 8080 }); // http://127.0.0.1:8080
   */
  async listen(options?: ListenOptions): Promise<Listening> {
    return this.#administration.listen(options);
  }

  /**
   * Returns the metrics in Prometheus text format, for your own `/metrics`. Opens no port.
   * @example const server = createServer(async (_, response) => response.end(await db.metrics()));
   */
  metrics(): Promise<string> {
    return this.#administration.metrics();
  }

  /**
   * Backs up all partitions and documents while the database keeps serving. The backup contains
   * every write that was acknowledged before it began; `truba restore` reads it. Given a path or
   * `file:` URL, it writes that file, which appears only when complete. Without an argument it
   * returns a stream, and the backup starts on the first read.
   *
   * A backup that lacks damaged values fails with DATADAMAGED. It is saved as `FILE.incomplete`,
   * and an earlier file stays. A stream throws after its last chunk.
   *
   * Rejects with TrubaError OVERLOADED (another backup is running), DOCUMENTDAMAGED, NOQUORUM or
   * STOPPED (the database was closed, or the stream was not read for a minute). File system errors
   * are passed through.
   * @example
   * const { bytes } = await db.backup("./nightly.backup");
   * await pipeline(db.backup(), createGzip(), createWriteStream("./nightly.backup.gz"));
   */
  backup(file: string | URL): Promise<BackupResult>;
  backup(): AsyncIterable<Uint8Array>;
  backup(...file: [(string | URL)?]): Promise<BackupResult> | AsyncIterable<Uint8Array> {
    // An accidentally `undefined` path must fail, instead of returning a stream that is never read.
    if (file.length === 0) return this.#administration.backupStream();
    return this.#administration.backupFile(file[0]);
  }

  /**
   * Resolves once the archive has every write that was acknowledged before the call. Those writes
   * then survive the loss of the disk. The upload starts at once, without waiting for `every`.
   *
   * Rejects with TrubaError NOTARCHIVED (the timeout has passed; the upload goes on), BADCONFIG (the
   * database has no archive, or may not write to it), CLOSED or STOPPED. With `shared`, it rejects
   * with UNKNOWNOUTCOME if the data directory was replaced meanwhile.
   * @example
   * await using shop = await open("./shop", { archive: "./shop-archive" });
   * await shop.records().set("order:17", "paid");
   * await shop.archived({ timeout: "10s" });
   */
  async archived(options?: ArchivedOptions): Promise<void> {
    return this.#administration.archived(options);
  }

  /**
   * Finishes an upgrade now, instead of a day after the last process of the previous version has
   * gone. Older versions cannot open the log afterwards. Calling it again has no effect. `without`
   * names dead instances to skip. Resolves with the new feature level.
   *
   * Rejects with TrubaError BADCHANGE if an instance or process runs an older version.
   * @example const { level } = await db.finishUpgrade();
   */
  async finishUpgrade(options?: {
    readonly without?: readonly string[] | undefined;
  }): Promise<{ level: number }> {
    return this.#administration.finishUpgrade(options);
  }
}
