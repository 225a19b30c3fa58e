/**
 * A replica as recovered at startup, before its Raft core exists: its identity, its log, and the
 * entries known to be committed. The state is rebuilt from these before anything is written.
 *
 * The commit index comes from the hard state. A sole voter's disk is a majority, so all its entries
 * count as committed, up to an entry that adds voters. This ensures that a sole voter never
 * campaigns with a configuration that its own log has already replaced.
 */
import { assert } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { decodeChange } from "../../raft/membership-change.ts";
import type { RaftStart } from "../../raft/options.ts";
import type { TermRun } from "../../raft/term-runs.ts";
import {
  type Configuration,
  type Index,
  type ReplicaId,
  type Term,
  entryKinds,
} from "../../raft/vocabulary.ts";
import type { Wal, WalGroup } from "../../wal/wal.ts";
import {
  type ConfigurationPoints,
  configurationAfter,
  isSoleVoter,
  pointsOf,
} from "./configuration-points.ts";
import { type LogToken, decodeToken, encodeToken } from "./log-token.ts";
import type { ReplicaIdentity } from "./raft-group.ts";
import type { LogEntry, Position } from "../shared-log.ts";
import { fromStoredBody } from "./stored-entry.ts";

const emptyBatch = Buffer.alloc(0);
/** How many bytes of entries a scan reads at a time. */
const scanBytes = 1_048_576;

/** The replica id of a log that records none, as on a node that has always been standalone. */
const loneReplica: ReplicaId = 1;
const loneConfiguration: Configuration = {
  voters: [loneReplica],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

interface ResetPoint {
  readonly index: Index;
  readonly term: Term;
}

export class RecoveredReplica {
  readonly replica: ReplicaId;
  points: ConfigurationPoints;
  readonly #wal: Wal;
  readonly #group: WalGroup;
  /** If set, the log must be reset to this point before the replica sends any message. */
  #resetPoint: ResetPoint | undefined;
  /** The position of the checkpoint that the state was loaded from. */
  #checkpoint: Position = 0;
  #read: Position = 0;

  /** Throws BADCONFIG for another replica's log; DATADAMAGED or DATAVERSION if unreadable. */
  constructor(wal: Wal, group: number, bootstrap: ReplicaIdentity | undefined) {
    this.#wal = wal;
    this.#group = wal.group(group);
    const { reset } = this.#group;
    let found: LogToken | undefined;
    if (reset !== undefined) found = decodeToken(reset.token);
    else if (!isNew(this.#group) || bootstrap === undefined) found = loneToken;
    if (found === undefined) {
      found = { ...loneToken, ...bootstrap };
      if (!isLone(found)) this.#resetPoint = { index: 0, term: 0 };
    }
    if (bootstrap !== undefined && bootstrap.replica !== found.replica) {
      throw new TrubaError(
        "BADCONFIG",
        `the log of group ${group} belongs to replica ${found.replica}, but was opened as replica ${bootstrap.replica}`,
      );
    }
    this.replica = found.replica;
    this.points = pointsOf(found);
  }

  /** See `SharedLog.readFrom`. */
  readFrom(position: Position, token: Uint8Array | undefined, installed: boolean): void {
    this.#read = position;
    this.#checkpoint = position;
    if (token === undefined || token.length === 0) return;
    const decoded = decodeToken(token);
    const { terms, id } = this.#group;
    const term = terms.termAt(position);
    const lacking =
      position > this.#group.lastIndex || (term !== undefined && term !== decoded.term);
    if (installed && lacking) {
      // Discarding the log is safe: entries that follow a conflicting entry were never committed.
      this.#resetPoint = { index: position, term: decoded.term };
    } else if (term !== undefined && term !== decoded.term) {
      throw new TrubaError(
        "DATADAMAGED",
        `entry ${position} of group ${id} has term ${term} in the log, but term ${decoded.term} in the checkpoint`,
      );
    }
    this.points = pointsOf(decoded);
  }

  get read(): Position {
    return this.#read;
  }

  get first(): Position {
    return this.#resetPoint === undefined ? this.#group.firstIndex : this.#resetPoint.index + 1;
  }

  get last(): Position {
    return this.#resetPoint?.index ?? this.#group.lastIndex;
  }

  get term(): Term {
    const { hardState, lastTerm } = this.#group;
    return Math.max(hardState?.term ?? 0, this.#resetPoint?.term ?? lastTerm);
  }

  /** The last entry known to be committed, judging by the part of the log read so far. */
  get committed(): Position {
    if (this.#resetPoint !== undefined) return this.#resetPoint.index;
    const { lastIndex, hardState } = this.#group;
    if (isSoleVoter(this.points.newest.configuration, this.replica)) return lastIndex;
    return Math.min(lastIndex, Math.max(hardState?.commit ?? 0, this.#read));
  }

  /** See `SharedLog.committed`. */
  take(maxBytes: number): readonly LogEntry[] {
    if (this.#read >= this.committed) return [];
    const next = this.#read + 1;
    if (next < this.first) throw trimmed(next, this.#group.id, this.first);
    const entries: LogEntry[] = [];
    for (const { index, body } of this.#wal.read(this.#group.id, next, maxBytes)) {
      if (index > this.committed) break;
      const { kind, data } = fromStoredBody(body);
      this.#read = index;
      if (kind === entryKinds.normal) entries.push({ position: index, batch: data });
      else {
        entries.push({ position: index, batch: emptyBatch });
        this.#change(index, data);
      }
    }
    return entries;
  }

  /** Returns the core's initial state. If `staged`, a reset must be durable before any message. */
  start(): {
    readonly start: RaftStart;
    readonly staged: boolean;
    readonly checkpoint: Position;
  } {
    const { id, hardState, lastIndex } = this.#group;
    const staged = this.#resetPoint !== undefined;
    if (this.#resetPoint !== undefined) {
      const { index, term } = this.#resetPoint;
      this.#wal.stageReset(id, index, term, this.#tokenOf(term));
    }
    const base = this.first - 1;
    const applied = Math.max(this.#read, base);
    const { configuration, index } = this.points.newest;
    const alone = isSoleVoter(configuration, this.replica);
    if (alone) this.#mustHaveSeenChanges(applied);
    const start: RaftStart = {
      configuration,
      configurationIndex: index,
      hardState: {
        term: this.term,
        vote: hardState?.term === this.term ? hardState.votedFor : 0,
        // A sole voter commits the remaining entries as soon as it leads.
        commit: alone ? applied : Math.max(applied, Math.min(hardState?.commit ?? 0, lastIndex)),
      },
      base,
      runs: this.termRuns,
      last: this.last,
      applied,
    };
    const checkpoint = Math.max(this.#checkpoint, base);
    return { start, staged, checkpoint };
  }

  get termRuns(): readonly TermRun[] {
    if (this.#resetPoint === undefined) return this.#group.terms.runs;
    return [{ first: this.#resetPoint.index, term: this.#resetPoint.term }];
  }

  termAt(position: Position): Term | undefined {
    if (this.#resetPoint === undefined) return this.#group.terms.termAt(position);
    return position === this.#resetPoint.index ? this.#resetPoint.term : undefined;
  }

  #tokenOf(term: Term): Buffer {
    const { configuration, index } = this.points.newest;
    return encodeToken({
      replica: this.replica,
      term,
      configuration,
      configurationIndex: index,
    });
  }

  #change(index: Index, data: Buffer): void {
    const { newest } = this.points;
    if (index <= newest.index) return;
    const configuration = configurationAfter(newest.configuration, decodeChange(data));
    this.points.add({ index, configuration });
  }

  /** Asserts that no unread entry is a configuration change, which could have added voters. */
  #mustHaveSeenChanges(applied: Position): void {
    let next = applied + 1;
    while (next <= this.last) {
      for (const { index, body } of this.#wal.read(this.#group.id, next, scanBytes)) {
        const { kind } = fromStoredBody(body);
        assert(kind === entryKinds.normal, "a sole voter must read its log before it starts");
        next = index + 1;
      }
    }
  }
}

const loneToken: LogToken = {
  replica: loneReplica,
  term: 0,
  configuration: loneConfiguration,
  configurationIndex: 0,
};

export function trimmed(position: Position, group: number, first: Position): TrubaError {
  return new TrubaError(
    "DATADAMAGED",
    `cannot read entry ${position} of group ${group}: the log begins at ${first}`,
  );
}

function isNew({ lastIndex, hardState, reset }: WalGroup): boolean {
  return lastIndex === 0 && hardState === undefined && reset === undefined;
}

function isLone({ replica, configuration }: LogToken): boolean {
  const { outgoing, learners, learnersNext } = configuration;
  const others = outgoing.length + learners.length + learnersNext.length;
  return replica === loneReplica && isSoleVoter(configuration, loneReplica) && others === 0;
}
