/**
 * One node: a WAL, its replicas of the partitions, and the turns that serve them all (turns.ts).
 *
 * `open` recovers (node-start.ts), and a lone node then leads. A cluster member opens as soon as it
 * has recovered; elections follow. `drain` refuses new operations and waits for pending ones.
 * `stop` makes all durable and releases the directory.
 */
import { assert, must } from "../base/assert.ts";
import { delay, nextTurn } from "../base/time/clock.ts";
import type { Environment } from "../base/environment.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import type { Build } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { randomSafeInteger } from "../base/random.ts";
import type { ClusterOptions } from "../cluster/cluster-parts.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Documents } from "../documents/documents.ts";
import type { StoreInbox } from "../log/inbox.ts";
import type { RaftGroup } from "../log/raft-group.ts";
import { RaftLogs } from "../log/raft-logs.ts";
import { errorOf } from "../machines/outcome.ts";
import { isStamped, stampBatch } from "../partition/batch.ts";
import type { PipelineLoad } from "../partition/gather.ts";
import { LogClock } from "../partition/log-clock.ts";
import type { Partition } from "../partition/partition.ts";
import { RequestIdRoom } from "../partition/request-id-room.ts";
import { RunCounters } from "../partition/run-counters.ts";
import type { Message } from "../raft/vocabulary.ts";
import type {
  CheckpointReceiver,
  ExportedCheckpoint,
  ReceivedCheckpoint,
} from "../state/checkpoint-transfer.ts";
import type { DiskSpace, Wal } from "../wal/wal.ts";
import { Backups } from "./backup/online-backup.ts";
import { CheckpointRounds } from "./checkpoint-rounds.ts";
import { type Condition, NodeCondition } from "./condition.ts";
import { Replicas, ReplicaDamage } from "./replicas.ts";
import type { Identity } from "./identity.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { openDocuments } from "./node-documents.ts";
import { type NodeOptions, type OpenedDirectory, openDirectory, ownBuild } from "./node-start.ts";
import { type ReplicaPlan, type RetiredReplica, memberReplica } from "./replication.ts";
import { Requests } from "./requests.ts";
import type { RoutedNode } from "./routing/route-parts.ts";
import type { Route } from "./routing/route.ts";
import { Routing } from "./routing/routing.ts";
import { StoreEngine } from "./store/store-engine.ts";
import { type TurningNode, Turns } from "./turns.ts";

export type { NodeOptions } from "./node-start.ts";

export class Node {
  readonly identity: Identity;
  readonly build: Build;
  readonly wal: Wal;
  readonly startedMs: number;
  /** This run of the node: no other run of any node has the same. */
  readonly run: number;
  /** Does requests, for every surface. */
  readonly requests: Requests;
  /** The ways of requests to partitions, here or on other nodes. */
  readonly routing: Routing;
  readonly load: PipelineLoad = { bytes: 0, operations: 0, committed: 0 };
  readonly runCounters = new RunCounters();
  /** Replicas that are gone from here for good: new ones, under other ids, must replace them. */
  readonly retired: readonly RetiredReplica[];
  /** The nodes that share the log, as the surfaces show them. */
  readonly cluster: ClusterView;
  /** The links to the other nodes; the owner of the client port starts them. */
  readonly peers: Cluster;
  /** `undefined` on the own log. */
  readonly store: StoreEngine | undefined;
  /** That of the store. */
  readonly inbox: StoreInbox | undefined;
  readonly backups: Backups;
  readonly memory: MemoryLimit;
  readonly #environment: Environment;
  readonly #directory: OpenedDirectory;
  /** Other nodes have replicas too. */
  #replicated: boolean;
  readonly #logs: RaftLogs;
  readonly #replicas: Replicas;
  readonly #turns: Turns;
  readonly #rounds: CheckpointRounds;
  readonly #condition: NodeCondition;
  #documents: Documents | undefined;
  readonly #turnEnded = new Set<() => void>();
  #fatal: (error: Error) => void = () => {};
  #failure: Error | undefined;
  #drainEndMs: number | undefined;

  private constructor(environment: Environment, directory: OpenedDirectory, options: NodeOptions) {
    const { random, logger } = environment;
    const { wal, disk, store } = directory;
    const { clock } = store ?? environment;
    const plans = [...directory.plans];
    this.#environment = environment;
    this.#directory = directory;
    this.#replicated = (directory.identity.membership ?? store) !== undefined;
    this.identity = directory.identity;
    this.build = ownBuild(options);
    this.wal = wal;
    this.inbox = store?.store.inbox;
    this.backups = new Backups({ ...environment, clock }, this, directory.path);
    this.retired = disk.retired;
    this.startedMs = environment.clock.wallMs();
    this.run = randomSafeInteger(random);
    this.#condition = new NodeCondition(() => this.#conditionChanged());
    this.memory = this.#makeMemoryLimit(clock, options.memory);
    const idRoom = new RequestIdRoom(clock, options.requestIdsBytes);
    const logClock = new LogClock(clock, this.identity.membership !== undefined);
    this.peers = this.#makePeers(options.cluster ?? closedCluster(environment), logClock);
    this.store = this.#makeStore(logClock);
    this.cluster = this.store?.nodes ?? this.peers.view;
    const wake = (): void => this.#turns.schedule.wake();
    const guest = (): Documents | undefined => this.#documents;
    this.#logs = new RaftLogs({
      wal,
      entryMaxBytes: directory.entryMaxBytes,
      random,
      sender: this.peers,
      keepsLog: () => this.peers.keepsLog,
      stamp: (batch, isOwn) => {
        if (!isOwn || !isStamped(batch)) stampBatch(batch, logClock.now());
      },
      onFlushed: wake,
      priorityOf: (group) => plans[group]?.priority ?? 0,
    });
    this.#replicas = new Replicas({
      plans,
      storeLogs: this.store?.logs,
      logs: this.#logs,
      wal,
      disk,
      hasEnded: () => this.#ended,
      hasSetKinds: (partition) => must(this.routes[partition]).hasBegun,
      logClock,
      shared: {
        clock,
        random,
        logger,
        load: this.load,
        runCounters: this.runCounters,
        node: this.identity.nodeId,
        run: this.run,
        kinds: options.kinds,
        targetLevel: () => this.cluster.level,
        watch: this.store?.nodes ?? this.peers,
        idRoom,
        wake,
        onNotice: (partition, owner, notice) => this.routing.notice(partition, owner, notice),
        onCutOff: (partition, isDone) => {
          // A forwarded route judges by itself: its replica may be absent, coming or going.
          if (this.routes[partition]?.local !== undefined) this.#cutOff(partition, isDone);
        },
      },
    });
    this.#turns = new Turns({
      store: this.store,
      clock,
      logs: this.#logs,
      wal,
      replicas: this.#replicas,
      load: this.load,
      node: Node.#seenByTurns(this),
      guest,
    });
    const replicas = this.#replicas;
    const isAlone = (): boolean => !this.#replicated;
    this.#rounds = new CheckpointRounds({ replicas, wal, clock, logger, wake, isAlone, guest });
    this.routing = this.#makeRouting(clock, options);
    const { run, identity, load, routes } = this;
    const pipelineMaxBytes = this.memory.bufferBytes(limits.pipelineMaxBytes, 1 / 64);
    const shared = { clock, random, load, idRoom, identity, run, pipelineMaxBytes };
    const replicaCount = (): number => this.cluster.replicas;
    this.requests = new Requests({ ...shared, replicas, routes, isAlone, replicaCount });
  }

  /**
   * Opens and recovers the data directory. A lone node serves when this resolves, and changes
   * nothing if it refuses to start. Throws TrubaError DATALOCKED, DATADAMAGED, DATAVERSION or
   * BADCONFIG. In a cluster a damaged replica is retired instead: see {@link retired}.
   */
  static async open(environment: Environment, options: NodeOptions): Promise<Node> {
    const damage = new Map<number, string>();
    for (;;) {
      try {
        return await Node.#open(environment, options, damage);
      } catch (error) {
        if (!(error instanceof ReplicaDamage)) {
          options.log?.store.close();
          throw error;
        }
        // Begins again without the replica.
        assert(!damage.has(error.partition), "a copy is retired once");
        damage.set(error.partition, error.message);
      }
    }
  }

  static async #open(
    environment: Environment,
    options: NodeOptions,
    damage: ReadonlyMap<number, string>,
  ): Promise<Node> {
    const directory = await openDirectory(environment, options, damage);
    try {
      const node = new Node(environment, directory, options);
      directory.watch((event) => {
        if (event instanceof Error) node.fail(event);
        else node.setDiskSpace(event);
      });
      if (node.#failure !== undefined) throw node.#failure;
      await node.#start();
      return node;
    } catch (error) {
      await directory.abandon();
      throw error instanceof ReplicaDamage && !directory.mayRetire ? error.damage : error;
    }
  }

  /**
   * By partition number; without a local replica the object is empty and does not lead. Do not keep
   * an object: it is replaced together with its state.
   */
  get partitions(): readonly Partition[] {
    return this.#replicas.partitions;
  }

  /** The replicas that are on this node. */
  get replicas(): Partition[] {
    return this.partitions.filter(({ isAbsent }) => !isAbsent);
  }

  /** By partition. */
  get routes(): readonly Route[] {
    return this.routing.routes;
  }

  /** The route to the partition that owns a slot. */
  routeOf(slot: number): Route {
    return this.requests.routeOf(slot);
  }

  /** The replicas for membership and transport, by partition; `undefined` where there is none. */
  get groups(): readonly (RaftGroup | undefined)[] {
    return this.#replicas.groups;
  }

  /** The documents, which are not partitioned: this node writes them by itself. */
  get documents(): Documents {
    return must(this.#documents, "the node has not been opened");
  }

  /** Told after each turn has settled its outcomes: the time to send answers. Returns a remover. */
  onTurnEnd(listener: () => void): () => void {
    this.#turnEnded.add(listener);
    return () => void this.#turnEnded.delete(listener);
  }

  /**
   * Told once when writes can no longer be made durable, or the state is found wrong. The node has
   * stopped acknowledging by then.
   */
  onFatal(listener: (error: Error) => void): void {
    this.#fatal = listener;
    if (this.#failure !== undefined) listener(this.#failure);
  }

  get condition(): Condition {
    return this.#condition.current;
  }

  /** The disk of the data folder; `undefined` in memory, or if the system does not tell. */
  diskSize(): { freeBytes: number; totalBytes: number } | undefined {
    const { files } = this.#environment;
    const { path } = this.#directory;
    if (files instanceof MemoryFileSystem) return undefined;
    try {
      return { freeBytes: files.freeBytesSync(path), totalBytes: files.totalBytesSync(path) };
    } catch {
      return undefined;
    }
  }

  /** New data is refused while space is short, and every write once the log cannot go on. */
  setDiskSpace(space: DiskSpace): void {
    this.#condition.setDiskSpace(space);
    this.#rounds.isDiskFull = this.#condition.diskFull;
    this.#turns.wake();
  }

  /** Hands out nothing more, and gives the holders up to `graceMs` to settle their work. */
  async finishWork(graceMs: number): Promise<void> {
    const { clock } = this.#environment;
    const { owners, takes } = this.requests;
    owners.isStopping = true;
    takes.pause();
    const over = new AbortController();
    const timer = clock.after(graceMs, () => over.abort());
    // One wait in any case, for the pops that are in the log already.
    do await delay(clock, limits.finishWorkCheckMs);
    while (this.#failure === undefined && (await owners.holdAny(over.signal)));
    timer.cancel();
  }

  /** Refuses new operations, waits for those in flight, and gives back the work that is held. */
  async drain(): Promise<void> {
    const { clock } = this.#environment;
    this.#condition.drain();
    const { outcome } = must(this.#condition.refusal);
    for (const partition of this.partitions) partition.waiters.refuseAll(outcome);
    const isIdle = (): boolean => {
      this.requests.owners.giveBackAll();
      const { routes, hosting } = this.routing;
      return routes.every(({ idle }) => idle) && hosting.isIdle && this.#documents?.idle !== false;
    };
    // Without a majority nothing is committed any more: `stop` gives it up. A stop drains twice,
    // and must not wait twice.
    const maxMs = this.#replicated ? limits.peerSilenceMaxMs : Infinity;
    const endMs = (this.#drainEndMs ??= clock.monotonicMs() + maxMs);
    while (this.#failure === undefined && !isIdle() && clock.monotonicMs() < endMs) {
      // A write that waits for space would wait for ever: `stop` gives it up.
      if (this.wal.statistics.waits && this.#logs.busy) return;
      this.#turns.wake();
      if (this.#logs.busy || this.#replicated) await delay(clock, 1);
      else await nextTurn(clock);
    }
  }

  /** Makes all durable and releases the directory. Undrained operations are answered. */
  async stop(): Promise<void> {
    this.peers.stop();
    this.routing.stop();
    this.#turns.end();
    for (const partition of this.partitions) partition.stop();
    this.#condition.stop();
    try {
      this.#documents?.stopCheckpoints();
      await this.#rounds.stop();
      await this.store?.stop();
      // A backup writes checkpoints outside the rounds.
      for (const { checkpointer } of this.partitions) checkpointer.stop();
      await this.backups.stop();
      await this.wal.close();
      if (this.#failure === undefined) {
        for (const partition of this.partitions) partition.applyCommitted(Infinity);
        this.#documents?.confirm();
      }
      for (const partition of this.partitions) partition.fail();
      this.#documents?.fail(new Error("the node has stopped"));
      // Releases the logs' waiters; the next start finds a half-changed replica.
      this.#logs.fail(new Error("the node has stopped"));
      await this.#replicas.settled();
      await this.#directory.disk.close();
    } finally {
      this.#directory.lock.release();
    }
  }

  /** The results of its checkpoint rounds. */
  get checkpoints(): Pick<
    CheckpointRounds,
    "completed" | "completedMs" | "durable" | "segmentsCount"
  > {
    return this.#rounds;
  }

  /** Writes a checkpoint of every partition that changed. Resolves with whether all are durable. */
  checkpoint(): Promise<boolean> {
    return this.#rounds.run();
  }

  /**
   * Exports the newest checkpoint, making a first one if needed. Throws TrubaError NOTLEADER
   * without a local replica.
   */
  async exportCheckpoint(partition: number): Promise<ExportedCheckpoint> {
    return this.#replicas.exportCheckpoint(partition);
  }

  /** Where a checkpoint of a peer is put while it arrives. */
  receiveCheckpoint(partition: number): CheckpointReceiver {
    return this.#directory.disk.store(partition).receive();
  }

  /**
   * Replaces a replica's state with a fetched checkpoint, which the snapshot `message` announced.
   * Resolves with `false`, changing nothing, if it is stale. Pending writes that the checkpoint may
   * hold get an unknown outcome. Meanwhile the replica applies and checkpoints nothing.
   */
  installCheckpoint(
    partition: number,
    received: ReceivedCheckpoint,
    message: Message,
  ): Promise<boolean> {
    return this.#changed(this.#replicas.install(partition, received, message));
  }

  /**
   * Adds a replica to the running node, as a learner with a fresh id; its leader's
   * `RaftGroup.propose` makes it a member. It starts from a peer's `checkpoint`, or gets everything
   * from its leader. Throws TrubaError BADCHANGE if the partition has a replica here.
   */
  addReplica(partition: number, plan: ReplicaPlan, checkpoint?: ReceivedCheckpoint): Promise<void> {
    return this.#changed(this.#replicas.add(partition, plan, checkpoint));
  }

  /** Removes a replica's log and state for good. Throws TrubaError BADCHANGE when there is none. */
  removeReplica(partition: number): Promise<void> {
    if (this.peers.directory.forwards) this.routes[partition]?.useHost();
    return this.#changed(this.#replicas.remove(partition));
  }

  /** The node cannot go on. Writes in flight have an unknown outcome. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    const isRefused = error instanceof TrubaError && error.code === "BADCONFIG";
    const why = `the node stops: it ${isRefused ? "is refused" : "can no longer make writes durable"}`;
    this.#environment.logger.error({ error: errorText(error) }, why);
    this.#condition.stop();
    this.#logs.fail(error);
    this.store?.fail(error);
    this.#environment.clock.soon(() => this.peers.stop());
    for (const partition of this.partitions) partition.fail();
    this.routing.stop();
    this.#documents?.fail(error);
    // A state that may be wrong must not become a checkpoint.
    void this.#rounds.stop();
    for (const { checkpointer } of this.partitions) checkpointer.stop();
    this.#environment.clock.soon(() => {
      for (const listener of this.#turnEnded) listener();
      this.#fatal(error);
    });
  }

  /**
   * Awaits a change of a replica. Any failure but a refusal stops the node: the change may be half
   * done, and the next start finds out.
   */
  async #changed<T>(change: Promise<T>): Promise<T> {
    try {
      return await change;
    } catch (error) {
      const refused = error instanceof TrubaError && error.code === "BADCHANGE";
      if (!refused && !this.#ended)
        this.fail(error instanceof Error ? error : new Error(String(error)));
      throw error;
    } finally {
      this.#turns.wake();
    }
  }

  #makePeers(options: ClusterOptions, logClock: LogClock): Cluster {
    return new Cluster(this.#environment, options, {
      node: this,
      joined: () => {
        this.#replicated = true;
        this.#turns.beginTicks();
      },
      expects: (nodes) => this.#condition.setExpectedNodes(nodes),
      addReplica: (partition, seat) => this.addReplica(partition, memberReplica(seat)),
      hosts: (link, run) => this.routing.hosting.accept(link, run),
      boundClock: (wallMs) => logClock.bound(wallMs),
      heardTime: (logMs) => {
        logClock.reach(logMs);
        for (const partition of this.partitions) partition.heardTime(logMs);
      },
    });
  }

  #makeRouting(clock: Environment["clock"], options: NodeOptions): Routing {
    const { run, load, partitions, peers } = this;
    const node: RoutedNode = {
      clock,
      run,
      load,
      partitions,
      node: this.identity.nodeId,
      directory: peers.directory,
      kinds: options.kinds,
      deadAfterMs: options.cluster?.deadAfterMs ?? limits.deadAfterMs,
      isAlone: () => !this.#replicated,
      level: () => this.cluster.level,
      wake: () => this.#turns.schedule.wake(),
      notice: (owner, notice) => this.requests.owners.tell(owner, notice),
      cutOff: (partition) => this.#cutOff(partition, false),
    };
    return new Routing(node, (host) => peers.dial(host, "forward"));
  }

  /** See `PartitionParts.onCutOff`. */
  #cutOff(partition: number, isDone: boolean): void {
    this.#environment.clock.soon(() => this.requests.owners.cutOff(partition, isDone));
  }

  #makeMemoryLimit(clock: Environment["clock"], options: NodeOptions["memory"]): MemoryLimit {
    return new MemoryLimit({
      node: this,
      clock,
      logger: this.#environment.logger,
      options,
      refuse: (refusals) => {
        this.#condition.setMemoryFull(refusals);
        this.#turns.wake();
      },
    });
  }

  #makeStore(logClock: LogClock): StoreEngine | undefined {
    const { store, disk } = this.#directory;
    if (store === undefined) return undefined;
    return new StoreEngine(this.#environment, store, {
      build: this.build,
      memory: this.memory,
      logClock,
      disk,
      replicas: () => this.#replicas,
      wake: () => this.#turns.wake(),
      fail: (error) => {
        if (!this.#ended) this.fail(error);
      },
    });
  }

  #conditionChanged(): void {
    for (const each of this.partitions) each.refusal = this.#condition.refusalIn(each.id);
    this.#refuseDocuments();
    this.requests.room.serve();
    this.routing.hosting.tick();
  }

  #refuseDocuments(): void {
    const { refusal } = this.#condition;
    if (this.#documents === undefined) return;
    this.#documents.refusal = this.store?.documentRefusal ?? (refusal && errorOf(refusal.outcome));
  }

  async #start(): Promise<void> {
    const { clock, logger } = this.#environment;
    const started = clock.monotonicMs();
    await this.#replicas.load();
    for (const partition of this.partitions) await this.#replay(partition);
    this.#logs.start();
    if (!this.#replicated) await this.#lead();
    const wake = (): void => this.#turns.wake();
    this.#documents = await openDocuments(this.#environment, this.#directory, wake);
    const { membership, expected } = this.identity;
    this.#condition.setExpectedNodes(membership ? membership.roster.expected : expected);
    this.#refuseDocuments();
    this.routing.tick(0);
    // Before the first turn, and so before the first checkpoint.
    await this.#directory.disk.removeLeftovers();
    this.#turns.begin(this.#replicated && this.store === undefined);
    await this.store?.serving().catch(async (error: unknown) => {
      this.fail(error instanceof Error ? error : new Error(String(error)));
      await this.#replicas.settled();
      throw error;
    });
    this.memory.tick();
    const rows = this.partitions.reduce((sum, partition) => sum + partition.state.rows, 0);
    const partitions = this.partitions.length;
    logger.info({ rows, partitions, ms: Math.round(clock.monotonicMs() - started) }, "recovered");
  }

  /** Runs until every partition serves: a sole voter needs only its disk and initial operations. */
  async #lead(): Promise<void> {
    const { clock } = this.#environment;
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      if (!this.#logs.busy)
        for (const partition of this.partitions) if (partition.gathered) partition.seal();
      if (!this.#logs.busy && this.#logs.ready) this.#logs.flush();
      else if (this.#logs.busy) await delay(clock, 1);
      // Entries committed from here on may come too late for this replay.
      const idle = !this.#logs.busy && !this.#logs.ready;
      for (const partition of this.partitions) await this.#replay(partition);
      if (this.partitions.every(({ serves }) => serves)) return;
      if (idle && !this.#logs.ready && !this.partitions.some(({ gathered }) => gathered)) {
        throw new TrubaError(
          "BADCONFIG",
          `the data directory ${this.#directory.path} belongs to a node of a cluster, whose other copies are needed`,
        );
      }
    }
  }

  async #replay(partition: Partition): Promise<void> {
    const { clock } = this.#environment;
    while (!this.#replicas.replay(partition, clock.monotonicMs() + limits.applyTurnMaxMs))
      await nextTurn(clock);
  }

  get #ended(): boolean {
    return this.#failure !== undefined || this.#condition.stopped;
  }

  /** The node as its turns see it. */
  static #seenByTurns(node: Node): TurningNode {
    return {
      hasEnded: () => node.#ended,
      isDiskFull: () => node.#condition.diskFull || node.wal.statistics.waits,
      fail: (error) => node.fail(error),
      secondPassed: () => node.memory.tick(),
      tickPassed: () => node.routing.tick(limits.raftTickMs),
      turnEnded: () => {
        for (const listener of node.#turnEnded) listener();
        node.memory.turnEnded();
        node.requests.room.serve();
        node.routing.flush();
        node.peers.turnEnded();
        node.#rounds.maybeRun();
      },
    };
  }
}

/** Of a node that nobody can join. */
function closedCluster({ network }: Environment): ClusterOptions {
  const { deadAfterMs } = limits;
  return { join: [], deadAfterMs, network, version: "", secret: undefined, admits: () => false };
}
