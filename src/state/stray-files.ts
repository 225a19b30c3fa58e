/** Checkpoint files that the manifest does not list. They are removed once no reader needs them. */
import { assert, must } from "../base/assert.ts";
import { errorText, systemErrorCode } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Logger } from "../base/logger.ts";

export class StrayFiles {
  readonly #files: FileSystem;
  readonly #logger: Logger;
  /** Files to remove once a manifest that does not list them is durable. */
  readonly #strays = new Set<string>();
  /** For each pinned file, the number of readers that need it. */
  readonly #pins = new Map<string, number>();

  constructor(files: FileSystem, logger: Logger) {
    this.#files = files;
    this.#logger = logger;
  }

  add(path: string): void {
    this.#strays.add(path);
  }

  /** Protects a file from removal until a matching call of `unpin`. */
  pin(path: string): void {
    this.#pins.set(path, (this.#pins.get(path) ?? 0) + 1);
  }

  unpin(path: string): void {
    const left = must(this.#pins.get(path), "cannot unpin a file that is not pinned") - 1;
    assert(left >= 0, "a pin count must not be negative");
    if (left > 0) this.#pins.set(path, left);
    else this.#pins.delete(path);
  }

  /** Removes all stray files that are not pinned. Never throws. */
  async removeAll(): Promise<void> {
    const paths = Array.from(this.#strays).filter((path) => !this.#pins.has(path));
    for (const path of paths) this.#strays.delete(path);
    for (const path of paths) await this.remove(path);
  }

  /**
   * Removes a file that no manifest lists. A failure is retried after the next manifest is written,
   * and at the next start.
   */
  async remove(path: string): Promise<void> {
    try {
      await this.#files.unlink(path);
    } catch (error) {
      if (systemErrorCode(error) === "ENOENT") return;
      this.#strays.add(path);
      this.#logger.warn({ path, error: errorText(error) }, "a run file could not be removed");
    }
  }
}
