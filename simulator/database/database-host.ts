/** One machine of a run on a database: a disk, and a process that dies and is started again. */
import { TrubaError, errorText } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type Random, randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { Node } from "../../src/node/node.ts";
import { HostClock } from "../cluster/host-clock.ts";
import type { Trace } from "../cluster/trace.ts";
import { SimulationError } from "../node-state.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import { SimulatedFileSystem } from "../simulated-file-system.ts";
import { SimulatedNetwork } from "../simulated-network.ts";
import type { SimulatedDatabase } from "./simulated-database.ts";
import { DatabaseConnection, type DatabaseWeather } from "./database-connection.ts";
import { type DatabaseSwarm, inboxKind } from "./database-swarm.ts";

export interface DatabaseWorld {
  readonly time: SimulatedClock;
  readonly random: Random;
  readonly trace: Trace;
  readonly swarm: DatabaseSwarm;
  readonly weather: DatabaseWeather;
  readonly database: SimulatedDatabase;
  ranTask(host: DatabaseHost): void;
  /** The node has logged an error. */
  complained(host: DatabaseHost, text: string): void;
  died(host: DatabaseHost): void;
  violate(error: SimulationError): void;
}

export class DatabaseHost {
  readonly number: number;
  /** `node` is set once the node has opened. */
  process:
    | { clock: HostClock; connection: DatabaseConnection; node?: Node; isStopping?: true }
    | undefined;
  readonly #world: DatabaseWorld;
  #files: SimulatedFileSystem;

  constructor(number: number, world: DatabaseWorld) {
    this.number = number;
    this.#world = world;
    this.#files = this.#newDisk();
  }

  get node(): Node | undefined {
    return this.process?.node;
  }

  get clock(): HostClock | undefined {
    return this.process?.clock;
  }

  start(): void {
    const world = this.#world;
    const { time, random, swarm, database, weather, trace } = world;
    const files = this.#files;
    if (!files.alive) files.restart();
    const wallOffsetMs = randomBelow(random, 2 * swarm.wallOffsetMaxMs + 1) - swarm.wallOffsetMaxMs;
    const clock = new HostClock(time, { wallOffsetMs, onTask: () => world.ranTask(this) });
    const connection = new DatabaseConnection({ database, time, clock, random, weather });
    const process: DatabaseHost["process"] = { clock, connection };
    this.process = process;
    trace.say("host", -1, `h${this.number} starts`);
    const ended = (cause: unknown): void => {
      if (this.process !== process) return;
      // A start may fail while the database is out of reach. Nothing else may end a node.
      if (process.node !== undefined || !(cause instanceof TrubaError && cause.code === "NOQUORUM"))
        world.violate(
          new SimulationError(`node on host ${this.number} stopped: ${errorText(cause)}`, {
            cause,
          }),
        );
      this.die("kill");
    };
    const error = (_fields: object, text: string): void => {
      if (this.process === process) world.complained(this, text);
    };
    const network = new SimulatedNetwork({ clock, random: new SeededRandom(1) });
    Node.open(
      {
        clock,
        files,
        network,
        random: new SeededRandom(random.u32()),
        logger: { ...silentLogger, error },
      },
      {
        dataDirectory: "/srv/data",
        partitions: swarm.partitions,
        walSegmentBytes: 32_768,
        kinds: [...swarm.kinds, inboxKind],
        log: { database: connection, deadAfterMs: swarm.deadAfterMs },
      },
    ).then((node) => {
      process.node = node;
      node.onFatal(ended);
    }, ended);
  }

  /** Stops the node gracefully, which may finish an upload. The next process has an empty disk. */
  redeploy(): void {
    const { process } = this;
    const node = process?.node;
    if (process === undefined || node === undefined || process.isStopping) return;
    process.isStopping = true;
    process.clock.soon(() => {
      void node.stop().then(() => this.process === process && this.die("wipe"));
    });
  }

  die(how: "kill" | "powerLoss" | "wipe"): void {
    if (this.process === undefined) return;
    this.process.clock.kill();
    this.process.connection.close();
    this.process = undefined;
    if (how === "powerLoss") this.#files.crash(new SeededRandom(this.#world.random.u32()));
    else this.#files.kill();
    if (how === "wipe") this.#files = this.#newDisk();
    this.#world.died(this);
  }

  #newDisk(): SimulatedFileSystem {
    const { time } = this.#world;
    const present = (): HostClock | SimulatedClock => this.process?.clock ?? time;
    return new SimulatedFileSystem({
      clock: {
        wallMs: () => time.wallMs(),
        monotonicMs: () => present().monotonicMs(),
        after: (delayMs, task) => present().after(delayMs, task),
        soon: (task) => present().soon(task),
        elapse: (ms) => this.process?.clock.elapse(ms),
      },
      capacityBytes: 2 ** 40,
      directories: ["/srv"],
      latencyMs: ({ kind }) => (kind === "sync" || kind === "syncDirectory" ? 4 : 0),
    });
  }
}
