/** Brings a data directory and a store together: the store says which cluster this is. */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { type Build, firstLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { randomHex } from "../../base/random.ts";
import type { LogStore } from "../../log/log-store.ts";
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
  const {
    wallMs,
    level = firstLevel,
    ...cluster
  } = await store.open({
    clusterId: randomHex(environment.random, 16),
    clusterName: options.clusterName ?? identityDefaults.clusterName,
    partitions: options.partitions ?? identityDefaults.partitions,
    level: options.maxLevel,
  });
  const holds = `${store.name} holds the cluster ${JSON.stringify(cluster.clusterName)} with ${cluster.partitions} partitions`;
  for (const name of ["clusterName", "partitions"] as const) {
    if ((options[name] ?? cluster[name]) === cluster[name]) continue;
    throw new TrubaError("BADCONFIG", `${holds}; this node wants ${JSON.stringify(options[name])}`);
  }
  if (known !== undefined && known.clusterId !== cluster.clusterId) {
    const text = `the data directory ${path} belongs to another log than the one in ${store.name}; name that database, or an empty directory`;
    throw new TrubaError("BADCONFIG", text);
  }
  warnOfClock(environment, wallMs);
  const clock = new StoreClock(environment.clock, wallMs);
  const identity =
    known ?? readOrMakeIdentity(environment, path, options, { ...cluster, log: "store" });
  return { ...log, identity, clock, level };
}

function warnOfClock({ clock, logger }: Environment, storeMs: number): void {
  const aheadMs = clock.wallMs() - storeMs;
  if (Math.abs(aheadMs) <= limits.logTimeJumpMs) return;
  const seconds = (Math.abs(aheadMs) / 1_000).toFixed(1);
  const side = aheadMs > 0 ? "ahead of" : "behind";
  logger.warn({}, `this machine's clock is ${seconds} s ${side} the database's`);
}
