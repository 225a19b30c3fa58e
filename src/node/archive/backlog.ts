/**
 * The writes that the archive lacks: their age, and the hold that keeps their segments. The log is
 * the only buffer, so an outage costs disk space and no memory. The node's own writes come first:
 * before the hold would stop them, it is dropped, and the archive gets a gap.
 */
import type { Environment } from "../../base/environment.ts";
import { limits } from "../../base/limits.ts";
import { durationText } from "../../base/time/duration.ts";
import type { LogCursor } from "../../wal/log-cursor.ts";
import type { Wal } from "../../wal/wal.ts";
import type { ArchiveState } from "./archive-state.ts";

export const runningShortText = "the disk was running short";

/** Whether the disk will soon refuse new data. */
export function isRunningShort({ spareBytes, segmentBytes }: Wal): boolean {
  return spareBytes < limits.archiveSpareSegmentsCount * segmentBytes;
}

export class Backlog {
  readonly #environment: Environment;
  readonly #wal: Wal;
  readonly #state: ArchiveState;
  #gapsCount = 0;
  #cutEnd: LogCursor;
  /** The wall-clock time of the first write after the last piece was cut. */
  #newSinceMs: number | undefined;
  /** The same for the oldest earlier write that cannot be restored. */
  #oldSinceMs: number | undefined;

  /** Create it before the log releases any segment. */
  constructor(environment: Environment, wal: Wal, state: ArchiveState) {
    this.#environment = environment;
    this.#wal = wal;
    this.#state = state;
    this.#cutEnd = wal.entriesEnd;
    this.#oldSinceMs = state.current.behindSinceMs;
    if (this.gap === undefined && state.current.url !== "") wal.holdFrom(wal.oldestSegment);
  }

  /** Why the pieces cannot continue their history. */
  get gap(): string | undefined {
    return this.#state.current.gap;
  }

  /** Changes with each {@link drop}. */
  get gapsCount(): number {
    return this.#gapsCount;
  }

  get sinceMs(): number | undefined {
    return this.#oldSinceMs ?? this.#newSinceMs;
  }

  get lagMs(): number {
    return Math.max(0, this.#environment.clock.wallMs() - (this.sinceMs ?? Infinity));
  }

  /** Returns whether the log has got its first entry since the last piece was cut. */
  noteWrites(): boolean {
    if (this.#newSinceMs !== undefined || this.#wal.entriesEnd === this.#cutEnd) return false;
    this.#newSinceMs = this.#environment.clock.wallMs();
    return true;
  }

  noteCut(): void {
    this.noteWrites();
    this.#oldSinceMs = this.sinceMs;
    this.#newSinceMs = undefined;
    this.#cutEnd = this.#wal.entriesEnd;
  }

  /** The archive can restore the last piece. `restSinceMs` is set if it did not reach the cut. */
  noteArchived(restSinceMs: number | undefined): void {
    this.#oldSinceMs = restSinceMs;
    if (restSinceMs === undefined && this.#state.current.behindSinceMs !== undefined)
      this.#state.note({ behindSinceMs: undefined });
  }

  /** Lets the lag survive a restart. */
  storeLag(): void {
    this.noteWrites();
    if (this.#state.current.behindSinceMs !== this.sinceMs)
      this.#state.note({ behindSinceMs: this.sinceMs });
  }

  /** Ends the history, because the archive will never get some writes as entries. */
  drop(reason: string): void {
    this.#gapsCount++;
    this.#oldSinceMs = this.sinceMs ?? this.#environment.clock.wallMs();
    this.#wal.holdFrom(Infinity);
    if (this.gap !== undefined) return;
    this.#state.note({ gap: reason, behindSinceMs: this.#oldSinceMs });
    // The original's history goes on.
    if (this.#state.isCopy) return;
    const text = `the archive gets a gap, because ${reason}; later moments can be restored only from the end of its next base on`;
    this.#environment.logger.warn({ url: this.#state.current.url }, text);
  }

  /** Why the hold must be dropped. Unless `isStuck`, the next piece will soon move it. */
  reasonToDrop(isStuck: boolean): string | undefined {
    const { heldSegments, damagedSegment } = this.#wal;
    if (heldSegments === 0) return undefined;
    if (heldSegments > limits.archiveHeldSegmentsMaxCount)
      return `more than ${limits.archiveHeldSegmentsMaxCount} segments were waiting for it`;
    if (isRunningShort(this.#wal) && (isStuck || heldSegments > 1)) return runningShortText;
    if (isStuck && damagedSegment !== undefined) return "a segment of the log was damaged";
    const offMs = this.#environment.clock.wallMs() - (this.#state.current.offSinceMs ?? Infinity);
    if (offMs < limits.archiveOffMaxMs) return undefined;
    return `the directory ran without it for ${durationText(limits.archiveOffMaxMs)}`;
  }
}
