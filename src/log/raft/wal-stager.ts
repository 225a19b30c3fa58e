/** Stages the core's entries and hard state in the WAL. */
import {
  type HardState,
  type Index,
  type Ready,
  type ReplicaId,
  type Term,
  entryKinds,
} from "../../raft/vocabulary.ts";
import type { Wal } from "../../wal/wal.ts";
import { storedBody } from "./stored-entry.ts";

export class WalStager {
  readonly #wal: Wal;
  readonly #group: number;
  /** The most recently staged term, vote and commit index. */
  #term: Term;
  #vote: ReplicaId;
  #commit: Index;
  /** The commit index most recently reported by the core. */
  #committed: Index;

  constructor(wal: Wal, group: number) {
    this.#wal = wal;
    this.#group = group;
    const { hardState } = wal.group(group);
    this.#term = hardState?.term ?? 0;
    this.#vote = hardState?.votedFor ?? 0;
    this.#commit = hardState?.commit ?? 0;
    this.#committed = this.#commit;
  }

  /**
   * Stages a Ready's hard state and entries. Returns whether anything was staged.
   *
   * A new commit index alone is not written: it is only a hint, and the leader resends it. But it
   * must be durable before a configuration entry, which implies that the previous change is
   * committed. A replica that forgot this could campaign with a configuration two changes old,
   * whose majority need not overlap the current one.
   */
  stage({ hard, entries }: Ready): boolean {
    let staged = false;
    if (hard !== undefined) staged = this.stageHard(hard);
    if (entries.some(({ kind }) => kind === entryKinds.configuration)) this.stageCommit();
    for (const entry of entries)
      this.#wal.stageEntry(this.#group, entry.index, entry.term, storedBody(entry));
    return staged || entries.length > 0;
  }

  /** Stages the commit index if it has advanced. Returns whether it had. */
  stageCommit(): boolean {
    if (this.#committed <= this.#commit) return false;
    this.#stageHard({ term: this.#term, vote: this.#vote, commit: this.#committed });
    return true;
  }

  /** Stages the hard state if the term or vote changed. Returns whether it did. */
  stageHard(hard: HardState): boolean {
    this.#committed = hard.commit;
    if (hard.term === this.#term && hard.vote === this.#vote) return false;
    this.#stageHard(hard);
    return true;
  }

  #stageHard({ term, vote, commit }: HardState): void {
    this.#term = term;
    this.#vote = vote;
    this.#commit = commit;
    this.#wal.stageHardState(this.#group, { term, votedFor: vote, commit });
  }
}
