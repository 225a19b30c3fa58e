/**
 * How many replicas the cluster keeps of each partition. Unless a number was named, it grows with
 * the nodes that join, up to three. So a lone node does not count as under-replicated.
 */
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

const unnamedMax = limits.replicationFactorUnnamedMax;

/** As stored in `node.json`. The first version stored only the number, 3 if none was named. */
export interface StoredReplicationFactor {
  readonly replicationFactor: number;
  /** Whether somebody has named it. */
  readonly replicationFactorNamed?: boolean;
  /** The last accepted option. It stays accepted after the number was changed at run time. */
  readonly replicationFactorOption?: number;
}

/** The stored form of a folder's first option. */
export function firstReplicationFactor(option: number | undefined): StoredReplicationFactor {
  if (option === undefined) return { replicationFactor: unnamedMax, replicationFactorNamed: false };
  return {
    replicationFactor: option,
    replicationFactorNamed: true,
    replicationFactorOption: option,
  };
}

/**
 * The stored form after a later start: the option names the number if none was named. Throws
 * TrubaError BADCONFIG when it contradicts the named one.
 */
export function laterReplicationFactor(
  stored: StoredReplicationFactor,
  option: number | undefined,
): StoredReplicationFactor {
  if (option === undefined) return stored;
  if (!isNamed(stored)) return firstReplicationFactor(option);
  const { replicationFactor, replicationFactorOption } = stored;
  if (option === replicationFactorOption) return stored;
  if (option === replicationFactor) return { ...stored, replicationFactorOption: option };
  throw new TrubaError(
    "BADCONFIG",
    `replicationFactor is ${replicationFactor} in this data directory, and by an option it cannot become ${option}; ` +
      `while the node runs it can: truba set replication-factor ${option}`,
  );
}

function isNamed({ replicationFactor, replicationFactorNamed }: StoredReplicationFactor): boolean {
  return replicationFactorNamed ?? replicationFactor !== unnamedMax;
}

/** Throws TrubaError BADVALUE. */
export function readReplicationFactor(text: string): number {
  const max = limits.replicationFactorMax;
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= max) return count;
  throw new TrubaError(
    "BADVALUE",
    `replication-factor is ${shown(text)}; it must be a whole number from 1 to ${max}`,
  );
}

/**
 * As {@link laterReplicationFactor}, for a member of a cluster: there the roster has the number,
 * `named` (0 = none), and no option changes it.
 */
export function memberReplicationFactor(
  stored: StoredReplicationFactor,
  { named, option }: { readonly named: number; readonly option: number | undefined },
): StoredReplicationFactor {
  if (option === undefined || option === stored.replicationFactorOption) return stored;
  if (option === (named || unnamedMax)) return firstReplicationFactor(option);
  throw new TrubaError(
    "BADCONFIG",
    `the replication factor of the cluster is ${named || `up to ${unnamedMax}`}, and this node names ${option}; ` +
      `leave --replication-factor out, or change the cluster's: truba set replication-factor ${option}`,
  );
}

/** The replication factor of a node that runs alone. */
export class ReplicationFactor {
  #stored: StoredReplicationFactor;
  readonly #write: (stored: StoredReplicationFactor) => void;

  /** `write` makes it durable, or throws. */
  constructor(stored: StoredReplicationFactor, write: (stored: StoredReplicationFactor) => void) {
    this.#stored = stored;
    this.#write = write;
  }

  /** The number that holds when so many nodes have joined. */
  among(nodes: number): number {
    return isNamed(this.#stored) ? this.#stored.replicationFactor : Math.min(nodes, unnamedMax);
  }

  /** `undefined`: nobody has named one. */
  get named(): number | undefined {
    return isNamed(this.#stored) ? this.#stored.replicationFactor : undefined;
  }

  /** Names another number; it is durable on return. Throws TrubaError DISKFULL. */
  set(count: number): void {
    const stored = { ...this.#stored, replicationFactor: count, replicationFactorNamed: true };
    try {
      this.#write(stored);
    } catch (error) {
      if (systemErrorCode(error) !== "ENOSPC") throw error;
      throw new TrubaError("DISKFULL", "no room to write node.json", { cause: error });
    }
    this.#stored = stored;
  }
}
