/**
 * A leader's judgement of whether a follower keeps up. Lag is measured in time, because the number
 * of missing entries says little: it is large under load, and small behind a frozen disk at night.
 */
import type { ProgressView } from "../../raft/progress.ts";

/** A follower is behind when it has not stored an entry this long after its commit. */
const behindAfterMs = 10_000;
/** It has caught up when it needs at most this long. The gap keeps the verdict from flapping. */
const caughtUpWithinMs = 2_000;

export class FollowerLag {
  #isBehind: boolean;
  /** An earlier commit index that the follower has yet to reach, and its age. */
  #target: number | undefined;
  #targetAgeMs = 0;

  /** `isBehind` is the previous leader's verdict. */
  constructor(isBehind: boolean) {
    this.#isBehind = isBehind;
  }

  get isBehind(): boolean {
    return this.#isBehind;
  }

  advance(
    passedMs: number,
    { match, state }: Pick<ProgressView, "match" | "state">,
    commit: number,
  ): void {
    this.#target ??= commit;
    this.#targetAgeMs += passedMs;
    if (match < this.#target) {
      this.#isBehind ||= state === "snapshot" || this.#targetAgeMs >= behindAfterMs;
      return;
    }
    if (match >= commit || this.#targetAgeMs <= caughtUpWithinMs) this.#isBehind = false;
    this.#target = commit;
    this.#targetAgeMs = 0;
  }
}
