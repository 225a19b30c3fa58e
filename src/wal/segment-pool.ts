/**
 * Prepares and recycles segments in the background, and watches the disk's free space.
 *
 * A new segment is filled with zeros as `spare-N.tmp`, synced, and renamed `spare-N`, so log writes
 * never need to allocate space. A recycled segment is renamed, and the directory synced, before it
 * is changed or the next one is handled. So names disappear oldest first, even across a power cut.
 */
import { must } from "../base/assert.ts";
import { checkAfter, type Clock, nextTurn, type Timer } from "../base/time/clock.ts";
import { errorText, isOutOfFiles, isOutOfSpace, TrubaError } from "../base/errors.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { nextSpareNumber } from "./recovery.ts";
import { listLog, pathOf } from "./segment.ts";
import type { DiskSpace } from "./wal-options.ts";

export interface SegmentPoolOptions {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly directory: string;
  readonly segmentBytes: number;
  /** See {@link WalOptions}. */
  readonly reserveBytes?: number | undefined;
  readonly onSpace: (space: DiskSpace) => void;
  /** Bytes that still fit into the segment that is written. */
  readonly roomBytes: () => number;
  readonly onFailure: (error: Error) => void;
}

/** A segment that comes back. */
interface Returned {
  readonly path: string;
  readonly length: number;
  /** Its new name, or empty if it was removed. Once set, only the directory sync remains. */
  spare?: string;
}

/** An idle log keeps so many. A busy one keeps more, since a new segment is written twice. */
const sparesMax = 2;
/** While the disk is full the space of the others is given back to it. */
const sparesMaxWhenFull = 1;
/** The share of a segment reserved for staged records when there can be no next segment. */
const lastRoomShare = 1 / 8;
/** Each write waits for a turn of the event loop, so small ones fall behind a busy log. */
const zeroBytes = 1_048_576;

export class SegmentPool {
  readonly #options: SegmentPoolOptions;
  /** Names of finished spares. */
  readonly #spares: string[] = [];
  /** Segments to take back, oldest first. */
  readonly #returned: Returned[] = [];
  #nextNumber = 1;
  /** Until then (monotonic) the log is busy. */
  #busyUntilMs = -Infinity;
  #level: DiskSpace["level"] = "enough";
  #spareBytes = 0;
  /** The disk refused to hold a new segment, and no check has been made since. */
  #refused = false;
  /** A write into the log found no space, and has not been done since. */
  #blocked = false;
  #mayTry = true;
  #working: Promise<void> | undefined;
  #waiter: { resolve(): void; reject(error: Error): void } | undefined;
  /** A step of the log that is to be tried again; told at the next check. */
  #repeater: { resolve(): void; reject(error: Error): void } | undefined;
  #patient = true;
  #stopped = false;
  #timer: Timer | undefined;

  constructor(options: SegmentPoolOptions) {
    this.#options = options;
  }

  /** Free space beyond the reserve, at the last check; negative while space is short. */
  get spareBytes(): number {
    return this.#spareBytes;
  }

  /** Bytes of spares. */
  get diskBytes(): number {
    return this.#spares.length * this.#options.segmentBytes;
  }

  get spares(): number {
    return this.#spares.length;
  }

  /** Takes over an earlier run's spares; removes unfinished, wrongly sized and surplus ones. */
  adopt(keep: boolean): void {
    const { files, directory, segmentBytes } = this.#options;
    const names = listLog(files, directory).spares;
    this.#nextNumber = nextSpareNumber(names);
    for (const name of names) {
      const path = pathOf(directory, name);
      const wanted = keep && !name.endsWith(".tmp") && this.#spares.length < sparesMax;
      if (wanted && sizeOf(files, path) === segmentBytes) this.#spares.push(name);
      else files.unlinkSync(path);
    }
  }

  /** Begins to work by itself. */
  start(): void {
    this.#check();
  }

  /** The path of a spare, which is the caller's from now on. */
  take(): string | undefined {
    const name = this.#spares.shift();
    if (name === undefined) return undefined;
    this.#busyUntilMs = this.#options.clock.monotonicMs() + limits.walIdleAfterMs;
    this.#wake();
    return pathOf(this.#options.directory, name);
  }

  /** Waits for a spare, using the reserve, for as long as the disk is full. Rejects at `stop`. */
  ready(): Promise<void> {
    if (this.#spares.length > 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
      if (this.#stopped || (this.#refused && !this.#patient)) this.#rejectWaiter();
      else this.#wake();
    });
  }

  /** A write waits for a spare, disk space or a file descriptor. */
  get waits(): boolean {
    return this.#waiter !== undefined || this.#repeater !== undefined;
  }

  /** A step lacked space or descriptors: resolves when it is time to retry. Rejects at `stop`. */
  tryAgain(error: unknown): Promise<void> {
    const { logger, directory } = this.#options;
    logger.warn({ directory, error: errorText(error) }, "the log waits, and tries again");
    if (isOutOfSpace(error)) {
      this.#blocked = true;
      this.#look();
    }
    return new Promise((resolve, reject) => {
      this.#repeater = { resolve, reject };
      if (this.#stopped || !this.#patient) this.#rejectWaiter();
    });
  }

  /** The refused step has succeeded. */
  wentOn(): void {
    if (!this.#blocked) return;
    this.#blocked = false;
    this.#look();
  }

  /** Takes a segment back. It must be older than all that are in use. */
  recycle(path: string, length: number): void {
    this.#returned.push({ path, length });
    this.#wake();
  }

  /** From now on nobody waits for a disk that is full. */
  giveUp(): void {
    this.#patient = false;
    if (this.#refused || this.#repeater !== undefined) this.#rejectWaiter();
  }

  /** Stops; the next start finishes any remaining work. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#rejectWaiter();
    await this.#working;
  }

  #check(): void {
    if (this.#stopped) return;
    this.#mayTry = true;
    const repeater = this.#repeater;
    this.#repeater = undefined;
    repeater?.resolve();
    try {
      this.#look();
    } catch (error) {
      this.#failed(error);
      return;
    }
    this.#wake();
    this.#timer = checkAfter(this.#options.clock, limits.diskCheckEveryMs, () => this.#check());
  }

  /** Compares free and needed space, and reports the level. */
  #look(): void {
    const space = this.#space();
    const { level } = space;
    this.#spareBytes = space.freeBytes - space.neededBytes;
    const changed = level !== this.#level;
    this.#level = level;
    if (!changed && level === "enough") return;
    const { logger, directory, onSpace } = this.#options;
    onSpace(space);
    if (!changed) return;
    const told = { directory, ...space };
    if (level === "enough") logger.info(told, "there is disk space again");
    else if (level === "short")
      logger.warn(told, "disk space is short: only what makes room is done");
    else logger.warn(told, "the disk is full: no write is done");
  }

  #space(): DiskSpace {
    const { segmentBytes, roomBytes } = this.#options;
    const freeBytes = this.#freeBytes();
    const neededBytes = this.#neededBytes();
    if (this.#blocked) return { level: "none", freeBytes, neededBytes };
    if (!this.#refused && freeBytes >= neededBytes)
      return { level: "enough", freeBytes, neededBytes };
    const hasNext = this.#spares.length > 0 || (!this.#refused && freeBytes >= segmentBytes);
    const goesOn = hasNext || roomBytes() >= segmentBytes * lastRoomShare;
    return { level: goesOn ? "short" : "none", freeBytes, neededBytes };
  }

  #freeBytes(): number {
    return this.#options.files.freeBytesSync(this.#options.directory);
  }

  /** So much must be free for new data: the reserve, and the next segment if there is none yet. */
  #neededBytes(): number {
    return this.#reserveBytes() + (this.#spares.length > 0 ? 0 : this.#options.segmentBytes);
  }

  /** Asked for each time: a volume may have been made larger. */
  #reserveBytes(): number {
    const { files, directory, reserveBytes } = this.#options;
    if (reserveBytes !== undefined) return reserveBytes;
    const share = files.totalBytesSync(directory) * limits.diskReserveMaxRatio;
    return Math.min(limits.diskReserveBytes, Math.floor(share));
  }

  /** Spares that are kept at most. */
  get #sparesMax(): number {
    if (this.#level !== "enough") return sparesMaxWhenFull;
    const isBusy = this.#options.clock.monotonicMs() < this.#busyUntilMs;
    return isBusy ? limits.checkpointSegmentsMaxCount : sparesMax;
  }

  #wake(): void {
    if (this.#working !== undefined || this.#stopped) return;
    const count = this.#spares.length;
    if (this.#returned.length === 0 && count > 0 && count <= this.#sparesMax) return;
    this.#working = this.#work();
  }

  async #work(): Promise<void> {
    try {
      // Let the caller finish first.
      await nextTurn(this.#options.clock);
      while (!this.#stopped && this.#mayTry && (await this.#workOnce())) {
        await nextTurn(this.#options.clock);
      }
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#working = undefined;
    }
    // Something may have come between the last look and the end.
    if (this.#mayTry && (this.#returned.length > 0 || this.#waiter !== undefined)) this.#wake();
  }

  /** One segment taken back or made; false when there is nothing to do. */
  async #workOnce(): Promise<boolean> {
    const returned = this.#returned[0];
    if (returned !== undefined) {
      await this.#takeBack(returned);
      this.#returned.shift();
    } else if (this.#spares.length > this.#sparesMax) {
      await this.#remove(pathOf(this.#options.directory, must(this.#spares.pop())));
    } else if (
      this.#spares.length === 0 &&
      (this.#waiter !== undefined || this.#freeBytes() >= this.#neededBytes())
    ) {
      await this.prepare();
    } else {
      this.#look();
      return false;
    }
    this.#refused = false;
    this.#look();
    return true;
  }

  /** May be called again when it could not be done to its end. */
  async #takeBack(returned: Returned): Promise<void> {
    const { files, directory, segmentBytes } = this.#options;
    const { path, length } = returned;
    if (returned.spare === undefined) {
      const isWanted = this.#spares.length < this.#sparesMax && length === segmentBytes;
      const name = isWanted ? this.#newName() : "";
      if (isWanted) await files.rename(path, pathOf(directory, name));
      else await files.unlink(path);
      returned.spare = name;
    }
    await files.syncDirectory(directory);
    if (returned.spare !== "") this.#offer(returned.spare);
  }

  async #remove(path: string): Promise<void> {
    const { files, directory } = this.#options;
    await files.unlink(path);
    await files.syncDirectory(directory);
  }

  /** Makes one spare now. Throws the file system's errors. */
  async prepare(): Promise<void> {
    const { files, directory, segmentBytes } = this.#options;
    const name = this.#newName();
    const path = pathOf(directory, name);
    files.openSync(`${path}.tmp`, "create").closeSync();
    let handle: FileHandle | undefined;
    let finished = false;
    try {
      handle = files.openSync(`${path}.tmp`, "append");
      const zeros = Buffer.alloc(Math.min(zeroBytes, segmentBytes));
      for (let at = 0; at < segmentBytes && !this.#stopped; at += zeros.length)
        await handle.write(zeros.subarray(0, Math.min(zeros.length, segmentBytes - at)), at);
      if (!this.#stopped) {
        await handle.syncData();
        finished = true;
      }
    } finally {
      handle?.closeSync();
      if (!finished) files.unlinkSync(`${path}.tmp`);
    }
    if (!finished) return;
    files.renameSync(`${path}.tmp`, path);
    this.#offer(name);
  }

  #offer(name: string): void {
    this.#spares.push(name);
    const waiter = this.#waiter;
    this.#waiter = undefined;
    waiter?.resolve();
  }

  #failed(error: unknown): void {
    if (isOutOfSpace(error) || isOutOfFiles(error)) {
      this.#refused ||= isOutOfSpace(error);
      this.#mayTry = false;
      if (!this.#patient) this.#rejectWaiter();
      this.#look();
      return;
    }
    this.#stopped = true;
    this.#timer?.cancel();
    this.#rejectWaiter();
    const { onFailure } = this.#options;
    onFailure(error instanceof Error ? error : new Error(errorText(error)));
  }

  #rejectWaiter(): void {
    const error = new TrubaError("STOPPED", "the log was closed while it waited for disk space");
    this.#waiter?.reject(error);
    this.#repeater?.reject(error);
    this.#waiter = undefined;
    this.#repeater = undefined;
  }

  #newName(): string {
    return `spare-${this.#nextNumber++}`;
  }
}

function sizeOf(files: FileSystem, path: string): number {
  const handle = files.openSync(path, "read");
  try {
    return handle.sizeSync();
  } finally {
    handle.closeSync();
  }
}
