/** Follows the pieces after a base, up to a time or to the end of their history. */
import { TrubaError, errorText } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { indicatesDamage } from "../../backup/unpacking.ts";
import {
  type Base,
  type Piece,
  type PieceHeader,
  baseKey,
  damagedObject,
  pieceKey,
} from "../archive-format.ts";
import type { ArchiveContents } from "./archive-contents.ts";
import { fetchPieces } from "./object-fetching.ts";

export interface Route {
  readonly base: Base;
  /** Infinity for the end of the history. */
  readonly atMs: number;
  /** The pieces up to this one are included whole, whatever their times. */
  readonly wholeThrough: number;
}

export interface WalkEnd {
  /** The latest time that the base is shown to restore. Absent if it restores none. */
  readonly reachedMs?: number | undefined;
  /** The last piece that was taken. */
  readonly piece: number;
  /** What has stopped the walk before its goal. */
  readonly damage?: TrubaError | undefined;
  /** The first piece of the next history, if the walk came to it. */
  readonly next?: PieceHeader;
}

/**
 * `take` applies a piece up to its first entry after `untilMs`. Rejects with TrubaError DATAVERSION,
 * or with an error of the store or the disk.
 */
export async function walkHistory(
  { store, end }: ArchiveContents,
  { base, atMs, wholeThrough }: Route,
  take?: (piece: Piece, untilMs: number) => Promise<void>,
): Promise<WalkEnd> {
  let { number, pieceSha256: sha256, endMs: timeMs } = base;
  const ending = (damage?: TrubaError): WalkEnd => {
    if (number >= base.lastPiece && timeMs >= base.endMs)
      return { piece: number, reachedMs: timeMs, damage };
    const text = `its history ends before ${pieceKey(base.lastPiece)}`;
    return { piece: number, damage: damage ?? damagedObject(baseKey(base.number), text) };
  };
  for await (const fetched of fetchPieces(store, base, base.isTimed ? number : end)) {
    const piece = chained(fetched, sha256);
    // The pieces so far have all that was acknowledged before `timeMs`.
    if (piece instanceof TrubaError)
      return ending(number >= base.lastPiece && timeMs >= atMs ? undefined : piece);
    const { header } = piece;
    if (header.history !== base.history) return { ...ending(), next: header };
    // The time of the log may be ahead of the wall clock, so the piece's own time comes first.
    const isWhole = header.number <= wholeThrough || header.timeMs <= atMs;
    try {
      await take?.(piece, isWhole ? Infinity : atMs);
    } catch (error) {
      if (!indicatesDamage(error)) throw error;
      // A restore to `timeMs` itself would open this piece.
      timeMs--;
      const text = `${pieceKey(header.number)} of the archive cannot be replayed: ${errorText(error)}`;
      return ending(new TrubaError("DATADAMAGED", text, { cause: error }));
    }
    [number, sha256, timeMs] = [header.number, piece.sha256, Math.max(base.endMs, header.timeMs)];
    if (!isWhole) break;
  }
  return ending();
}

/**
 * Returns the piece up to which a restore includes all. If the writer's clock was set back, its
 * pieces pass `atMs` more than once. The shortest such step is the one that no jump has caused.
 */
export async function wholeThroughOf(
  { store, end, last }: ArchiveContents,
  base: Base,
  atMs: number,
): Promise<number> {
  const rewound = last instanceof TrubaError ? 0 : last.rewound;
  let best = { number: base.lastPiece, stepMs: Infinity };
  let previous = { number: base.lastPiece, timeMs: base.endMs };
  if (atMs === Infinity || base.isTimed || rewound <= base.lastPiece) return best.number;
  const stepTo = (timeMs: number): void => {
    const stepMs = timeMs - previous.timeMs;
    if (previous.timeMs <= atMs && stepMs < best.stepMs) best = { number: previous.number, stepMs };
  };
  for await (const piece of fetchPieces(store, { ...base, number: base.lastPiece }, end)) {
    if (piece instanceof TrubaError || piece.header.history !== base.history) break;
    const { number, timeMs } = piece.header;
    if (timeMs > atMs) stepTo(timeMs);
    previous = { number, timeMs };
    if (timeMs > atMs && (number >= rewound || best.stepMs <= limits.archiveAliveEveryMs)) break;
  }
  stepTo(atMs);
  return best.number;
}

/** Returns damage unless the piece follows the one whose SHA-256 is `previous`. */
export function chained(piece: Piece | TrubaError, previous: string): Piece | TrubaError {
  if (piece instanceof TrubaError || piece.header.previous === previous) return piece;
  const { number } = piece.header;
  return damagedObject(pieceKey(number), `it does not continue ${pieceKey(number - 1)}`);
}

/** Why no pieces lead into the history that `first` begins. */
export function gapReason(first: PieceHeader): string {
  if (first.kind === "backup") return "a cluster archives only timed backups";
  return first.reason ?? "another data directory claimed the archive";
}
