/** Keeps the files of one checkpoint, even if a pass replaces them or their values die. */
import { prefixLength } from "../../base/bisect.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { FileRange } from "./file-map.ts";
import type { FileReader } from "./file-reader.ts";
import type { NodeReference } from "../reference.ts";
import type { PinnedValues, Visit } from "../value-storage.ts";

export class PinnedShares implements PinnedValues {
  /** Oldest first. */
  readonly #ranges: FileRange[];
  readonly #reader: FileReader;

  constructor(ranges: FileRange[], reader: FileReader) {
    this.#ranges = ranges;
    this.#reader = reader;
    for (const { file } of ranges) file.pin();
  }

  async read(references: readonly NodeReference[], visit: Visit): Promise<void> {
    const reads: Promise<void>[] = [];
    for (let rest = references; rest[0] !== undefined;) {
      this.#releaseBelow(rest[0].position);
      const [range] = this.#ranges;
      if (range === undefined) throw new TrubaError("STOPPED", "the exported values were released");
      const { file, last } = range;
      const count = prefixLength(rest, ({ position }) => position <= last);
      const own = rest.slice(0, count);
      const read = () => this.#reader.read(file, own, visit, limits.valueExportGapBytes);
      reads.push(file.whilePinned(read));
      rest = rest.slice(count);
    }
    await Promise.all(reads);
  }

  release(): void {
    this.#releaseBelow(Infinity);
  }

  #releaseBelow(position: number): void {
    const count = prefixLength(this.#ranges, ({ last }) => last < position);
    for (const { file } of this.#ranges.splice(0, count)) file.unpin();
  }
}
