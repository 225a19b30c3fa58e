/** Brings a data directory and a store together: the store says which cluster this is. */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { type Build, firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { randomHex } from "../../base/random.ts";
import type { LogStore, StoreCluster } from "../../log/log-store.ts";
import {
  type BootstrapOptions,
  type StoredIdentity,
  identityDefaults,
  isConfirmed,
  readOrMakeIdentity,
} from "../identity.ts";
import { StoreClock } from "./store-clock.ts";

export interface StoreOptions {
  /** The node closes it. */
  readonly store: LogStore;
  /** Default `limits.deadAfterMs`. */
  readonly deadAfterMs?: number | undefined;
  /** Longest delay of a stop for an upload that no later node may finish. Default: no limit. */
  readonly finishMaxMs?: number | undefined;
  /** The operator accepts that documents are only on this disk. Otherwise they are refused. */
  readonly keepsDocuments?: boolean | undefined;
}

export interface OpenedStore extends StoreOptions {
  readonly identity: StoredIdentity;
  readonly clock: StoreClock;
  /** See `StoreCluster.level`. */
  readonly level: number;
}

/** Rejects as `LogStore.open` does, and with BADCONFIG if options, directory and store disagree. */
export async function openStore(
  environment: Environment,
  options: BootstrapOptions & Build & { readonly dataDirectory: string },
  log: StoreOptions,
): Promise<OpenedStore> {
  const { dataDirectory: path } = options;
  const { store } = log;
  if (options.placement === "spread") {
    const text = `placement is spread, but the log is in ${store.name}, where every instance holds all partitions; leave the option out`;
    throw new TrubaError("BADCONFIG", text);
  }
  const isUsed = isConfirmed(environment.files, path);
  const known = isUsed ? readOrMakeIdentity(environment, path, options) : undefined;
  if (known !== undefined && known.log !== "store") {
    const text = `the data directory ${path} has a log of its own, which does not move into a database; name an empty directory`;
    throw new TrubaError("BADCONFIG", text);
  }
  const check = (found: StoreCluster | undefined): void => {
    const problem = mismatch(found, { options, known, name: store.name });
    if (problem !== undefined) throw new TrubaError("BADCONFIG", problem);
  };
  const founded = {
    clusterId: randomHex(environment.random, 16),
    clusterName: options.clusterName ?? identityDefaults.clusterName,
    partitions: options.partitions ?? identityDefaults.partitions,
    level: options.maxLevel,
  };
  const { wallMs, level = firstLevel, ...cluster } = await store.open(founded, check);
  // Another node may have founded it meanwhile.
  check(cluster);
  warnOfClock(environment, wallMs);
  const clock = new StoreClock(environment.clock, wallMs);
  const identity =
    known ?? readOrMakeIdentity(environment, path, options, { ...cluster, log: "store" });
  return { ...log, identity, clock, level };
}

interface Expected {
  readonly options: BootstrapOptions & { readonly dataDirectory: string };
  readonly known: StoredIdentity | undefined;
  /** Of the store. */
  readonly name: string;
}

/** A used directory never founds a cluster: the database may be waiting for its dump. */
function mismatch(
  found: StoreCluster | undefined,
  { options, known, name }: Expected,
): string | undefined {
  const belongs = `the data directory ${options.dataDirectory} belongs to`;
  if (found === undefined)
    return (
      known &&
      `${belongs} another log, and ${name} holds none; restore that log first, or name its database. An empty directory begins a new log`
    );
  for (const option of ["clusterName", "partitions"] as const) {
    if ((options[option] ?? found[option]) === found[option]) continue;
    return `${name} holds the cluster ${JSON.stringify(found.clusterName)} with ${found.partitions} partitions; this node wants ${JSON.stringify(options[option])}`;
  }
  if (known === undefined || known.clusterId === found.clusterId) return undefined;
  return `${belongs} another log than the one in ${name}; name that database, or an empty directory`;
}

function warnOfClock({ clock, logger }: Environment, storeMs: number): void {
  const aheadMs = clock.wallMs() - storeMs;
  if (Math.abs(aheadMs) <= limits.logTimeJumpMs) return;
  const seconds = (Math.abs(aheadMs) / 1_000).toFixed(1);
  const side = aheadMs > 0 ? "ahead of" : "behind";
  logger.warn({}, `this machine's clock is ${seconds} s ${side} the database's`);
}
