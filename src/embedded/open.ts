/** The embedded database: a node on disk or in memory, an in-process client, and optional ports. */
import { isUrl } from "../base/realm.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { absolutePath, readPath } from "../base/files/user-path.ts";
import { limits } from "../base/limits.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { shown } from "../base/shown-value.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { SystemRandom } from "../base/system-random.ts";
import { refuseSurplus } from "../base/surplus-arguments.ts";
import { processLabel } from "../base/process-label.ts";
import { optionalMs } from "../client/duration.ts";
import { clientTimeoutMs } from "../client/truba.ts";
import { kindOfClient } from "../machines/sessions/kinds.ts";
import { ArchiveLocked } from "../node/archive/archive-errors.ts";
import { untilArchived } from "../node/archive/archive-wait.ts";
import { emergencyStop } from "../node/emergency-stop.ts";
import { LocalChannel } from "../node/local-channel.ts";
import { Node } from "../node/node.ts";
import { warnOfUpgrade, finishUpgrade } from "../node/upgrade.ts";
import { channelClosed } from "../protocol/channel.ts";
import { administration } from "./administration.ts";
import { readArchiveOption } from "./archive-option.ts";
import { consoleOf } from "./console.ts";
import { EmbeddedTruba } from "./embedded-truba.ts";
import {
  checkedOpenOptions,
  nodeLoggerOf,
  nodeOptionsOf,
  refuse,
  warnOfOwnLog,
} from "./node-options.ts";
import type { MemoryOptions, OpenOptions } from "./open-options.ts";
import { openShared } from "./open-shared.ts";
import { Ports } from "./ports.ts";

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
  const db = options.shared
    ? await openShared(directory, options)
    : await openExclusive(inMemory ? directory : absolutePath(directory), options);
  warnOfOwnLog(options);
  return db;
}

async function openExclusive(
  directory: string,
  options: Partial<MemoryOptions>,
): Promise<EmbeddedTruba> {
  const inMemory = options.memory === true;
  const givenClock = inMemory ? options.clock : undefined;
  const clock = givenClock?.forDatabase?.() ?? givenClock ?? new SystemClock();
  const random = new SystemRandom();
  const logger = nodeLoggerOf(options);
  const files = inMemory ? new MemoryFileSystem() : new NodeFileSystem(undefined, logger);
  // With an injected clock nothing happens in the background, so the process need not stay alive.
  const hold = givenClock === undefined ? new ProcessHold() : undefined;
  hold?.acquire();
  try {
    const node = await Node.open(
      { clock, random, files, network: new NodeNetwork(), logger },
      {
        ...nodeOptionsOf(options, { clock, logger }),
        dataDirectory: directory,
        archive: readArchiveOption(options, directory, clock),
        waitForDataMs: optionalMs(options.waitForData, "waitForData"),
        kinds: options.sessions?.map(({ kind, settings }) => kindOfClient(kind, settings)),
      },
    );
    warnOfUpgrade(node, logger);
    const ports = new Ports({ node, logger, freeBytes: () => files.freeBytesSync(directory) });
    const stop = async (): Promise<void> => {
      // On an injected clock the grace period might never end.
      if (ports.isListening && givenClock === undefined) await node.finishWork(limits.closeGraceMs);
      await Promise.all([ports.close(), node.drain()]);
      await ports.stop();
      await node.stop();
      if (node.archive?.closeError !== undefined) throw node.archive.closeError;
    };
    let stopping: Promise<void> | undefined;
    const close = (): Promise<void> => (stopping ??= stop()).finally(() => hold?.end());
    const channel = new LocalChannel(node, clock, close, hold);
    channel.processLabel = processLabel();
    // As if a server had exited: its ports close, and the directory can be opened again.
    node.onFatal((error) => {
      logger.error({ directory }, emergencyStop(error).message);
      channel.fail(error);
      hold?.acquire();
      stopping ??= stop().catch((later: unknown) =>
        logger.error({ directory, error: errorText(later) }, "closing the failed node has failed"),
      );
      void Promise.allSettled([stopping]).then(() => hold?.release());
    });
    const mountConsole = consoleOf((request, signal) => ports.answer(request, signal));
    const truba = new EmbeddedTruba(
      channel,
      { clock, random, hold, logger: options.logger, mountConsole },
      options,
      administration({
        listen: (given) => ports.listen(given),
        metrics: () => ports.metrics(),
        backupStream: () => node.backups.stream(),
        timeoutMs: clientTimeoutMs(options),
        async untilArchived(wait) {
          const ended = (): Error | undefined =>
            node.failure ? emergencyStop(node.failure) : stopping && channelClosed();
          if (stopping !== undefined) throw ended();
          hold?.acquire();
          try {
            await untilArchived(node.archive, clock, wait);
          } catch (error) {
            throw wait.signal?.aborted === true ? error : (ended() ?? error);
          } finally {
            hold?.release();
          }
        },
        async raiseLevel(without) {
          if (node.failure !== undefined) throw emergencyStop(node.failure);
          return finishUpgrade(node, without);
        },
      }),
    );
    hold?.release();
    return truba;
  } catch (error) {
    hold?.end();
    if (error instanceof ArchiveLocked) throw error;
    if (error instanceof TrubaError && error.code === "DATALOCKED")
      throw new TrubaError(
        "DATALOCKED",
        `${error.message}; to open it more than once, pass { shared: true } to every open`,
      );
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
