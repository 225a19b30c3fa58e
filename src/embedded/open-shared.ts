/** `open` with `shared`: a client of the directory's socket, which may also run the node. */
import { consoleLogger } from "../base/console-logger.ts";
import { TrubaError } from "../base/errors.ts";
import { unfailingLogger } from "../base/logger.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { SharedDirectory } from "../base/ownership/shared-directory.ts";
import { SystemRandom } from "../base/system-random.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { Caller } from "../client/caller.ts";
import { channelClosed } from "../protocol/channel.ts";
import { optionalMs } from "../client/duration.ts";
import { textIn } from "../client/resp/resp-responses.ts";
import { clientTimeoutMs } from "../client/truba.ts";
import { SharedFolder } from "../node/shared-folder.ts";
import type { RespReply } from "../protocol/resp/resp-reply.ts";
import { type Administered, administration } from "./administration.ts";
import { readArchiveOption } from "./archive-option.ts";
import { consoleOf, respBackend } from "./console.ts";
import { placesOfDirectory } from "./database-places.ts";
import { type Administration, EmbeddedTruba } from "./embedded-truba.ts";
import { nodeLoggerOf, nodeOptionsOf } from "./node-options.ts";
import type { OpenOptions } from "./open-options.ts";
import { PortsRequest } from "./ports-request.ts";
import { SharedArchiveWaits } from "./shared-archive-waits.ts";
import { SharedChannel } from "./shared-channel.ts";
import { SharedPorts } from "./shared-ports.ts";
import { compareWithOwner, createKinds, type OwnerFacts, settingsOf } from "./shared-settings.ts";

export async function openShared(path: string, options: OpenOptions): Promise<EmbeddedTruba> {
  const clock = new SystemClock();
  const random = new SystemRandom();
  const logger = unfailingLogger(options.logger ?? consoleLogger);
  const environment = { clock, random, network: new NodeNetwork(), logger: nodeLoggerOf(options) };
  // Invalid options must fail now, and not at a takeover.
  const log = nodeOptionsOf(options, environment).log?.database.name;
  const timeoutMs = clientTimeoutMs(options);
  const waitForDataMs = optionalMs(options.waitForData, "waitForData") ?? 0;
  const directory = new SharedDirectory(path);
  const archive = readArchiveOption(options, directory.path, clock);
  const settings = settingsOf(options, archive);
  const ports = new SharedPorts(environment.logger);
  // Loaded now, so that a takeover is quick, and works after a deploy has replaced the files.
  const server = options.shared === true ? await import("../server/folder-port.ts") : undefined;
  const own =
    server &&
    (({ hasOpened }: SharedFolder) =>
      server.ownFolder({
        isTakeover: hasOpened,
        directory,
        environment,
        options: { ...nodeOptionsOf(options, environment), archive },
        settings,
        openPorts: (node) => ports.open(node),
        onPortsWanted: () => (ports.isWanted ? "listening" : "not listening"),
      }));
  const folder = new SharedFolder({
    directory,
    clock,
    logger: environment.logger,
    own,
    isCache: log !== undefined,
  });
  const hold = new ProcessHold();
  const world = { clock, random, logger, hold };
  let channel: SharedChannel | undefined;
  hold.acquire();
  try {
    await folder.open(Math.max(timeoutMs, waitForDataMs), waitForDataMs);
    channel = new SharedChannel(folder, world, timeoutMs);
    const caller = new Caller({ ...world, channel, timeoutMs });
    const owner = JSON.parse(textIn(await ask(caller, channel, ["TRUBA.OWNER"]))) as OwnerFacts;
    compareWithOwner(caller, { options, log, settings }, owner);
    await createKinds(caller, options.sessions ?? []);
    const writesArchive = own !== undefined && archive !== undefined;
    const request = new PortsRequest({ ports, folder, caller, channel, writesArchive });
    await request.send();
    if (writesArchive) channel.leavesAtClose = true;
    const waits = new SharedArchiveWaits({ caller, channel, hold, request });
    const listen: Administration["listen"] = async (given) => {
      if (folder.isClosed) throw channelClosed();
      if (own !== undefined) return ports.listen(given, () => request.send());
      throw new TrubaError("BADCONFIG", 'only the owner can listen, and shared is "client"');
    };
    const mountConsole = consoleOf(respBackend(channel));
    hold.release();
    return new EmbeddedTruba(
      channel,
      { ...world, places: placesOfDirectory(path, owner.log, options), mountConsole },
      options,
      ofOwner(caller, channel, { listen, timeoutMs, untilArchived: (wait) => waits.add(wait) }),
    );
  } catch (error) {
    await (channel ?? folder).close().finally(() => hold.end());
    throw error;
  }
}

/** Administration over the socket, so that it works in every process. */
function ofOwner(
  caller: Caller,
  channel: SharedChannel,
  own: Pick<Administered, "listen" | "timeoutMs" | "untilArchived">,
): Administration {
  return administration({
    ...own,
    metrics: async () => textIn(await ask(caller, channel, ["TRUBA.METRICS"])),
    backupStream: () => channel.stream("TRUBA.BACKUP", []),
    async raiseLevel(without) {
      const level = await ask(caller, channel, ["TRUBA.FINISHUPGRADE", ...without.map(String)]);
      // The heartbeat reports the new level.
      await channel.askTime();
      return Number(level);
    },
  });
}

/** Sends a command that is safe to repeat. */
function ask(caller: Caller, channel: SharedChannel, words: readonly string[]): Promise<RespReply> {
  return caller.read((call) => channel.command(words, call));
}
