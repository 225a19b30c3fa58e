import type { Clock } from "./time/clock.ts";
import type { FileSystem } from "./files/file-system.ts";
import type { Logger } from "./logger.ts";
import type { Network } from "./network/network.ts";
import type { Random } from "./random.ts";

/** The clock, randomness, file system, network and logger. Always passed in, never global. */
export interface Environment {
  readonly clock: Clock;
  readonly random: Random;
  readonly files: FileSystem;
  readonly network: Network;
  readonly logger: Logger;
}
