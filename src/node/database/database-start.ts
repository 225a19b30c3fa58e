/** Connects a data directory to a database, which determines the cluster of the node. */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { type Build, firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { randomHex } from "../../base/random.ts";
import type { LogDatabase, DatabaseCluster } from "../../log/database/log-database.ts";
import {
  type BootstrapOptions,
  type StoredIdentity,
  firstPartitionsCount,
  identityDefaults,
  isConfirmed,
  readOrMakeIdentity,
} from "../identity/identity.ts";
import { DatabaseClock } from "./database-clock.ts";
import { outwaitKilled, refuseOldInstances } from "./old-instances.ts";

export interface DatabaseOptions {
  /** The node takes ownership of these connections and closes them. */
  readonly database: LogDatabase;
  /** Default `limits.deadAfterMs`. */
  readonly deadAfterMs?: number | undefined;
  /** How long a stop may wait for an upload that no later node might finish. Default: no limit. */
  readonly finishMaxMs?: number | undefined;
  /**
   * Allows documents, which are stored only on this disk. Otherwise document writes are rejected.
   */
  readonly keepsDocuments?: boolean | undefined;
}

export interface OpenedDatabase extends DatabaseOptions {
  readonly identity: StoredIdentity;
  readonly clock: DatabaseClock;
  /** See `DatabaseCluster.level`. */
  readonly level: number;
}

/**
 * Rejects like `LogDatabase.open`, or with BADCONFIG if the options, directory and database
 * disagree.
 */
export async function openDatabase(
  environment: Environment,
  options: BootstrapOptions & Build & { readonly dataDirectory: string },
  log: DatabaseOptions,
): Promise<OpenedDatabase> {
  const { dataDirectory: path } = options;
  const { database } = log;
  if (options.placement === "spread") {
    const text = `placement is spread, but the log is in ${database.name}, where every instance holds all partitions; omit the option`;
    throw new TrubaError("BADCONFIG", text);
  }
  const isUsed = isConfirmed(environment.files, path);
  const known = isUsed ? await readOrMakeIdentity(environment, path, options) : undefined;
  if (known !== undefined && known.log !== "store") {
    const text = `the data directory ${path} has its own log, which cannot be moved into a database; use an empty directory`;
    throw new TrubaError("BADCONFIG", text);
  }
  const check = (found: DatabaseCluster | undefined): void => {
    const problem = mismatch(found, { options, known, name: database.name });
    if (problem !== undefined) throw new TrubaError("BADCONFIG", problem);
  };
  const founded = {
    clusterId: randomHex(environment.random, 16),
    clusterName: options.clusterName ?? identityDefaults.clusterName,
    partitions: firstPartitionsCount(options),
    level: options.maxLevel,
  };
  const {
    wallMs,
    level = firstLevel,
    ...cluster
  } = await outwaitKilled(environment.clock, () =>
    database.open(founded, (found, nodes) => {
      check(found);
      refuseOldInstances(nodes, database.name);
    }),
  );
  // Check again, because another node may have created the cluster meanwhile.
  check(cluster);
  warnOfClock(environment, wallMs);
  const clock = new DatabaseClock(environment.clock, wallMs);
  const identity =
    known ??
    (await readOrMakeIdentity(environment, path, options, {
      ...cluster,
      log: "store",
    }));
  return { ...log, identity, clock, level };
}

interface Expected {
  readonly options: BootstrapOptions & { readonly dataDirectory: string };
  readonly known: StoredIdentity | undefined;
  /** The name of the database. */
  readonly name: string;
}

/**
 * Describes any conflict. A used directory never founds a cluster: a dump may be awaiting restore.
 */
function mismatch(
  found: DatabaseCluster | undefined,
  { options, known, name }: Expected,
): string | undefined {
  const belongs = `the data directory ${options.dataDirectory} belongs to`;
  if (found === undefined)
    return (
      known &&
      `${belongs} an existing log, but ${name} contains no log; restore the log first, specify the database that has it, or use an empty directory to start a new log`
    );
  for (const option of ["clusterName", "partitions"] as const) {
    if ((options[option] ?? found[option]) === found[option]) continue;
    return `${name} holds the cluster ${JSON.stringify(found.clusterName)} with ${found.partitions} partition${found.partitions === 1 ? "" : "s"}; this node is configured with ${JSON.stringify(options[option])}`;
  }
  if (known === undefined || known.clusterId === found.clusterId) return undefined;
  return `${belongs} a different log than the one in ${name}; specify the matching database, or use an empty directory`;
}

function warnOfClock({ clock, logger }: Environment, databaseMs: number): void {
  const aheadMs = clock.wallMs() - databaseMs;
  if (Math.abs(aheadMs) <= limits.logTimeJumpMs) return;
  const seconds = (Math.abs(aheadMs) / 1_000).toFixed(1);
  const side = aheadMs > 0 ? "ahead of" : "behind";
  logger.warn({}, `this machine's clock is ${seconds} s ${side} the database's`);
}
