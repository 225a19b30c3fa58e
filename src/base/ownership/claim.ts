/** This process's claim on a directory: a numbered file with its record and its heartbeat. */
import * as fs from "node:fs";
import { errorText, systemErrorCode, TrubaError } from "../errors.ts";
import { retryWhileBusySync } from "../files/busy-file.ts";
import { privateModes } from "../files/file-system.ts";
import type { Claimant } from "./former-owner.ts";
import {
  type ClaimFile,
  claimPath,
  highestClaim,
  inodeOf,
  inUse,
  isOutOfSpace,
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
    this.#owner = { ...own, descriptor: this.#descriptor, inode: String(ino) };
  }

  /**
   * Claims the number after `former`, whose owner must be gone. The claim holds only if `former` is
   * still the highest other claim afterwards. Throws TrubaError DATALOCKED or DISKFULL.
   */
  static after(claimant: Claimant, former: ClaimFile): Claim {
    const { directory } = claimant;
    const claim = Claim.#create(claimant, former);
    const isReused = claim.number === former.number;
    try {
      claim.beat();
      const other = highestClaim(directory, claim.number);
      if (isReused ? other.number < claim.number : isSameClaim(other, former)) return claim;
      throw inUse(directory, other.owner);
    } catch (error) {
      if (!isReused && attempt(() => claim.isInPlace()) === true)
        attempt(() => fs.unlinkSync(claim.#path));
      claim.close();
      throw error;
    }
  }

  static #create(claimant: Claimant, former: ClaimFile): Claim {
    const { directory, own } = claimant;
    try {
      return new Claim(claimant, former.number + 1, "wx");
    } catch (error) {
      if (systemErrorCode(error) === "EEXIST") throw inUse(directory);
      if (!isOutOfSpace(error)) throw error;
      // Only the holder of the system lock may reuse a file. Any other claimant sees it change.
      if (own.system && own.local === true && former.number > 0)
        return new Claim(claimant, former.number, "r+");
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
    const line = ownerLine(this.#owner, this.#beats++);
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
