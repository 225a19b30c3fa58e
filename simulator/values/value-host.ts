/** One process of a node that keeps its values on a simulated disk. */
import { type Logger, silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type Owner, detached } from "../../src/machines/owner.ts";
import { Node, type NodeOptions } from "../../src/node/node.ts";
import type { RequestOf, ResponseOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { ProcessClock } from "../process-clock.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import type { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedNetwork } from "../simulated-network.ts";

export interface HostOptions extends Partial<NodeOptions> {
  readonly clock: SimulatedClock;
  readonly files: SimulatedFileSystem;
  readonly seed: number;
  readonly logger?: Logger;
}

export const valueFilePattern = /\.(val|pack)$/;

const kind = { delayMs: 0, spreadMs: 0, maxRepeats: 0, maxBytes: 1_048_576, silenceMs: 3_600_000 };

export class ValueHost {
  readonly node: Node;
  readonly process: ProcessClock;
  /** Why the node stopped by itself, if it did. */
  fatal: Error | undefined;
  readonly #files: SimulatedFileSystem;
  #isKilled = false;

  private constructor(node: Node, process: ProcessClock, files: SimulatedFileSystem) {
    this.node = node;
    this.process = process;
    this.#files = files;
    node.onFatal((error) => (this.fatal = error));
  }

  static async open({
    clock,
    files,
    seed,
    logger = silentLogger,
    ...options
  }: HostOptions): Promise<ValueHost> {
    const process = new ProcessClock(clock);
    const random = new SeededRandom(seed);
    const network = new SimulatedNetwork({ clock, random });
    const opening = Node.open(
      { clock: process, random, files, network, logger },
      { dataDirectory: "/data", kinds: [{ ...kind, name: "job", number: 1 }], ...options },
    );
    try {
      return new ValueHost(await clock.drive(opening), process, files);
    } catch (error) {
      process.kill();
      throw error;
    }
  }

  get isAlive(): boolean {
    return !this.#isKilled && this.#files.alive;
  }

  /** The caller also ends the process on its disk. */
  kill(): void {
    this.#isKilled = true;
    this.process.kill();
  }

  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    owner: Owner = detached,
  ): Promise<ResponseOf<V>> {
    return this.answerOf(this.node.requests.call(verb, request, { owner }));
  }

  /** A dead process answers nothing. */
  answerOf<T>(answer: Promise<T>): Promise<T> {
    return answer.finally(() => (this.isAlive ? undefined : new Promise(() => {})));
  }

  async stop(): Promise<void> {
    await this.node.drain();
    await this.node.stop();
  }
}

/** The size of the value files, without their indexes. */
export function valueFileBytes(files: SimulatedFileSystem): number {
  const paths = files.paths().filter((path) => valueFilePattern.test(path));
  return paths.reduce((sum, path) => sum + files.contents(path).length, 0);
}

/** Where value files hold these bytes. */
export function placesOfValue(
  files: SimulatedFileSystem,
  value: Uint8Array,
): { path: string; offset: number }[] {
  return files
    .paths()
    .filter((path) => valueFilePattern.test(path))
    .map((path) => ({ path, offset: Buffer.from(files.contents(path)).indexOf(value) }))
    .filter(({ offset }) => offset >= 0);
}
