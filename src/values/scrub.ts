/**
 * Reads every live value once a week, slowly, because a start does not read them. The reader
 * reports the damage. The catalog has the time of each file's last scrub, so restarts skip no file.
 */
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type DurableRows, isInterruption, referencesInto } from "./durable-references.ts";
import type { FileKeeper } from "./file-keeper.ts";
import type { FileMap } from "./file-map.ts";
import type { FileReader, OtherReplicas, ValueDisk } from "./file-reader.ts";
import type { ValueFile } from "./value-file.ts";

interface ScrubParts extends ValueDisk {
  readonly map: FileMap;
  readonly reader: FileReader;
  readonly keeper: FileKeeper;
  readonly others: OtherReplicas;
  readonly rows: DurableRows;
  /** Runs a round of checkpoints. */
  readonly checkpoint: () => Promise<boolean>;
}

export class Scrub {
  /** The bytes of the values that it has checked. */
  checkedBytes = 0;
  readonly #parts: ScrubParts;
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
        Math.abs(nowMs - file.checkedAtMs) >= this.#intervalMs(file) && file.total("liveBytes") > 0,
    );
    if (due.length === 0 || this.#isStopped) return;
    due.sort((a, b) => a.checkedAtMs - b.checkedAtMs);
    this.#running = this.#check(due.slice(0, limits.valueScrubMaxFiles))
      .catch((error: unknown) => {
        if (isInterruption(error)) return;
        this.#notBeforeMs = clock.monotonicMs() + limits.valueCopyRetryMs;
        logger.error({ error: errorText(error) }, "the scrub of values failed; retrying later");
      })
      .finally(() => (this.#running = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#resume?.();
    await this.#running;
  }

  /** A replica that was unreachable may have returned with a copy of a damaged value. */
  #intervalMs({ damaged, isRepairable }: ValueFile): number {
    const awaitsCopy = damaged.size > 0 && !isRepairable && this.#parts.others.exist;
    return awaitsCopy ? limits.valueCopyRetryMs : limits.valueScrubEveryMs;
  }

  async #check(files: readonly ValueFile[]): Promise<void> {
    const { clock, map, reader, keeper, checkpoint } = this.#parts;
    // The log of a quiet node has values that no checkpoint knows.
    if (files.some((file) => file.total("liveBytes") !== file.total("durableBytes")))
      await checkpoint();
    const found = await referencesInto(files, this.#parts);
    for (const file of files) {
      if (!map.all.includes(file)) continue;
      // A replica may have been replaced or removed meanwhile.
      const references = map.byFile(found.take(file)).get(file) ?? [];
      reader.forget(file);
      file.pins++;
      try {
        const count = ({ length }: { length: number }): void => void (this.checkedBytes += length);
        for await (const bytes of reader.scan(file, references, count)) {
          if (this.#isStopped) return;
          this.#allowedBytes -= bytes;
          if (this.#allowedBytes <= 0) await new Promise<void>((go) => (this.#resume = go));
        }
      } finally {
        file.pins--;
      }
      file.checkedAtMs = clock.wallMs();
    }
    if (files.some(({ isListed }) => isListed)) keeper.rewriteCatalog();
  }
}
