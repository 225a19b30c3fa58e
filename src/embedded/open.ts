/** The embedded database: a node on disk or in memory, an in-process client, and optional ports. */
import { captureContext } from "../base/async-context.ts";
import { isUrl } from "../base/realm.ts";
import type { Clock } from "../base/time/clock.ts";
import { consoleLogger } from "../base/console-logger.ts";
import { unitsMs } from "../base/time/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { readPath } from "../base/files/user-path.ts";
import { limits } from "../base/limits.ts";
import { type Logger, silentLogger, unfailingLogger } from "../base/logger.ts";
import { machineBytes } from "../base/machine-memory.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { shown } from "../base/shown-value.ts";
import { sizeSuggestion, readSize, sizeExamples, sizeText } from "../base/size.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { SystemRandom } from "../base/system-random.ts";
import type { SessionSettings } from "../client/definitions.ts";
import { type Duration, optionalMs } from "../client/duration.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import { checkedOpenTelemetry } from "../client/traced-caller.ts";
import { clientTimeoutMs, trubaNames, type TrubaOptions } from "../client/truba.ts";
import { kindOfClient } from "../machines/sessions/kinds.ts";
import { LocalChannel } from "../node/local-channel.ts";
import { Node } from "../node/node.ts";
import type { StoreOptions } from "../node/store/store-start.ts";
import { warnOfUpgrade } from "../node/upgrade.ts";
import { defaultSchema, readSchemaName } from "../postgres/address.ts";
import { PostgresStore } from "../postgres/postgres-store.ts";
import { administration } from "./administration.ts";
import { consoleOf } from "./console.ts";
import { EmbeddedTruba } from "./embedded-truba.ts";
import type { LogConnection } from "./log-connection.ts";
import { readLogOption } from "./log-option.ts";
import { Ports } from "./ports.ts";

/** The default size of a log segment, smaller than a server's. */
const embeddedSegmentBytes = 16_777_216;

/** A session kind, as returned by `session()`. */
export interface SessionKind {
  readonly kind: string;
  readonly settings: SessionSettings;
}

/** Options of `open`. */
export interface OpenOptions extends TrubaOptions {
  /**
   * The session kinds to configure, from `session()`. A previously configured kind that is omitted
   * stops accepting new sessions, unless a client created it. Default: unchanged.
   */
  readonly sessions?: readonly SessionKind[];
  /**
   * Where the log is stored: `"own"` for the data directory, or
   * `postgres://USER@HOST[,HOST]/DATABASE` or the connection options of `pg`. An explicit
   * `undefined`, as from an unset variable, logs a warning. Default `"own"`.
   *
   * PostgreSQL requires the `pg` package. Instances on the same database share their state, and the
   * directory is only a cache.
   */
  readonly log?: string | LogConnection | undefined;
  /** The schema that holds a PostgreSQL log. Default `truba`. */
  readonly logSchema?: string;
  /** Declares that PostgreSQL's commits are durable even with `fsync` or `full_page_writes` off. */
  readonly logDurableStorage?: boolean;
  /**
   * With a PostgreSQL log: an instance that is silent this long counts as dead, and its leases and
   * sessions are released. 1 s to 1 day. Default 10 s.
   */
  readonly deadAfter?: Duration;
  /** Enables documents with a PostgreSQL log. They are stored in this instance's directory. */
  readonly documents?: { readonly keep: "disk" };
  /** The number of partitions, 1 to 1,024. It cannot change for an existing database. Default 4. */
  readonly partitions?: number;
  /** The size of a log segment in bytes, from 16 MiB to 1 GiB. Default 16 MiB. */
  readonly segmentBytes?: number;
  /**
   * The disk space in bytes that new data must leave free, so that a full disk can still be
   * drained. Default 256 MiB, or an eighth of a small disk.
   */
  readonly diskReserveBytes?: number;
  /** How long to wait if the directory is locked, as in a rolling update. Default 0. */
  readonly waitForData?: Duration;
  /**
   * The memory in bytes for the request ids of the last ten minutes, 1 MiB to 64 GiB. When it is
   * full, writes with a new id wait, and get OVERLOADED after 5 s. Default 512 MiB.
   */
  readonly requestIdsBytes?: number;
  /**
   * The memory limit of the database, in bytes or as a size such as `"512MiB"`; at least 16 MiB. At
   * the limit, new data is rejected with MEMORYFULL. Default: 90 % of the container's or machine's
   * memory.
   */
  readonly maxMemory?: number | string;
  /**
   * Receives the node's log lines; a pino logger works. By default the console shows only failures
   * of workers and handlers that have no `onError`, and warnings and errors with a PostgreSQL log.
   */
  readonly logger?: Logger;
}

/** Options of `open` for an in-memory database. */
export interface MemoryOptions extends OpenOptions {
  /** Keeps all data in memory. It is lost when the database is closed. */
  readonly memory: true;
  /** The source of time. A `VirtualClock` lets tests skip ahead. Default: the system clock. */
  readonly clock?: Clock;
}

const openNames: NamesOf<MemoryOptions> = {
  sessions: true,
  // `null` is rejected later, because the default log is not shared with other instances.
  log: "nullable",
  logSchema: true,
  logDurableStorage: true,
  deadAfter: true,
  documents: true,
  partitions: true,
  segmentBytes: true,
  diskReserveBytes: true,
  waitForData: true,
  requestIdsBytes: true,
  maxMemory: true,
  logger: true,
  memory: true,
  clock: true,
  ...trubaNames,
};

/**
 * Opens a database in this process, creating the directory if needed, and resolves when it is
 * ready. Acknowledged writes are on disk. An idle database does not keep the process alive.
 * `directory` is a path or a `file:` URL, such as `new URL("./data", import.meta.url)`.
 *
 * Rejects with TrubaError DATALOCKED (another process is using the directory), DATADAMAGED or
 * DATAVERSION (unreadable data), BADCONFIG (invalid options), or NOQUORUM (PostgreSQL is
 * unreachable).
 * @example await using db = await open("./data");
 */
export function open(directory: string | URL, options?: OpenOptions): Promise<EmbeddedTruba>;
/**
 * Opens a database that lives only in memory, for tests. Rejects with TrubaError BADCONFIG.
 * @example await using db = await open({ memory: true, clock: new VirtualClock() });
 */
export function open(options: MemoryOptions): Promise<EmbeddedTruba>;
export async function open(
  where: string | URL | MemoryOptions,
  given?: OpenOptions,
): Promise<EmbeddedTruba> {
  const inMemory = isMemory(where);
  const directory = inMemory ? "memory" : directoryOf(where, given);
  const options = optionsOf<MemoryOptions>(
    inMemory ? where : (given as MemoryOptions),
    openNames,
    "open",
    "BADCONFIG",
  );
  // The client validates these too, but only after the directory has been locked.
  clientTimeoutMs(options);
  if (options.opentelemetry !== undefined) checkedOpenTelemetry(options.opentelemetry);
  checkRanges(options);
  const memory = { maxBytes: maxMemoryOf(options), machineBytes: machineBytes() };
  const clock = (inMemory ? where.clock : undefined) ?? new SystemClock();
  const random = new SystemRandom();
  // PostgreSQL can lose writes in a failover, which must be reported even without a logger.
  const defaultLogger = (options.log ?? "own") === "own" ? silentLogger : consoleLogger;
  const logger = unfailingLogger(options.logger ?? defaultLogger);
  const files = inMemory ? new MemoryFileSystem() : new NodeFileSystem(undefined, logger);
  // With an injected clock nothing happens in the background, so the process need not stay alive.
  const hold = inMemory && where.clock !== undefined ? undefined : new ProcessHold();
  hold?.acquire();
  try {
    const node = await Node.open(
      { clock, random, files, network: new NodeNetwork(), logger },
      {
        dataDirectory: directory,
        log: storeOptionsOf(options, { clock, logger }),
        partitions: options.partitions,
        walSegmentBytes: options.segmentBytes ?? embeddedSegmentBytes,
        diskReserveBytes: options.diskReserveBytes,
        waitForDataMs: optionalMs(options.waitForData, "waitForData"),
        kinds: options.sessions?.map(({ kind, settings }) => kindOfClient(kind, settings)),
        requestIdsBytes: options.requestIdsBytes,
        memory,
      },
    );
    warnOfUpgrade(node, logger);
    warnOfOwnLog(options);
    const ports = new Ports({ node, logger, freeBytes: () => files.freeBytesSync(directory) });
    const stop = async (): Promise<void> => {
      await Promise.all([ports.close(), node.drain()]);
      await ports.stop();
      await node.stop();
      hold?.end();
    };
    const mountConsole = consoleOf((request, signal) => ports.answer(request, signal));
    const truba = new EmbeddedTruba(
      new LocalChannel(node, clock, stop, hold),
      { clock, random, hold, logger: options.logger, captureContext, mountConsole },
      options,
      administration(node, ports),
    );
    hold?.release();
    return truba;
  } catch (error) {
    hold?.end();
    throw error;
  }
}

/** An in-memory database loses its data on exit, so it requires an explicit `memory: true`. */
function isMemory(where: unknown): where is MemoryOptions {
  return typeof where === "object" && where !== null && "memory" in where && where.memory === true;
}

/** Validates the directory at runtime, because JavaScript callers can pass any value. */
function directoryOf(where: unknown, options: object | undefined): string {
  if (isMemory(options))
    refuse("open was given both a directory and { memory: true }; pass only one of them");
  const reading = readPath(where);
  if ("path" in reading) return reading.path;
  const given = isUrl(where) ? where.href : where;
  return refuse(
    `the data directory is ${shown(given)}; it ${reading.problem}. For an in-memory database, use open({ memory: true })`,
  );
}

const ranges = [
  ["partitions", 1, limits.partitionsMaxCount],
  ["segmentBytes", limits.walSegmentMinBytes, limits.walSegmentMaxBytes],
  ["diskReserveBytes", 0, Number.MAX_SAFE_INTEGER],
  ["requestIdsBytes", limits.requestIdsMinBytes, limits.requestIdsMaxBytes],
] as const;

function checkRanges(options: OpenOptions): void {
  for (const [name, min, max] of ranges) {
    const { [name]: value = min } = options;
    if (!Number.isSafeInteger(value) || value < min || value > max)
      refuse(`${name} is ${value}; it must be a whole number from ${min} to ${max}`);
  }
}

function maxMemoryOf({ maxMemory }: OpenOptions): number | undefined {
  if (maxMemory === undefined) return undefined;
  const isText = typeof maxMemory === "string";
  const bytes = isText ? readSize(maxMemory) : maxMemory;
  const min = limits.memoryEmbeddedMinBytes;
  if (bytes !== undefined && Number.isSafeInteger(bytes) && bytes >= min) return bytes;
  const range = `a size of at least ${sizeText(min)}, such as ${sizeExamples}`;
  return refuse(
    `maxMemory is ${shown(maxMemory)}; it must be ${range}${isText ? sizeSuggestion(maxMemory) : ""}`,
  );
}

/** Returns `undefined` unless the log is in PostgreSQL. Throws TrubaError BADCONFIG. */
function storeOptionsOf(
  given: Partial<MemoryOptions>,
  parts: { clock: Clock; logger: Logger },
): StoreOptions | undefined {
  const { log = "own", logSchema = defaultSchema }: { log?: unknown; logSchema?: unknown } = given;
  const { keep } = optionsOf(given.documents, { keep: true }, "documents", "BADCONFIG");
  if (keep !== undefined && keep !== "disk")
    refuse(`documents.keep is ${shown(keep)}; it must be "disk"`);
  const deadAfterMs = optionalMs(given.deadAfter, "deadAfter");
  if (deadAfterMs !== undefined && (deadAfterMs < unitsMs.s || deadAfterMs > unitsMs.d))
    refuse(`deadAfter is ${deadAfterMs} ms; it must be from 1s to 1d`);
  const schema = readSchemaName(typeof logSchema === "string" ? logSchema : "");
  if (typeof schema !== "string") refuse(`logSchema is ${shown(logSchema)}; it ${schema.problem}`);
  const { logDurableStorage: hasDurableStorage = false } = given;
  if (typeof hasDurableStorage !== "boolean")
    refuse(`logDurableStorage is ${shown(hasDurableStorage)}; it must be true or false`);
  if (log === "own") return undefined;
  const connection = readLogOption(log);
  if (given.clock !== undefined)
    refuse("clock cannot be used with a PostgreSQL log, which takes its time from the database");
  const store = new PostgresStore({ ...connection, schema, hasDurableStorage }, parts);
  return { store, deadAfterMs, keepsDocuments: keep === "disk" };
}

const postgresNames = ["logSchema", "logDurableStorage", "deadAfter", "documents"] as const;

/** Warns if a PostgreSQL address seems to be missing: other instances would not see the writes. */
function warnOfOwnLog(options: Partial<MemoryOptions>): void {
  if ((options.log ?? "own") !== "own") return;
  const logger = unfailingLogger(options.logger ?? consoleLogger);
  const unused = postgresNames.filter((name) => options[name] !== undefined).join(", ");
  const result = "this instance uses a local log that no other instance shares";
  if ("log" in options && options.log === undefined) {
    const remedy = 'set log to the database address, or to "own" if this is intended';
    logger.warn({}, `log is undefined, so ${result}; ${remedy}`);
  } else if (unused !== "") {
    const remedy = "set log to the database address, or remove those options";
    logger.warn({}, `options for a PostgreSQL log are set (${unused}), but ${result}; ${remedy}`);
  }
}

function refuse(text: string): never {
  throw new TrubaError("BADCONFIG", text);
}
