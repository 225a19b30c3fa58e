/**
 * A replica's votes and acknowledged entries must be on disk when the message is sent (thesis 3.8).
 * It must also vote only once per term, across restarts. The disk cannot show that, since a second
 * vote overwrites the first. A candidate that restarts before its own vote is durable may vote for
 * another, because it never counted its own. A leader sends one membership change at a time.
 */
import type { Node } from "../../../src/node/node.ts";
import { entryKinds, messageTypes } from "../../../src/raft/vocabulary.ts";
import type { Message, ReplicaId } from "../../../src/raft/vocabulary.ts";
import { Violation } from "../violation.ts";

export class Promises {
  /** By partition, replica and term. */
  readonly #votes = new Map<string, ReplicaId>();
  /** The newest read round of a leader, by partition and term. */
  readonly #rounds = new Map<string, number>();
  /** The index of the newest configuration entry that a leader made, by partition and term. */
  readonly #changes = new Map<string, number>();

  /** Checks an outgoing message. Throws Violation. */
  leaves(node: Node, partition: number, message: Message): void {
    const { type, from, to, reject } = message;
    if (reject || from === to) return;
    if (type === messageTypes.voteResponse) {
      this.#voted(partition, message, to);
      checkVote(node, partition, message);
    } else if (type === messageTypes.appendResponse) checkAcknowledgement(node, partition, message);
    else if (type === messageTypes.append) this.#appended(node, partition, message);
    else if (type === messageTypes.heartbeat && message.context > 0)
      this.#checkReadRound(partition, message);
  }

  /** A restarted replica must remember its vote in the current term. Throws Violation. */
  opened(node: Node): void {
    for (const [partition, group] of node.raftGroups.entries()) {
      if (group?.started !== true) continue;
      const { id, term, vote } = group.raft;
      const given = this.#votes.get(`${partition} ${id} ${term}`) ?? vote;
      if (given !== vote)
        throw new Violation(
          partition,
          `Persistent State (thesis 3.8): replica ${id} voted for replica ${given} in term ${term}, and starts with vote ${vote}`,
        );
    }
  }

  /** If a round number were reused, a late response could confirm a later read. */
  #checkReadRound(partition: number, { term, context }: Message): void {
    const key = `${partition} ${term}`;
    const newest = this.#rounds.get(key) ?? 0;
    this.#rounds.set(key, context);
    if (context < newest)
      throw new Violation(
        partition,
        `P2 (thesis 6.4): read round ${context} follows round ${newest} in term ${term}`,
      );
  }

  /**
   * The reconciler retries its changes, so the configurations alone would rarely reveal an overlap.
   */
  #appended(node: Node, partition: number, { from, term, entries }: Message): void {
    for (const entry of entries) {
      if (entry.kind !== entryKinds.configuration || entry.term !== term) continue;
      const key = `${partition} ${term}`;
      const previous = this.#changes.get(key) ?? 0;
      if (entry.index <= previous) continue;
      this.#changes.set(key, entry.index);
      const applied = node.raftGroups[partition]?.raft.applied ?? previous;
      if (applied < previous)
        throw new Violation(
          partition,
          `One Change At A Time (thesis 4.1): replica ${from} sends a change in entry ${entry.index}; it has applied ${applied}, and the last change is in entry ${previous}`,
        );
    }
  }

  #voted(partition: number, { from, term }: Message, candidate: ReplicaId): void {
    const key = `${partition} ${from} ${term}`;
    const known = this.#votes.getOrInsert(key, candidate);
    if (known !== candidate)
      throw new Violation(
        partition,
        `One Vote In A Term (thesis 3.4): replica ${from} votes for replica ${candidate} in term ${term}, in which it has voted for replica ${known}`,
      );
  }
}

function checkVote(node: Node, partition: number, { from, to, term }: Message): void {
  const onDisk = node.wal.group(partition).hardState;
  if (
    onDisk !== undefined &&
    (onDisk.term > term || (onDisk.term === term && onDisk.votedFor === to))
  )
    return;
  throw new Violation(
    partition,
    `Persistent State (thesis 3.8): replica ${from} votes for replica ${to} in term ${term}; on its disk it has voted for replica ${onDisk?.votedFor} in term ${onDisk?.term}`,
  );
}

function checkAcknowledgement(node: Node, partition: number, { from, term, index }: Message): void {
  const { lastIndex } = node.wal.group(partition);
  // An entry acknowledged in an earlier term may have been overwritten since.
  if (index <= lastIndex || node.raftGroups[partition]?.raft.term !== term) return;
  throw new Violation(
    partition,
    `Persistent State (thesis 3.8): replica ${from} acknowledges entry ${index} in term ${term}; its log on disk ends at ${lastIndex}`,
  );
}
