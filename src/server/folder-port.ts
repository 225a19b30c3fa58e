/** The owner of a shared data directory: its node, and a client port on the directory's socket. */
import type { Environment } from "../base/environment.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { limits } from "../base/limits.ts";
import type { FolderSocket } from "../base/network/folder-socket.ts";
import { Node, type NodeOptions } from "../node/node.ts";
import type { Ownership } from "../node/shared-folder.ts";
import { ClientPort } from "./client-port.ts";
import type { ControlCommand } from "./command.ts";
import { CommandIndex } from "./command-index.ts";
import { commandTable } from "./command-table.ts";
import { embeddedContext } from "./embedded-context.ts";
import { metricsText } from "./metrics-text.ts";

interface OwnerParts {
  readonly socket: FolderSocket;
  readonly environment: Omit<Environment, "files">;
  readonly options: Omit<NodeOptions, "dataDirectory" | "kinds" | "waitForDataMs">;
  /** The application's options that apply to the node, for other processes to compare. */
  readonly settings?: object;
  /** Opens further ports, which close with the socket. */
  readonly openPorts?: (node: Node) => Pick<ClientPort, "close" | "stop">;
}

/** Tries the lock once. Rejects as `Node.open` does, or with the system's error. */
export async function ownFolder(parts: OwnerParts): Promise<Ownership> {
  const { socket, environment, options, settings } = parts;
  const { logger } = environment;
  const files = new NodeFileSystem(undefined, logger, { retryForMs: 0 });
  const node = await Node.open(
    { ...environment, files },
    // It must not matter which process wins, and some may still run an older version.
    { ...options, dataDirectory: socket.directory, keepsLevel: true },
  );
  const facts = { partitions: node.identity.partitions, log: options.log?.store.name, settings };
  const commands = new CommandIndex([
    ...commandTable(),
    textCommand("TRUBA.OWNER", "Return the owner's settings.", async () => JSON.stringify(facts)),
    textCommand("TRUBA.METRICS", "Return the metrics.", () => metricsText(node)),
  ]);
  const port = new ClientPort(embeddedContext({ node, logger }), commands);
  await port.listen(socket, socket.address).catch(async (error: unknown) => {
    await node.stop();
    throw error;
  });
  const others = parts.openPorts?.(node);
  const stop = async (): Promise<void> => {
    await node.finishWork(limits.closeGraceMs);
    socket.remove();
    await Promise.all([port.close(), others?.close(), node.drain()]);
    await Promise.all([port.stop(), others?.stop()]);
    await node.stop();
  };
  return { node, stop };
}

/** A command that only this socket has. */
function textCommand(name: string, help: string, read: () => Promise<string>): ControlCommand {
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
        const bytes = Buffer.from(await read());
        return (reply) => reply.bulk(bytes, 0, bytes.length);
      }),
  };
}
