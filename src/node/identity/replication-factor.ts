/**
 * The number of replicas that the cluster keeps of each partition. Unless it is set explicitly, it
 * grows with the number of nodes, up to three. A standalone node therefore does not count as
 * under-replicated.
 */
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";

const defaultMax = limits.replicationFactorUnnamedMax;

/** The form stored in `node.json`. The first version stored only the number, with 3 for unset. */
export interface StoredReplicationFactor {
  readonly replicationFactor: number;
  /** Whether the factor was set explicitly. */
  readonly replicationFactorNamed?: boolean;
  /** The last accepted option. It remains accepted after the factor is changed at run time. */
  readonly replicationFactorOption?: number;
}

/** Returns the stored form for a data directory's first start. */
export function firstReplicationFactor(option: number | undefined): StoredReplicationFactor {
  if (option === undefined) return { replicationFactor: defaultMax, replicationFactorNamed: false };
  return {
    replicationFactor: option,
    replicationFactorNamed: true,
    replicationFactorOption: option,
  };
}

/**
 * Returns the stored form after a later start. The option sets the factor if it was unset. Throws
 * TrubaError BADCONFIG if the option conflicts with an explicitly set factor.
 */
export function laterReplicationFactor(
  stored: StoredReplicationFactor,
  option: number | undefined,
): StoredReplicationFactor {
  if (option === undefined) return stored;
  if (!isExplicit(stored)) return firstReplicationFactor(option);
  const { replicationFactor, replicationFactorOption } = stored;
  if (option === replicationFactorOption) return stored;
  if (option === replicationFactor) return { ...stored, replicationFactorOption: option };
  throw new TrubaError(
    "BADCONFIG",
    `replicationFactor is ${replicationFactor} in this data directory, and a startup option cannot change it to ${option}; ` +
      `change it while the node is running: truba set replication-factor ${option}`,
  );
}

function isExplicit({
  replicationFactor,
  replicationFactorNamed,
}: StoredReplicationFactor): boolean {
  return replicationFactorNamed ?? replicationFactor !== defaultMax;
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
 * Like {@link laterReplicationFactor}, for a cluster member. The factor, `named`, comes from the
 * roster (0 if unset), and no option can change it.
 */
export function memberReplicationFactor(
  stored: StoredReplicationFactor,
  { named, option }: { readonly named: number; readonly option: number | undefined },
): StoredReplicationFactor {
  if (option === undefined || option === stored.replicationFactorOption) return stored;
  if (option === (named || defaultMax)) return firstReplicationFactor(option);
  throw new TrubaError(
    "BADCONFIG",
    `the replication factor of the cluster is ${named || `up to ${defaultMax}`}, but this node is configured with ${option}; ` +
      `omit --replication-factor, or change the cluster's factor: truba set replication-factor ${option}`,
  );
}

/** The replication factor of a standalone node. */
export class ReplicationFactor {
  #stored: StoredReplicationFactor;
  readonly #write: (stored: StoredReplicationFactor) => void;

  /** `write` must store the value durably or throw. */
  constructor(stored: StoredReplicationFactor, write: (stored: StoredReplicationFactor) => void) {
    this.#stored = stored;
    this.#write = write;
  }

  /** The explicitly set factor, or `undefined`. */
  get explicitFactor(): number | undefined {
    return isExplicit(this.#stored) ? this.#stored.replicationFactor : undefined;
  }

  /** Sets the factor. Durable on return. Throws TrubaError DISKFULL. */
  set(count: number): void {
    const stored = { ...this.#stored, replicationFactor: count, replicationFactorNamed: true };
    try {
      this.#write(stored);
    } catch (error) {
      if (systemErrorCode(error) !== "ENOSPC") throw error;
      throw new TrubaError("DISKFULL", "not enough disk space to write node.json", {
        cause: error,
      });
    }
    this.#stored = stored;
  }
}
