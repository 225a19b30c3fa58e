/** A read-only view of one replica, and where the terms of its log begin; for the invariants. */
import { must } from "../../src/base/assert.ts";
import type { Configuration, Index, ReplicaId, RaftRole, Term } from "../../src/raft/vocabulary.ts";

/** The current state of one replica; `Raft` fits this interface. */
export interface ReplicaView {
  readonly id: ReplicaId;
  readonly term: Term;
  readonly vote: ReplicaId;
  readonly role: RaftRole;
  readonly leader: ReplicaId;
  readonly committed: Index;
  readonly applied: Index;
  readonly baseIndex: Index;
  readonly lastIndex: Index;
  readonly durable: Index;
  termAt(index: Index): Term | undefined;
  readonly configuration: Configuration;
  readonly configurationIndex: Index;
}

/** The term of an entry that the replica has, its base included. */
export function termOf(view: ReplicaView, index: Index): Term {
  return must(
    view.termAt(index),
    `replica ${view.id} does not know the term of its entry ${index}`,
  );
}

/** The first index of the term's entries that end at `end`; at least the replica's base. */
export function firstOfTerm(view: ReplicaView, end: Index, term: Term): Index {
  let low = view.baseIndex;
  let high = end;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (termOf(view, middle) === term) high = middle;
    else low = middle + 1;
  }
  return high;
}
