/** The owner of a shared data directory: its node, and a client port on the directory's socket. */
import { must } from "../base/assert.ts";
import type { Environment } from "../base/environment.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { limits } from "../base/limits.ts";
import type { SharedDirectory } from "../base/ownership/shared-directory.ts";
import { SharedListener } from "../base/ownership/shared-listener.ts";
import { isEarlierRelease } from "../base/version.ts";
import { Node, type NodeOptions } from "../node/node.ts";
import type { Ownership, PortsAnswer } from "../node/shared-folder.ts";
import { ClientPort } from "./resp/client-port.ts";
import type { ControlCommand } from "./resp/command.ts";
import { CommandIndex } from "./resp/command-index.ts";
import { commandTable } from "./resp/command-table.ts";
import type { RespClient } from "./resp/resp-client.ts";
import { embeddedContext } from "./embedded-context.ts";
import { metricsText } from "./metrics/metrics-text.ts";
import { refuseOldLibrary } from "./old-libraries.ts";
import { runningWorkCommand } from "./running-command.ts";
import { Successors } from "./successors.ts";

interface OwnerParts {
  readonly directory: SharedDirectory;
  readonly environment: Omit<Environment, "files">;
  readonly options: Omit<NodeOptions, "dataDirectory" | "kinds" | "waitForDataMs">;
  /** The application's options that apply to the node, for other processes to compare. */
  readonly settings?: object;
  /** Opens further ports, which close with the socket. */
  readonly openPorts?: (node: Node) => Pick<ClientPort, "close" | "stop">;
  /** Whether this process has been a client of an earlier owner. */
  readonly isTakeover?: boolean;
  /** Answers another process that has called `listen`. */
  readonly onPortsWanted: () => PortsAnswer;
}

/** Tries the lock once. Rejects as `Node.open` does, or with the system's error. */
export async function ownFolder(parts: OwnerParts): Promise<Ownership> {
  const { directory, environment, options, settings } = parts;
  const { logger } = environment;
  const files = new NodeFileSystem(undefined, logger, { isShared: true });
  const node = await Node.open(
    { ...environment, files },
    { ...options, dataDirectory: directory.path, isShared: true },
  );
  const facts = { partitions: node.identity.partitions, log: options.log?.database.name, settings };
  const successors = new Successors(environment.clock, { isTakeover: parts.isTakeover === true });
  const context = embeddedContext({ node, logger });
  context.isOfDirectory = true;
  const commands = new CommandIndex([
    ...commandTable(),
    runningWorkCommand(context),
    textCommand("TRUBA.OWNER", "Return the owner's settings.", async (client) => {
      refuseOldLibrary(client);
      return JSON.stringify(facts);
    }),
    textCommand("TRUBA.METRICS", "Return the metrics.", () => metricsText(node)),
    textCommand("TRUBA.WANTPORTS", "Ask for an owner that listens.", async (client) => {
      successors.add(client);
      return parts.onPortsWanted();
    }),
    textCommand("TRUBA.LEAVE", "Announce that this process will not take over.", async (client) => {
      successors.remove(client);
      return "OK";
    }),
  ]);
  // The library names its version before its process.
  context.onProcess = (client) => {
    if (isEarlierRelease(client.libraryVersion)) node.upgrade.addOldProcess(client);
  };
  const port = new ClientPort(context, commands);
  const lock = must(files.lockOf(directory.path));
  await port.listen(new SharedListener(lock), directory.address).catch(async (error: unknown) => {
    await node.stop();
    throw error;
  });
  lock.noteServing();
  // A console may be mounted in any other process.
  context.mounts?.record();
  const others = parts.openPorts?.(node);
  const stop: Ownership["stop"] = async ({ isClosing }) => {
    const { archive } = node;
    await node.finishWork(limits.closeGraceMs);
    if (archive !== undefined && options.archive !== undefined)
      archive.hasSuccessor = !isClosing || (await successors.settle());
    await Promise.all([port.close(), others?.close(), node.drain()]);
    await Promise.all([port.stop(), others?.stop()]);
    await node.stop();
    if (archive?.closeError !== undefined) throw archive.closeError;
  };
  return { node, connect: () => port.connect(), stop };
}

/** A command that only this socket has. */
function textCommand(
  name: string,
  help: string,
  read: (client: RespClient) => Promise<string>,
): ControlCommand {
  return {
    kind: "control",
    name,
    help,
    arity: 1,
    flags: ["noscript", "no_multi"],
    role: "read",
    group: "server",
    since: "0.6.0",
    usage: "",
    keys: [0, 0, 0],
    control: (_call, client) =>
      client.answerInTurn(async () => {
        const bytes = Buffer.from(await read(client));
        return (reply) => reply.bulk(bytes, 0, bytes.length);
      }),
  };
}
