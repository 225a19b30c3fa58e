/** A scripted replica: plain fields that a test sets directly. */
import { roles } from "../../src/raft/vocabulary.ts";
import type { Configuration, Index, RaftRole, Term } from "../../src/raft/vocabulary.ts";
import { configurationOf } from "./cores.ts";

/** Voters 1, 2 and 3. */
export const three: Configuration = configurationOf([1, 2, 3]);

/** A replica whose log is a list of the terms of the entries after its base. */
export class WrittenReplica {
  readonly id: number;
  term: Term = 0;
  vote = 0;
  role: RaftRole = roles.follower;
  leader = 0;
  committed = 0;
  applied = 0;
  baseIndex = 0;
  baseTerm: Term = 0;
  terms: Term[] = [];
  durable = 0;
  configuration = three;
  configurationIndex = 0;

  constructor(id: number) {
    this.id = id;
  }

  get lastIndex(): Index {
    return this.baseIndex + this.terms.length;
  }

  termAt(index: Index): Term | undefined {
    return index === this.baseIndex ? this.baseTerm : this.terms[index - this.baseIndex - 1];
  }

  /** Replaces the log with entries of these terms, all durable. */
  hold(...terms: Term[]): this {
    this.terms = terms;
    this.durable = this.lastIndex;
    return this;
  }

  follow(term: Term, leader: number): this {
    if (term > this.term) this.vote = 0;
    this.term = term;
    this.leader = leader;
    this.role = roles.follower;
    return this;
  }

  lead(term: Term): this {
    this.term = term;
    this.vote = this.id;
    this.leader = this.id;
    this.role = roles.leader;
    return this;
  }

  configure(index: Index, changed: Partial<Configuration>): void {
    this.configuration = { ...three, ...changed };
    this.configurationIndex = index;
  }

  commit(index: Index): this {
    this.committed = index;
    this.applied = index;
    return this;
  }
}
