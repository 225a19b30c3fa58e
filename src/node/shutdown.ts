/**
 * Stops the parts of a node in the right order. The methods are documented at `Node`.
 *
 * A planned shutdown is `finishWork`, `drain` and `stop`, of which only the last is required.
 * `fail` may come at any time, and ends the waits of the first two. A failed node still needs
 * `stop`, which releases its directory.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { nodeStoppedText } from "../base/routine-warnings.ts";
import { type Clock, delay, nextTurn } from "../base/time/clock.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Documents } from "../documents/documents.ts";
import type { RaftLogs } from "../log/raft/raft-logs.ts";
import type { ValueFiles } from "../values/files/value-files.ts";
import type { Archive } from "./archive/archive.ts";
import type { Backups } from "./backup/online-backup.ts";
import type { CheckpointRounds } from "./replicas/checkpoint-rounds.ts";
import type { NodeCondition } from "./condition.ts";
import type { Engine } from "./engine.ts";
import type { NodeLifecycle } from "./lifecycle.ts";
import type { OpenedDirectory } from "./start/node-start.ts";
import type { Replicas } from "./replicas/replicas.ts";
import type { Requests } from "./requests/requests.ts";
import type { Routing } from "./routing/routing.ts";
import type { TurnLoop } from "./turns.ts";

interface ShutdownParts {
  readonly clock: Clock;
  readonly lifecycle: NodeLifecycle;
  readonly condition: NodeCondition;
  readonly directory: OpenedDirectory;
  readonly engine: Engine;
  readonly logs: RaftLogs;
  readonly replicas: Replicas;
  readonly turns: TurnLoop;
  readonly rounds: CheckpointRounds;
  readonly requests: Requests;
  readonly routing: Routing;
  readonly peers: Cluster;
  readonly valueFiles: ValueFiles;
  readonly backups: Backups;
  readonly archive: Archive | undefined;
  /** Returns `undefined` early in the start, when the node can already fail. */
  readonly documents: () => Documents | undefined;
  /** Called once, soon after a failure, when the pending operations have their outcomes. */
  readonly onFailed: (error: Error) => void;
}

export class Shutdown {
  readonly #parts: ShutdownParts;
  #drainEndMs: number | undefined;

  constructor(parts: ShutdownParts) {
    this.#parts = parts;
  }

  async finishWork(graceMs: number): Promise<void> {
    const { clock, engine, requests } = this.#parts;
    const { owners, takes } = requests;
    owners.isStopping = true;
    takes.pause();
    const over = new AbortController();
    const timer = clock.after(graceMs, () => over.abort());
    // Always wait at least once, for pops that are already in the log.
    do await delay(clock, limits.finishWorkCheckMs);
    while (this.#canCommit && (await owners.holdsAnyWork(over.signal)));
    timer.cancel();
    // The later stages of the stop would each wait for an absent database again.
    if (over.signal.aborted && engine.connection === "silent") engine.disconnect();
  }

  async drain(): Promise<void> {
    const { clock, lifecycle, condition, directory, engine } = this.#parts;
    const { logs, replicas, turns, requests, routing, documents } = this.#parts;
    lifecycle.drain();
    const { outcome } = must(condition.refusal);
    for (const partition of replicas.partitions) partition.waiters.refuseAll(outcome);
    const isReading = (): boolean => replicas.partitions.some((partition) => partition.isReading);
    const isIdle = (): boolean => {
      requests.takes.repeatRefusedReturns();
      requests.owners.giveBackAll();
      const { routes, hosting } = routing;
      if (isReading()) return false;
      return routes.every(({ idle }) => idle) && hosting.isIdle && documents()?.idle !== false;
    };
    // Without a majority nothing commits, so limit the wait and let `stop` fail what remains. A
    // shutdown drains twice, and both calls share one deadline.
    const maxMs = engine.isAlone ? Infinity : limits.peerSilenceMaxMs;
    const endMs = (this.#drainEndMs ??= clock.monotonicMs() + maxMs);
    while (this.#canCommit && !isIdle() && clock.monotonicMs() < endMs) {
      // A write that is waiting for disk space may never finish, so leave it for `stop` to fail.
      if (directory.wal.statistics.waits && logs.busy) return;
      turns.wake();
      if (logs.busy || !engine.isAlone || isReading()) await delay(clock, 1);
      else await nextTurn(clock);
    }
  }

  async stop(): Promise<void> {
    const { clock, lifecycle, directory, engine, logs, replicas } = this.#parts;
    const { turns, rounds, routing, peers, valueFiles, backups, archive, documents } = this.#parts;
    const endMs = clock.monotonicMs() + limits.damageStopMaxMs;
    while (this.#isReplacingDamage && clock.monotonicMs() < endMs) await delay(clock, 10);
    if (archive !== undefined) await archive.stopBases();
    peers.stop();
    routing.stop();
    turns.end();
    for (const partition of replicas.partitions) partition.end("stop");
    lifecycle.stop();
    try {
      const documentsStopped = documents()?.stopCheckpoints();
      await Promise.all([documentsStopped, rounds.stop(), valueFiles.stop()]);
      await engine.stop();
      // A backup may be writing checkpoints outside of a round.
      for (const { checkpointer } of replicas.partitions) checkpointer.stop();
      await backups.stop();
      await directory.wal.close();
      if (lifecycle.phase !== "failed") {
        for (const partition of replicas.partitions) partition.applyCommitted(Infinity);
        documents()?.confirm();
      }
      for (const partition of replicas.partitions) partition.end("fail");
      documents()?.fail(new Error(nodeStoppedText));
      // Wakes callers waiting on the logs. The next start repairs any half-changed replica.
      logs.fail(new Error(nodeStoppedText));
      // The last entries may have started reads.
      await valueFiles.stop();
      await replicas.settled();
      await directory.disk.close();
    } finally {
      await archive?.close();
      directory.lock.release();
    }
  }

  fail(error: Error): void {
    const { clock, lifecycle, engine, logs, replicas } = this.#parts;
    const { rounds, routing, peers, valueFiles, documents } = this.#parts;
    if (!lifecycle.maybeFail(error)) return;
    logs.fail(error);
    engine.disconnect(error);
    clock.soon(() => peers.stop());
    for (const partition of replicas.partitions) partition.end("fail");
    routing.stop();
    documents()?.fail(error);
    // The state may be corrupt, so it must not be checkpointed.
    void rounds.stop();
    void valueFiles.stop();
    for (const { checkpointer } of replicas.partitions) checkpointer.stop();
    clock.soon(() => this.#parts.onFailed(error));
  }

  get #canCommit(): boolean {
    const { lifecycle, engine } = this.#parts;
    return lifecycle.phase !== "failed" && engine.connection !== "closed";
  }

  /** Whether a checkpoint is about to replace a damaged file, which would prevent the next start. */
  get #isReplacingDamage(): boolean {
    const { lifecycle, rounds, valueFiles } = this.#parts;
    return !lifecycle.hasEnded && (valueFiles.isLeavingDamage || rounds.hasDamagedCheckpoint);
  }
}
