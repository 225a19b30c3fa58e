/**
 * Appends a standalone node's log to its archive, one piece for each call. shipper.ts decides when.
 *
 * 1. A history continues only if this directory wrote its last piece, it has a base, and the log
 *    still has everything after that piece. Otherwise the next piece begins a new history.
 * 2. The log holds the segment of the last stored cursor, unless a gap is noted.
 * 3. A piece with an unknown outcome is repeated with the same bytes.
 * 4. A write counts as archived only with a piece that was cut after the history's first base. So a
 *    node that claims the archive later finds both.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { errorText, isOutOfFiles } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type LogCursor, SegmentDamage, isBefore, readEntries } from "../../wal/log-cursor.ts";
import {
  CopyRefusal,
  isOperational,
  otherCopy,
  otherDatabase,
  overtaken,
  replaced,
  timeText,
  unknownWriter,
} from "./archive-errors.ts";
import {
  type Base,
  EncodedEntries,
  type PieceHeader,
  baseKey,
  pieceKey,
} from "./archive-format.ts";
import { readBase, unlessDamaged } from "./archive-listing.ts";
import type { ArchiveSettings } from "./archive-options.ts";
import type { OpenedArchive } from "./archive-start.ts";
import type { Backlog } from "./backlog.ts";
import type { ArchivedNode } from "./base-uploads.ts";
import { type NewPiece, PieceChain, type PieceFields, type StoredPiece } from "./piece-chain.ts";
import { hasAllParts } from "./retention.ts";

export interface WriterParts extends OpenedArchive {
  readonly settings: ArchiveSettings;
  readonly node: ArchivedNode;
  readonly backlog: Backlog;
}

export interface ShippedPiece extends StoredPiece {
  /** Whether it left entries for the next piece. */
  readonly isFull: boolean;
  /** Whether a restore can reach it. */
  readonly hasBase: boolean;
}

interface PendingPiece extends ShippedPiece, NewPiece {
  /** The backlog's count when the piece was cut. */
  readonly gapsCount: number;
}

/** The methods reject with `ArchiveRefusal`, or with an error of the store or the disk. */
export class HistoryWriter {
  /** The newest base of the current history. */
  base: Base | undefined;
  readonly #environment: Environment;
  readonly #parts: WriterParts;
  readonly #chain: PieceChain;
  readonly #entries = new EncodedEntries();
  /** What the next piece does. While it is `unknown`, the end of the archive must be read first. */
  #next: "unknown" | "continues" | "begins" = "unknown";
  #pending: PendingPiece | undefined;
  #checkedAtMs = 0;
  #readFailuresCount = 0;

  constructor(environment: Environment, parts: WriterParts) {
    const { settings, writer } = parts;
    const { clusterId, nodeId } = parts.node.identity;
    const own = { writer, promisesAlive: settings.restore, clusterId, nodeId };
    this.#environment = environment;
    this.#parts = parts;
    this.#chain = new PieceChain(settings.store, own);
  }

  /** The last piece, if the next one continues it. */
  get last(): PieceHeader | undefined {
    const continues = this.#next === "continues" && this.#parts.backlog.gap === undefined;
    return continues ? this.#chain.last : undefined;
  }

  /** The option is ignored later, or two nodes that keep it would take the archive in turns. */
  get mayClaim(): boolean {
    const { settings, state } = this.#parts;
    if (!settings.claim || state.wasDamaged) return false;
    return state.isCopy || !state.hasWrittenTo(settings.store.name);
  }

  /** Reads the end of the archive, and decides how to go on. */
  async connect(signal: AbortSignal): Promise<void> {
    const { settings, state, writer, backlog, node, directory } = this.#parts;
    const url = settings.store.name;
    const isBarred = state.isCopy && !this.mayClaim;
    if (isBarred && state.current.url === url) throw new CopyRefusal({ url, directory });
    await this.#chain.read(state.current.piece, signal);
    const { last } = this.#chain;
    // The original's archive may have another name here.
    if (isBarred && last !== undefined && this.#hasWritten(last))
      throw new CopyRefusal({ url, directory });
    const isOwn = last === undefined || (!state.isCopy && this.#hasWritten(last));
    if (!isOwn && !this.mayClaim) throw this.#refusal(last);
    if (!settings.singleWriter) await this.#chain.probe(signal);
    if (!isOwn) {
      const text = `claiming the archive: this directory replaces its newest state, which "truba restore" still has with --at ${timeText(last.timeMs)}`;
      this.#environment.logger.warn({ url }, text);
      await state.save({ awaitsBase: true });
    }
    await state.forgetOriginal();
    if (last === undefined && state.hasWrittenTo(url)) backlog.drop("its objects were deleted");
    await state.addWriter({ id: writer, url }, last);
    this.base = state.current.awaitsBase ? undefined : await this.#findBase(signal);
    signal.throwIfAborted();
    this.#checkedAtMs = this.#environment.clock.wallMs();
    this.#next = "begins";
    if (this.base === undefined || last?.cursor === undefined || backlog.gap !== undefined) return;
    this.#next = "continues";
    if (this.#chain.isDamaged || last.number < this.base.lastPiece)
      backlog.drop("a recent piece was missing or damaged");
    else if (last.cursor.segment < node.wal.oldestSegment)
      backlog.drop("the log no longer had the entries after its last piece");
    else if (isBefore(last.cursor, state.current.gapEnd ?? last.cursor))
      backlog.drop("the log had a gap after its last piece");
    else node.wal.holdFrom(last.cursor.segment);
  }

  /** Resolves with `undefined` if it must be called again. `isLast`: no writer follows this one. */
  async ship(isLast: boolean, signal: AbortSignal): Promise<ShippedPiece | undefined> {
    if (this.#next === "unknown") await this.connect(signal);
    else if (!(await this.#isStillThere(signal))) return this.#forget();
    const pending = (this.#pending ??= await this.#cut(isLast));
    if (pending === undefined) return undefined;
    if (!(await this.#chain.maybeAppend(pending, signal))) return this.#forget();
    // Once another node has joined, the hold must not come back.
    signal.throwIfAborted();
    this.#pending = undefined;
    this.#noteStored(pending);
    const { header, sha256, isFull, hasBase } = pending;
    return { header, sha256, isFull, hasBase };
  }

  /** Makes the next piece check that the archive is still there. */
  checkSoon(): void {
    this.#checkedAtMs = -Infinity;
  }

  #hasWritten(piece: PieceHeader): boolean {
    const { state, node } = this.#parts;
    return state.hasWritten(piece) && [0, node.identity.nodeId].includes(piece.nodeId);
  }

  #refusal(last: PieceHeader): Error {
    const { settings, state, directory, backlog } = this.#parts;
    const places = { url: settings.store.name, directory, sinceMs: backlog.sinceMs };
    if (!state.hasWrittenTo(places.url))
      return state.wasDamaged ? unknownWriter(places) : otherDatabase(places, last);
    if (state.current.awaitsBase) return overtaken(places);
    if (last.claim <= state.current.piece) return otherCopy(places, last);
    state.note({ isReplaced: true });
    return replaced(places);
  }

  async #findBase(signal: AbortSignal): Promise<Base | undefined> {
    const { store } = this.#parts.settings;
    const number = this.#chain.bases.at(-1) ?? 0;
    if (number < (this.#chain.last?.history ?? Infinity)) return undefined;
    const base = await readBase(store, number, signal).catch(unlessDamaged);
    return base !== undefined && (await hasAllParts(store, base, signal)) ? base : undefined;
  }

  /**
   * A free number proves nothing if an operator has emptied the archive, or if a later writer's
   * retention has passed it. In both cases this history's base, or its last piece, is gone too.
   */
  async #isStillThere(signal: AbortSignal): Promise<boolean> {
    const nowMs = this.#environment.clock.wallMs();
    if (Math.abs(nowMs - this.#checkedAtMs) < limits.archiveCheckEveryMs) return true;
    const last = this.#chain.last?.number ?? 0;
    const key = this.base === undefined ? pieceKey(last) : baseKey(this.base.number);
    const found = await this.#parts.settings.store.get(key, signal);
    this.#checkedAtMs = nowMs;
    return found !== undefined;
  }

  #forget(): undefined {
    this.#next = "unknown";
    this.#pending = undefined;
  }

  async #cut(isLast: boolean): Promise<PendingPiece | undefined> {
    const { settings, backlog, node } = this.#parts;
    // The log of a member has entries that may never be committed.
    if (!node.engine.isAlone) return undefined;
    backlog.noteCut();
    const { last } = this;
    if (last === undefined) return this.#beginHistory();
    const { gapsCount } = backlog;
    const hasBase = this.base !== undefined;
    const nowMs = this.#environment.clock.wallMs();
    const end = node.wal.durableEnd;
    const digests = node.partitions.map(({ position, digest }) => [position, digest] as const);
    const isSound = node.failure === undefined;
    const cursor = await this.#read({ from: must(last.cursor), to: end });
    if (cursor === undefined) return undefined;
    const isFull = isBefore(cursor, end);
    const plain = this.#entries.bytes;
    const emptyKind = isLast && !isFull ? "closed" : "alive";
    const fields: PieceFields = {
      kind: plain.length > 0 ? "entries" : emptyKind,
      timeMs: isFull ? Math.min(nowMs, this.#entries.timeMs ?? last.timeMs) : nowMs,
      served: hasBase ? last.history : last.served,
      totalBytes: last.totalBytes + plain.length,
      cursor,
      digests: isSound && !isFull ? digests : undefined,
    };
    const body = plain.length > 0 ? await settings.compress(plain) : undefined;
    return { ...this.#chain.prepare(fields, body), isFull, hasBase, gapsCount };
  }

  #beginHistory(): PendingPiece {
    const { state, backlog, node } = this.#parts;
    const { next } = this.#chain;
    const cursor = node.wal.durableEnd;
    const start = { history: next, cursor, timeMs: this.#environment.clock.wallMs() };
    const reason = backlog.gap ?? "it had no base for the data";
    const fields: PieceFields = state.current.awaitsBase
      ? { ...start, kind: "claim", claim: next }
      : { ...start, kind: "gap", served: next, reason };
    this.base = undefined;
    this.#next = "begins";
    node.wal.holdFrom(cursor.segment);
    const { gapsCount } = backlog;
    return { ...this.#chain.prepare(fields), isFull: false, hasBase: false, gapsCount };
  }

  /** Fills `#entries`. Returns `undefined` after a gap: the segments may have been reused meanwhile. */
  async #read(range: { from: LogCursor; to: LogCursor }): Promise<LogCursor | undefined> {
    const { settings, directory, backlog, node } = this.#parts;
    const { files } = this.#environment;
    const { nodeId } = node.identity;
    const log = { files, directory: `${directory}/wal`, nodeId, disk: node.wal.disk };
    const bounded = { ...range, maxBytes: settings.pieceBytes };
    this.#entries.clear();
    try {
      const cursor = await readEntries(log, bounded, (entry) => this.#entries.add(entry));
      this.#readFailuresCount = 0;
      return backlog.gap === undefined ? cursor : undefined;
    } catch (error) {
      // A failed node makes no base, so a gap would only keep the archive from being restored.
      if (!isOperational(error) || isOutOfFiles(error) || node.failure !== undefined) throw error;
      if (backlog.gap !== undefined) return undefined;
      if (++this.#readFailuresCount < limits.archiveAttemptsMaxCount) throw error;
      this.#readFailuresCount = 0;
      if (error instanceof SegmentDamage) node.wal.noteDamage(error.segment);
      backlog.drop(`the log could not be read (${errorText(error)})`);
      return undefined;
    }
  }

  #noteStored({ header, gapsCount, isFull, hasBase }: PendingPiece): void {
    const { state, backlog, node } = this.#parts;
    const { number, history, cursor, timeMs } = header;
    const { piece } = state.current;
    this.#next = "continues";
    if (piece < history || piece > number || number - piece >= limits.archiveStatePiecesCount)
      state.note({ piece: number });
    if (gapsCount !== backlog.gapsCount) return;
    if (backlog.gap !== undefined) state.note({ gap: undefined, gapEnd: cursor });
    node.wal.holdFrom(must(cursor).segment);
    if (hasBase) backlog.noteArchived(isFull ? timeMs : undefined);
  }
}
