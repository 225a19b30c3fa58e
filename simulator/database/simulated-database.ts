/**
 * The tables of src/postgres/schema.ts in memory, with a standby that may lag. Every call is
 * atomic.
 */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import type {
  Exchange,
  LogAnswer,
  LogRequest,
  NodeRow,
  DatabaseCluster,
  DatabaseEntry,
} from "../../src/log/database/log-database.ts";
import type { PiecePlace, StoredCheckpoint } from "../../src/log/database/stored-checkpoints.ts";
import type { FoundValues, LiveRange, LogPoint } from "../../src/log/database/stored-values.ts";
import { type Reference, referenceKey } from "../../src/values/reference.ts";
import { SimulatedInbox } from "./simulated-inbox.ts";
import { KeptValues, valueIn } from "./simulated-values.ts";

interface LogTables {
  /** By position, from 0. Those below `first` count as deleted, unless they are kept. */
  readonly entries: DatabaseEntry[];
  first: number;
  kept?: KeptValues | undefined;
  /** The standby has the entries up to here. */
  replicated: number;
  checkpoint: StoredCheckpoint | undefined;
  /** By key and offset. */
  readonly files: Map<string, Map<number, Buffer>>;
}

export class SimulatedDatabase {
  /** Incremented on every failover. */
  server = 1;
  /** The error of the database's clock. */
  offsetMs = 0;
  /** The total size of all pieces written. */
  writtenBytes = 0;
  onViolation: (text: string) => void = () => {};
  /** Notification listeners of the connected nodes. */
  readonly listeners = new Set<() => void>();
  readonly inbox = new SimulatedInbox(() => this.wallMs);
  #replicatedInbox = this.inbox.content;
  readonly #time: Clock;
  readonly #logs: LogTables[] = [];
  readonly #nodes = new Map<number, { facts: string; beatMs: number }>();
  #cluster: DatabaseCluster | undefined;

  constructor(time: Clock) {
    this.#time = time;
  }

  get wallMs(): number {
    return this.#time.wallMs() + this.offsetMs;
  }

  /** The last position of each log. */
  get ends(): number[] {
    return this.#logs.map(({ entries }) => entries.length - 1);
  }

  found(
    cluster: DatabaseCluster,
    check?: (found: DatabaseCluster | undefined) => void,
  ): DatabaseCluster {
    check?.(this.#cluster);
    this.#cluster ??= cluster;
    while (this.#logs.length < this.#cluster.partitions) {
      const entries = [{ position: 0, mark: 0, stampMs: 0, batch: Buffer.alloc(0) }];
      this.#logs.push({
        entries,
        first: 0,
        replicated: 0,
        checkpoint: undefined,
        files: new Map(),
      });
    }
    return this.#cluster;
  }

  tables(log: number): Readonly<LogTables> {
    return must(this.#logs[log]);
  }

  append(
    { mark, floorMs }: Exchange,
    { log, cursor, batches }: LogRequest,
  ): Omit<LogAnswer, "entries"> {
    const { entries, first } = this.tables(log);
    const { position: last, stampMs: lastMs } = must(entries.at(-1));
    const seen = entries[cursor.position];
    if (cursor.position < first) return { cursor: "trimmed", last };
    if (seen === undefined || seen.mark !== (cursor.mark ?? seen.mark))
      return { cursor: "lost", last };
    const stampMs = Math.max(lastMs, floorMs, this.wallMs);
    for (const batch of batches)
      entries.push({ position: entries.length, mark, stampMs, batch: Buffer.from(batch) });
    if (batches.length > 0) for (const listener of this.listeners) listener();
    return { cursor: "found", last: entries.length - 1 };
  }

  /** The inbox's part of an exchange, before its commit. Returns the positions of the claims. */
  writeInbox(exchange: Exchange): number[] {
    if (exchange.inbox === undefined) return [];
    return this.inbox.write(exchange.inbox, (log, batches) => {
      const request = exchange.logs.find((each) => each.log === log);
      const head = request && this.append(exchange, { ...request, batches });
      return head?.cursor === "found" ? head.last : undefined;
    });
  }

  read({ log, cursor, maxBytes }: LogRequest, last: number): DatabaseEntry[] {
    const { entries, first } = this.tables(log);
    const read: DatabaseEntry[] = [];
    for (
      let at = Math.max(first, cursor.position + 1), bytes = 0;
      at <= last && bytes < maxBytes;
      at++
    ) {
      const entry = must(entries[at]);
      read.push({ ...entry, batch: Buffer.from(entry.batch) });
      bytes += entry.batch.length;
    }
    return read;
  }

  /** The standby catches up. */
  replicate(): void {
    for (const log of this.#logs) log.replicated = log.entries.length - 1;
    this.#replicatedInbox = this.inbox.content;
  }

  /** The standby takes over, without the entries that it lacks. */
  failOver(): void {
    this.server++;
    for (const log of this.#logs) log.entries.length = log.replicated + 1;
    this.inbox.content = this.#replicatedInbox;
  }

  /**
   * Takes a dump and returns a function that restores it. The restore leaves the node rows
   * unchanged.
   */
  dump(): () => void {
    const dumped = this.#logs.map(restored);
    const { content } = this.inbox;
    return () => {
      this.server++;
      for (const [id, log] of dumped.entries()) this.#logs[id] = restored(log);
      this.inbox.content = content;
      this.replicate();
    };
  }

  nodes(): NodeRow[] {
    return [...this.#nodes].map(([each, row]) => ({
      node: each,
      facts: row.facts,
      ageMs: Math.abs(this.wallMs - row.beatMs),
    }));
  }

  beat(node: number, facts: string): NodeRow[] {
    const rows = this.nodes();
    this.#nodes.set(node, { facts, beatMs: this.wallMs });
    return rows;
  }

  addNote(id: number, facts: string): void {
    this.#nodes.getOrInsert(id, { facts, beatMs: 0 });
  }

  leave(node: number): void {
    this.#nodes.delete(node);
  }

  writePiece({ log, key, offset }: PiecePlace, bytes: Buffer): void {
    const { files } = this.tables(log);
    this.writtenBytes += bytes.length;
    if (files.get(key)?.get(offset)?.equals(bytes) === false)
      this.onViolation(`the key ${key} names two different runs`);
    files.getOrInsertComputed(key, () => new Map()).set(offset, Buffer.from(bytes));
  }

  pieces(log: number): PiecePlace[] {
    return [...this.tables(log).files].flatMap(([key, pieces]) =>
      [...pieces.keys()].map((offset) => ({ log, key, offset })),
    );
  }

  dropFiles(log: number, keys: readonly string[]): void {
    const { files, checkpoint } = this.tables(log);
    for (const key of keys)
      if (checkpoint?.files.some((file) => file.key === key) !== true) files.delete(key);
  }

  commitCheckpoint(id: number, checkpoint: StoredCheckpoint, keepsValues = false): boolean {
    const log = must(this.#logs[id]);
    const { position, mark, files } = checkpoint;
    const replaced = log.checkpoint?.position ?? 0;
    const sizeOf = (key: string): number =>
      [...(log.files.get(key)?.values() ?? [])].reduce((sum, { length }) => sum + length, 0);
    if (position <= replaced || log.entries[position]?.mark !== mark) return false;
    if (files.some(({ key, bytes }) => sizeOf(key) !== bytes)) return false;
    for (const key of log.files.keys())
      if (!files.some((file) => file.key === key)) log.files.delete(key);
    log.checkpoint = checkpoint;
    if (keepsValues) log.kept ??= new KeptValues();
    for (const entry of log.entries.slice(Math.max(log.first, 1), replaced))
      log.kept?.entries.set(entry.position, entry);
    log.first = Math.max(replaced, 1);
    // A standby that has this commit has all earlier ones.
    if (position > log.replicated) this.replicate();
    return true;
  }

  readValue(log: number, reference: Reference): Buffer | undefined {
    const entry = this.#entryAt(log, reference.position);
    if (entry !== undefined) return valueIn(entry.batch, reference);
    return this.tables(log).kept?.pieces.get(referenceKey(reference))?.bytes;
  }

  readValues(state: LogPoint, references: readonly Reference[]): FoundValues {
    const { checkpoint } = this.tables(state.log);
    const values = references.map((reference) => this.readValue(state.log, reference));
    const hasPoint = this.#entryAt(state.log, state.position)?.mark === state.mark;
    return { hasPoint, checkpoint: checkpoint?.position ?? 0, values };
  }

  compact({ log, position, mark }: LogPoint, range: LiveRange): number | undefined {
    const { checkpoint, first, kept } = this.tables(log);
    const upTo = Math.min(range.upTo, position - 1, first - 1);
    if (upTo <= range.after || (checkpoint?.position ?? 0) < position) return undefined;
    if (this.#entryAt(log, position)?.mark !== mark) return undefined;
    return kept?.compact({ ...range, upTo });
  }

  #entryAt(log: number, position: number): DatabaseEntry | undefined {
    const { entries, first, kept } = this.tables(log);
    return position >= first ? entries[position] : kept?.entries.get(position);
  }
}

function restored(log: LogTables): LogTables {
  return {
    ...log,
    entries: [...log.entries],
    kept: log.kept && new KeptValues(log.kept),
    replicated: log.entries.length - 1,
    files: new Map([...log.files].map(([key, pieces]) => [key, new Map(pieces)])),
  };
}
