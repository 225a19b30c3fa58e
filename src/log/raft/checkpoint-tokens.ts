/**
 * Creates the tokens for a replica's checkpoints. Each token records the terms of trimmed entries,
 * so that the receiver of a checkpoint can check that it continues the receiver's own log.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { TermRun } from "../../raft/term-runs.ts";
import type { ReplicaId, Term } from "../../raft/vocabulary.ts";
import type { ConfigurationPoints } from "./configuration-points.ts";
import { decodeToken, encodeToken } from "./log-token.ts";
import type { Position } from "../shared-log.ts";

/** A replica's log, either as recovered or as held by the running core. */
interface TermSource {
  /** The first term run begins at the log's base. */
  readonly termRuns: readonly TermRun[];
  termAt(position: Position): Term | undefined;
}

export class CheckpointTokens {
  readonly #replica: ReplicaId;
  #terms: readonly TermRun[] = [];
  #newest: { term: Term; configurationIndex: Position; bytes: Buffer } | undefined;

  constructor(replica: ReplicaId) {
    this.#replica = replica;
  }

  /** Resets the recorded terms after the state was loaded from the checkpoint with this token. */
  restart(token: Uint8Array | undefined): void {
    this.#terms = token === undefined || token.length === 0 ? [] : (decodeToken(token).terms ?? []);
    this.#newest = undefined;
  }

  /** Returns the token for a checkpoint at a committed position. An unchanged token is reused. */
  at(position: Position, log: TermSource, points: ConfigurationPoints): Buffer {
    const term = log.termAt(position) ?? 0;
    const { configuration, index: configurationIndex } = points.at(position);
    if (this.#newest?.term !== term || this.#newest.configurationIndex !== configurationIndex) {
      const terms = this.#termsUpTo(position, log.termRuns);
      const token = { replica: this.#replica, term, configuration, configurationIndex, terms };
      this.#terms = terms;
      this.#newest = { term, configurationIndex, bytes: encodeToken(token) };
    }
    return this.#newest.bytes;
  }

  #termsUpTo(position: Position, runs: readonly TermRun[]): readonly TermRun[] {
    const base = must(runs[0]);
    const isJoined = termIn(this.#terms, base.first) === base.term;
    const trimmed = isJoined ? this.#terms.filter(({ first }) => first <= base.first) : [base];
    const held = runs.slice(1).filter(({ first }) => first <= position);
    return [...trimmed, ...held].slice(-limits.checkpointTermsMaxCount);
  }
}

/** The term at `position` according to a token's term runs; `undefined` before the oldest run. */
export function termIn(terms: readonly TermRun[], position: Position): Term | undefined {
  return terms.findLast(({ first }) => first <= position)?.term;
}
