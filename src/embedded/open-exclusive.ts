/** `open` without `shared`: a node on disk or in memory, an in-process client, and optional ports. */
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { SystemRandom } from "../base/system-random.ts";
import { processLabel } from "../base/process-label.ts";
import { optionalMs } from "../client/duration.ts";
import { clientTimeoutMs } from "../client/truba.ts";
import { kindOfClient } from "../machines/sessions/kinds.ts";
import { ArchiveLocked } from "../node/archive/archive-errors.ts";
import { untilArchived } from "../node/archive/archive-wait.ts";
import { emergencyStop } from "../node/emergency-stop.ts";
import { LocalChannel } from "../node/local-channel.ts";
import { Node } from "../node/node.ts";
import { channelClosed } from "../protocol/channel.ts";
import { administration } from "./administration.ts";
import { readArchiveOption } from "./archive-option.ts";
import { consoleOf } from "./console.ts";
import { placesOfDirectory } from "./database-places.ts";
import { EmbeddedTruba } from "./embedded-truba.ts";
import { nodeLoggerOf, nodeOptionsOf } from "./node-options.ts";
import type { MemoryOptions } from "./open-options.ts";
import { Ports } from "./ports.ts";

export async function openExclusive(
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
    const nodeOptions = nodeOptionsOf(options, { clock, logger });
    const node = await Node.open(
      { clock, random, files, network: new NodeNetwork(), logger },
      {
        ...nodeOptions,
        dataDirectory: directory,
        archive: readArchiveOption(options, directory, clock),
        waitForDataMs: optionalMs(options.waitForData, "waitForData"),
        kinds: options.sessions?.map(({ kind, settings }) => kindOfClient(kind, settings)),
      },
    );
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
    const logName = nodeOptions.log?.database.name;
    const places = inMemory ? undefined : placesOfDirectory(directory, logName, options);
    const truba = new EmbeddedTruba(
      channel,
      { clock, random, hold, logger: options.logger, places, mountConsole },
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
          return node.upgrade.finish(without);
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
