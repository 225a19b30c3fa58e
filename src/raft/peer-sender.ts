import type { Message } from "./vocabulary.ts";

/**
 * The transport between replicas. Messages may be lost, duplicated or reordered, and `send` never
 * calls back before it returns. A `snapshot` message announces a checkpoint that the receiver must
 * fetch; `RaftGroup.snapshotSent` tells the sender the result.
 */
export interface PeerSender {
  send(group: number, messages: readonly Message[]): void;
  /** Gathered messages leave now: called behind the sends of a turn, before the disk is written. */
  flush?(): void;
}
