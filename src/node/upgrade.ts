/**
 * Decides when a database leaves the feature level of the previous release. That release cannot run
 * afterwards, so the level stays while any member or live process has it, and then for a day, in
 * which a deploy can be rolled back. The day ends early if an operation needs the new level, or on
 * {@link Upgrade.finish}. The rule is the same for every way to run; see
 * docs/operations/upgrading.md.
 *
 * The start of the day cannot be logged, because the previous release must be able to read the log.
 * So it is noted where that release erases it by running: see {@link UpgradeNote}. A restart
 * therefore continues the day, and a rollback begins it again, even one that no new process saw.
 */
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { type Clock, delay } from "../base/time/clock.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import { outdatedReasons } from "../cluster/roster/upgrade-check.ts";
import { levelOperation } from "../machines/members/level.ts";
import { type ErrorOutcome, errorOutcome } from "../machines/outcome.ts";
import type { UpgradeNote } from "./engine.ts";
import type { PartitionRoute } from "./routing/route.ts";

export interface UpgradeOptions {
  /** Other processes use this node's directory, and connect to it after it has started. */
  readonly isShared?: boolean;
  /**
   * Only {@link Upgrade.finish} raises the level. It is set for a shell command, whose version says
   * nothing about the application that uses the directory.
   */
  readonly keepsLevel?: boolean;
}

interface UpgradeParts extends UpgradeOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The level of this version. */
  readonly level: number;
  readonly cluster: ClusterView;
  readonly routes: readonly PartitionRoute[];
  readonly note: UpgradeNote;
}

/** A process of the previous release that shares this node's directory. */
interface OldProcess {
  readonly process: string;
  readonly gone: AbortSignal;
}

export class Upgrade {
  readonly #parts: UpgradeParts;
  readonly #oldProcesses = new Set<OldProcess>();
  /** The monotonic time at which all processes of the directory have connected. */
  #completeAtMs = Infinity;
  #isRaising = false;

  constructor(parts: UpgradeParts) {
    this.#parts = parts;
  }

  /** Since when this node has seen only its own version, while the upgrade is not finished. */
  get newSinceMs(): number | undefined {
    return this.#parts.note.newSinceMs;
  }

  get hasOldProcesses(): boolean {
    return this.#oldProcesses.size > 0;
  }

  /** Says when the upgrade will be finished, or who holds it up; `undefined` once it is finished. */
  get notice(): string | undefined {
    const { level } = this.#parts;
    if (!this.#isPending) return undefined;
    const obstacles = this.#obstacles;
    if (obstacles.length > 0)
      return `feature level ${level} begins a day after the last old process has gone; ${obstacles.join("; ")}`;
    const dueMs = this.#dueMs;
    const time =
      dueMs === undefined
        ? "a day after an application or server has started with this version"
        : `at ${new Date(dueMs).toISOString().slice(0, 19)}Z`;
    return `feature level ${level} begins by itself ${time}, or when a call needs it; until then the previous version can run again`;
  }

  /** Called when the node begins to serve. */
  start(): void {
    const { clock, logger, isShared } = this.#parts;
    this.#completeAtMs = clock.monotonicMs() + (isShared ? limits.sharedReconnectMaxMs : 0);
    this.tick();
    const { notice } = this;
    if (notice !== undefined) logger.info({}, notice);
  }

  /** Called every second. */
  tick(): void {
    const { clock, note, keepsLevel } = this.#parts;
    if (this.#completeAtMs === Infinity) return;
    if (!this.#isPending || this.#obstacles.length > 0) note.newSinceMs = undefined;
    else if (keepsLevel !== true) {
      const nowMs = clock.wallMs();
      // A time in the future comes from a clock that has been corrected since.
      note.newSinceMs = Math.min(note.newSinceMs ?? nowMs, nowMs);
      if (nowMs >= (this.#dueMs ?? Infinity)) this.#raiseSoon(() => this.#raise([]));
    }
  }

  /** It holds up the upgrade until it is gone, because it may have to take the directory over. */
  addOldProcess(old: OldProcess): void {
    if (old.gone.aborted) return;
    this.#oldProcesses.add(old);
    old.gone.addEventListener("abort", () => this.#oldProcesses.delete(old));
    this.#parts.note.newSinceMs = undefined;
  }

  /** For an operation above the cluster's level: raises that level, or returns the refusal. */
  askForLevel(needed: number): ErrorOutcome | undefined {
    const { level, keepsLevel } = this.#parts;
    const obstacles = this.#obstacles;
    if (needed > level) obstacles.push("this node runs an older version: upgrade it");
    else if (keepsLevel === true)
      obstacles.push('a shell command does not raise it: run "truba upgrade finish" with --data');
    if (obstacles.length > 0) {
      const text = `the request needs feature level ${needed}; ${obstacles.join("; ")}`;
      return errorOutcome("NOTSUPPORTED", text);
    }
    this.#raiseSoon(() => this.finish());
    return undefined;
  }

  /**
   * Raises the level now, and resolves with it. `without` names dead members to skip. Rejects like
   * `ClusterView.agreeOnLevel`, and with TrubaError BADCHANGE for an old process of the directory.
   */
  async finish(without: readonly string[] = []): Promise<number> {
    const { clock, level } = this.#parts;
    while (this.#isPending && clock.monotonicMs() < this.#completeAtMs)
      await delay(clock, limits.finishWorkCheckMs);
    await this.#raise(without);
    return level;
  }

  get #isPending(): boolean {
    return this.#parts.cluster.level < this.#parts.level;
  }

  get #obstacles(): string[] {
    const { cluster, level } = this.#parts;
    return [...this.#processReasons, ...outdatedReasons(cluster.levelHolders(), level)];
  }

  get #processReasons(): string[] {
    const names = new Set(Array.from(this.#oldProcesses, (old) => old.process));
    return Array.from(names, (name) => `process ${name} runs an older version: upgrade or stop it`);
  }

  /** Another member may have seen a rollback while this one was down, so the latest time counts. */
  get #dueMs(): number | undefined {
    const { newSinceMs } = this;
    if (newSinceMs === undefined) return undefined;
    const others = this.#parts.cluster.nodes().map((known) => known.newSinceMs ?? 0);
    return Math.max(newSinceMs, ...others) + limits.upgradeWaitMs;
  }

  /** A failure is left to the next tick, or to the repeat of the request. */
  #raiseSoon(raise: () => Promise<unknown>): void {
    if (this.#isRaising) return;
    this.#isRaising = true;
    void raise()
      .catch((error: unknown) =>
        this.#parts.logger.debug({ why: errorText(error) }, "could not raise the feature level"),
      )
      .finally(() => (this.#isRaising = false));
  }

  async #raise(without: readonly string[]): Promise<void> {
    const { cluster, level, routes, logger } = this.#parts;
    const wasPending = this.#isPending;
    if (wasPending && this.hasOldProcesses)
      throw new TrubaError("BADCHANGE", this.#processReasons.join("; "));
    await cluster.agreeOnLevel({ level, without });
    // Without a roster, the first partition decides. If this call is interrupted after it, the
    // leaders of the other partitions complete the upgrade.
    for (const route of routes)
      if ((route.local?.level ?? 0) < level) await route.execute(levelOperation(level));
    if (wasPending) logger.info({ featureLevel: level }, "the upgrade is finished");
  }
}
