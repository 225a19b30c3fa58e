/** The engine of a node whose log is in a database. Its WAL holds only documents. */
import { must } from "../../base/assert.ts";
import { delay } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, asError } from "../../base/errors.ts";
import { type Build, minLevel, minVersion } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { nodeStoppedText } from "../../base/routine-warnings.ts";
import type { DatabaseState, KnownNode, MemoryReport } from "../../cluster/cluster-view.ts";
import type { DatabaseLog } from "../../log/database/database-log.ts";
import { DatabaseLogs } from "../../log/database/database-logs.ts";
import { stampBatch } from "../../partition/batch.ts";
import type { LogClock } from "../../partition/log-clock.ts";
import { ended } from "../../partition/own-operations.ts";
import type { Replicas } from "../replicas/replicas.ts";
import type { DiskReplicas } from "../replicas/disk-replicas.ts";
import type { Engine } from "../engine.ts";
import type { WorkerLists } from "../worker-lists.ts";
import { DatabaseValues } from "./database-values.ts";
import { InboxReader } from "./inbox-reader.ts";
import { LostWrites } from "./lost-writes.ts";
import { DatabaseCheckpoints, finishUploads } from "./database-checkpoints.ts";
import { type DatabaseNodeFacts, DatabaseNodes } from "./database-nodes.ts";
import { DatabaseNote } from "./database-note.ts";
import type { OpenedDatabase } from "./database-start.ts";

/** The parts of the node that the engine uses. */
export interface DatabaseHost {
  readonly build: Build;
  hasOldProcesses(): boolean;
  readonly memory: { readonly report: MemoryReport | undefined };
  readonly workers: WorkerLists;
  readonly logClock: LogClock;
  readonly disk: DiskReplicas;
  readonly replicas: () => Replicas;
  readonly wake: () => void;
  readonly fail: (error: Error) => void;
}

type Addresses = Pick<KnownNode, "address" | "http">;

const noDocuments =
  "documents are stored only on this node's disk, not in the database; to accept that, set `documents: {keep: disk}` in truba.yaml or in the options of open()";

const previousBuild: Build = { version: minVersion, maxLevel: minLevel };

export class DatabaseEngine implements Engine {
  readonly view: DatabaseNodes;
  readonly upgradeNote: DatabaseNote;
  readonly watch: DatabaseNodes;
  readonly isAlone = false;
  readonly isMember = false;
  readonly defersTurns = false;
  readonly values: DatabaseValues;
  readonly documentRefusal: TrubaError | undefined;
  readonly #opened: OpenedDatabase;
  readonly #host: DatabaseHost;
  readonly #logs: DatabaseLogs;
  readonly #inbox: InboxReader;
  readonly #lost: readonly LostWrites[];
  readonly #checkpoints: readonly DatabaseCheckpoints[];
  readonly #startedMs: number;
  #addresses: Addresses = { address: undefined, http: undefined };
  #failure: Error | undefined;

  constructor({ random, logger }: Environment, opened: OpenedDatabase, host: DatabaseHost) {
    const { database, clock, identity, deadAfterMs = limits.deadAfterMs } = opened;
    const { logClock, disk, replicas, wake } = host;
    const onFatal = (error: unknown): void => host.fail(asError(error));
    const shared = { database, clock, logger, node: identity.nodeId, onFatal };
    this.#opened = opened;
    this.#host = host;
    this.#startedMs = clock.wallMs();
    if (opened.keepsDocuments !== true)
      this.documentRefusal = new TrubaError("DOCUMENTSOFF", noDocuments);
    this.#inbox = new InboxReader({
      ...shared,
      inbox: database.inbox,
      random,
      partitions: () => replicas().partitions,
      isOldest: () => this.view.nodes().find(isCaughtUp)?.isSelf === true,
      notifies: () => database.notifies,
      want: () => this.#logs.want(),
    });
    this.#logs = new DatabaseLogs({
      ...shared,
      inbox: this.#inbox,
      partitions: identity.partitions,
      random,
      wake,
      now: () => logClock.now(),
      onTime: (wallMs) => clock.set(wallMs),
      onEntry: (log, entry, isOwn) => {
        stampBatch(entry.batch, entry.stampMs);
        logClock.reach(entry.stampMs);
        must(this.#lost[log]).fetched(entry, isOwn);
      },
    });
    this.upgradeNote = new DatabaseNote(database, host.build.maxLevel);
    this.view = new DatabaseNodes({
      ...shared,
      note: this.upgradeNote,
      deadAfterMs,
      level: () =>
        Math.max(minLevel, opened.level, ...replicas().partitions.map(({ level }) => level)),
      partitions: () => replicas().partitions,
      facts: () => this.#facts(),
      workers: host.workers,
      state: () => this.#state(),
    });
    this.watch = this.view;
    const positionOf = (id: number): number => must(replicas().partitions[id]).position;
    this.values = new DatabaseValues({ ...shared, logs: this.logs, positionOf });
    this.#lost = this.logs.map((log) => new LostWrites(log, logger));
    this.#checkpoints = this.logs.map((log) => {
      const lost = must(this.#lost[log.id]);
      const { view, values } = this;
      return new DatabaseCheckpoints({ ...shared, log, disk, replicas, lost, view, values });
    });
  }

  /** The logs, by partition number. */
  get logs(): readonly DatabaseLog[] {
    return this.#logs.logs;
  }

  get canKeepValues(): boolean {
    return this.values.isUsable;
  }

  get busy(): boolean {
    return this.#logs.busy;
  }

  get connection(): Engine["connection"] {
    if (this.#failure !== undefined) return "closed";
    return this.view.isDatabaseSilent ? "silent" : "responding";
  }

  nameOf(id: number): string | undefined {
    return this.view.nodes().find(({ node }) => node === id)?.name;
  }

  flush(): void {
    this.#logs.flush();
    for (const lost of this.#lost) lost.maybeReport();
    for (const checkpoints of this.#checkpoints) checkpoints.maybeRun();
  }

  tick(): void {
    this.#logs.tick();
    for (const checkpoints of this.#checkpoints) checkpoints.tick();
    void this.view.sendHeartbeat();
    void this.#inbox.check();
  }

  /** Resolves when every partition serves. Rejects with TrubaError NOQUORUM after a long outage. */
  start(): Promise<void> {
    return this.#serving().catch(async (error: unknown) => {
      this.#host.fail(asError(error));
      await this.#host.replicas().settled();
      throw error;
    });
  }

  /** See {@link InboxReader.barrier}. */
  inboxBarrier(): Promise<void> {
    return this.#inbox.barrier();
  }

  /** Publishes this node's addresses to the other nodes. */
  advertise(addresses: Addresses): Promise<void> {
    this.#addresses = addresses;
    return this.view.sendHeartbeat();
  }

  /** Finishes or briefly waits for uploads, deregisters the node, and disconnects. */
  async stop(): Promise<void> {
    const { database, clock, identity, finishMaxMs = Infinity } = this.#opened;
    await finishUploads(this.#checkpoints, { nodes: this.view, clock, maxMs: finishMaxMs });
    const deadline = clock.after(limits.peerSilenceMaxMs, () => this.disconnect(), true);
    await Promise.all(this.#checkpoints.map((checkpoints) => checkpoints.stop()));
    if (this.#logs.trouble === undefined) await database.leave(identity.nodeId).catch(() => {});
    deadline.cancel();
    this.disconnect();
  }

  disconnect(cause = new Error(nodeStoppedText)): void {
    this.#failure ??= cause;
    this.#logs.fail(cause);
    this.#inbox.stop();
    this.values.stop();
    for (const checkpoints of this.#checkpoints) void checkpoints.stop();
    this.#opened.database.close();
  }

  async #serving(): Promise<void> {
    const { clock } = this.#opened;
    await this.view.sendHeartbeat();
    let healthyAtMs = clock.monotonicMs();
    while (!this.#host.replicas().partitions.every(({ serves }) => serves)) {
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#logs.trouble === undefined) healthyAtMs = clock.monotonicMs();
      else if (clock.monotonicMs() - healthyAtMs > limits.storeAnswerMaxMs)
        throw new TrubaError("NOQUORUM", must(this.logs[0]).outage);
      await delay(clock, 2);
    }
    await this.#listed();
    await this.#endUnlisted();
    void this.#inbox.check();
  }

  /** Another node that starts would release the work of an unlisted one at once. */
  async #listed(): Promise<void> {
    const { clock } = this.#opened;
    const endMs = clock.monotonicMs() + limits.storeAnswerMaxMs;
    while (!this.view.isListed) {
      if (this.#failure !== undefined) throw this.#failure;
      if (clock.monotonicMs() > endMs) throw new TrubaError("NOQUORUM", this.view.failureText);
      await delay(clock, limits.databaseRetryMaxMs);
      await this.view.sendHeartbeat();
    }
  }

  /** Ends the writers of unlisted nodes. Short-lived processes exit before those would time out. */
  async #endUnlisted(): Promise<void> {
    const found = this.#host
      .replicas()
      .partitions.map((partition) => ({ partition, writers: partition.writers }));
    // Rows that were read before these writers were found may lack a node that has started since.
    if (!(await this.view.maybeReadAgain())) return;
    for (const { partition, writers } of found)
      for (const writer of writers)
        if (this.view.isUnlisted(writer.node)) partition.propose(ended(writer));
  }

  #facts(): DatabaseNodeFacts {
    const leads = this.logs.every(({ leadingTerm }) => leadingTerm > 0);
    const reached = ({ adrift, id }: DatabaseLog): number =>
      adrift === undefined ? must(this.#host.replicas().partitions[id]).position : 0;
    return {
      ...this.#addresses,
      // An old process of a shared directory could take this node over.
      ...(this.#host.hasOldProcesses() ? previousBuild : this.#host.build),
      memory: this.#host.memory.report,
      name: this.#opened.identity.name,
      source: this.#opened.identity.source,
      startedMs: this.#startedMs,
      role: leads ? "leader" : "follower",
      reached: leads ? undefined : this.logs.map(reached),
      needed: this.logs.map(({ id }) => this.values.oldestNeeded(id)),
      term: Math.max(...this.logs.map((log) => log.status().term)),
      lag: this.logs.reduce((sum, { lag }) => sum + lag, 0),
    };
  }

  #state(): DatabaseState {
    const { name, notifies, inbox } = this.#opened.database;
    return {
      name,
      notifies,
      schema: inbox.schema,
      inbox: this.#inbox.summary,
      trouble: this.#logs.trouble,
      heartbeatWarning: this.view.warning,
      losses: this.#lost.reduce((sum, { losses }) => sum + losses, 0),
      lostOperations: this.#lost.reduce((sum, { operations }) => sum + operations, 0),
    };
  }
}

function isCaughtUp({ isUp, role }: KnownNode): boolean {
  return isUp && role === "leader";
}
