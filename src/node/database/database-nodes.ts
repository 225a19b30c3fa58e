/** The nodes that share a database. Once a second, each writes its own row and reads the others. */
import type { Clock } from "../../base/time/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { type Build, buildOf } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type {
  ClusterView,
  DatabaseState,
  KnownNode,
  LevelChange,
  PartitionPlace,
} from "../../cluster/cluster-view.ts";
import { totalsOf } from "../../cluster/partition-totals.ts";
import { checkUpgrade } from "../../cluster/roster/upgrade-check.ts";
import type { LogDatabase, NodeRow } from "../../log/database/log-database.ts";
import type { Partition } from "../../partition/partition.ts";
import type { NodeWatch } from "../../partition/failure-detector.ts";
import type { WorkerLists } from "../worker-lists.ts";
import type { DatabaseNote } from "./database-note.ts";

/** The content of a row, as JSON. */
export interface DatabaseNodeFacts
  extends
    Partial<Build>,
    Pick<KnownNode, "name" | "address" | "http" | "role" | "term" | "lag" | "memory" | "workers"> {
  /** The node's name as a document author. Default: `name`. */
  readonly source?: string | undefined;
  /** When this incarnation of the node started, by the database's clock. */
  readonly startedMs: number;
  /** Set while the node catches up: its position in each log, or 0 while loading the checkpoint. */
  readonly reached?: readonly number[] | undefined;
  /** By log; see `DatabaseValues.oldestNeeded`. */
  readonly needed?: readonly (number | null)[] | undefined;
}

interface DatabaseNodesParts {
  readonly database: LogDatabase;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly node: number;
  readonly deadAfterMs: number;
  readonly workers: WorkerLists;
  readonly note: DatabaseNote;
  level(): number;
  partitions(): readonly Partition[];
  facts(): DatabaseNodeFacts;
  state(): DatabaseState;
  onFatal(error: Error): void;
}

interface Member extends DatabaseNodeFacts {
  readonly node: number;
  readonly ageMs: number;
  /** For how long its heartbeats may be overdue before its silence counts. */
  readonly mayStallMs?: number | undefined;
}

/** A heartbeat older than this is overdue. */
const overdueMs = 1_500;
/** Fewer failed heartbeats may belong to the beginning or the end of an outage. */
const failuresMaxCount = 3;

export class DatabaseNodes implements ClusterView, NodeWatch {
  /** The database replicates the data, so Truba counts it as one replica. */
  readonly replicationFactor = 1;
  readonly replicas = 1;
  readonly placement = "full";
  readonly placementVersion = 0;
  readonly removedSources = [];
  readonly deadAfterTicks: number;
  readonly #parts: DatabaseNodesParts;
  #others: readonly Member[] = [];
  #readAtMs = -Infinity;
  /** The time since which every read of the rows has been on time. */
  #steadySinceMs = Infinity;
  #beating: Promise<void> | undefined;
  /** The number of heartbeats that found a later incarnation in this node's row. */
  #overwritten = 0;
  /** The consecutive heartbeats that have failed while the exchanges succeeded. */
  #failures = 0;
  #errorText = "no response";
  #askedMs: number | undefined;
  /** The last time that this process stood still for long enough to be declared dead. */
  #stall = { lengthMs: 0, endMs: -Infinity };

  constructor(parts: DatabaseNodesParts) {
    this.#parts = parts;
    this.deadAfterTicks = Math.ceil(parts.deadAfterMs / 1_000);
  }

  /** Sends a heartbeat, or joins one in flight. Never rejects. */
  sendHeartbeat(): Promise<void> {
    const { database, node, clock } = this.#parts;
    const askedMs = clock.monotonicMs();
    const workers = this.#parts.workers.report(
      this.#others.filter(({ ageMs }) => ageMs <= limits.peerSilenceMaxMs),
    );
    const mayStallMs = this.#mayStallMs(askedMs);
    this.#beating ??= database
      .beat(node, JSON.stringify({ ...this.#parts.facts(), workers, mayStallMs }))
      .then((rows) => this.#read(rows, askedMs))
      .catch((error: unknown) => this.#failed(error))
      .finally(() => (this.#beating = undefined));
    return this.#beating;
  }

  /** Whether a heartbeat has succeeded. Until then, the others take this node for dead. */
  get isListed(): boolean {
    return this.#readAtMs > -Infinity;
  }

  /** Set while only the heartbeats fail. The exchanges report an outage of the whole database. */
  get warning(): string | undefined {
    return this.#failures < failuresMaxCount ? undefined : this.failureText;
  }

  get failureText(): string {
    return `this instance cannot write its heartbeat to the table nodes in ${this.#parts.database.name}: ${this.#errorText}; until that is corrected, other instances may release its work, and it does not release the work of dead instances`;
  }

  /**
   * Whether a node counts as alive. All do while the rows cannot be read, and briefly afterwards.
   */
  heard(node: number): boolean {
    if (this.#sinceReadMs > overdueMs || this.#readAtMs - this.#steadySinceMs < overdueMs)
      return true;
    const other = this.#others.find((each) => each.node === node);
    return other !== undefined && other.ageMs <= overdueMs + (other.mayStallMs ?? 0);
  }

  /** Whether no heartbeat has succeeded for as long as a stop waits. */
  get isDatabaseSilent(): boolean {
    return this.#sinceReadMs >= limits.clientStopMaxMs;
  }

  /** Whether a node has left, or has been dead for so long that its row was deleted. */
  isUnlisted(node: number): boolean {
    return this.#sinceReadMs <= overdueMs && this.nodes().every((known) => known.node !== node);
  }

  /** Whether another node was still updating its row at the last read, allowing for slow links. */
  mayBeRunning(node: number): boolean {
    const { storeAnswerMaxMs } = limits;
    return this.#others.some((other) => other.node === node && other.ageMs <= storeAnswerMaxMs);
  }

  /** Whether a node that is catching up is below this position. */
  isAnyBelow(log: number, position: number): boolean {
    return this.#others.some(
      (other) =>
        other.role === "follower" &&
        this.#known(other).isUp &&
        (other.reached?.[log] ?? 0) < position,
    );
  }

  /** Whether no running node can still read a value that was dead at this position. */
  async haveAllPassed(log: number, position: number): Promise<boolean> {
    if (!(await this.maybeReadAgain())) return false;
    const running = this.#others.filter(({ node }) => this.mayBeRunning(node));
    return [this.#parts.facts(), ...running].every(
      ({ needed }) => (needed?.[log] ?? position) >= position,
    );
  }

  /** Whether this is the oldest running node, which stores the checkpoints. */
  get isOldest(): boolean {
    return this.nodes().find(({ isUp }) => isUp)?.isSelf === true;
  }

  /** A database has no roster, so the cluster's feature level is the highest of any partition. */
  get level(): number {
    return this.#parts.level();
  }

  get database(): DatabaseState {
    return this.#parts.state();
  }

  nodes(): readonly KnownNode[] {
    const self: Member = { ...this.#parts.facts(), node: this.#parts.node, ageMs: 0 };
    return [self, ...this.#others]
      .sort((a, b) => a.startedMs - b.startedMs || a.node - b.node)
      .map((member) => this.#known(member));
  }

  #known(member: Member): KnownNode {
    const { ageMs, startedMs: _1, reached: _2, needed: _3, mayStallMs: _4, ...facts } = member;
    const isSelf = facts.node === this.#parts.node;
    const isUp = isSelf || ageMs + this.#sinceReadMs <= limits.peerSilenceMaxMs;
    const { name, source = name, address, http } = facts;
    return { ...facts, ...buildOf(facts), source, address, http, isSelf, isUp, votes: false };
  }

  /** A dead instance does not count: one that stops leaves no row either. */
  levelHolders(): readonly KnownNode[] {
    return this.nodes().filter(({ node, isSelf }) => !isSelf && this.mayBeRunning(node));
  }

  holders(): readonly KnownNode[] {
    return this.nodes().filter(({ isSelf }) => isSelf);
  }

  places(): readonly PartitionPlace[] {
    const self = { node: this.#parts.node, name: this.#parts.facts().name, isUp: true };
    return this.#parts.partitions().map((local) => {
      const { id: partition, position, log } = local;
      const role = local.ledTerm > 0 ? "leader" : "learner";
      const held = { position, bytes: local.state.usedBytes, move: undefined, percent: undefined };
      const replicas = [{ ...self, ...held, role }] as const;
      const totals = local.hasState ? totalsOf(local) : undefined;
      return { partition, term: log.status().term, wanted: 1, replicas, totals };
    });
  }

  setPlacement(): Promise<void> {
    const text = `the log is in ${this.#parts.database.name}: every instance holds all partitions`;
    return Promise.reject(new TrubaError("BADVALUE", text));
  }

  replicated(): Promise<number> {
    return Promise.resolve(this.replicas);
  }

  setReplicationFactor(): Promise<void> {
    const text = `the log is in ${this.#parts.database.name}: configure replication in the database`;
    return Promise.reject(new TrubaError("BADVALUE", text));
  }

  removeMember(): Promise<number> {
    const text = `the log is in ${this.#parts.database.name}: to remove an instance, stop it`;
    return Promise.reject(new TrubaError("BADVALUE", text));
  }

  async agreeOnLevel(upgrade: LevelChange): Promise<void> {
    if (this.level >= upgrade.level) return;
    if (!(await this.maybeReadAgain()))
      throw new TrubaError(
        "NOQUORUM",
        `cannot read the list of instances from ${this.#parts.database.name}`,
      );
    const holders = new Set(this.levelHolders().map(({ node }) => node));
    const candidates = this.nodes().map((known) =>
      holders.has(known.node) ? known : Object.assign(known, { maxLevel: upgrade.level }),
    );
    checkUpgrade(candidates, upgrade);
  }

  /** A heartbeat in flight may have read the rows before another instance started. */
  async maybeReadAgain(): Promise<boolean> {
    await this.#beating;
    const askedMs = this.#parts.clock.monotonicMs();
    await this.sendHeartbeat();
    return this.#readAtMs >= askedMs;
  }

  get #sinceReadMs(): number {
    return this.#parts.clock.monotonicMs() - this.#readAtMs;
  }

  /**
   * A handler that blocks this process also stops its heartbeats. If each such stall were a death,
   * instances would take the work from each other for ever. So for an hour after one, the others
   * allow for twice its length, and leave the work to its leases, which double when they expire.
   */
  #mayStallMs(nowMs: number): number | undefined {
    const lengthMs = nowMs - (this.#askedMs ?? nowMs);
    this.#askedMs = nowMs;
    if (lengthMs > overdueMs + this.#parts.deadAfterMs) this.#stall = { lengthMs, endMs: nowMs };
    const maxMs = limits.leaseDoubledMaxMs;
    if (nowMs - this.#stall.endMs > maxMs) return undefined;
    return Math.min(Math.round(2 * this.#stall.lengthMs), maxMs);
  }

  #failed(error: unknown): void {
    this.#errorText = errorText(error);
    this.#failures = this.#parts.state().trouble === undefined ? this.#failures + 1 : 0;
    if (this.#failures === failuresMaxCount) this.#parts.logger.warn({}, this.failureText);
  }

  #read(rows: readonly NodeRow[], askedMs: number): void {
    this.#parts.note.read(rows.filter(({ node }) => node < 0));
    const members = rows
      .filter(({ node }) => node >= 0)
      .map(({ facts, ...row }): Member =>
        Object.assign(JSON.parse(facts) as DatabaseNodeFacts, row),
      );
    this.#others = members.filter(({ node }) => node !== this.#parts.node);
    if (askedMs - this.#readAtMs > overdueMs) this.#steadySinceMs = askedMs;
    this.#readAtMs = askedMs;
    if (this.warning !== undefined) this.#parts.logger.info({}, "heartbeats succeed again");
    this.#failures = 0;
    const own = members.find(({ node }) => node === this.#parts.node);
    // Two processes with the same identity would keep ending each other's writers.
    if ((own?.startedMs ?? 0) <= this.#parts.facts().startedMs || ++this.#overwritten < 3) return;
    const text =
      "another process is running on a copy of this data directory; every instance needs its own directory, which may be empty";
    this.#parts.onFatal(new TrubaError("BADCONFIG", text));
  }
}
