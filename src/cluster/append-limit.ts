/**
 * Keeps a follower from accepting entries that its log has no space for. Their write would block the
 * log, and with it the votes, trims and removals of all partitions. Raft sends the rest again.
 */
import type { Message } from "../raft/vocabulary.ts";
import type { ClusterNode } from "./cluster-parts.ts";

/** At least what the log adds to an entry. */
const recordExtraBytes = 128;

export class AppendLimit {
  readonly #node: ClusterNode;
  /** The entries that were accepted, and that the next turn will pass to the log. */
  #acceptedBytes = 0;

  constructor(node: ClusterNode) {
    this.#node = node;
  }

  /** Returns the append with as many entries as fit, or `undefined` if it must be dropped. */
  fitting(append: Message): Message | undefined {
    const { wal } = this.#node;
    const { entries } = append;
    // The answer to an empty append would make the leader send the dropped entries again.
    if (entries.length === 0) return wal.takes(0) ? append : undefined;
    let count = 0;
    for (const { data } of entries) {
      const bytes = this.#acceptedBytes + data.length + recordExtraBytes;
      if (!wal.takes(bytes)) break;
      this.#acceptedBytes = bytes;
      count++;
    }
    if (count === entries.length) return append;
    return count === 0 ? undefined : { ...append, entries: entries.slice(0, count) };
  }

  turnEnded(): void {
    this.#acceptedBytes = 0;
  }
}
