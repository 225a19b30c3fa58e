/** Decides which cluster a data directory belongs to, before its log is opened. */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Build } from "../../base/feature-level.ts";
import type { Random } from "../../base/random.ts";
import type { ClusterOptions } from "../../cluster/cluster-parts.ts";
import { removalText } from "../../cluster/links/hello-check.ts";
import { checkCluster, findCluster } from "../../cluster/joining/join.ts";
import type { Welcome } from "../../cluster/links/messages.ts";
import { formerClusterError } from "../../cluster/own-membership.ts";
import { meetRestoredMembers } from "../../cluster/joining/restore-meeting.ts";
import {
  isRemoved,
  isSourceTaken,
  memberOf,
  nameConflict,
  sourceOf,
} from "../../cluster/roster/roster.ts";
import { freshSource } from "../../documents/source-name.ts";
import {
  type BootstrapOptions,
  type StoredIdentity,
  identityFormat,
  isConfirmed,
  isSame,
  readOrMakeIdentity,
  readUnconfirmed,
} from "../identity/identity.ts";
import { clusterConflictText } from "../identity/option-conflict.ts";
import { acceptPlacement } from "../identity/placement-choice.ts";
import { firstReplicationFactor, memberReplicationFactor } from "../identity/replication-factor.ts";

interface JoinOptions extends BootstrapOptions {
  readonly dataDirectory: string;
  readonly cluster: (ClusterOptions & Build) | undefined;
}

/** Reads or creates the identity. Throws TrubaError BADCONFIG if the node must not start. */
export async function identify(
  environment: Environment,
  options: JoinOptions,
): Promise<StoredIdentity> {
  const { dataDirectory: path, cluster } = options;
  const { files, random } = environment;
  if (!isConfirmed(files, path)) {
    if (cluster === undefined || cluster.join.length === 0)
      return await readOrMakeIdentity(environment, path, options);
    // The last survivor must report a lost node.json, instead of waiting for a member.
    readUnconfirmed(files, path);
    const found = await findCluster(environment, cluster, options.name);
    const joined =
      "expected" in found
        ? { ...found, createdAtLevel: cluster.maxLevel }
        : joining(found, options);
    return withOwnSource(random, await readOrMakeIdentity(environment, path, options, joined));
  }
  const stored = await readOrMakeIdentity(environment, path, options);
  if (stored.log !== undefined) {
    const text = `the data directory ${path} is the cache of a log in PostgreSQL; specify the database with --log, or with the log option of open()`;
    throw new TrubaError("BADCONFIG", text);
  }
  if (stored.formerCluster !== undefined) throw formerClusterError(stored.formerCluster);
  // Continuing would delete the local replicas, because the roster does not list them.
  if (stored.membership !== undefined && isRemoved(stored.membership.roster, stored.nodeId))
    throw new TrubaError("BADCONFIG", removalText(stored.clusterId));
  if (cluster !== undefined && stored.restoreId !== undefined) {
    const { restoreId, ...rest } = stored;
    const own = { restoreId, nodeId: stored.nodeId, roster: must(stored.membership).roster };
    const { clusterId, roster } = await meetRestoredMembers(environment, cluster, own);
    const membership = { roster, isReplaceable: false };
    return { ...rest, format: identityFormat, clusterId, membership };
  }
  if (cluster !== undefined) await checkCluster(environment, cluster, stored);
  else if (stored.membership !== undefined || stored.expected !== undefined) {
    const text = `the data directory ${path} belongs to a cluster member; start it with "truba serve" and connect to that server`;
    throw new TrubaError("BADCONFIG", text);
  }
  return withOwnSource(random, stored);
}

/**
 * Returns the identity fields set by the cluster. Throws TrubaError BADCONFIG if options conflict.
 */
function joining(welcome: Welcome, options: JoinOptions): Partial<StoredIdentity> {
  const { clusterId, clusterName, partitions, roster } = welcome;
  for (const name of ["clusterName", "partitions"] as const) {
    const wanted = options[name];
    if (wanted === undefined || isSame(wanted, welcome[name])) continue;
    const text = clusterConflictText(name, { actual: welcome[name], wanted });
    throw new TrubaError("BADCONFIG", text);
  }
  const address = options.cluster?.port?.advertised;
  const conflict = nameConflict(roster, { name: options.name ?? "", address });
  if (conflict !== undefined) throw new TrubaError("BADCONFIG", conflict);
  const factor = memberReplicationFactor(firstReplicationFactor(undefined), {
    named: roster.factor,
    option: options.replicationFactor,
  });
  const chosen = roster.placement ?? "full";
  const placement = acceptPlacement({}, { chosen, option: options.placement });
  const membership = { roster, isReplaceable: true };
  return { clusterId, clusterName, partitions, ...factor, ...placement, membership };
}

/** A node not yet in the roster picks a new source name if another node may have used its own. */
function withOwnSource(random: Random, identity: StoredIdentity): StoredIdentity {
  const roster = identity.membership?.roster;
  if (roster !== undefined && memberOf(roster, identity.nodeId) !== undefined) return identity;
  // Nodes of a restored cluster may have the same names as nodes of the old cluster.
  const mayBeOld = (roster ?? identity).wasRestored === true && identity.source === undefined;
  const isTaken = roster !== undefined && isSourceTaken(roster, sourceOf(identity));
  if (!mayBeOld && !isTaken) return identity;
  return { ...identity, source: freshSource(random, identity.name) };
}
