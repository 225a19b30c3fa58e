/** A node in this process, with the real disk and clock and without a port. */
import { join } from "node:path";
import type { FileSystem } from "../src/base/file-system.ts";
import { silentLogger } from "../src/base/logger.ts";
import { NodeFileSystem } from "../src/base/node-file-system.ts";
import { NodeNetwork } from "../src/base/node-network.ts";
import { SystemClock } from "../src/base/system-clock.ts";
import { SystemRandom } from "../src/base/system-random.ts";
import { Node } from "../src/node/node.ts";

type Options = Omit<Parameters<typeof Node.open>[1], "dataDirectory">;

/** Its data is in a folder below `root`. */
export function openNode(
  root: string,
  options: Options = {},
  files: FileSystem = new NodeFileSystem(),
): Promise<Node> {
  const parts = {
    clock: new SystemClock(),
    random: new SystemRandom(),
    files,
    network: new NodeNetwork(),
    logger: silentLogger,
  };
  return Node.open(parts, { ...options, dataDirectory: join(root, "data") });
}
