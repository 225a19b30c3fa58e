/** A replica's membership interface. Data goes through `raft-log.ts`, which owns the core. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { type ConfigurationChange, encodeChange } from "../../raft/membership-change.ts";
import type { RaftStatus } from "../../raft/options.ts";
import type { Raft } from "../../raft/raft.ts";
import {
  type Configuration,
  type Entry,
  type Message,
  type ReplicaId,
  entryKinds,
  messageTypes,
  roles,
} from "../../raft/vocabulary.ts";
import { decodeToken } from "./log-token.ts";
import type { PendingEntries } from "./pending-entries.ts";
import type { CheckpointPoint, RaftGroup } from "./raft-group.ts";
import { notLeading, refusedBy } from "../refusals.ts";

/** Sets a batch's timestamp as it enters the log. This node's own batches may already have one. */
export type BatchStamper = (batch: Buffer, isOwn: boolean) => void;

/** The parts of a replica that its membership interface uses. */
export interface RaftGroupReplica {
  readonly replica: ReplicaId;
  /** The Raft core; undefined before the start. It remains set after a failure. */
  readonly core: Raft | undefined;
  /** See `CoreHost.isVoting`. */
  readonly isVoting: boolean;
  /** See `CoreHost.isBacklogged`. */
  readonly isBacklogged: boolean;
  /** The error that stopped the replica, if any. */
  readonly stopped: TrubaError | undefined;
  readonly checkpoint: CheckpointPoint;
  /** Waiters for configuration changes to be applied. */
  readonly changes: PendingEntries<Configuration>;
  /** Requests a turn, because the core has work. */
  touch(): void;
}

export class ReplicaGroup implements RaftGroup {
  readonly #replica: RaftGroupReplica;
  readonly #stamp: BatchStamper | undefined;

  constructor(replica: RaftGroupReplica, stamp: BatchStamper | undefined) {
    this.#replica = replica;
    this.#stamp = stamp;
  }

  get replica(): ReplicaId {
    return this.#replica.replica;
  }

  get started(): boolean {
    return this.#replica.core !== undefined;
  }

  get raft(): Raft {
    return must(this.#replica.core, "the group has not started");
  }

  step(message: Message): void {
    const core = this.#running();
    if (core === undefined) return;
    if (message.type === messageTypes.preVote && this.#replica.isVoting) return;
    if (message.type === messageTypes.append && this.#replica.isBacklogged) return;
    if (message.type === messageTypes.snapshot) return;
    const isOrdered = message.type === messageTypes.propose && core.role === roles.leader;
    core.step(isOrdered ? { ...message, entries: message.entries.map(this.#stamped) } : message);
    this.#replica.touch();
  }

  propose(change: ConfigurationChange): Promise<Configuration> {
    const { core, stopped, changes } = this.#replica;
    if (stopped !== undefined) return Promise.reject(stopped);
    if (core === undefined || core.role !== roles.leader) return Promise.reject(notLeading());
    const problem = core.changeRefusal(change);
    if (problem !== undefined) return Promise.reject(new TrubaError("BADCHANGE", problem));
    const refusal = core.propose([{ kind: entryKinds.configuration, data: encodeChange(change) }]);
    if (refusal !== undefined) return Promise.reject(refusedBy(refusal));
    this.#replica.touch();
    return changes.add(core.lastIndex, core.term);
  }

  transferLeadership(to: ReplicaId): void {
    this.#running()?.transferLeader(to);
    this.#replica.touch();
  }

  snapshotSent(to: ReplicaId, ok: boolean): void {
    this.#running()?.reportSnapshot(to, ok);
    this.#replica.touch();
  }

  unreachable(to: ReplicaId): void {
    this.#running()?.reportUnreachable(to);
    this.#replica.touch();
  }

  leaderEnded(rank: number): void {
    // Wait at least two ticks, so that the other voters have noticed the leader's exit too.
    this.#running()?.leaderEnded(2 + 3 * rank);
    this.#replica.touch();
  }

  stepDown(): void {
    this.#running()?.stepDown();
    this.#replica.touch();
  }

  status(): RaftStatus {
    return this.raft.status();
  }

  checkpointToken(): CheckpointPoint {
    return this.#replica.checkpoint;
  }

  /** Stamps a copy of the entry's bytes, because the sender may resend the original. */
  readonly #stamped = (entry: Entry): Entry => {
    const data = Buffer.from(entry.data);
    this.#stamp?.(data, false);
    return { ...entry, data };
  };

  #running(): Raft | undefined {
    return this.#replica.stopped === undefined ? this.#replica.core : undefined;
  }
}

/** Rewrites the message to announce a later checkpoint of the same log, perhaps of a later term. */
export function withAnnouncedCheckpoint(
  message: Message,
  { position, token }: CheckpointPoint,
): Message {
  const { term, configuration, configurationIndex } = decodeToken(token);
  return { ...message, snapshot: { index: position, term, configuration, configurationIndex } };
}
