/**
 * Assembles a node: one WAL, an engine (engine.ts), the local replicas of the partitions, and the
 * turns that drive them (turns.ts). This file creates the parts, connects them and starts them.
 *
 * `open` recovers the data directory (node-start.ts, log-replay.ts). A standalone node then leads
 * every partition. A cluster member opens as soon as it has recovered, and elections follow.
 * lifecycle.ts has the node's phase, and shutdown.ts stops the parts.
 */
import { assert, must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import type { Environment } from "../base/environment.ts";
import { type Build, minLevel } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { randomSafeInteger } from "../base/random.ts";
import type { ClusterOptions } from "../cluster/cluster-parts.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Documents } from "../documents/documents.ts";
import type { DatabaseInbox } from "../log/database/inbox.ts";
import type { RaftGroup } from "../log/raft/raft-group.ts";
import { RaftLogs } from "../log/raft/raft-logs.ts";
import { errorOf } from "../machines/outcome.ts";
import { referringTables } from "../machines/threshold.ts";
import { isStamped, stampBatch } from "../partition/batch.ts";
import type { PipelineLoad } from "../partition/batch-builder.ts";
import { LogClock } from "../partition/log-clock.ts";
import type { Partition } from "../partition/partition.ts";
import { SharedReserve } from "../partition/shared-reserve.ts";
import { RequestIdBudget } from "../partition/request-id-budget.ts";
import { HistoryCache } from "../machines/workflows/shown/history-cache.ts";
import { RunCounters } from "../partition/run-counters.ts";
import { clusterKeyOrder } from "../state/key-order.ts";
import { ValueFiles } from "../values/files/value-files.ts";
import { ValueStore } from "../values/value-store.ts";
import type { DiskSpace, Wal } from "../wal/wal.ts";
import { Archive } from "./archive/archive.ts";
import { Backups } from "./backup/online-backup.ts";
import { CheckpointRounds } from "./replicas/checkpoint-rounds.ts";
import { type Condition, NodeCondition } from "./condition.ts";
import { withDamageRemedy } from "./damage-remedy.ts";
import type { Engine } from "./engine.ts";
import { RaftEngine } from "./raft-engine.ts";
import { NodeLifecycle } from "./lifecycle.ts";
import { leadAlone } from "./start/log-replay.ts";
import { ReplicaChanges } from "./replicas/replica-changes.ts";
import { Replicas, ReplicaDamage, type SharedParts } from "./replicas/replicas.ts";
import { Shutdown } from "./shutdown.ts";
import type { Identity } from "./identity/identity.ts";
import { HistoryRoom } from "./history-room.ts";
import { LogWatch } from "./log-watch.ts";
import { MemoryLimit } from "./memory-limit.ts";
import { MessageSender } from "./message-sender.ts";
import { openDocuments } from "./start/node-documents.ts";
import {
  type NodeOptions,
  type OpenedDirectory,
  openDirectory,
  ownBuild,
} from "./start/node-start.ts";
import { type UnusableReplica, memberReplica } from "./replicas/replication.ts";
import { Requests } from "./requests/requests.ts";
import type { RoutedNode } from "./routing/route-parts.ts";
import type { PartitionRoute } from "./routing/route.ts";
import { Routing } from "./routing/routing.ts";
import { DatabaseEngine } from "./database/database-engine.ts";
import { type TurnCallbacks, TurnLoop } from "./turns.ts";
import { Upgrade } from "./upgrade.ts";
import { WorkWatch } from "./work-watch.ts";
import { WorkerLists } from "./worker-lists.ts";
import { WorkingSpace } from "./working-space.ts";

export type { NodeOptions } from "./start/node-start.ts";

export class Node {
  readonly identity: Identity;
  readonly build: Build;
  /** A standalone node raises its data to this feature level when it starts. */
  readonly startLevel: number;
  readonly upgrade: Upgrade;
  readonly wal: Wal;
  readonly values: ValueStore;
  readonly startedMs: number;
  /** A random id for this incarnation of the node, unique across all nodes and restarts. */
  readonly incarnation: number;
  /** Executes requests for every surface. */
  readonly requests: Requests;
  /** Routes requests to partitions on this node or on other nodes. */
  readonly routing: Routing;
  readonly load: PipelineLoad = { bytes: 0, operations: 0, committed: 0 };
  readonly runCounters = new RunCounters();
  /** Replicas that this node has permanently lost. New replicas with new ids must replace them. */
  readonly retired: readonly UnusableReplica[];
  /** The replicas that are out of service until the cluster can do without them, by partition. */
  readonly damaged: ReadonlyMap<number, UnusableReplica>;
  /** The partitions of which this node keeps the files of a retired replica. */
  readonly retiredFiles: ReadonlySet<number>;
  /** The nodes that share the log, as reported to clients. */
  readonly cluster: ClusterView;
  /** The links to the other nodes. The server that owns the client port starts them. */
  readonly peers: Cluster;
  readonly engine: Engine;
  /** The engine if the log is in a database, for the features that only a database has. */
  readonly database: DatabaseEngine | undefined;
  /** The database's inbox, if there is a database. */
  readonly inbox: DatabaseInbox | undefined;
  readonly replicaChanges: ReplicaChanges;
  readonly backups: Backups;
  /** `undefined` unless the node has the option, or its directory has had it. */
  readonly archive: Archive | undefined;
  readonly memory: MemoryLimit;
  readonly logWatch: LogWatch;
  readonly workWatch: WorkWatch;
  readonly workers: WorkerLists;
  readonly #environment: Environment;
  readonly #directory: OpenedDirectory;
  readonly #logs: RaftLogs;
  readonly #replicas: Replicas;
  readonly #turns: TurnLoop;
  readonly #rounds: CheckpointRounds;
  readonly #workingSpace: WorkingSpace;
  readonly #messages = new MessageSender(this);
  readonly #lifecycle: NodeLifecycle;
  readonly #shutdown: Shutdown;
  readonly #condition: NodeCondition;
  #documents: Documents | undefined;
  readonly #turnEnded = new Set<() => void>();
  #fatal: (error: Error) => void = () => {};

  private constructor(environment: Environment, directory: OpenedDirectory, options: NodeOptions) {
    const { random, logger } = environment;
    const { wal, disk, database } = directory;
    const { clock } = database ?? environment;
    const plans = [...directory.plans];
    this.#environment = environment;
    this.#directory = directory;
    this.identity = directory.identity;
    this.build = ownBuild(options);
    this.startLevel = Math.min(this.identity.createdAtLevel ?? minLevel, this.build.maxLevel);
    this.wal = wal;
    this.inbox = database?.database.inbox;
    this.backups = new Backups({ ...environment, clock }, this, directory.path);
    this.retired = disk.retired;
    this.damaged = disk.damaged;
    this.retiredFiles = disk.retiredFiles.partitions;
    this.startedMs = environment.clock.wallMs();
    this.incarnation = randomSafeInteger(random);
    this.#lifecycle = new NodeLifecycle(logger, () => this.#conditionChanged());
    this.#condition = new NodeCondition(this.#lifecycle, () => this.#conditionChanged());
    this.memory = this.#makeMemoryLimit(clock, options.memory);
    this.logWatch = new LogWatch(this, logger);
    this.workWatch = new WorkWatch(this, logger);
    this.workers = new WorkerLists(clock, () => this.requests);
    const idRoom = new RequestIdBudget(clock, options.requestIdsBytes);
    const logClock = new LogClock(clock, this.identity.membership !== undefined);
    this.peers = this.#makePeers(options.cluster ?? closedCluster(environment), logClock);
    this.database = this.#makeDatabase(logClock);
    this.engine = this.database ?? new RaftEngine(environment.files, directory, this.peers);
    this.values = this.#makeValues(clock, options);
    this.cluster = this.engine.view;
    const wake = (): void => this.#turns.schedule.wake();
    const guest = (): Documents | undefined => this.#documents;
    this.#logs = this.#makeLogs(plans, logClock);
    this.#replicas = new Replicas({
      plans,
      databaseLogs: this.database?.logs,
      logs: this.#logs,
      wal,
      disk,
      values: this.values,
      keyOrder: clusterKeyOrder(this.identity.clusterId),
      hasEnded: () => this.#lifecycle.hasEnded,
      hasSetKinds: (partition) => must(this.routes[partition]).hasBegun,
      logClock,
      shared: this.#makePartitionParts(clock, idRoom, options),
    });
    this.#turns = new TurnLoop({
      engine: this.engine,
      clock,
      logs: this.#logs,
      wal,
      replicas: this.#replicas,
      load: this.load,
      node: Node.#turnCallbacks(this),
      guest,
    });
    const replicas = this.#replicas;
    const isAlone = (): boolean => this.engine.isAlone;
    this.#rounds = new CheckpointRounds({ replicas, wal, clock, logger, wake, isAlone, guest });
    this.#workingSpace = new WorkingSpace({
      wal,
      values: this.values.files,
      partitions: () => this.partitions,
      documentBytes: () => this.#documents?.pendingBytes ?? 0,
    });
    this.routing = this.#makeRouting(clock, options);
    this.requests = this.#makeRequests(clock, idRoom);
    this.upgrade = this.#makeUpgrade(clock, options);
    this.replicaChanges = this.#makeReplicaChanges();
    this.archive = directory.archive && new Archive(environment, this, directory.archive);
    this.#shutdown = this.#makeShutdown();
  }

  /**
   * Opens and recovers the data directory. A standalone node is serving when this resolves, and
   * modifies nothing if it refuses to start. Throws TrubaError DATALOCKED, DATADAMAGED, DATAVERSION
   * or BADCONFIG. A member that others can replace starts without its {@link damaged} replicas.
   */
  static async open(environment: Environment, options: NodeOptions): Promise<Node> {
    const damage = new Map<number, string>();
    for (;;) {
      try {
        const node = await Node.#open(environment, options, damage);
        await node.archive?.start().catch(async (error: unknown) => {
          await node.stop();
          throw error;
        });
        return node;
      } catch (error) {
        if (!(error instanceof ReplicaDamage)) {
          options.log?.database.close();
          throw options.log === undefined
            ? withDamageRemedy(error, environment, options.dataDirectory)
            : error;
        }
        // Retry without the damaged replica.
        for (const partition of error.partitions) {
          assert(!damage.has(partition), "a damaged replica must not be loaded again");
          damage.set(partition, error.message);
        }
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
        if (Error.isError(event)) node.fail(event);
        else node.setDiskSpace(event);
      });
      if (node.failure !== undefined) throw node.failure;
      await node.#start().catch(async (error: unknown) => {
        await node.values.files.stop();
        throw error;
      });
      return node;
    } catch (error) {
      await directory.abandon();
      throw error instanceof ReplicaDamage && !directory.mayRetire ? error.damage : error;
    }
  }

  /**
   * The partitions, by number. A partition without a local replica is an empty placeholder that
   * never leads. Do not cache the elements: each is replaced when its state is replaced.
   */
  get partitions(): readonly Partition[] {
    return this.#replicas.partitions;
  }

  /** The replicas that are on this node, except those that are loading a checkpoint. */
  get replicas(): Partition[] {
    return this.partitions.filter(({ hasState }) => hasState);
  }

  /** Whether large values stay on disk. */
  get hasReferences(): boolean {
    return this.partitions.some(({ hasReferences }) => hasReferences);
  }

  /** The routes, by partition number. */
  get routes(): readonly PartitionRoute[] {
    return this.routing.routes;
  }

  /** The route to the partition that owns a slot. */
  routeOf(slot: number): PartitionRoute {
    return this.requests.routeOf(slot);
  }

  /** The Raft groups, by partition number; `undefined` where there is no local replica. */
  get raftGroups(): readonly (RaftGroup | undefined)[] {
    return this.#replicas.raftGroups;
  }

  /** The documents. They are not partitioned, and this node writes them without coordination. */
  get documents(): Documents {
    return must(this.#documents, "the node has not been opened");
  }

  /**
   * Calls `listener` after each turn, when responses can be sent. Returns an unsubscribe function.
   */
  onTurnEnd(listener: () => void): () => void {
    this.#turnEnded.add(listener);
    return () => void this.#turnEnded.delete(listener);
  }

  /**
   * Calls `listener` once if writes cannot be made durable or the state is found to be corrupt. By
   * then the node has stopped acknowledging writes.
   */
  onFatal(listener: (error: Error) => void): void {
    this.#fatal = listener;
    if (this.failure !== undefined) listener(this.failure);
  }

  /** The cause of the emergency stop, if there was one. */
  get failure(): Error | undefined {
    return this.#lifecycle.failure;
  }

  get condition(): Condition {
    return this.#condition.current;
  }

  /** Whether the disk has no space for more entries. */
  get isLogFull(): boolean {
    return this.diskSpace?.level === "none";
  }

  /** Set while the disk is below its reserve. */
  get diskSpace(): DiskSpace | undefined {
    return this.#condition.space;
  }

  /** The size of the data disk; `undefined` for an in-memory node or if the size is unavailable. */
  diskSize(): { freeBytes: number; totalBytes: number } | undefined {
    const { files } = this.#environment;
    const { path } = this.#directory;
    if (files instanceof MemoryFileSystem) return undefined;
    try {
      const size = { freeBytes: files.freeBytesSync(path), totalBytes: files.totalBytesSync(path) };
      return size.totalBytes < Infinity ? size : undefined;
    } catch {
      return undefined;
    }
  }

  /** Rejects new data while disk space is low, and all writes once the log cannot grow. */
  setDiskSpace(space: DiskSpace): void {
    // A member needs the end of its log to remove its replicas.
    const { isMember } = this.engine;
    const isLogFull = isMember && space.isLogAtEnd === true && this.wal.entryRoomBytes <= 0;
    this.#condition.setDiskSpace(isLogFull ? { ...space, level: "none" } : space);
    this.#rounds.isDiskFull = this.#condition.diskFull;
    this.#workingSpace.setDiskSpace(space);
    this.#turns.wake();
  }

  /** Stops delivering work, and gives workers up to `graceMs` to settle the work that they hold. */
  finishWork(graceMs: number): Promise<void> {
    return this.#shutdown.finishWork(graceMs);
  }

  /** Rejects new operations, waits for those in flight, and releases the work that clients hold. */
  drain(): Promise<void> {
    return this.#shutdown.drain();
  }

  /** Makes everything durable and releases the directory. Pending operations get a response. */
  stop(): Promise<void> {
    return this.#shutdown.stop();
  }

  /** Stops the node after a fatal error. Writes in flight have an unknown outcome. */
  fail(error: Error): void {
    this.#shutdown.fail(error);
  }

  /** Statistics of the checkpoint rounds. */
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

  #makePeers(options: ClusterOptions, logClock: LogClock): Cluster {
    return new Cluster(this.#environment, options, {
      node: this,
      joined: () => this.#turns.beginTicks(),
      expects: (nodes) => this.#condition.setExpectedNodes(nodes),
      refuse: (shortages) => {
        this.#condition.setShortages(shortages);
        this.#turns.wake();
      },
      addReplica: (partition, seat) => this.replicaChanges.add(partition, memberReplica(seat)),
      hosts: (link, incarnation) => this.routing.hosting.accept(link, incarnation),
      boundClock: (wallMs) => logClock.bound(wallMs),
      heardTime: (logMs) => {
        logClock.reach(logMs);
        for (const partition of this.partitions) partition.observeLogTime(logMs);
      },
    });
  }

  #makeLogs(plans: OpenedDirectory["plans"], logClock: LogClock): RaftLogs {
    const { wal, entryMaxBytes } = this.#directory;
    return new RaftLogs({
      wal,
      entryMaxBytes,
      random: this.#environment.random,
      sender: this.peers,
      keepsLog: (partition, index) => this.peers.retention.keeps(partition, index),
      stamp: (batch, isOwn) => {
        if (!isOwn || !isStamped(batch)) stampBatch(batch, logClock.now());
      },
      onFlushed: () => this.#turns.schedule.wake(),
      priorityOf: (group) => plans[group]?.priority ?? 0,
    });
  }

  #makePartitionParts(clock: Clock, idRoom: RequestIdBudget, options: NodeOptions): SharedParts {
    const { random, logger } = this.#environment;
    return {
      clock,
      random,
      logger,
      load: this.load,
      runCounters: this.runCounters,
      shownHistories: new HistoryCache(clock),
      node: this.identity.nodeId,
      incarnation: this.incarnation,
      kinds: options.kinds,
      memoryPressure: (partition) => this.memory.pressureIn(partition),
      historyLimits: new HistoryRoom({
        clock,
        logger,
        entryMaxBytes: this.#directory.entryMaxBytes,
        segmentBytes: this.wal.segmentBytes,
        replicas: () => this.replicas,
        freeMemoryBytes: (partition) => this.memory.freeBytesIn(partition),
        spareDiskBytes: (partition) =>
          this.database === undefined ? this.peers.disks.spareBytesOf(partition) : Infinity,
      }),
      reserve: new SharedReserve({
        clock,
        replicas: () => this.replicas,
        dataBytes: () => this.memory.dataBytes,
      }),
      targetLevel: () => this.cluster.level,
      askForLevel: (level) => this.upgrade.askForLevel(level),
      nameOf: (id) => this.engine.nameOf(id) ?? String(id),
      referenceMinBytes: (current) => options.values?.minBytes ?? this.#defaultMinBytes(current),
      watch: this.engine.watch,
      idRoom,
      wake: () => this.#turns.schedule.wake(),
      onNotice: (partition, owner, notice) => this.routing.notice(partition, owner, notice),
      onCutOff: (partition, isDone) => {
        // A forwarded route detects cut-offs itself; its local replica may be absent or moving.
        if (this.routes[partition]?.local !== undefined) this.#cutOff(partition, isDone);
      },
    };
  }

  #makeRequests(clock: Clock, idRoom: RequestIdBudget): Requests {
    const { incarnation, identity, load, routes } = this;
    const pipelineMaxBytes = Math.min(
      this.memory.bufferBytes(limits.pipelineMaxBytes, 1 / 64),
      (this.diskSize()?.totalBytes ?? Infinity) * limits.pipelineDiskRatio,
    );
    return new Requests({
      clusterLevel: () => this.cluster.level,
      clock,
      random: this.#environment.random,
      load,
      idRoom,
      identity,
      incarnation,
      pipelineMaxBytes,
      database: this.database,
      replicas: this.#replicas,
      routes,
      isAlone: () => this.engine.isAlone,
      replicaCount: () => this.cluster.replicas,
      documents: () => this.documents,
    });
  }

  #makeUpgrade(clock: Clock, { isShared = false, keepsLevel = false }: NodeOptions): Upgrade {
    const { cluster, routes, engine, build } = this;
    const { logger } = this.#environment;
    const note = engine.upgradeNote;
    const level = build.maxLevel;
    return new Upgrade({ clock, logger, level, cluster, routes, note, isShared, keepsLevel });
  }

  #makeReplicaChanges(): ReplicaChanges {
    return new ReplicaChanges({
      replicas: this.#replicas,
      disk: this.#directory.disk,
      lifecycle: this.#lifecycle,
      beforeRemoval: (partition) => {
        if (this.peers.directory.forwards) this.routes[partition]?.useHost();
      },
      fail: (error) => this.fail(error),
      wake: () => this.#turns.wake(),
    });
  }

  #makeShutdown(): Shutdown {
    return new Shutdown({
      clock: this.#environment.clock,
      lifecycle: this.#lifecycle,
      condition: this.#condition,
      directory: this.#directory,
      engine: this.engine,
      logs: this.#logs,
      replicas: this.#replicas,
      turns: this.#turns,
      rounds: this.#rounds,
      requests: this.requests,
      routing: this.routing,
      peers: this.peers,
      valueFiles: this.values.files,
      backups: this.backups,
      archive: this.archive,
      documents: () => this.#documents,
      onFailed: (error) => {
        for (const listener of this.#turnEnded) listener();
        this.#fatal(error);
      },
    });
  }

  #makeRouting(clock: Clock, options: NodeOptions): Routing {
    const { incarnation, load, partitions, peers } = this;
    const node: RoutedNode = {
      clock,
      incarnation,
      load,
      partitions,
      node: this.identity.nodeId,
      directory: peers.directory,
      kinds: options.kinds,
      deadAfterMs: options.cluster?.deadAfterMs ?? limits.deadAfterMs,
      isAlone: () => this.engine.isAlone,
      level: () => this.cluster.level,
      wake: () => this.#turns.schedule.wake(),
      notice: (owner, notice) => this.requests.owners.deliverNotice(owner, notice),
      cutOff: (partition) => this.#cutOff(partition, false),
    };
    return new Routing(node, (host) => peers.dial(host, "forward"));
  }

  /** See `PartitionParts.onCutOff`. */
  #cutOff(partition: number, isDone: boolean): void {
    this.#environment.clock.soon(() => this.requests.owners.cutOff(partition, isDone));
  }

  #makeValues(clock: Clock, options: NodeOptions): ValueStore {
    const { wal, catalog, path } = this.#directory;
    const files = new ValueFiles({
      ...this.#environment,
      clock,
      wal,
      catalog,
      directory: `${path}/wal`,
      others: this.peers.repairs,
      rows: {
        tables: referringTables,
        each: (id, visit) => must(this.partitions[id]).checkpointer.eachDurableRow(visit),
      },
      checkpoint: () => this.checkpoint(),
      onFailure: (error) => this.fail(error),
    });
    const cacheBytes = options.values?.cacheBytes;
    return new ValueStore({ clock, files, database: this.database?.values, cacheBytes });
  }

  #defaultMinBytes(current: number): number {
    return this.engine.canKeepValues && current === Infinity ? limits.referenceMinBytes : current;
  }

  #makeMemoryLimit(clock: Clock, options: NodeOptions["memory"]): MemoryLimit {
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

  #makeDatabase(logClock: LogClock): DatabaseEngine | undefined {
    const { database, disk } = this.#directory;
    if (database === undefined) return undefined;
    return new DatabaseEngine(this.#environment, database, {
      build: this.build,
      hasOldProcesses: () => this.upgrade.hasOldProcesses,
      memory: this.memory,
      workers: this.workers,
      logClock,
      disk,
      replicas: () => this.#replicas,
      wake: () => this.#turns.wake(),
      fail: (error) => {
        if (!this.#lifecycle.hasEnded) this.fail(error);
      },
    });
  }

  #conditionChanged(): void {
    for (const each of this.partitions) each.setRefusal(this.#condition.refusalIn(each.id));
    this.#refuseDocuments();
    this.requests.capacity.serve();
    this.routing.hosting.tick();
  }

  #refuseDocuments(): void {
    const { refusal } = this.#condition;
    if (this.#documents === undefined) return;
    this.#documents.refusal = this.engine.documentRefusal ?? (refusal && errorOf(refusal.outcome));
  }

  async #start(): Promise<void> {
    const { clock, logger } = this.#environment;
    const recovery = {
      clock,
      lifecycle: this.#lifecycle,
      logs: this.#logs,
      replicas: this.#replicas,
      path: this.#directory.path,
    };
    const started = clock.monotonicMs();
    await this.archive?.check(this.#directory.isNew);
    await this.#replicas.load();
    await this.#replicas.replay();
    if (this.failure !== undefined) throw this.failure;
    this.#directory.disk.logDamage();
    this.values.files.start();
    this.#logs.start();
    if (this.engine.isAlone) await leadAlone(recovery);
    const wake = (): void => this.#turns.wake();
    this.#documents = await openDocuments(this.#environment, this.#directory, {
      wake,
      onUnlogged: async () => this.archive?.noteUnlogged("a document was copied from a peer"),
    });
    const { membership, expected } = this.identity;
    this.#condition.setExpectedNodes(membership ? membership.roster.expected : expected);
    this.#refuseDocuments();
    this.#workingSpace.start();
    this.routing.tick(0);
    // This must precede the first turn, and therefore the first checkpoint.
    await this.#directory.disk.removeLeftovers();
    this.#turns.begin();
    await this.engine.start();
    this.memory.tick();
    this.#lifecycle.serve();
    this.upgrade.start();
    const rows = this.partitions.reduce((sum, partition) => sum + partition.state.rows, 0);
    const partitions = this.partitions.length;
    logger.info({ rows, partitions, ms: Math.round(clock.monotonicMs() - started) }, "recovered");
  }

  /** Returns the callbacks through which the turns use the node. */
  static #turnCallbacks(node: Node): TurnCallbacks {
    return {
      hasEnded: () => node.#lifecycle.hasEnded,
      isDiskFull: () => node.#condition.diskFull || node.wal.statistics.waits,
      fail: (error) => node.fail(error),
      secondPassed: () => {
        node.memory.tick();
        node.upgrade.tick();
        node.archive?.tick();
        node.logWatch.tick();
        node.workWatch.tick();
        node.#messages.tick();
        if (node.wal.wasDamaged && node.peers.own.hasDocumentsOfPeers)
          node.#replicas.documentsCaughtUp();
        node.#rounds.tick();
        node.values.tick();
      },
      tickPassed: () => node.routing.tick(limits.raftTickMs),
      turnEnded: () => {
        for (const listener of node.#turnEnded) listener();
        node.memory.turnEnded();
        node.#workingSpace.turnEnded();
        node.archive?.turnEnded();
        node.requests.capacity.serve();
        node.#messages.send();
        node.routing.flush();
        node.peers.turnEnded();
        node.#rounds.maybeRun();
        node.values.files.turnEnded();
      },
    };
  }
}

/** Returns the cluster options of a node that no other node can join. */
function closedCluster({ network }: Environment): ClusterOptions {
  const { deadAfterMs } = limits;
  return { join: [], deadAfterMs, network, version: "", secret: undefined, admits: () => false };
}
