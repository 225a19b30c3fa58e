/** The real clock, randomness, files and network. */
import type { Environment } from "../base/environment.ts";
import { type Logger, silentLogger } from "../base/logger.ts";
import { NodeFileSystem } from "../base/files/node-file-system.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { SystemRandom } from "../base/system-random.ts";

export function systemEnvironment(
  logger: Logger = silentLogger,
): Environment & { readonly files: NodeFileSystem } {
  return {
    clock: new SystemClock(),
    random: new SystemRandom(),
    files: new NodeFileSystem(undefined, logger),
    network: new NodeNetwork(),
    logger,
  };
}
