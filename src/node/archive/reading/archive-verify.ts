/**
 * Checks every base and piece of an archive. Each base is replayed up to the next one that works, so
 * disk and memory are those of one restore, and few objects are fetched twice.
 */
import type { Environment } from "../../../base/environment.ts";
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import type { LackingValues } from "../../backup/lacking-items.ts";
import { type Base, baseKey } from "../archive-format.ts";
import {
  type ArchiveContents,
  expired,
  hasExpired,
  newestObstacle,
  readContents,
} from "./archive-contents.ts";
import { type WalkEnd, chained, gapReason } from "./history-walk.ts";
import { fetchPieces } from "./object-fetching.ts";
import { type Purge, PurgeList } from "./purge-list.ts";
import { Replay } from "./replay.ts";
import { lastTimeOf } from "./restore-point.ts";

interface VerifyOptions {
  readonly store: ObjectStore;
  /** For scratch files. */
  readonly directory: string;
  readonly onProgress?: (share: number) => void;
}

/** Both ends can be restored. */
interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
  /** Set for a timed backup of a cluster: the time that its data is from. */
  readonly dataAtMs?: number;
}

interface TimeGap {
  readonly fromMs: number;
  /** `null` if no range follows. */
  readonly toMs: number | null;
  readonly reason: string;
}

export interface VerifiedArchive {
  readonly url: string;
  readonly bases: number;
  readonly pieces: number;
  /** Oldest first. */
  readonly ranges: readonly TimeRange[];
  readonly gaps: readonly TimeGap[];
  /** The latest ones that a restore can precede, oldest first. */
  readonly purges: readonly Purge[];
  /** Describes each missing or damaged object, up to a limit. */
  readonly damage: readonly string[];
  /** The bases that lack values. */
  readonly incomplete: readonly {
    readonly base: string;
    readonly lacking: readonly LackingValues[];
  }[];
  /** Why the newest state cannot be restored, or `null` if it can. */
  readonly problem: string | null;
  /** Whether the newest state depends on something that is damaged or missing. */
  readonly needsBase: boolean;
  /** Whether a cluster has written last. */
  readonly isTimed: boolean;
}

interface Run extends WalkEnd {
  readonly base: Base;
  readonly lacking: readonly LackingValues[];
}

/** Damage is part of the result. Otherwise it rejects like `restoreArchive`. */
export async function verifyArchive(
  environment: Environment,
  options: VerifyOptions,
): Promise<VerifiedArchive> {
  const contents = await readContents(options.store, environment.clock);
  const { damagedBases, end, last } = contents;
  const purges = new PurgeList();
  const runs = await replayAll(environment, contents, options, purges);
  const firstPiece = Math.min(runs[0]?.base.number ?? end, ...damagedBases.keys());
  const damage = new Set([...damagedBases.values()].map(({ message }) => message));
  for (const run of runs) if (run.damage !== undefined) damage.add(run.damage.message);
  for await (const { message } of damageBetween(contents, runs, firstPiece))
    if (damage.add(message).size >= limits.archiveDamageShownMaxCount) break;
  const newest = runs.at(-1);
  const used = runs.findLast(
    ({ base, reachedMs }) => base.history === newest?.base.history && reachedMs !== undefined,
  );
  const problem = newestObstacle(contents) ?? (used ?? newest)?.damage?.message ?? null;
  const isSound =
    newest !== undefined &&
    newest.damage === undefined &&
    newest.lacking.length === 0 &&
    Math.max(...damagedBases.keys()) < newest.base.number;
  const { ranges, gaps } = timesOf(contents, runs, problem);
  return {
    url: options.store.name,
    bases: runs.length + damagedBases.size,
    pieces: end - firstPiece + 1,
    ranges,
    gaps,
    purges: purges.latest.filter(({ beforeMs }) =>
      ranges.some(({ fromMs, toMs }) => fromMs <= beforeMs && beforeMs <= toMs),
    ),
    damage: [...damage],
    incomplete: runs
      .filter(({ lacking }) => lacking.length > 0)
      .map(({ base, lacking }) => ({ base: baseKey(base.number), lacking })),
    problem,
    needsBase: problem !== null || !isSound,
    isTimed: last instanceof TrubaError ? newest?.base.isTimed === true : last.kind === "backup",
  };
}

/** Returns the runs oldest first. They are made newest first, to know how far each must reach. */
async function replayAll(
  environment: Environment,
  contents: ArchiveContents,
  { directory, onProgress }: VerifyOptions,
  purges: PurgeList,
): Promise<Run[]> {
  const runs: Run[] = [];
  const replay = new Replay(environment, contents, {
    directory,
    onProgress: (share) => onProgress?.((runs.length + share) / contents.bases.length),
    onEntry: (entry) => purges.add(entry),
  });
  let working: Base | undefined;
  try {
    for (const base of contents.bases.toReversed()) {
      const next = working?.history === base.history ? working : undefined;
      const route = { base, atMs: next?.endMs ?? Infinity, wholeThrough: (next ?? base).lastPiece };
      const { unpacked, ...end } = await replay.run(route);
      if (end.damage !== undefined && (await hasExpired(contents, base.number))) {
        if (runs.length > 0) break;
        throw expired(contents, base);
      }
      runs.push({ ...end, base, lacking: unpacked?.lacking ?? [] });
      if (end.reachedMs !== undefined) working = base;
    }
  } finally {
    await replay.clear();
  }
  return runs.toReversed();
}

/** Reads the pieces from `first` on that no run has taken. */
async function* damageBetween(
  contents: ArchiveContents,
  runs: readonly Run[],
  first: number,
): AsyncGenerator<TrubaError, void, void> {
  let number = first - 1;
  let totalBytes = 0;
  for (const run of [...runs, undefined]) {
    let previous: string | undefined;
    for await (const fetched of fetchPieces(
      contents.store,
      { number, totalBytes },
      run?.base.number ?? contents.end,
    )) {
      const piece: typeof fetched = previous === undefined ? fetched : chained(fetched, previous);
      number++;
      previous = piece instanceof TrubaError ? undefined : piece.sha256;
      if (piece instanceof TrubaError && !(await hasExpired(contents, number))) yield piece;
    }
    number = Math.max(number, run?.piece ?? 0);
    totalBytes = run?.base.totalBytes ?? 0;
  }
}

function timesOf(
  contents: ArchiveContents,
  runs: readonly Run[],
  problem: string | null,
): Pick<VerifiedArchive, "ranges" | "gaps"> {
  const ranges: TimeRange[] = [];
  const gaps: TimeGap[] = [];
  let reason: string | undefined;
  let history = 0;
  for (const { base, reachedMs = -1, damage, next } of runs) {
    const [fromMs, toMs] = [base.endMs, Math.min(reachedMs, lastTimeOf(contents, base))];
    const last = ranges.at(-1);
    if (toMs < fromMs) continue;
    if (last !== undefined && base.history === history && last.toMs >= fromMs)
      ranges.splice(-1, 1, { fromMs: Math.min(last.fromMs, fromMs), toMs });
    else {
      if (last !== undefined && reason !== undefined)
        gaps.push({ fromMs: last.toMs, toMs: fromMs, reason });
      ranges.push({ fromMs, toMs, ...(base.isTimed && { dataAtMs: base.startMs }) });
    }
    reason = damage?.message ?? (next && gapReason(next));
    history = base.history;
  }
  const last = ranges.at(-1);
  if (problem !== null && last !== undefined)
    gaps.push({ fromMs: last.toMs, toMs: null, reason: reason ?? problem });
  return { ranges, gaps };
}
