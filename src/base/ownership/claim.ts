/** This process's claim on a directory: a numbered file with its record and its heartbeat. */
import * as fs from "node:fs";
import { errorText, isOutOfSpace, systemErrorCode, TrubaError } from "../errors.ts";
import { retryWhileBusySync } from "../files/busy-file.ts";
import { privateModes } from "../files/file-system.ts";
import type { Claimant } from "./former-owner.ts";
import {
  type ClaimFile,
  claimPath,
  highestClaim,
  inodeOf,
  inUse,
  isMissing,
  isSameClaim,
  numberedFiles,
} from "./owner-files.ts";
import { attempt, type Owner, ownerLine } from "./owner.ts";

export class Claim {
  readonly number: number;
  readonly #directory: string;
  readonly #path: string;
  /** It stays open, so that no other file can get its inode. */
  readonly #descriptor: number;
  #owner: Owner;
  #inode: string;
  #beats = 0;
  /** What the file holds. It is unknown after a failed write. */
  #line: string | undefined;

  private constructor({ directory, own }: Claimant, number: number, flags: "wx" | "r+") {
    this.number = number;
    this.#directory = directory;
    this.#path = claimPath(directory, number);
    this.#descriptor = fs.openSync(this.#path, flags, privateModes.file);
    const { dev, ino } = fs.fstatSync(this.#descriptor, { bigint: true });
    this.#inode = `${dev}:${ino}`;
    this.#owner = { ...own, number, descriptor: this.#descriptor, inode: String(ino) };
  }

  /**
   * Claims the number after `former`, whose owner must be gone. The claim holds only if `former` is
   * still the highest other claim afterwards. Throws TrubaError DATALOCKED or DISKFULL.
   */
  static after(claimant: Claimant, former: ClaimFile): Claim {
    const { directory } = claimant;
    const { claim, isReused } = Claim.#create(claimant, former);
    const isNext = claim.number > former.number;
    const mustFollow = (isRight: (other: ClaimFile) => boolean): void => {
      const other = highestClaim(directory, isNext ? claim.number : undefined);
      if (!isRight(other)) throw inUse(directory, other.owner);
    };
    try {
      // In a reused file, the record replaces the former one.
      if (isReused) mustFollow((other) => isSameClaim(other, former));
      claim.beat();
      mustFollow((other) =>
        isReused ? other.number === former.number : isSameClaim(other, former),
      );
      return claim;
    } catch (error) {
      if (isNext && attempt(() => claim.isInPlace()) === true)
        attempt(() => fs.unlinkSync(claim.#path));
      claim.close();
      throw error;
    }
  }

  /** A full disk must open, so that data can be deleted. There the former claim's file is reused. */
  static #create(claimant: Claimant, { number }: ClaimFile): { claim: Claim; isReused: boolean } {
    const { directory, own } = claimant;
    try {
      try {
        return { claim: new Claim(claimant, number + 1, "wx"), isReused: false };
      } catch (error) {
        if (!isOutOfSpace(error) || number === 0) throw error;
        // A link is exclusive too, and needs no inode.
        fs.linkSync(claimPath(directory, number), claimPath(directory, number + 1));
        return { claim: new Claim(claimant, number + 1, "r+"), isReused: true };
      }
    } catch (error) {
      if (systemErrorCode(error) === "EEXIST" || isMissing(error)) throw inUse(directory);
      if (!isOutOfSpace(error)) throw error;
      // Only the holder of the system lock may keep the number. Any other claimant sees the change.
      if (own.system && own.local === true && number > 0)
        return { claim: new Claim(claimant, number, "r+"), isReused: true };
      const text = `cannot lock data directory "${directory}": ${errorText(error)}; free some space on its disk`;
      throw new TrubaError("DISKFULL", text, { cause: error });
    }
  }

  /** Deletes the earlier claims. A former owner that is still alive thereby learns of its loss. */
  removeFormer(): void {
    for (const { number, suffix, path } of numberedFiles(this.#directory)) {
      const isOwn = number === this.number && ["", `.${this.#owner.run}`].includes(suffix);
      if (number <= this.number && !isOwn)
        retryWhileBusySync(() => fs.rmSync(path, { force: true }));
    }
    // On a full disk, that has made room for the record.
    if (this.#line === undefined) this.beat();
  }

  /** Rewrites the record, and returns whether that has worked. */
  beat(changes: Partial<Owner> = {}): boolean {
    this.#owner = { ...this.#owner, ...changes };
    const line = ownerLine(this.#owner, this.#beats++, this.#line);
    const bytes = attempt(() => fs.writeSync(this.#descriptor, line, 0));
    this.#line = bytes === Buffer.byteLength(line) ? line : undefined;
    // A network file system sends changes to its server when a writable descriptor is closed.
    if (this.#owner.local !== true) attempt(() => fs.closeSync(fs.openSync(this.#path, "r+")));
    return this.#line !== undefined;
  }

  /** Costs one `stat`. Throws the system's errors. */
  hasItsInode(): boolean {
    return inodeOf(this.#path) === this.#inode;
  }

  /** Whether the path still leads to this very file. Throws the system's errors. */
  isInPlace(): boolean {
    const inode = inodeOf(this.#path);
    if (this.#owner.local === true) return inode === this.#inode;
    // Here inode numbers may change or repeat. A copy has the mark too, but not the next heartbeat.
    if (inode !== this.#inode) this.beat();
    const text = fs.readFileSync(this.#path, "utf8");
    if (this.#line === undefined) return inode === this.#inode || text.includes(this.#owner.run);
    if (text === this.#line) this.#inode = inode;
    return text === this.#line;
  }

  close(): void {
    attempt(() => fs.closeSync(this.#descriptor));
  }
}
