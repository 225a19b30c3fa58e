/** In-process nodes on a real database, each with a client and an in-memory disk. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { limits } from "../../../src/base/limits.ts";
import { type Logger, silentLogger } from "../../../src/base/logger.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { type RestoreOptions, restoreBackup } from "../../../src/node/backup/restore.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { Node } from "../../../src/node/node.ts";
import { readPostgresAddress } from "../../../src/postgres/address.ts";
import { PostgresImport } from "../../../src/postgres/postgres-import.ts";
import { PostgresDatabase } from "../../../src/postgres/postgres-database.ts";
import { environmentOf } from "../../node/backup/backup-world.ts";
import { type NodeSetup, openNode, stopNode } from "../node-builder.ts";

export interface Log {
  readonly url: string;
  readonly schema: string;
}

export interface Instance extends AsyncDisposable {
  readonly node: Node;
  readonly db: Truba;
  /** The channel of `db`, for requests that the client does not keep track of. */
  readonly channel: LocalChannel;
  /** The messages that the instance has logged. */
  readonly said: readonly string[];
}

interface InstanceSetup extends Pick<
  NodeSetup,
  "clock" | "files" | "partitions" | "maxLevel" | "memory" | "values"
> {
  /** Default: an hour, so that a stall does not count as a node's death. */
  readonly deadAfterMs?: number;
  /** How long the client retries a call. */
  readonly timeoutMs?: number;
}

export function freshLog({ url }: { readonly url: string }): Log {
  return { url, schema: `t${randomUUID().slice(0, 8)}` };
}

function optionsOf({ url, schema }: Log) {
  const address = readPostgresAddress(url);
  assert.ok("urls" in address);
  return { address, schema };
}

export function databaseOf(log: Log, logger: Logger = silentLogger): PostgresDatabase {
  return new PostgresDatabase(optionsOf(log), { clock: new SystemClock(), logger });
}

/** Restores a backup into the database, and discards the data directory. */
export async function restoreInto(log: Log, options: Omit<RestoreOptions, "directory">) {
  const environment = environmentOf({ clock: new SystemClock() });
  const database = new PostgresImport(optionsOf(log), environment.clock);
  environment.files.makeDirectorySync("data");
  await restoreBackup(environment, { ...options, directory: "data", database }).finally(() =>
    database.close(),
  );
}

export async function instance(log: Log, given: InstanceSetup = {}): Promise<Instance> {
  const {
    clock = new SystemClock(),
    files = new MemoryFileSystem(),
    deadAfterMs = 3_600_000,
    timeoutMs = limits.clientTimeoutMs,
    ...setup
  } = given;
  const said: string[] = [];
  const say = (_fields: object, text: string): void => void said.push(text);
  const logger = { ...silentLogger, info: say, warn: say, error: say };
  const random = new SystemRandom();
  const node = await openNode({
    clock,
    files,
    logger,
    random,
    partitions: 1,
    ...setup,
    walSegmentBytes: 262_144,
    log: { database: databaseOf(log, logger), deadAfterMs },
  });
  const channel = new LocalChannel(node, clock, () => stopNode(node));
  const db = new Truba(channel, { clock, random, logger }, { timeout: timeoutMs });
  return { node, db, channel, said, [Symbol.asyncDispose]: () => db.close() };
}
