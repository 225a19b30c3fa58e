/** Loads the built library and its peers, and declares what the benchmark uses of the peers. */
import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { silentLogger } from "../../../src/base/logger.ts";
import type * as library from "../../../src/index.ts";
import { loadLibrary, programIn } from "../../../test/support/build.ts";
import type { PostgresServer } from "../../../test/support/postgres/postgres-server.ts";

export interface Setup {
  readonly server: PostgresServer;
  readonly peers: Peers | undefined;
  readonly rounds: number;
  readonly seconds: number;
  readonly jobs: number;
  readonly producers: number;
}

export interface Peers {
  readonly Boss: new (options: object) => Boss;
  readonly graphile: Graphile;
}

interface Boss {
  start(): Promise<unknown>;
  createQueue(name: string): Promise<unknown>;
  send(name: string, data: object, options?: object): Promise<unknown>;
  work(name: string, options: object, handler: (jobs: unknown[]) => unknown): Promise<unknown>;
  stop(options?: object): Promise<unknown>;
}

interface Graphile {
  readonly Logger: new (factory: () => () => void) => object;
  run(options: object): Promise<{ events: EventEmitter; stop(): Promise<unknown> }>;
  makeWorkerUtils(options: object): Promise<{
    migrate(): Promise<unknown>;
    addJob(name: string, payload: object): Promise<unknown>;
    release(): Promise<unknown>;
  }>;
}

export function loadPeers(folder: string): Peers {
  const require = createRequire(resolve(folder, "package.json"));
  return {
    Boss: require("pg-boss") as Peers["Boss"],
    graphile: require("graphile-worker") as Graphile,
  };
}

export async function openBuilt(
  folder: string,
  log: string,
  checkout?: string,
): Promise<library.Truba> {
  const { open } = await loadLibrary(checkout === undefined ? undefined : programIn(checkout));
  return open(folder, { log, logger: silentLogger });
}

/** A payload of 128 bytes. */
export function value(number: number): string {
  return String(number).padStart(128, "x");
}

export async function connectBuilt(address: string): Promise<library.Truba> {
  return (await loadLibrary()).connect(address);
}
