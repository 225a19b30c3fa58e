/** `truba/bullmq` on each engine. */
import { silentLogger } from "../../src/base/logger.ts";
import { withTruba } from "../../src/bullmq.ts";
import { connect, open, type Truba } from "../../src/index.ts";
import { noPostgres, PostgresServer } from "../support/postgres/postgres-server.ts";
import { notBuilt, ServerProcess } from "../support/processes/program.ts";
import { TemporaryDirectory } from "../support/resources.ts";
import type { Classes, System } from "./stage.ts";

/** Disposing of it closes the database, and then calls `release`. */
export function systemOn(db: Truba | Promise<Truba>, release?: () => unknown): System {
  return {
    classes: withTruba(db) as unknown as Classes,
    connection: {},
    async [Symbol.asyncDispose]() {
      await (await db).close();
      await release?.();
    },
  };
}

export async function inDirectory(): Promise<System> {
  const directory = new TemporaryDirectory();
  const db = await open(directory.path, { logger: silentLogger });
  return systemOn(db, () => directory[Symbol.dispose]());
}

export async function onServer(): Promise<System & { port: number }> {
  const server = await ServerProcess.start();
  const db = await connect(server.address);
  return { ...systemOn(db, () => server[Symbol.asyncDispose]()), port: server.port };
}

export async function onPostgres(): Promise<System & { url: string }> {
  const server = await PostgresServer.create();
  const db = await open({ memory: true, log: server.url, logger: silentLogger });
  return { ...systemOn(db, () => server[Symbol.asyncDispose]()), url: server.url };
}

export const engines = [
  { where: "in a directory", start: inDirectory, skip: false },
  { where: "on a server", start: onServer, skip: notBuilt },
  { where: "on PostgreSQL", start: onPostgres, skip: noPostgres },
];
