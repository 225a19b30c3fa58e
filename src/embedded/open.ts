/** The embedded database: a node on disk or in memory, a direct channel, and optional ports. */
import type { Clock } from "../base/time/clock.ts";
import { consoleLogger } from "../base/console-logger.ts";
import { unitsMs } from "../base/time/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { readPath } from "../base/files/given-path.ts";
import { limits } from "../base/limits.ts";
import { type Logger, silentLogger, unfailingLogger } from "../base/logger.ts";
import { machineBytes } from "../base/machine-memory.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { shown } from "../base/shown-value.ts";
import { meantSize, readSize, sizeExamples, sizeText } from "../base/size.ts";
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
import { EmbeddedTruba } from "./embedded-truba.ts";
import type { LogConnection } from "./log-connection.ts";
import { readLogOption } from "./log-option.ts";
import { Ports } from "./ports.ts";

/** The default size of a log segment, smaller than a server's. */
const embeddedSegmentBytes = 16_777_216;

/** A kind of sessions, as `session()` defines it. */
export interface SessionKind {
  readonly kind: string;
  readonly settings: SessionSettings;
}

/** Options of `open`. */
export interface OpenOptions extends TrubaOptions {
  /**
   * The configured kinds, from `session()`. One that was configured and is now omitted takes no new
   * sessions, unless a client has created it. Absent: no change.
   */
  readonly sessions?: readonly SessionKind[];
  /**
   * Where the log is: `"own"` (default), in the directory, or in PostgreSQL, which needs the
   * package `pg`. That is `postgres://USER@HOST[,HOST]/DATABASE`, or the connection options of
   * `pg`. Instances on one database share their state; the directory is a cache. An explicit
   * `undefined`, as from a missing variable, opens the own log with a warning.
   */
  readonly log?: string | LogConnection | undefined;
  /** The schema of a log in PostgreSQL. Default `truba`. */
  readonly logSchema?: string;
  /** States that the database's commits are durable with `fsync` or `full_page_writes` off. */
  readonly logDurableStorage?: boolean;
  /** An instance silent for so long is dead, and its work returns. 1 s to 1 day; default 10 s. */
  readonly deadAfter?: Duration;
  /** Allows documents beside a log in PostgreSQL. They stay in this instance's directory. */
  readonly documents?: { readonly keep: "disk" };
  /** 1 to 1,024; default 4. An existing directory keeps its number and refuses any other. */
  readonly partitions?: number;
  /** Size of a segment of the log, 16 MiB (default) to 1 GiB. */
  readonly segmentBytes?: number;
  /**
   * Disk space that new data must leave free, so that a full disk can be drained. Default 256 MiB,
   * or an eighth of a small disk.
   */
  readonly diskReserveBytes?: number;
  /** How long to wait for a locked directory, as in a rolling update. Default 0: DATALOCKED. */
  readonly waitForData?: Duration;
  /**
   * Memory for the request ids of the last ten minutes, 1 MiB to 64 GiB. Default 512 MiB. When it
   * is full, writes with a new id wait, and are refused after 5 s.
   */
  readonly requestIdsBytes?: number;
  /**
   * The most memory that the database takes in this process, from 16 MiB on: bytes, or a size such
   * as `"512MiB"`. Beyond it new data gets MEMORYFULL. Default 90 % of the container or machine.
   */
  readonly maxMemory?: number | string;
  /**
   * Receives the node's log lines; pino fits. By default the console gets only the failures of
   * workers and handlers without `onError`, and reports of a node with its log in PostgreSQL.
   */
  readonly logger?: Logger;
}

/** Options of `open` for a database in memory. */
export interface MemoryOptions extends OpenOptions {
  /** Nothing is kept on disk, and nothing outlives `close`. */
  readonly memory: true;
  /** Its time; a `VirtualClock` lets hours pass at once. Default the system's. */
  readonly clock?: Clock;
}

const openNames: NamesOf<MemoryOptions> = {
  sessions: true,
  log: true,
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
 * Opens the database in this process, creating the directory if needed, and resolves when it is
 * ready. Acknowledged writes are on disk. An idle database does not keep the process alive. The
 * directory is a path or a `file:` URL: `new URL("./data", import.meta.url)`.
 *
 * ```ts
 * await using db = await open("./data");
 * await using db = await open({ memory: true, clock: new VirtualClock() });   // in tests
 * ```
 *
 * Rejects with TrubaError DATALOCKED (another process has the directory), DATADAMAGED or
 * DATAVERSION (unreadable data), or BADCONFIG (invalid options).
 */
export function open(directory: string | URL, options?: OpenOptions): Promise<EmbeddedTruba>;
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
  // The client checks these too, but by then the folder would be locked.
  clientTimeoutMs(options);
  if (options.opentelemetry !== undefined) checkedOpenTelemetry(options.opentelemetry);
  checkRanges(options);
  const memory = { maxBytes: maxMemoryOf(options), machineBytes: machineBytes() };
  const clock = (inMemory ? where.clock : undefined) ?? new SystemClock();
  const random = new SystemRandom();
  // Writes that a database has lost must be reported, with a logger or without.
  const unasked = (options.log ?? "own") === "own" ? silentLogger : consoleLogger;
  const logger = unfailingLogger(options.logger ?? unasked);
  const files = inMemory ? new MemoryFileSystem() : new NodeFileSystem(undefined, logger);
  // With a clock of its own it does nothing by itself, so nothing is to be waited for.
  const hold = inMemory && where.clock !== undefined ? undefined : new ProcessHold();
  hold?.take();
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
    const truba = new EmbeddedTruba(
      new LocalChannel(node, clock, stop, hold),
      { clock, random, hold, logger: options.logger },
      options,
      administration(node, ports),
    );
    hold?.give();
    return truba;
  } catch (error) {
    hold?.end();
    throw error;
  }
}

/** A database in memory dies with its process, so it needs an explicit `memory: true`. */
function isMemory(where: unknown): where is MemoryOptions {
  return typeof where === "object" && where !== null && "memory" in where && where.memory === true;
}

/** Programs in JavaScript give anything. */
function directoryOf(where: unknown, options: object | undefined): string {
  if (isMemory(options)) refuse("open got a folder and { memory: true }: it is one or the other");
  const reading = readPath(where);
  if ("path" in reading) return reading.path;
  const given = where instanceof URL ? where.href : where;
  return refuse(
    `the folder to open is ${shown(given)}; it ${reading.problem}. For a database in memory: open({ memory: true })`,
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
  const range = `a size from ${sizeText(min)} on, such as ${sizeExamples}`;
  return refuse(
    `maxMemory is ${shown(maxMemory)}; it must be ${range}${isText ? meantSize(maxMemory) : ""}`,
  );
}

/** `undefined` for the own log. Throws TrubaError BADCONFIG. */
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
    refuse("clock cannot go with a log in PostgreSQL: the database keeps the time");
  const store = new PostgresStore({ ...connection, schema, hasDurableStorage }, parts);
  return { store, deadAfterMs, keepsDocuments: keep === "disk" };
}

const postgresNames = ["logSchema", "logDurableStorage", "deadAfter", "documents"] as const;

/** A missing address must not go unnoticed: no other instance would see this one's writes. */
function warnOfOwnLog(options: Partial<MemoryOptions>): void {
  if ((options.log ?? "own") !== "own") return;
  const logger = unfailingLogger(options.logger ?? consoleLogger);
  const unused = postgresNames.filter((name) => options[name] !== undefined).join(", ");
  const result = "this instance has a log of its own, which no other instance shares";
  if ("log" in options && options.log === undefined) {
    const remedy = 'give the address of the database, or log: "own" if that is meant';
    logger.warn({}, `log is undefined, so ${result}; ${remedy}`);
  } else if (unused !== "") {
    const remedy = "give the address of the database as log, or leave them out";
    logger.warn(
      {},
      `options for a log in PostgreSQL are set (${unused}), but ${result}; ${remedy}`,
    );
  }
}

function refuse(text: string): never {
  throw new TrubaError("BADCONFIG", text);
}
