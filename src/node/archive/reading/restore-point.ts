/** Finds the base for a restore, and replays it. A refusal names a time that works instead. */
import { TrubaError } from "../../../base/errors.ts";
import { timeText } from "../archive-errors.ts";
import { type Base, baseKey } from "../archive-format.ts";
import { type ArchiveContents, expired, hasExpired, newestObstacle } from "./archive-contents.ts";
import {
  type Route,
  type WalkEnd,
  gapReason,
  walkHistory,
  wholeThroughOf,
} from "./history-walk.ts";
import type { Replay } from "./replay.ts";

/** Damage, or a missing base, keeps the wanted state from being restored. */
export class Unrestorable extends TrubaError {
  /** The last time that can be restored, if there is one. */
  readonly goodMs: number | undefined;

  constructor(text: string, goodMs: number | undefined) {
    const advice =
      goodMs === undefined
        ? "No earlier time can be restored"
        : `The last time that can be restored is ${atFlag(goodMs)}`;
    super("DATADAMAGED", `${text}. ${advice}`);
    this.goodMs = goodMs;
  }
}

export class RestorePoint {
  readonly warnings: string[];
  readonly #contents: ArchiveContents;
  readonly #replay: Replay;
  readonly #atMs: number;
  /** The bases that ended in time, newest first. */
  readonly #bases: readonly Base[];
  readonly #failures = new Map<Base, WalkEnd>();
  /** See `Route`. It applies to the chosen base. */
  #wholeThrough = 0;

  /** `atMs` is Infinity for the newest state. */
  constructor(contents: ArchiveContents, replay: Replay, atMs: number) {
    this.warnings = [...contents.damagedBases.values()].map(
      ({ message }) => `${message}; another base was used`,
    );
    this.#contents = contents;
    this.#replay = replay;
    this.#atMs = atMs;
    const bases = contents.bases.filter(({ endMs }) => endMs <= atMs).toReversed();
    // A base from a clock that was behind has writes after the time that it shows.
    this.#bases =
      atMs === Infinity
        ? bases
        : bases.toSorted((a, b) => b.history - a.history || b.endMs - a.endMs);
  }

  /** Rejects with {@link Unrestorable}, or with TrubaError BADVALUE if the archive lacks the time. */
  async chooseBase(): Promise<Base> {
    const { bases, damagedBases, last } = this.#contents;
    const [base] = this.#bases;
    const obstacle = newestObstacle(this.#contents);
    if (obstacle !== undefined && (this.#atMs === Infinity || bases.length === 0))
      throw await this.refusal(obstacle);
    const next = bases.find(({ number }) => number > (base?.number ?? 0));
    const [, lost] =
      [...damagedBases].find(
        ([number]) => number > (base?.number ?? 0) && number < (next?.number ?? Infinity),
      ) ?? [];
    if (base === undefined)
      throw this.#outside("before the oldest base of", [next?.endMs], lost?.message);
    if (base.isTimed && lost !== undefined && this.#atMs > base.endMs)
      throw await this.refusal(lost.message);
    this.#wholeThrough = await wholeThroughOf(this.#contents, base, this.#atMs);
    const goesOn = "history" in last && last.history === base.history && last.timeMs >= this.#atMs;
    if (this.#atMs === Infinity || base.isTimed || goesOn || next?.history === base.history)
      return base;
    // The headers are enough to refuse a time, so that a mistake does not cost a replay.
    const end = await walkHistory(this.#contents, this.#route(base, this.#wholeThrough));
    if (end.damage !== undefined || (end.reachedMs ?? 0) >= this.#atMs) return base;
    if (lost !== undefined && end.next !== undefined) throw await this.refusal(lost.message);
    const where = end.next === undefined ? "after the end of" : "in a gap of";
    throw this.#outside(where, [end.reachedMs, next?.endMs], end.next && gapReason(end.next));
  }

  /** Leaves the state in the replay, and returns its time. Rejects with {@link Unrestorable}. */
  async reach(chosen: Base): Promise<number> {
    const end = await this.replayUntil(chosen, this.#atMs);
    if (typeof end === "string") throw await this.refusal(end);
    return this.#atMs === Infinity ? (end.reachedMs ?? chosen.endMs) : this.#atMs;
  }

  /** Uses an earlier base if the chosen one is damaged. Returns the cause if none works. */
  async replayUntil(chosen: Base, atMs: number): Promise<WalkEnd | string> {
    const bases = this.#bases
      .filter(({ history }) => history === chosen.history)
      .toSorted((a, b) => Math.sign(a.damagedValues) - Math.sign(b.damagedValues));
    let cause = `${baseKey(chosen.number)} of the archive lacks values`;
    let blockedThrough = 0;
    for (const base of bases) {
      if (base.number < blockedThrough) continue;
      const end = await this.#replay.run({ base, atMs, wholeThrough: this.#wholeThrough });
      if (end.damage === undefined) {
        if (base !== chosen)
          this.warnings.push(`${cause}; the same state was restored from ${baseKey(base.number)}`);
        return end;
      }
      this.#failures.set(base, end);
      if (base === chosen) cause = end.damage.message;
      // Older bases need the same piece.
      if (end.reachedMs !== undefined) blockedThrough = base.number;
    }
    return cause;
  }

  /** Replays earlier bases as needed, so that the advised time is known to work. */
  async refusal(cause: string): Promise<TrubaError> {
    const { store } = this.#contents;
    const [chosen] = this.#bases;
    if (chosen !== undefined && (await hasExpired(this.#contents, chosen.number)))
      return expired(this.#contents, chosen);
    const what = this.#atMs === Infinity ? "its newest state" : timeText(this.#atMs);
    const text = `the archive ${store.name} cannot be restored to ${what}: ${cause}`;
    for (const base of this.#bases) {
      const { reachedMs = -1, next } =
        this.#failures.get(base) ?? (await this.#replay.run(this.#route(base)));
      const goodMs = Math.min(reachedMs, lastTimeOf(this.#contents, base));
      const gap = next?.reason === undefined ? "" : ` (the gap began because ${next.reason})`;
      if (goodMs >= base.endMs) return new Unrestorable(text + gap, goodMs);
    }
    return new Unrestorable(text, undefined);
  }

  #route(base: Base, wholeThrough = base.lastPiece): Route {
    return { base, atMs: this.#atMs, wholeThrough };
  }

  #outside(where: string, nearest: readonly (number | undefined)[], reason?: string): TrubaError {
    const flags = nearest.filter((timeMs) => timeMs !== undefined).map(atFlag);
    const cause = reason === undefined ? "" : `: ${reason}`;
    const advice =
      flags.length === 1 ? "time that can be restored is" : "times that can be restored are";
    const text = `${timeText(this.#atMs)} is ${where} the archive ${this.#contents.store.name}${cause}. The nearest ${advice} ${flags.join(" and ")}`;
    return new TrubaError("BADVALUE", text);
  }
}

/** After this time, a restore chooses a later history. They overlap if their writers' clocks differ. */
export function lastTimeOf({ bases }: ArchiveContents, base: Base): number {
  return bases.reduce(
    (least, { history, endMs }) => (history > base.history ? Math.min(least, endMs - 1) : least),
    Infinity,
  );
}

export function atFlag(timeMs: number): string {
  return `--at ${timeText(timeMs)}`;
}
