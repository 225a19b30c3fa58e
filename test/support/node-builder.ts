/** Builds the nodes that tests run in this process. The fixture of a surface adds only its port. */
import type { Environment } from "../../src/base/environment.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";
import "./values-on-disk.ts";

export type NodeSetup = Partial<Environment & NodeOptions>;

/**
 * Opens a node. The defaults: real time, seeded randomness, four partitions, and the folder `data`
 * on an empty disk in memory. With a simulated clock, pass the promise to `clock.drive`.
 */
export async function openNode({
  clock = new SystemClock(),
  files = new MemoryFileSystem(),
  random = new SeededRandom(1),
  network = new NodeNetwork(),
  logger = silentLogger,
  ...options
}: NodeSetup = {}): Promise<Node> {
  using _ = keepAlive();
  return await Node.open(
    { clock, files, random, network, logger },
    { dataDirectory: "data", partitions: 4, walSegmentBytes: 16_777_216, ...options },
  );
}

/** Stops a node and its client port in the order of `truba serve`. */
export async function stopNode(
  node: Node,
  port?: { close(): Promise<void>; stop(): Promise<void> },
): Promise<void> {
  await port?.close();
  await node.drain();
  await port?.stop();
  await node.stop();
}

/** Keeps the process alive, which the timers of the system clock do not. */
export function keepAlive(): Disposable {
  return setInterval(() => {}, 1_000);
}
