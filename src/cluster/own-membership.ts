/**
 * The lifecycle of this node's membership:
 *
 *     joining → catching up → becoming a voter → ready → leaving → drained → removed
 *
 * A ready node stays ready until it leaves; the absence of another member does not change its
 * state.
 */
import { type Clock, delay } from "../base/time/clock.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { ClusterNode, DocumentProgress, FormerCluster } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import type { MemberChanges } from "./member-changes.ts";
import { type PeerHello, calleeText } from "./links/messages.ts";
import {
  isLeaving,
  isRemoved,
  isSourceTaken,
  isUniform,
  memberOf,
  nameConflict,
  sourceOf,
} from "./roster/roster.ts";
import type { LocalReplicas } from "./local-replicas.ts";
import type { Statuses } from "./statuses.ts";

/** Hooks through which the process takes part in its node's removal. */
export interface Departure {
  /** Stops the work of handlers and clients. The node is drained afterwards. */
  finishWork(): Promise<void>;
  /** The removal is complete, and the process should stop. Called once. */
  removed(): void;
}

interface OwnParts {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
  readonly changes: MemberChanges;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A partition that is leaderless for longer than this is assumed to have lost its majority. */
const electionMaxMs = limits.leaderlessMaxLooks * 1_000;

export class OwnMembership {
  /** Set by the owner of the document links. */
  documents: DocumentProgress = { isDrained: () => true, isCaughtUp: () => true };
  departure: Departure = { finishWork: () => Promise.resolve(), removed: () => {} };
  readonly #parts: OwnParts;
  #state: "starting" | "ready" | "draining" | "drained" | "removed";
  /**
   * Whether the node started without any replica, which makes it a replacement for dead members.
   */
  readonly #isSpare: boolean;
  /** Time since the first tick, and since the last tick on which any partition had a leader. */
  #runningMs = 0;
  #leaderlessMs = Infinity;

  constructor(parts: OwnParts) {
    const { membership, expected, nodeId } = parts.node.identity;
    const replicas = membership && (memberOf(membership.roster, nodeId)?.replicas ?? []);
    this.#parts = parts;
    this.#isSpare = replicas?.every((replica) => replica === 0) === true;
    this.#state = membership === undefined && expected === undefined ? "ready" : "starting";
  }

  /** Why the node is not ready, if it is not. Rollouts wait for it, and load balancers avoid it. */
  get unreadiness(): TrubaError | undefined {
    const { roster, facts } = this.#parts.local;
    if (isLeaving(roster, facts.node) || isRemoved(roster, facts.node))
      return new TrubaError("SHUTTINGDOWN", "the node is leaving the cluster");
    if (this.#isCutOff)
      return new TrubaError("NOQUORUM", "no partition has a leader that this node can reach", {
        retryAfterMs: limits.notLeaderRetryAfterMs,
      });
    const awaited = this.#state === "starting" ? this.#waitingFor() : undefined;
    if (awaited === undefined) return undefined;
    return new TrubaError("LOADING", `the node is waiting for ${awaited}`, { retryAfterMs: 100 });
  }

  get isRemoved(): boolean {
    return this.#state === "removed";
  }

  /** False while no other member is connected. */
  get hasDocumentsOfPeers(): boolean {
    return this.#parts.statuses.current.length > 0 && this.documents.isCaughtUp();
  }

  get isDrained(): boolean {
    return this.#state === "drained" && this.documents.isDrained();
  }

  /**
   * Drains the node, and waits up to `documentHandOverMaxMs` for another member to receive its
   * documents. Called before a stop: documents are not in the log, and the disk may be wiped next.
   */
  async handOverDocuments(): Promise<void> {
    const { node, local, statuses, clock, logger } = this.#parts;
    if (this.isRemoved || local.roster.members.length === 1) return;
    const endMs = clock.monotonicMs() + limits.documentHandOverMaxMs;
    await Promise.race([node.drain(), delay(clock, limits.documentHandOverMaxMs)]);
    const mayWait = (): boolean => statuses.current.length > 0 && clock.monotonicMs() < endMs;
    // A change that is not durable yet may still be acknowledged before the node stops.
    const isHandedOver = (): boolean => node.documents.idle && this.documents.isDrained();
    while (!isHandedOver() && mayWait()) await delay(clock, 10);
    if (!isHandedOver())
      logger.warn({}, "some document changes may exist only on this node; keep its data directory");
  }

  /** Called on every tick. */
  advance(passedMs: number): void {
    const { local, changes, logger } = this.#parts;
    const { roster, facts } = local;
    const self = memberOf(roster, facts.node);
    if (this.#state === "removed") return;
    this.#runningMs += passedMs;
    this.#leaderlessMs = this.#reachesLeader ? 0 : this.#leaderlessMs + passedMs;
    if (isRemoved(roster, facts.node)) {
      this.#state = "removed";
      logger.info({}, "this node has been removed from the cluster; its files are kept");
      this.departure.removed();
    } else if (self === undefined) this.#checkName();
    else if (isLeaving(roster, facts.node)) {
      // Drain only after losing every vote. A drained node accepts no operations, so it would block
      // any partition that it still led.
      if (changes.isReleased(self)) void this.#drain();
    } else if (this.#state === "starting" && this.#waitingFor() === undefined)
      this.#state = "ready";
  }

  /**
   * Detects an accidental second cluster. A first node that starts on a wiped disk without `--join`
   * founds a new cluster, and acknowledges writes that the real cluster never sees. So it stops
   * when a member of its former cluster dials it. A restored node is exempt, because it is meant to
   * replace its former cluster.
   */
  called({ cluster: clusterId, callee, address = "HOST:PORT" }: PeerHello): void {
    const { node, local, logger } = this.#parts;
    const { identity } = node;
    if (clusterId === "" || clusterId === identity.clusterId) return;
    if (!local.hasAlwaysBeenAlone || identity.wasRestored === true) return;
    // The dialer must expect this exact name and address, so that a stray dial cannot stop a node.
    if (callee !== calleeText(identity.clusterName, local.facts)) return;
    // Stored, so that a restart does not resume serving the second cluster.
    try {
      identity.storeFormerCluster({ clusterId, address });
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      logger.warn({ why: errorText(error) }, "failed to write node.json");
    }
    node.fail(formerClusterError({ clusterId, address }));
  }

  get #reachesLeader(): boolean {
    const { node, directory } = this.#parts;
    return node.partitions.some(({ id }) => directory.leaderOf(id) !== undefined);
  }

  get #isCutOff(): boolean {
    const { forwards } = this.#parts.directory;
    return forwards && this.#leaderlessMs >= electionMaxMs && !this.#reachesLeader;
  }

  /** A partition serves once this node's first operation is applied, which proves it caught up. */
  get #hasCaughtUp(): boolean {
    const { node, local, directory } = this.#parts;
    if (!directory.forwards) return node.partitions.every(({ serves }) => serves);
    return node.partitions.every(({ id, serves }) => {
      // One partition without a leader must not keep the node from serving the others.
      if (directory.leaderOf(id) === undefined)
        return this.#runningMs >= electionMaxMs && this.#reachesLeader;
      const replica = local.replicaOf(local.facts.node, id);
      if (serves || replica === 0) return true;
      // Requests for a replica that is still arriving are forwarded, so it need not be awaited.
      return !isUniform(local.roster) && !directory.votersOf(id).includes(replica);
    });
  }

  #waitingFor(): string | undefined {
    const { local, changes } = this.#parts;
    const isSpare = this.#isSpare;
    const { roster, facts } = local;
    const self = memberOf(roster, facts.node);
    if (self === undefined) return "the leader to add it to the cluster";
    if (roster.expected !== undefined)
      return `all ${roster.expected} nodes listed in ${roster.wasRestored ? "--members, and their replicas" : "--join"}`;
    if (!this.#hasCaughtUp) return "its replicas to catch up";
    if (!changes.votesWhereNeeded(self, { isSpare })) return "its promotion to voter";
    if (
      roster.members.some((member) => member.name === self.name && isLeaving(roster, member.node))
    )
      return "the removal of the member that it replaces";
    return this.documents.isCaughtUp() ? undefined : "its documents to catch up";
  }

  async #drain(): Promise<void> {
    if (this.#state !== "starting" && this.#state !== "ready") return;
    this.#state = "draining";
    await this.departure.finishWork();
    await this.#parts.node.drain();
    if (this.#state === "draining") this.#state = "drained";
  }

  /** Another node may have taken this node's name or document source since its welcome. */
  #checkName(): void {
    const { node, local } = this.#parts;
    const { roster, facts } = local;
    const conflict = nameConflict(roster, facts);
    if (conflict !== undefined) node.fail(new TrubaError("BADCONFIG", conflict));
    else if (isSourceTaken(roster, sourceOf(facts)))
      node.fail(
        new Error(`another node named ${facts.name} joined in the meantime; start the node again`),
      );
  }
}

export function formerClusterError({ clusterId, address }: FormerCluster): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `this node has created a new cluster, but its former cluster ${clusterId} is still running at ${address}. ` +
      `Nothing was deleted. To return to that cluster, move the data directory aside and start with --join ${address}. ` +
      `To serve this directory's data instead, run "truba recover" on it`,
  );
}
