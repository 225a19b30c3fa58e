/** A data directory at rest, for the commands that look at it and change nothing. */
import type { Environment } from "../base/environment.ts";
import { errorText, TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/file-system.ts";
import { userOfFolder } from "../base/folder-lock.ts";
import { silentLogger } from "../base/logger.ts";
import { NodeFileSystem } from "../base/node-file-system.ts";
import { NodeNetwork } from "../base/node-network.ts";
import { SystemClock } from "../base/system-clock.ts";
import { SystemRandom } from "../base/system-random.ts";
import { readOrMakeIdentity, type StoredIdentity } from "../node/identity.ts";
import { CommandFailure } from "./command-failure.ts";
import { pathArgument } from "./path-argument.ts";

export interface DataDirectory {
  readonly files: FileSystem;
  readonly path: string;
  /** `DIR/wal` */
  readonly wal: string;
  /** Or why it cannot be read. */
  readonly identity: StoredIdentity | TrubaError;
  partition(id: number): string;
}

/**
 * Opens the directory. Warns if a node is using it, since writes in progress look incomplete.
 * Throws CommandFailure if it is missing or holds no node.
 */
export async function openDataDirectory(given: string): Promise<DataDirectory> {
  const path = pathArgument("--data", given);
  const files = new NodeFileSystem();
  const wal = `${path}/wal`;
  if (!files.existsSync(path)) throw new CommandFailure(`there is no data directory ${path}`);
  const known = [`${path}/node.json`, wal, `${path}/partitions`];
  if (!known.some((part) => files.existsSync(part)))
    throw new CommandFailure(`${path} holds no node: there is no node.json, no wal, no partitions`);
  if (!files.existsSync(`${path}/node.json`) && files.existsSync(`${path}/node.json.new`))
    throw new CommandFailure(`${path}: the first start was cut off; the next one goes on with it`);
  const user = await userOfFolder(path);
  if (user !== undefined)
    process.stderr.write(
      `truba: warning: ${user}; what it writes meanwhile may look unfinished or damaged\n`,
    );
  return {
    files,
    path,
    wal,
    identity: readIdentity(files, path),
    partition: (id) => `${path}/partitions/${String(id).padStart(4, "0")}`,
  };
}

function readIdentity(files: FileSystem, path: string): StoredIdentity | TrubaError {
  const file = `${path}/node.json`;
  // `readOrMakeIdentity` would create it.
  if (!files.existsSync(file)) return new TrubaError("DATADAMAGED", `${file} is missing`);
  const environment: Environment = {
    clock: new SystemClock(),
    random: new SystemRandom(),
    files,
    network: new NodeNetwork(),
    logger: silentLogger,
  };
  try {
    return readOrMakeIdentity(environment, path, {});
  } catch (error) {
    if (error instanceof TrubaError) return error;
    return new TrubaError("DATADAMAGED", `${file}: ${errorText(error)}`);
  }
}
