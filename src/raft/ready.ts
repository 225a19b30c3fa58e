/** Builds a Ready from the changes since the last one. */
import type { RaftReplica } from "./replica.ts";
import type { HardState, Ready, SoftState } from "./vocabulary.ts";

export class ReadyBuilder {
  readonly #replica: RaftReplica;
  #hard: HardState;
  #soft: SoftState;

  constructor(replica: RaftReplica) {
    this.#replica = replica;
    this.#hard = replica.hardState;
    this.#soft = { role: replica.role, leader: replica.leader };
  }

  has(): boolean {
    const replica = this.#replica;
    const { log } = replica;
    const missing = log.fetchToApply();
    if (missing !== undefined) replica.fetches.push(missing);
    return (
      replica.messages.length > 0 ||
      replica.afterAppend.length > 0 ||
      replica.readStates.length > 0 ||
      replica.fetches.length > 0 ||
      log.hasUnwritten ||
      log.hasToApply ||
      log.hasUnwrittenSnapshot ||
      this.#softChanged() ||
      this.#hardChanged()
    );
  }

  take(): Ready {
    const replica = this.#replica;
    const { log } = replica;
    const missing = log.fetchToApply();
    if (missing !== undefined) replica.fetches.push(missing);
    const entries = log.unwritten();
    const hard = this.#hardChanged() ? replica.hardState : undefined;
    const mustSync =
      entries.length > 0 || replica.term !== this.#hard.term || replica.vote !== this.#hard.vote;
    const snapshot = log.unwrittenSnapshot();
    const afterAppend = replica.takeAfterAppend();
    const persists =
      hard !== undefined || entries.length > 0 || snapshot !== undefined || afterAppend.length > 0;
    const ready: Ready = {
      soft: this.#softChanged() ? { role: replica.role, leader: replica.leader } : undefined,
      hard,
      snapshot,
      entries,
      mustSync,
      messages: replica.takeMessages(),
      afterAppend,
      ack: persists ? log.ackOf(replica.term, snapshot) : undefined,
      committed: log.toApply(),
      reads: replica.takeReadStates(),
      fetches: replica.takeFetches(),
    };
    if (ready.soft !== undefined) this.#soft = ready.soft;
    if (hard !== undefined) this.#hard = hard;
    log.markWriting();
    log.markApplying(ready.committed);
    return ready;
  }

  #softChanged(): boolean {
    return this.#replica.role !== this.#soft.role || this.#replica.leader !== this.#soft.leader;
  }

  #hardChanged(): boolean {
    const { term, vote, log } = this.#replica;
    return (
      term !== this.#hard.term || vote !== this.#hard.vote || log.committed !== this.#hard.commit
    );
  }
}
