/** The segments in use, oldest first. The last one is the active segment. */
import { must } from "../base/assert.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Segment } from "./segment.ts";

export class SegmentList {
  readonly #files: FileSystem;
  readonly #segments: Segment[] = [];
  readonly #byId = new Map<number, Segment>();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  get count(): number {
    return this.#segments.length;
  }

  get oldest(): number {
    return must(this.#segments[0]).id;
  }

  get bytes(): number {
    return this.#segments.reduce((sum, { length }) => sum + length, 0);
  }

  /** The size of all but the active segment. */
  get closedBytes(): number {
    return this.bytes - (this.#segments.at(-1)?.length ?? 0);
  }

  add(segment: Omit<Segment, "reader">): void {
    const opened = { ...segment, reader: this.#files.openSync(segment.path, "read") };
    this.#segments.push(opened);
    this.#byId.set(segment.id, opened);
  }

  byId(id: number): Segment {
    return must(this.#byId.get(id));
  }

  /**
   * Closes and returns the segments below `needed`. The oldest remaining one must have `canBegin`.
   */
  release(needed: number): readonly Segment[] {
    const first = this.#segments.findLastIndex(({ id, canBegin }) => id <= needed && canBegin);
    if (first <= 0) return [];
    const released = this.#segments.splice(0, first);
    for (const segment of released) {
      this.#byId.delete(segment.id);
      segment.reader.closeSync();
    }
    return released;
  }

  close(): void {
    for (const { reader } of this.#segments) reader.closeSync();
  }
}
