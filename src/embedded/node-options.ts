/** Checks the options of `open`, and translates them for the node. */
import type { Clock } from "../base/time/clock.ts";
import { unitsMs } from "../base/time/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Logger, unfailingLogger } from "../base/logger.ts";
import { machineBytes, processBytes } from "../base/machine-memory.ts";
import { shown } from "../base/shown-value.ts";
import { sizeSuggestion, readSize, sizeExamples, sizeText } from "../base/size.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { optionalMs } from "../client/duration.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import { checkedOpenTelemetry } from "../client/traced-caller.ts";
import { clientTimeoutMs, trubaNames } from "../client/truba.ts";
import type { DatabaseOptions } from "../node/database/database-start.ts";
import { defaultSchema, readSchemaName } from "../postgres/address.ts";
import { PostgresDatabase } from "../postgres/postgres-database.ts";
import { defaultLogger } from "./default-logger.ts";
import { readLogOption } from "./log-option.ts";
import type { MemoryOptions, OpenOptions } from "./open-options.ts";

/** The default size of a log segment, smaller than a server's. */
const embeddedSegmentBytes = 16_777_216;

const logRemedy =
  'set log to the address of the PostgreSQL database, or to "own" for a local log that no other instance shares';

const postgresNames = ["logSchema", "logDurableStorage", "deadAfter"] as const;

const openNames: NamesOf<MemoryOptions> = {
  shared: true,
  sessions: true,
  archive: { ifMissing: "pass s3://BUCKET/PREFIX or a directory, or false for no backup" },
  log: { ifMissing: logRemedy },
  logSchema: { ifMissing: `pass the schema's name, or omit it to use "${defaultSchema}"` },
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

/** Checks what can be checked before the directory is locked. Throws TrubaError. */
export function checkedOpenOptions(given: MemoryOptions | undefined): Partial<MemoryOptions> {
  const options = optionsOf(given, openNames, "open", "BADCONFIG");
  clientTimeoutMs(options);
  if (options.opentelemetry !== undefined) checkedOpenTelemetry(options.opentelemetry);
  checkRanges(options);
  const { keepsOnDisk } = documentsOf(options);
  const stray = keepsOnDisk
    ? "documents.keep"
    : postgresNames.find((name) => options[name] !== undefined);
  if (stray !== undefined && options.log === undefined)
    refuse(`${stray} is for a log in PostgreSQL, but log is not set; ${logRemedy}`);
  const { shared = false } = options;
  if (typeof shared !== "boolean" && shared !== "client")
    refuse(`shared is ${shown(shared)}; it must be true, false or "client"`);
  if (shared !== false && options.memory === true)
    refuse("shared needs a data directory; it cannot be used with { memory: true }");
  return options;
}

/** Each call creates its own `LogDatabase` for a PostgreSQL log. Throws TrubaError BADCONFIG. */
export function nodeOptionsOf(
  options: Partial<MemoryOptions>,
  parts: { clock: Clock; logger: Logger },
) {
  return {
    memory: {
      maxBytes: maxMemoryOf(options),
      machineBytes: machineBytes(),
      processBytes,
      hasFilesInMemory: options.memory === true,
    },
    log: databaseOptionsOf(options, parts),
    documents: { historyDays: documentsOf(options).historyDays },
    partitions: options.partitions,
    walSegmentBytes: options.segmentBytes ?? embeddedSegmentBytes,
    diskReserveBytes: options.diskReserveBytes,
    requestIdsBytes: options.requestIdsBytes,
  };
}

export function nodeLoggerOf({ logger }: OpenOptions): Logger {
  return unfailingLogger(logger ?? defaultLogger(new SystemClock()));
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

export function maxMemoryOf({ maxMemory }: OpenOptions): number | undefined {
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

/** Throws TrubaError BADCONFIG. */
export function documentsOf({ documents }: OpenOptions) {
  const names = { history: true, keep: true } as const;
  const { history, keep } = optionsOf(documents, names, "documents", "BADCONFIG");
  if (keep !== undefined && keep !== "disk")
    refuse(`documents.keep is ${shown(keep)}; it must be "disk"`);
  const historyMs = optionalMs(history, "documents.history");
  const historyDays = historyMs === undefined ? undefined : historyMs / unitsMs.d;
  const { documentHistoryMaxDays: max } = limits;
  if (
    historyDays !== undefined &&
    !(Number.isInteger(historyDays) && historyDays >= 1 && historyDays <= max)
  )
    refuse(`documents.history is ${shown(history)}; it must be whole days from "1d" to "${max}d"`);
  return { historyDays, keepsOnDisk: keep === "disk" };
}

/** Returns `undefined` unless the log is in PostgreSQL. Throws TrubaError BADCONFIG. */
function databaseOptionsOf(
  given: Partial<MemoryOptions>,
  parts: { clock: Clock; logger: Logger },
): DatabaseOptions | undefined {
  const { log = "own", logSchema = defaultSchema }: { log?: unknown; logSchema?: unknown } = given;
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
  const database = new PostgresDatabase({ ...connection, schema, hasDurableStorage }, parts);
  return { database, deadAfterMs, keepsDocuments: documentsOf(given).keepsOnDisk };
}

export function refuse(text: string): never {
  throw new TrubaError("BADCONFIG", text);
}
