/**
 * This node's way through its cluster:
 *
 *     joining → catching up → taking its votes → ready → leaving → drained → removed
 *
 * Once ready, it stays so until it leaves: another member's absence changes nothing here.
 */
import { type Clock, delay } from "../base/time/clock.ts";
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { ClusterNode, DocumentProgress, FormerCluster } from "./cluster-parts.ts";
import type { Directory } from "./directory.ts";
import type { MemberChanges } from "./member-changes.ts";
import { type PeerHello, calleeText } from "./messages.ts";
import {
  isLeaving,
  isRemoved,
  isSourceTaken,
  isUniform,
  memberOf,
  nameConflict,
  sourceOf,
} from "./roster.ts";
import type { Seats } from "./seats.ts";
import type { Statuses } from "./statuses.ts";

/** The process's part in the removal of its node. */
export interface Departure {
  /** Ends the work of handlers and clients. The node is drained afterwards. */
  finishWork(): Promise<void>;
  /** The removal is complete, and the process should stop. Called once. */
  removed(): void;
}

interface OwnParts {
  readonly node: ClusterNode;
  readonly seats: Seats;
  readonly changes: MemberChanges;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A partition without a leader for longer has lost its majority. */
const electionMaxMs = limits.leaderlessMaxLooks * 1_000;

export class OwnMembership {
  /** Set by the owner of the document links. */
  documents: DocumentProgress = { isDrained: () => true, isCaughtUp: () => true };
  departure: Departure = { finishWork: () => Promise.resolve(), removed: () => {} };
  readonly #parts: OwnParts;
  #state: "starting" | "ready" | "draining" | "drained" | "removed";
  /** It has started without any replica, so it is the one to take the place of a dead member. */
  readonly #isSpare: boolean;
  /** Since the first tick, and since the last one that found a leader of any partition. */
  #runningMs = 0;
  #leaderlessMs = Infinity;

  constructor(parts: OwnParts) {
    const { membership, expected, nodeId } = parts.node.identity;
    const replicas = membership && (memberOf(membership.roster, nodeId)?.replicas ?? []);
    this.#parts = parts;
    this.#isSpare = replicas?.every((replica) => replica === 0) === true;
    this.#state = membership === undefined && expected === undefined ? "ready" : "starting";
  }

  /** Why a rollout must wait for this node, or a load balancer avoid it. */
  get unreadiness(): TrubaError | undefined {
    const { roster, facts } = this.#parts.seats;
    if (isLeaving(roster, facts.node) || isRemoved(roster, facts.node))
      return new TrubaError("SHUTTINGDOWN", "the node is leaving the cluster");
    if (this.#isCutOff)
      return new TrubaError("NOQUORUM", "no partition has a leader that this node can reach", {
        retryAfterMs: limits.notLeaderRetryAfterMs,
      });
    const awaited = this.#state === "starting" ? this.#awaited() : undefined;
    if (awaited === undefined) return undefined;
    return new TrubaError("LOADING", `the node is waiting for ${awaited}`, { retryAfterMs: 100 });
  }

  get isRemoved(): boolean {
    return this.#state === "removed";
  }

  get isDrained(): boolean {
    return this.#state === "drained" && this.documents.isDrained();
  }

  /**
   * Before a stop, after which the disk may be wiped: drains the node, and waits until another
   * member has its documents, at most `documentHandOverMaxMs`.
   */
  async handOverDocuments(): Promise<void> {
    const { node, seats, statuses, clock, logger } = this.#parts;
    if (this.isRemoved || seats.roster.members.length === 1) return;
    const endMs = clock.monotonicMs() + limits.documentHandOverMaxMs;
    await Promise.race([node.drain(), delay(clock, limits.documentHandOverMaxMs)]);
    const mayWait = (): boolean => statuses.current.length > 0 && clock.monotonicMs() < endMs;
    while (!this.documents.isDrained() && mayWait()) await delay(clock, 10);
    if (!this.documents.isDrained())
      logger.warn({}, "some document changes may be on this node only; keep its data directory");
  }

  /** Called with each tick. */
  advance(passedMs: number): void {
    const { seats, changes, logger } = this.#parts;
    const { roster, facts } = seats;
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
      // A drained node takes no operations, so it must not lead any more.
      if (changes.isReleased(self)) void this.#drain();
    } else if (this.#state === "starting" && this.#awaited() === undefined) this.#state = "ready";
  }

  /**
   * A first node that is started on a wiped disk without `--join` founds a second cluster. It
   * stops when its former cluster calls. A restored node is meant to succeed its former cluster.
   */
  called({ cluster: clusterId, callee, address = "HOST:PORT" }: PeerHello): void {
    const { node, seats, logger } = this.#parts;
    const { identity } = node;
    if (clusterId === "" || clusterId === identity.clusterId) return;
    if (!seats.hasAlwaysBeenAlone || identity.wasRestored === true) return;
    if (callee !== calleeText(identity.clusterName, seats.facts)) return;
    try {
      identity.storeFormerCluster({ clusterId, address });
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      logger.warn({ why: errorText(error) }, "node.json is not written");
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

  /** A partition serves once the node's own first operation is applied, so it has caught up. */
  get #hasCaughtUp(): boolean {
    const { node, seats, directory } = this.#parts;
    if (!directory.forwards) return node.partitions.every(({ serves }) => serves);
    return node.partitions.every(({ id, serves }) => {
      // One lost partition must not keep the nodes from serving all others.
      if (directory.leaderOf(id) === undefined)
        return this.#runningMs >= electionMaxMs && this.#reachesLeader;
      const replica = seats.replicaOf(seats.facts.node, id);
      if (serves || replica === 0) return true;
      // The node forwards the requests of a replica that is still arriving.
      return !isUniform(seats.roster) && !directory.votersOf(id).includes(replica);
    });
  }

  #awaited(): string | undefined {
    const { seats, changes } = this.#parts;
    const isSpare = this.#isSpare;
    const { roster, facts } = seats;
    const self = memberOf(roster, facts.node);
    if (self === undefined) return "the leader to add it to the cluster";
    if (roster.expected !== undefined)
      return `all ${roster.expected} nodes of ${roster.wasRestored ? "--members, and their replicas" : "--join"}`;
    if (!this.#hasCaughtUp) return "its replicas to catch up";
    if (!changes.hasDueVotes(self, { isSpare })) return "the votes that are due to it";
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

  /** Another node may have taken the name or the source since this one was welcomed. */
  #checkName(): void {
    const { node, seats } = this.#parts;
    const { roster, facts } = seats;
    const conflict = nameConflict(roster, facts);
    if (conflict !== undefined) node.fail(new TrubaError("BADCONFIG", conflict));
    else if (isSourceTaken(roster, sourceOf(facts)))
      node.fail(new Error(`an earlier ${facts.name} has joined meanwhile; start the node again`));
  }
}

export function formerClusterError({ clusterId, address }: FormerCluster): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `this node has founded a new cluster, but its former cluster ${clusterId} still runs at ${address}. ` +
      `Nothing was deleted. To return to that cluster, move the data directory aside and start with --join ${address}. ` +
      `To serve this directory's data instead, run "truba recover" on it`,
  );
}
