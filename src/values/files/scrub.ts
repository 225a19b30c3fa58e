/**
 * Reads every live value once a week, slowly, because a start does not read them. The reader
 * reports the damage. The catalog has the time of each file's last scrub, so restarts skip no file.
 *
 * A suspect file is read at once. So the ten minutes of all its unreadable values begin together,
 * and failures are forgotten if no row refers to their values any more.
 */
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type DurableRows, isInterruption, referencesInto } from "./durable-references.ts";
import type { FileKeeper } from "./file-keeper.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader, ValueDisk } from "./file-reader.ts";
import { type NodeReference, referenceKey } from "../reference.ts";
import type { ValueFile } from "./value-file.ts";

interface ScrubParts extends ValueDisk {
  readonly map: FileMap;
  readonly reader: FileReader;
  readonly keeper: FileKeeper;
  readonly rows: DurableRows;
  /** Runs a round of checkpoints. */
  readonly checkpoint: () => Promise<boolean>;
}

export class Scrub {
  /** The bytes of the values that it has checked. */
  checkedBytes = 0;
  readonly #parts: ScrubParts;
  /** The live bytes of each file when its last scrub began. */
  readonly #liveBytes = new WeakMap<ValueFile, number>();
  #running: Promise<void> | undefined;
  #notBeforeMs = -Infinity;
  /** The bytes that may still be read before the next tick. */
  #allowedBytes = 0;
  #resume: (() => void) | undefined;
  #isStopped = false;

  constructor(parts: ScrubParts) {
    this.#parts = parts;
  }

  /** Called every second. */
  tick(): void {
    const { clock, map, logger } = this.#parts;
    this.#allowedBytes = limits.valueScrubBytesPerSecond;
    this.#resume?.();
    if (this.#running !== undefined || clock.monotonicMs() < this.#notBeforeMs) return;
    const nowMs = clock.wallMs();
    // A time far in the future comes from a clock that was wrong.
    const due = map.all.filter(
      (file) =>
        Math.abs(nowMs - file.health.checkedAtMs) >= this.#intervalMs(file) &&
        (file.total("liveBytes") > 0 || !file.failures.isEmpty),
    );
    if (due.length === 0 || this.#isStopped) return;
    due.sort(
      ({ health: a }, { health: b }) =>
        Number(b.isSuspect) - Number(a.isSuspect) || a.checkedAtMs - b.checkedAtMs,
    );
    this.#running = this.#check(due.slice(0, limits.valueScrubMaxFiles))
      .catch((error: unknown) => {
        if (isInterruption(error)) return;
        this.#notBeforeMs = clock.monotonicMs() + limits.valueLostRetryMs;
        logger.error({ error: errorText(error) }, "the scrub of values failed; retrying later");
      })
      .finally(() => (this.#running = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#resume?.();
    await this.#running;
  }

  #intervalMs(file: ValueFile): number {
    const { health, failures } = file;
    if (health.isSuspect) return 0;
    if (failures.isEmpty) return limits.valueScrubEveryMs;
    // A read that fails after its value has died must not keep the file from being repaired.
    const mayAwaitDead =
      failures.awaitedCount > 0 && this.#liveBytes.get(file) !== file.total("liveBytes");
    return mayAwaitDead ? limits.valueLostRetryMs : limits.valueCopyRetryMs;
  }

  async #check(files: readonly ValueFile[]): Promise<void> {
    const { clock, map, keeper, checkpoint } = this.#parts;
    const failed = new Map(files.map((file) => [file, new Set(file.failures.keys())]));
    for (const file of files) this.#liveBytes.set(file, file.total("liveBytes"));
    // The log of a quiet node has values that no checkpoint knows.
    const isCurrent =
      files.every((file) => file.total("liveBytes") === file.total("durableBytes")) ||
      (await checkpoint());
    const found = await referencesInto(files, this.#parts);
    for (const [file, dead] of failed) {
      if (!map.all.includes(file)) continue;
      // A replica may have been replaced or removed meanwhile.
      const references = map.byFile(found.take(file)).get(file) ?? [];
      if (isCurrent && dead.size > 0) {
        for (const each of references) dead.delete(referenceKey(each, each.partition));
        for (const key of dead) file.failures.deleteKey(key);
      }
      file.health.beginScrub();
      await file.whilePinned(() => this.#read(file, references));
      if (this.#isStopped) return;
      file.health.endScrub(clock.wallMs());
    }
    if (files.some(({ isListed }) => isListed)) keeper.rewriteCatalog();
  }

  async #read(file: ValueFile, references: readonly NodeReference[]): Promise<void> {
    const { reader, map } = this.#parts;
    reader.forget(file);
    const count = ({ length }: NodeReference): void => void (this.checkedBytes += length);
    for await (const bytes of reader.scan(file, references, count)) {
      // A pass may have repaired the file meanwhile.
      if (this.#isStopped || !map.all.includes(file)) return;
      this.#allowedBytes -= bytes;
      if (this.#allowedBytes <= 0) await new Promise<void>((go) => (this.#resume = go));
    }
  }
}
