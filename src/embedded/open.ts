/** The embedded database. The node is loaded by the first `open`, since `connect` needs none. */
import { resolve } from "node:path";
import { absolutePath, readPath } from "../base/files/user-path.ts";
import { isUrl } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import { refuseSurplus } from "../base/surplus-arguments.ts";
import type { EmbeddedTruba } from "./embedded-truba.ts";
import { checkedOpenOptions, refuse } from "./node-options.ts";
import type { MemoryOptions, OpenOptions } from "./open-options.ts";

/**
 * Opens a database in this process, creating the directory if needed, and resolves when it is
 * ready. Acknowledged writes are on disk. An idle database does not keep the process alive.
 * `directory` is a path or a `file:` URL, such as `new URL("./data", import.meta.url)`.
 *
 * Rejects with TrubaError DATALOCKED (the directory is in use and not shared), DATADAMAGED or
 * DATAVERSION (unreadable data), BADCONFIG (invalid options), NOQUORUM (PostgreSQL is
 * unreachable), or NOCONNECTION (`shared: "client"` found no owner). An empty directory also gets
 * DATALOCKED if its archive is in use, and NOCONNECTION if the store does not answer.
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
  refuseSurplus("open", inMemory ? 1 : 2, arguments);
  const directory = inMemory ? "memory" : directoryOf(where, given);
  const options = checkedOpenOptions(inMemory ? where : (given as MemoryOptions));
  // The two modes differ only for `link/..`, and existing data depends on that.
  const path = inMemory ? directory : (options.shared ? resolve : absolutePath)(directory);
  return options.shared
    ? (await import("./open-shared.ts")).openShared(path, options)
    : (await import("./open-exclusive.ts")).openExclusive(path, options);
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
