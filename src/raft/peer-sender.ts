import type { Message } from "./vocabulary.ts";

/**
 * The transport between replicas. Messages may be lost, duplicated or reordered, and `send` never
 * calls back synchronously. A `snapshot` message announces a checkpoint that the receiver must
 * fetch; `RaftGroup.snapshotSent` reports the result to the sender.
 */
export interface PeerSender {
  send(group: number, messages: readonly Message[]): void;
  /** Transmits buffered messages. Called after a turn's sends and before its disk write. */
  flush?(): void;
}
