/**
 * The membership interface of a replica (docs/inside/raft.md), for `cluster/` and the simulator
 * only. Data goes through `SharedLog`.
 */
import type { RaftStatus } from "../../raft/options.ts";
import type { ConfigurationChange } from "../../raft/membership-change.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Configuration, Message, ReplicaId } from "../../raft/vocabulary.ts";
import type { Position } from "../shared-log.ts";

/** The identity that a replica uses until its log records one. */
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
  /** Whether the Raft core exists. False while the replica is still recovering or joining. */
  readonly started: boolean;
  /** The Raft core, only for checking invariants in tests and in the simulator. */
  readonly raft: Raft;
  /**
   * Handles another replica's message; responses are sent in the node's next turn. A `snapshot`
   * message is ignored: it counts only with its checkpoint, in `RaftLog.installing`. Messages
   * are dropped before the replica starts and after it stops.
   */
  step(message: Message): void;
  /**
   * Proposes a membership change. Resolves with the configuration once the change is applied on
   * this replica; leaving a joint configuration needs a further entry. Rejects with TrubaError
   * NOTLEADER, OVERLOADED, BADCHANGE or STOPPED if the change was not applied, and with
   * UNKNOWNOUTCOME if it may have been.
   */
  propose(change: ConfigurationChange): Promise<Configuration>;
  /** Asks the leader, local or remote, to transfer leadership. {@link status} shows the result. */
  transferLeadership(to: ReplicaId): void;
  /** Reports whether the checkpoint announced in a `snapshot` message reached replica `to`. */
  snapshotSent(to: ReplicaId, ok: boolean): void;
  /** Reports that a message to replica `to` was lost. */
  unreachable(to: ReplicaId): void;
  /**
   * Reports that the leader's process exited. `rank` is this replica's place among the successors,
   * starting at 0.
   */
  leaderEnded(rank: number): void;
  /** Makes this replica step down if it is the leader. */
  stepDown(): void;
  status(): RaftStatus;
  /** The newest durable checkpoint; position 0 when there is none. */
  checkpointToken(): CheckpointPoint;
}
