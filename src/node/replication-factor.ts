/**
 * How many full copies the cluster keeps of each partition. As long as nobody has named a number it grows with the nodes that join, up to three; so one node alone is
 * no cluster that lacks something.
 */
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

const unnamedMax = limits.replicationFactorUnnamedMax;

/** What `node.json` has of it. Folders of the first version have the number alone, which was 3 if nobody had named one. */
export interface StoredReplicationFactor {
  readonly replicationFactor: number;
  /** Whether somebody has named it. */
  readonly replicationFactorNamed?: boolean;
  /** The last option that was taken. It may go on saying so at each start after the number was changed while the node ran. */
  readonly replicationFactorOption?: number;
}

/** What a folder stores whose first option this is. */
export function firstReplicationFactor(option: number | undefined): StoredReplicationFactor {
  if (option === undefined) return { replicationFactor: unnamedMax, replicationFactorNamed: false };
  return {
    replicationFactor: option,
    replicationFactorNamed: true,
    replicationFactorOption: option,
  };
}

/**
 * What the folder stores from a later start on: an option names the number if nobody has. Throws TrubaError BADCONFIG when it contradicts the one that was named.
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
