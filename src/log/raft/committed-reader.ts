/**
 * Returns a started replica's committed entries in order, from the reader's position. Entries that
 * were taken before are reread from the WAL. New entries come from memory and count as applied when
 * they are taken. That is also when a configuration change takes effect.
 */
import { assert, must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { decodeChange } from "../../raft/membership-change.ts";
import type { Raft } from "../../raft/raft.ts";
import {
  type Configuration,
  type Entry as RaftEntry,
  type Index,
  type ReplicaId,
  entryKinds,
} from "../../raft/vocabulary.ts";
import type { Wal } from "../../wal/wal.ts";
import { type ConfigurationPoints, isMember } from "./configuration-points.ts";
import type { PendingEntries } from "./pending-entries.ts";
import { trimmed } from "./recovered-replica.ts";
import type { LogEntry, Position } from "../shared-log.ts";
import { fromStoredBody } from "./stored-entry.ts";

const emptyBatch = Buffer.alloc(0);
const noEntries: readonly LogEntry[] = [];

export interface CommittedReaderParts {
  readonly raft: Raft;
  readonly wal: Wal;
  readonly group: number;
  readonly replica: ReplicaId;
  readonly points: ConfigurationPoints;
  readonly changes: PendingEntries<Configuration>;
  /** The last entry that the reader has applied. */
  readonly applied: Position;
  readonly onRemoved: () => void;
}

export class CommittedReader {
  readonly #parts: CommittedReaderParts;
  /** Contiguous committed entries from the core that the reader has not taken yet. */
  readonly #entries = new Fifo<RaftEntry>();
  #taken: Index;
  #last: Index;
  #read: Position;

  constructor(parts: CommittedReaderParts, read: Position) {
    this.#parts = parts;
    this.#taken = parts.applied;
    this.#last = parts.applied;
    this.#read = read;
  }

  /** The last position returned to the reader. */
  get read(): Position {
    return this.#read;
  }

  /** The highest position ever taken. Entries up to it count as applied. */
  get taken(): Position {
    return this.#taken;
  }

  /** The last committed position received from the core. */
  get last(): Position {
    return this.#last;
  }

  push(entry: RaftEntry): void {
    assert(entry.index === this.#last + 1, "committed entries must arrive in order");
    this.#entries.push(entry);
    this.#last = entry.index;
  }

  readFrom(position: Position): void {
    assert(position <= this.#last, "cannot read beyond the last committed entry");
    this.#read = position;
    if (position <= this.#taken) return;
    while (this.#taken < position) this.#apply(must(this.#next()));
    this.#parts.raft.applyDone(this.#taken);
  }

  /** See `SharedLog.committed`. */
  take(maxBytes: number): readonly LogEntry[] {
    if (this.#read < this.#taken) return this.#readBack(maxBytes);
    if (this.#taken === this.#last) return noEntries;
    const entries: LogEntry[] = [];
    let bytes = 0;
    while (entries.length === 0 || bytes < maxBytes) {
      const entry = this.#next();
      if (entry === undefined) break;
      bytes += entry.data.length;
      entries.push({ position: entry.index, batch: this.#apply(entry) });
    }
    this.#read = this.#taken;
    this.#parts.raft.applyDone(this.#taken);
    return entries;
  }

  #next(): RaftEntry | undefined {
    const entry = this.#entries.shift();
    if (entry !== undefined) this.#taken = entry.index;
    return entry;
  }

  /** Applies the entry if it changes the configuration. Returns the batch for the reader. */
  #apply({ index, term, kind, data }: RaftEntry): Buffer {
    const { raft, changes, points, replica, onRemoved } = this.#parts;
    const waiter = changes.count > 0 ? changes.committed(index, term) : undefined;
    if (kind === entryKinds.normal) {
      waiter?.reject(new TrubaError("BADCHANGE", "another configuration change came first"));
      return data;
    }
    const before = points.newest.configuration;
    const configuration = raft.applyChange(index, decodeChange(data));
    waiter?.resolve(configuration);
    const isNew = points.add({ index, configuration });
    if (isNew && isMember(before, replica) && !isMember(configuration, replica)) onRemoved();
    return emptyBatch;
  }

  #readBack(maxBytes: number): readonly LogEntry[] {
    const { raft, wal, group } = this.#parts;
    const next = this.#read + 1;
    if (next <= raft.baseIndex) throw trimmed(next, group, raft.baseIndex + 1);
    const entries: LogEntry[] = [];
    for (const { index, body } of wal.read(group, next, maxBytes)) {
      if (index > this.#taken) break;
      const { kind, data } = fromStoredBody(body);
      entries.push({ position: index, batch: kind === entryKinds.normal ? data : emptyBatch });
    }
    const last = entries.at(-1);
    if (last === undefined) {
      throw new TrubaError(
        "DATADAMAGED",
        `entry ${next} of group ${group} is missing from the log`,
      );
    }
    this.#read = last.position;
    return entries;
  }
}
