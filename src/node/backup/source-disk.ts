/**
 * The disk of a recovery's sources. A sector that keeps failing with EIO reads as zeros, and a file
 * that cannot be opened as empty. Checksums then limit the loss to what those bytes held.
 */
import type { Environment } from "../../base/environment.ts";
import { systemError, systemErrorCode } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { type LowerHandle, OverlayFileSystem } from "../../base/files/overlay-file-system.ts";
import { limits } from "../../base/limits.ts";
import { type Clock, delay } from "../../base/time/clock.ts";

const sectorBytes = 512;
const emptyFile: LowerHandle = { sizeSync: () => 0, readSync: () => 0, closeSync() {} };

export class SourceDisk {
  readonly #files: FileSystem;
  readonly #clock: Clock;
  readonly #onRead: (bytes: number) => void;
  /** The offsets of the unreadable sectors, by path. */
  readonly #unreadable = new Map<string, Set<number>>();
  #isConfirmed = true;

  constructor({ files, clock }: Environment, onRead: (bytes: number) => void) {
    this.#files = files;
    this.#clock = clock;
    this.#onRead = onRead;
  }

  /** Returns a new view of the disk, whose changes stay in memory. */
  overlay(): FileSystem {
    return new OverlayFileSystem({
      listSync: (directory) => this.#files.listSync(directory),
      existsSync: (path) => this.#files.existsSync(path),
      openSync: (path) => this.#open(path),
    });
  }

  get warnings(): string[] {
    return [...this.#unreadable].map(
      ([path, [first]]) =>
        `reading ${path} keeps failing with EIO, first at offset ${first}; those bytes count as damaged. If the disk can be repaired, do that and recover again`,
    );
  }

  /** Whether any of these bytes was found to be unreadable. */
  hasFailed(path: string, { start, end }: Record<"start" | "end", number>): boolean {
    const sectors = this.#unreadable.get(path);
    if (sectors === undefined) return false;
    for (let at = start - (start % sectorBytes); at < end; at += sectorBytes)
      if (sectors.has(at)) return true;
    return false;
  }

  /** Throws EIO if a sector that was given up can be read after a pause. */
  async confirmErrors(): Promise<void> {
    if (this.#isConfirmed) return;
    this.#isConfirmed = true;
    await delay(this.#clock, limits.recoverRereadDelayMs);
    for (const [path, sectors] of this.#unreadable) {
      const handle = attempt(() => this.#files.openSync(path, "read"), 1);
      try {
        for (const at of sectors) {
          this.#onRead(0);
          if (attempt(() => handle?.readSync(Buffer.alloc(sectorBytes), at), 1) === undefined)
            continue;
          throw systemError("EIO", `${path} was unreadable for a while`);
        }
      } finally {
        handle?.closeSync();
      }
    }
  }

  #open(path: string): LowerHandle {
    const handle = attempt(() => this.#files.openSync(path, "read"));
    if (handle === undefined) {
      this.#giveUp(path, 0);
      return emptyFile;
    }
    return {
      sizeSync: () => handle.sizeSync(),
      closeSync: () => handle.closeSync(),
      readSync: (target, start) => {
        const hasFailed = this.hasFailed(path, { start, end: start + target.length });
        const count = hasFailed ? undefined : attempt(() => handle.readSync(target, start), 1);
        this.#onRead(count ?? 0);
        return count ?? this.#readSectors({ path, handle }, target, start);
      },
    };
  }

  #readSectors(
    { path, handle }: { path: string; handle: LowerHandle },
    target: Uint8Array,
    position: number,
  ): number {
    const count = Math.max(0, Math.min(target.length, handle.sizeSync() - position));
    for (let done = 0; done < count;) {
      const at = position + done;
      const sector = at - (at % sectorBytes);
      const piece = target.subarray(done, sector + sectorBytes - position);
      const isKnown = this.#unreadable.get(path)?.has(sector) === true;
      if (isKnown || attempt(() => handle.readSync(piece, at)) === undefined) {
        piece.fill(0);
        if (!isKnown) this.#giveUp(path, sector);
      }
      done += piece.length;
      this.#onRead(piece.length);
    }
    return count;
  }

  #giveUp(path: string, sector: number): void {
    this.#unreadable.getOrInsertComputed(path, () => new Set()).add(sector);
    this.#isConfirmed = false;
  }
}

/** Returns `undefined` if every attempt fails with EIO. Other errors say nothing about the data. */
function attempt<T>(call: () => T, count: number = limits.recoverReadAttemptsCount): T | undefined {
  for (let left = count; left > 0; left--) {
    try {
      return call();
    } catch (error) {
      if (systemErrorCode(error) !== "EIO") throw error;
    }
  }
  return undefined;
}
