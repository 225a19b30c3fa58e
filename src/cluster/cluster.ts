/**
 * A node's cluster runtime (docs/operations/cluster.md). It carries Raft messages over the peer
 * links, reports the node's status, and drives membership from a periodic tick:
 *
 *     follow the roster → dial peers → plan and propose the next roster → perform leader duties
 *
 * A standalone node does not tick until another node connects.
 */
import { must } from "../base/assert.ts";
import { type Timer, delay } from "../base/time/clock.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError } from "../base/errors.ts";
import { buildOf } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address, Connection, ConnectionEvents } from "../base/network/network.ts";
import { addressText } from "../base/network/addresses.ts";
import type { NodeWatch } from "../partition/failure-detector.ts";
import { decodeMessage } from "../raft/message-codec.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import { type Message, messageTypes } from "../raft/vocabulary.ts";
import { AddressChecks } from "./health/address-checks.ts";
import { AppendLimit } from "./append-limit.ts";
import { Checkpoints } from "./transfer/checkpoints.ts";
import type { ClusterNode, ClusterOptions, ClusterParts } from "./cluster-parts.ts";
import { DamagedReplicas } from "./damaged-replicas.ts";
import { dialTargets } from "./links/dial-targets.ts";
import { Directory } from "./directory.ts";
import { EventLog } from "./status/event-log.ts";
import { sectionKinds } from "./links/frames.ts";
import { Health } from "./health/health.ts";
import { isWildcard, refusedAt } from "./joining/join.ts";
import { LeaderDuties } from "./leader-duties.ts";
import { isFatal } from "./links/hello-check.ts";
import type { Link } from "./links/link.ts";
import { LogRetention } from "./transfer/log-retention.ts";
import { MemberChanges } from "./member-changes.ts";
import { MemberDisks } from "./member-disks.ts";
import {
  type PeerRefusal,
  type Status,
  readPositions,
  readRoster,
  readStatus,
} from "./links/messages.ts";
import { OwnMembership } from "./own-membership.ts";
import { OwnReports } from "./own-reports.ts";
import { Peers, type Purpose } from "./links/peers.ts";
import { planned } from "./roster/planner.ts";
import { RosterView } from "./status/roster-view.ts";
import {
  type Roster,
  isRemoved,
  memberOf,
  nextRoster,
  noAddress,
  targetVoterCount,
  withServedLevel,
} from "./roster/roster.ts";
import { assertRosterChange } from "./roster/roster-invariants.ts";
import { LocalReplicas } from "./local-replicas.ts";
import { StatusReporter } from "./status/status-reporter.ts";
import { Statuses } from "./statuses.ts";
import { StuckReplicas } from "./stuck-replicas.ts";
import { Surveyor } from "./surveyor.ts";
import { ValueRepairs } from "./transfer/value-repairs.ts";

const tickEveryMs = 100;
/** Shorter than `peerSilenceMaxMs`, after which the joining node would close its link. */
const confirmMaxMs = 2_000;

export class Cluster implements PeerSender, NodeWatch {
  readonly view: RosterView;
  readonly directory: Directory;
  readonly health: Health;
  readonly disks: MemberDisks;
  readonly own: OwnMembership;
  readonly checkpoints: Checkpoints;
  readonly repairs: ValueRepairs;
  readonly retention: LogRetention;
  readonly deadAfterTicks: number;
  /** False for an embedded database. */
  readonly isJoinable: boolean;
  readonly #environment: Environment;
  readonly #parts: ClusterParts;
  readonly #node: ClusterNode;
  readonly #join: readonly Address[];
  readonly #local: LocalReplicas;
  readonly #peers: Peers;
  readonly #statuses: Statuses;
  readonly #duties: LeaderDuties;
  readonly #changes: MemberChanges;
  readonly #reporter: StatusReporter;
  readonly #surveyor: Surveyor;
  readonly #addresses: AddressChecks;
  readonly #damage: DamagedReplicas;
  readonly #stuck: StuckReplicas;
  readonly #appends: AppendLimit;
  readonly #events: EventLog;
  #state: "new" | "started" | "stopped" = "new";
  #timer: Timer | undefined;
  #isProposing = false;
  /** The last refusal from a peer that only a configuration change can fix. */
  #refusal: TrubaError | undefined;

  constructor(environment: Environment, options: ClusterOptions, parts: ClusterParts) {
    const { node } = parts;
    const { deadAfterMs, network } = options;
    const { nodeId, clusterId, clusterName, partitions } = node.identity;
    const self = { node: nodeId, run: node.incarnation, clusterId, clusterName, partitions };
    const local = new LocalReplicas(parts, environment.logger);
    const statuses = new Statuses(environment.clock);
    this.#environment = environment;
    this.#parts = parts;
    this.#node = node;
    this.#join = options.join;
    this.isJoinable = options.version !== "";
    this.#local = local;
    this.#statuses = statuses;
    const directory = new Directory(local, statuses);
    this.directory = directory;
    this.deadAfterTicks = Math.ceil(deadAfterMs / 1_000);
    this.retention = new LogRetention({ node, local });
    this.checkpoints = new Checkpoints(environment, node, this.retention);
    const dial = (other: number): Promise<Link> => this.dial(other, "repair");
    this.repairs = new ValueRepairs({ ...environment, node, local, directory, dial });
    this.#addresses = new AddressChecks(async (other) =>
      (await this.dial(other, "ask")).close("checked"),
    );
    this.health = new Health({
      node,
      local,
      statuses,
      directory,
      addresses: this.#addresses,
      isRelayed: (other) => this.isRelayed(other),
      stuck: () => this.#stuck.report,
    });
    this.disks = new MemberDisks({ node, local, statuses, directory, refuse: parts.refuse });
    const known = { node, local, statuses, directory, health: this.health, disks: this.disks };
    this.#damage = new DamagedReplicas(known);
    this.#stuck = new StuckReplicas({ ...environment, ...known, checkpoints: this.checkpoints });
    this.#appends = new AppendLimit(node);
    const reports = new OwnReports({ ...known, checkpoints: this.checkpoints });
    this.#duties = new LeaderDuties(environment, { ...known, deadAfterMs });
    const changes = new MemberChanges({ ...known, duties: this.#duties });
    this.#changes = changes;
    this.#surveyor = new Surveyor(options, { ...known, partitions, reports, changes });
    this.own = new OwnMembership({ ...environment, ...known, changes });
    this.#peers = new Peers({ ...environment, network }, options, {
      build: node.build,
      welcome: () => ({ ...self, roster: local.roster }),
      address: () => local.facts.address,
      called: (hello) => this.own.called(hello),
      confirmRoster: () => this.#confirmRoster(),
      up: (other) => this.#peerUp(other),
      down: (other, byPeer) => this.#peerDown(other, byPeer),
      section: (from, kind, partition, body) => this.#section(from, kind, partition, body),
      checkpoint: (link) => void this.checkpoints.receive(link),
      forward: (link, incarnation) => parts.hosts(link, incarnation),
      backup: (link) => node.backups.serve(link),
      repair: (link) => void this.repairs.serve(link),
      refused: (refusal, address) => this.#refused(refusal, address),
    });
    this.view = new RosterView({
      ...known,
      reports,
      changes,
      peers: this.#peers,
      surveyor: this.#surveyor,
    });
    this.#events = new EventLog(environment.logger, { ...known, reports });
    const reported = { ...known, reports, view: this.view, own: this.own };
    this.#reporter = new StatusReporter(environment.clock, {
      ...reported,
      duties: this.#duties,
      peers: this.#peers,
    });
  }

  get #isStarted(): boolean {
    return this.#state === "started";
  }

  /**
   * Starts once the node is listening on these addresses. Throws TrubaError BADCONFIG if other
   * members could not dial `address`.
   */
  start({ address, http }: { address: Address; http: Address | undefined }): void {
    const local = this.#local;
    if (this.#state === "stopped") return;
    if (!local.isAlone && isWildcard(address)) {
      const text = `other nodes cannot reach ${addressText(address)}; set this node's address with --advertise HOST:PORT`;
      throw new TrubaError("BADCONFIG", text);
    }
    local.facts = { ...local.facts, address, http: http ?? noAddress };
    this.#state = "started";
    this.#peers.start();
    local.follow();
    if (!local.isAlone) this.#tick();
  }

  /**
   * Resolves when the node is serving and all voters are in place, or after `maxMs`. Rejects with
   * TrubaError BADCONFIG if a peer refused this node and no peer accepted it.
   */
  async settled(maxMs: number): Promise<void> {
    const { clock } = this.#environment;
    const endMs = clock.monotonicMs() + maxMs;
    while (this.#isStarted && !this.#isSettled && clock.monotonicMs() < endMs)
      await delay(clock, 10);
    if (this.#refusal !== undefined && this.#peers.count === 0) throw this.#refusal;
  }

  /** Accepts a peer connection. The caller forwards all its events, from the first byte on. */
  accept(connection: Connection): ConnectionEvents {
    return this.#peers.accept(connection);
  }

  /**
   * Transfers leadership before a stop, so that the other nodes need no election. Resolves when
   * that is done, when no other voter can lead, or after `leadershipTransferMaxMs`.
   */
  async transferLeadership(): Promise<void> {
    if (!this.#isStarted || this.#local.isAlone) return;
    const { clock } = this.#environment;
    const endMs = clock.monotonicMs() + limits.leadershipTransferMaxMs;
    this.#duties.resign();
    // Announce the resignation first, or a new leader would hand its partition back to this node.
    this.#reporter.broadcast();
    while (this.#isStarted && this.#duties.awaitsSuccessor && clock.monotonicMs() < endMs) {
      this.#duties.perform();
      await delay(clock, 5);
    }
  }

  stop(): void {
    if (this.#state === "stopped") return;
    this.#state = "stopped";
    this.#timer?.cancel();
    this.#reporter.stop();
    this.#peers.stop();
    this.checkpoints.stop();
    this.repairs.stop();
  }

  /** Called after each turn, in which entries may have been applied. */
  turnEnded(): void {
    this.#appends.turnEnded();
    this.disks.turnEnded();
    this.#reporter.turnEnded();
  }

  /** Opens a dedicated connection to a member. Rejects with the reason if that fails. */
  async dial(node: number | undefined, purpose: Purpose): Promise<Link> {
    const member = memberOf(this.#local.roster, node ?? 0);
    if (member === undefined) throw new Error("the node is not in the roster");
    try {
      return (await this.#peers.dial(this.view.factsOf(member), purpose)).link;
    } catch (error) {
      this.#addresses.repeat(member.node);
      throw error;
    }
  }

  /** Whether the link to a member leads through another one (relay.ts). */
  isRelayed(node: number): boolean {
    return this.#peers.relayOf(node) !== undefined;
  }

  // PeerSender

  send(partition: number, messages: readonly Message[]): void {
    for (const message of messages) {
      const member = this.#local.holderOf(partition, message.to);
      if (message.type === messageTypes.snapshot)
        void this.checkpoints.send(partition, message, {
          name: member?.name ?? "a former member",
          dial: () => this.dial(member?.node, "checkpoint"),
        });
      else if (member !== undefined) this.#peers.linkTo(member.node)?.enqueue(partition, message);
    }
  }

  flush(): void {
    if (this.#peers.count > 0) this.#peers.flush();
  }

  // NodeWatch

  heard(node: number): boolean {
    return (this.#peers.linkTo(node)?.silentMs ?? Infinity) <= 1_000;
  }

  hasStopped(node: number): boolean {
    return this.#statuses.last(node)?.stops === true;
  }

  hasReplica(node: number, partition: number): boolean {
    return this.directory.hasReplica(node, partition);
  }

  get #isSettled(): boolean {
    const { roster, isAlone } = this.#local;
    if (roster.expected !== undefined) return false;
    if (isAlone) return true;
    const { directory } = this;
    const isLinked = this.#peers.count > 0 || roster.members.length === 1;
    return (
      isLinked &&
      this.#node.partitions.every(({ id, serves }) => {
        if (directory.votersOf(id).length < targetVoterCount(roster)) return false;
        if (directory.hasReplica(this.#local.facts.node, id)) return serves;
        return directory.hostsOf(id).length > 0;
      })
    );
  }

  #tick(): void {
    this.#timer = this.#environment.clock.after(tickEveryMs, () => this.#tick());
    this.#duties.advanceTime(tickEveryMs);
    this.#surveyor.advanceTime(tickEveryMs);
    this.retention.advanceTime(tickEveryMs);
    this.view.tick();
    this.#local.follow();
    this.own.advance(tickEveryMs);
    if (this.own.isRemoved) return;
    this.health.advance(tickEveryMs);
    this.disks.estimate();
    this.#damage.advance();
    this.#stuck.advance(tickEveryMs);
    this.#events.advance(tickEveryMs);
    this.#disconnectOutdated();
    this.#peers.dialMissing(dialTargets(this.#local, this.#statuses.current, this.#join));
    this.#proposeRoster();
    this.#duties.perform();
    this.#boundClock();
    this.#reporter.tick();
  }

  /** Applies the hello checks to existing links, which may predate an upgrade or a removal. */
  #disconnectOutdated(): void {
    const { roster } = this.#local;
    for (const { facts, roster: known } of this.#statuses.current) {
      const link = this.#peers.linkTo(facts.node);
      if (buildOf(facts).maxLevel < this.view.level)
        link?.close("the peer does not support the feature level");
      // Wait until a removed node has the roster, so that it can shut down cleanly.
      else if (isRemoved(roster, facts.node) && known >= roster.version) link?.close("removed");
    }
  }

  async #confirmRoster(): Promise<boolean> {
    if (this.#local.isAlone) return true;
    const confirmed = this.#local.confirm().catch(() => undefined);
    const late = delay(this.#environment.clock, confirmMaxMs).then(() => undefined);
    const roster = await Promise.race([confirmed, late]);
    if (this.#isStarted) this.#local.follow(roster);
    return roster !== undefined;
  }

  /** Any member raises an old level, because a leader of the previous release would not. */
  #proposeRoster(): void {
    const local = this.#local;
    if (this.#isProposing) return;
    const { roster } = local;
    const next = withServedLevel(roster) ?? this.#leadersRoster(roster);
    if (next === undefined) return;
    assertRosterChange(roster, next);
    this.#isProposing = true;
    const ended = (): void => {
      this.#isProposing = false;
      if (!this.#isStarted) return;
      local.follow();
      this.#peers.broadcast(sectionKinds.roster, JSON.stringify(local.roster));
    };
    local.propose(next).then(ended, ended);
  }

  /** On the leader of partition 0: the roster that the nodes' statuses call for. */
  #leadersRoster(roster: Roster): Roster | undefined {
    if (must(this.#node.partitions[0]).ledTerm === 0) return undefined;
    return nextRoster(roster, [this.#local, ...this.#statuses.current], {
      ...this.#changes.progress,
      planned: this.directory.forwards ? planned(roster, this.#surveyor.survey) : roster,
    });
  }

  /**
   * Caps log time at the peers' median clock, so that one fast clock cannot expire leases. A node
   * without peers trusts its own clock only if it is a sole voter.
   */
  #boundClock(): void {
    const isAlone = ({ id }: { id: number }): boolean =>
      this.#local.raftGroup(id)?.raft.isOnlyVoter === true;
    const wallMs =
      this.#statuses.medianWallMs ?? (this.#node.partitions.some(isAlone) ? Infinity : -Infinity);
    this.#parts.boundClock(wallMs + limits.logTimeJumpMs);
  }

  #peerUp(node: number): void {
    this.#reporter.sendTo(node);
    if (this.#timer === undefined) this.#tick();
  }

  /**
   * Reacts to a lost link without waiting for a timeout. If the leader's process has exited, its
   * followers start an election. A leader without a majority steps down, so that the next write is
   * rejected instead of staying in its log with an unknown outcome.
   */
  #peerDown(node: number, byPeer: boolean): void {
    const { roster, facts } = this.#local;
    this.#statuses.down(node);
    this.health.invalidate();
    this.#reporter.down(node);
    for (const [partition, replica] of memberOf(roster, node)?.replicas.entries() ?? []) {
      const group = this.#local.raftGroup(partition);
      if (group === undefined || replica === 0) continue;
      group.unreachable(replica);
      const { configuration, majority, leader } = group.raft;
      const runningVoters = roster.members
        .filter((member) => member.node === facts.node || this.#statuses.isUp(member.node))
        .map(({ replicas }) => must(replicas[partition]))
        .filter((id) => configuration.voters.includes(id));
      if (runningVoters.length < majority) group.stepDown();
      if (byPeer && leader === replica)
        group.leaderEnded(Math.max(0, runningVoters.indexOf(group.replica)));
    }
  }

  #refused(refusal: PeerRefusal, address: Address): void {
    if (this.own.isRemoved) return;
    const mustStop = isFatal(refusal, this.#node.identity.clusterId);
    if (!mustStop && !["VERSION", "SECRET"].includes(refusal.code)) return;
    this.#refusal = refusedAt(address, refusal);
    if (mustStop) this.#node.fail(this.#refusal);
  }

  #section(from: number, kind: number, partition: number, body: Buffer): void {
    if (kind === sectionKinds.raft) this.#step(from, partition, decodeMessage(body));
    else if (kind === sectionKinds.status) this.#noteStatus(from, readStatus(body));
    else if (kind === sectionKinds.statusChanges)
      this.#noteStatus(from, readStatus(body, this.#statuses.last(from)));
    else if (kind === sectionKinds.roster) {
      this.#local.follow(readRoster(body));
      this.#reporter.reportChanges();
    } else if (kind === sectionKinds.awaited)
      this.#reporter.sendWhenApplied(from, readPositions(body));
    else
      throw new TrubaError("DATADAMAGED", `a peer frame has an unexpected section of kind ${kind}`);
  }

  #noteStatus(from: number, status: Status): void {
    const { roster } = this.#local;
    this.#statuses.note(from, status, this.view.applied);
    this.disks.heardFrom(from);
    this.health.invalidate();
    this.#boundClock();
    if (typeof status.logMs === "number") this.#parts.heardTime(status.logMs);
    if (status.roster < roster.version)
      this.#peers.linkTo(from)?.send(sectionKinds.roster, JSON.stringify(roster));
  }

  #step(from: number, partition: number, message: Message): void {
    if (message.type === messageTypes.propose || message.type === messageTypes.readIndex)
      this.#peers.linkTo(from)?.noteWaiting();
    const isAppend = message.type === messageTypes.append;
    if (isAppend && this.#stuck.report?.isDue === true) return;
    const taken = isAppend ? this.#appends.fitting(message) : message;
    try {
      if (taken !== undefined) this.#local.raftGroup(partition)?.step(taken);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      // BADCONFIG: this replica may hold the only copy of acknowledged writes, so keep it and stop.
      if (error.code === "BADCONFIG") this.#node.fail(error);
      else this.#local.retire({ partition, replica: message.to }, error);
    }
  }
}
