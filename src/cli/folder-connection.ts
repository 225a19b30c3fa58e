/** `--data`: joins a shared data directory, or serves an unused one while the command runs. */
import { existsSync, readdirSync } from "node:fs";
import { consoleLogger } from "../base/console-logger.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { machineBytes, processBytes } from "../base/machine-memory.ts";
import { SharedDirectory } from "../base/ownership/shared-directory.ts";
import { ProcessHold } from "../base/time/process-hold.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { SharedFolder, type Ownership } from "../node/shared-folder.ts";
import { CommandFailure, noConnectionExitCode } from "./command-failure.ts";
import { findDataDirectory } from "./commands/data-directory.ts";
import type { FolderConnection } from "./connection-flags.ts";
import { pathArgument } from "./path-argument.ts";
import { systemEnvironment } from "./system-environment.ts";

/** With `isImport`, the directory may be new. Throws CommandFailure. */
export async function joinFolder(given: string, isImport = false): Promise<FolderConnection> {
  const path = pathArgument("--data", given);
  const isNew =
    isImport && (!existsSync(path) || readdirSync(path).every((name) => name === "lost+found"));
  if (!isNew) mustBeStandalone(given);
  const directory = new SharedDirectory(path);
  const environment = systemEnvironment();
  const options = {
    keepsLevel: true,
    // Other commands write little.
    walSegmentBytes: isImport ? undefined : limits.walSegmentMinBytes,
    // A command reads each value at most once.
    values: { cacheBytes: limits.valueCacheMinBytes },
    memory: { maxBytes: undefined, machineBytes: machineBytes(), processBytes },
  };
  const own = async (folder: SharedFolder) =>
    (await import("../server/folder-port.ts")).ownFolder({
      directory,
      environment,
      options,
      onPortsWanted() {
        folder.handOver();
        return "yielding";
      },
    });
  return connected(directory, own, limits.clientConnectMaxMs).catch((error: unknown) => {
    if (!(error instanceof TrubaError)) throw new CommandFailure(errorText(error));
    const exitCode = error.code === "DATALOCKED" ? noConnectionExitCode : 1;
    throw new CommandFailure(`${error.code} ${error.message}`, exitCode);
  });
}

function mustBeStandalone(given: string): void {
  const { path, identity } = findDataDirectory(given);
  if (identity instanceof TrubaError) throw new CommandFailure(identity.message);
  if (identity.membership === undefined && identity.log === undefined) return;
  const what =
    identity.log === undefined ? "belongs to a cluster member" : "is the cache of a PostgreSQL log";
  throw new CommandFailure(`${path} ${what}; connect to a running node with --address`);
}

/** Resolves with `undefined` unless a process serves the directory now. Never takes the lock. */
export function maybeJoinOwner(path: string): Promise<FolderConnection | undefined> {
  return connected(new SharedDirectory(path), undefined, 0).catch(() => undefined);
}

async function connected(
  directory: SharedDirectory,
  own: ((folder: SharedFolder) => Promise<Ownership>) | undefined,
  timeoutMs: number,
): Promise<FolderConnection> {
  const folder = new SharedFolder({
    directory,
    clock: new SystemClock(),
    logger: consoleLogger,
    own,
  });
  // Neither the socket nor a node keeps the process alive.
  const hold = new ProcessHold();
  hold.acquire();
  const close = (): Promise<void> => folder.close().finally(() => hold.end());
  await folder.open(timeoutMs).catch(async (error: unknown) => {
    await close();
    throw error;
  });
  return {
    address: directory.address,
    connect: () => folder.connect(),
    explainSilence: () => folder.explainSilence(),
    isOwner: () => folder.isOwner,
    close,
  };
}
