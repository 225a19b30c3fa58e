/**
 * The membership interface of a replica (docs/inside/raft.md), for `cluster/` and the simulator
 * only. Data goes through `SharedLog`.
 */
import type { RaftStatus } from "../raft/options.ts";
import type { ConfigurationChange } from "../raft/membership-change.ts";
import type { Raft } from "../raft/raft.ts";
import type { Configuration, Message, ReplicaId } from "../raft/vocabulary.ts";
import type { Position } from "./shared-log.ts";

/** A replica's identity until its log records one. */
export interface ReplicaIdentity {
  readonly replica: ReplicaId;
  readonly configuration: Configuration;
}

/** The starting point of a replica with a checkpoint but no log. */
export interface CheckpointPoint {
  readonly position: Position;
  readonly token: Uint8Array;
}

export interface RaftGroup {
  readonly replica: ReplicaId;
  /** Whether there is a core: not while the replica is still being recovered or joins. */
  readonly started: boolean;
  /** The core, for inspection only: invariants in tests and in the simulator. */
  readonly raft: Raft;
  /**
   * Handles another replica's message; answers leave in the node's next turn. A `snapshot` goes to
   * the listener of `RaftLog.onSnapshot`, which fetches the checkpoint. Messages before the start
   * or after the end are lost.
   */
  step(message: Message): void;
  /**
   * Changes the members. Resolves with the configuration once it is applied here; leaving a joint
   * configuration takes a further entry. Rejects with TrubaError NOTLEADER, OVERLOADED, BADCHANGE
   * or STOPPED (not done), or UNKNOWNOUTCOME.
   */
  propose(change: ConfigurationChange): Promise<Configuration>;
  /** Asks the leader, which may be this replica, to hand over. {@link status} shows the result. */
  transferLeadership(to: ReplicaId): void;
  /** How a `snapshot` message ended: the checkpoint has arrived, or it has not. */
  snapshotSent(to: ReplicaId, ok: boolean): void;
  /** A message to this replica was lost. */
  unreachable(to: ReplicaId): void;
  /** The leader's process has ended. `rank`: this replica's place among the successors, from 0. */
  leaderEnded(rank: number): void;
  /** This replica leads no more, if it did. */
  stepDown(): void;
  status(): RaftStatus;
  /** The newest durable checkpoint; position 0 when there is none. */
  checkpointToken(): CheckpointPoint;
}
