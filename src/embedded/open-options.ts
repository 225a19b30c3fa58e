/** The options of `open`. */
import type { Clock } from "../base/time/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { StoreCredentials } from "../base/objects/store-place.ts";
import type { SessionSettings } from "../client/definitions.ts";
import type { Duration } from "../client/duration.ts";
import type { TrubaOptions } from "../client/truba.ts";
import type { LogConnection } from "./log-connection.ts";

/** A session kind, as returned by `session()`. */
export interface SessionKind {
  readonly kind: string;
  readonly settings: SessionSettings;
}

/** The settings of a continuous backup. */
export interface ArchiveOptions {
  /** `s3://BUCKET/PREFIX`, or the path or `file:` URL of a directory on another disk. */
  readonly url: string | URL;
  /**
   * The time between two uploads, 10 ms to 1 minute. If the disk is lost, you lose the writes of
   * this interval plus the duration of one upload. Default 1 s.
   */
  readonly every?: Duration | undefined;
  /** How far into the past you can restore the database; at least 1 hour. Default 7 days. */
  readonly keep?: Duration | undefined;
  /**
   * Restores an empty data directory from the archive. The restore waits until the archive's last
   * writer has closed, or has been silent for 30 s. With this option, `close` rejects if some
   * writes are not archived. Use it only where one machine runs at a time. Default false.
   */
  readonly restore?: boolean | undefined;
  /**
   * Takes over an archive that another data directory has written, as after `truba restore` or a
   * move to another disk. Remove the option afterwards, or a copy of the directory could take over
   * the archive too. Default false.
   */
  readonly claim?: boolean | undefined;
  /**
   * Accepts a store that ignores `If-None-Match`, and so cannot stop two nodes from writing one
   * archive. Not with `restore`. Default false.
   */
  readonly singleWriter?: boolean | undefined;
  /** The address of an S3-compatible store, or of the bucket. Default: `AWS_ENDPOINT_URL`, or else AWS. */
  readonly endpoint?: string | URL;
  /** The bucket's region. Default: `AWS_REGION`. */
  readonly region?: string | undefined;
  /**
   * A function that returns the bucket's keys, such as a credential provider of the AWS SDK.
   * Default: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
   */
  readonly credentials?: (() => StoreCredentials | Promise<StoreCredentials>) | undefined;
  /** A file in the format of `~/.aws/credentials`, instead of `credentials`. */
  readonly credentialsFile?: string | URL | undefined;
}

/** Options of `open`. */
export interface OpenOptions extends TrubaOptions {
  /**
   * Lets all processes of this user on this machine open the directory. One process, the owner,
   * runs the node, and another takes over when the owner ends. With `"client"`, this process never
   * becomes the owner, and waits up to `timeout` for one. Default false.
   */
  readonly shared?: boolean | "client" | undefined;
  /**
   * The session kinds to configure, from `session()`. If you drop a kind from this list, it stops
   * accepting new sessions. That does not happen with `shared`, or to a kind that a client created.
   * Default: unchanged.
   */
  readonly sessions?: readonly SessionKind[] | undefined;
  /**
   * Backs up the database continuously, to `s3://BUCKET/PREFIX` or a directory. Writes continue
   * while the archive is slow or unreachable. Not for a PostgreSQL log. Default `false`: no backup.
   *
   * With `shared`, the owner writes the archive, so give the option to every process.
   */
  readonly archive?: string | URL | ArchiveOptions | false;
  /**
   * Where the log is stored: `"own"` means the data directory. For PostgreSQL, pass
   * `postgres://USER@HOST[,HOST]/DATABASE` or the connection options of `pg`. Default `"own"`.
   *
   * PostgreSQL requires the `pg` package. Instances on the same database share their state, and the
   * directory is only a cache.
   */
  readonly log?: string | LogConnection;
  /** The schema that holds a PostgreSQL log. Default `truba`. */
  readonly logSchema?: string;
  /** Declares that PostgreSQL's commits are durable even with `fsync` or `full_page_writes` off. */
  readonly logDurableStorage?: boolean | undefined;
  /**
   * How long an instance on a PostgreSQL log may be silent before it counts as dead, 1 s to 1 day.
   * Its tasks and sessions are then released, or held for clients that reconnect. Default 10 s.
   */
  readonly deadAfter?: Duration | undefined;
  /** How long the history of documents is kept, and whether a PostgreSQL log has documents. */
  readonly documents?: DocumentOptions | undefined;
  /**
   * The number of partitions, 1 to 1,024. Default: 1 for a new database. An existing database keeps
   * its number, and rejects another with BADCONFIG.
   */
  readonly partitions?: number | undefined;
  /** The size of a log segment in bytes, from 16 MiB to 1 GiB. Default 16 MiB. */
  readonly segmentBytes?: number | undefined;
  /**
   * The disk space in bytes that new data must leave free, so that workers can still finish tasks
   * on a full disk. Default 256 MiB, or an eighth of a small disk.
   */
  readonly diskReserveBytes?: number | undefined;
  /** How long to wait if the directory or its archive is in use, as in a rolling update. Default 0. */
  readonly waitForData?: Duration | undefined;
  /**
   * The memory in bytes for the request ids of the last ten minutes, 1 MiB to 64 GiB. When this
   * memory is full, a write with a new id waits up to 5 s, and then gets OVERLOADED. Default 512
   * MiB.
   */
  readonly requestIdsBytes?: number | undefined;
  /**
   * The memory limit of the database, in bytes or as a size such as `"512MiB"`; at least 16 MiB. At
   * the limit, new data is rejected with MEMORYFULL. By default, new data is rejected while the
   * whole process still fits into its container or machine.
   */
  readonly maxMemory?: number | string | undefined;
  /**
   * Receives the node's log lines; a pino logger works. By default, standard error gets the node's
   * errors, the warnings that need action, and the failures of workers that have no `onError`.
   */
  readonly logger?: Logger | undefined;
}

/** The option `documents` of `open`. */
export interface DocumentOptions {
  /**
   * How long the history that every node has received is kept, in whole days, such as `"30d"`.
   * Default: for ever.
   */
  readonly history?: Duration | undefined;
  /** Enables documents with a PostgreSQL log. They are stored in this instance's directory. */
  readonly keep?: "disk" | undefined;
}

/** Options of `open` for an in-memory database. */
export interface MemoryOptions extends OpenOptions {
  /** Keeps all data in memory. It is lost when the database is closed. */
  readonly memory: true;
  /** The source of time. A `VirtualClock` lets tests skip ahead. Default: the system clock. */
  readonly clock?: Clock | undefined;
}
