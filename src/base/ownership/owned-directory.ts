/**
 * **Invariant: only the process with the highest claim in a directory changes its data, and only
 * while its path still leads to that claim.**
 *
 * A process becomes the owner in four steps:
 *
 * 1. It takes the machine's locks (machine-locks.ts). They exclude most rivals, but not those in a
 *    container without `flock`, or on another machine.
 * 2. It makes sure that the owner of the highest claim is gone (former-owner.ts).
 * 3. It listens on a socket, so that others can tell whether it is alive (claim-socket.ts).
 * 4. It creates the next claim exclusively, and yields unless the claim of step 2 is still the
 *    highest of the others (claim.ts). So each claim has one successor, however long a process
 *    pauses. Only the successor deletes an owner's claim.
 *
 * The owner then looks for its claim before it opens, renames or deletes a file, every second, and
 * after syncs. Once the claim is gone, every such call fails, so no more writes are acknowledged.
 *
 * One case depends on time. If nothing shows whether the former owner is alive, step 2 waits out its
 * heartbeat. An owner that was only paused stops when it wakes, but completes the calls under way.
 */
import * as fs from "node:fs";
import { TrubaError } from "../errors.ts";
import { maxLevel } from "../feature-level.ts";
import { type DirectoryLock, type LockListener, privateModes } from "../files/file-system.ts";
import { limits } from "../limits.ts";
import { ClaimSocket } from "./claim-socket.ts";
import { Claim } from "./claim.ts";
import { awaitFormerClaim, awaitOlderOwner, type Claimant } from "./former-owner.ts";
import { probe, removeTemporarySocket } from "./local-socket.ts";
import { type MachineLocks, retryWhileLocked, takeMachineLocks } from "./machine-locks.ts";
import {
  claimPath,
  highestClaim,
  inodeOf,
  isMissing,
  noFlockPath,
  ownerJsonPath,
  readOlderOwner,
} from "./owner-files.ts";
import { attempt, describeOwner, thisProcess } from "./owner.ts";

export interface LockOptions {
  /** Lets tests exercise the locking methods of other platforms. */
  readonly platform?: NodeJS.Platform;
  readonly listener?: LockListener | undefined;
  /** For tests. See the limits `owner…Ms`. */
  readonly timing?: Timing;
  /** The lock of a shared directory is tried only once. */
  readonly isShared?: boolean;
}

type Timing = Readonly<Record<"ownerCheckMs" | "ownerHeartbeatMs" | "ownerSilenceMs", number>>;

interface Parts {
  readonly claimant: Claimant;
  /** That of the directory, from before it was locked. */
  readonly inode: string;
  readonly locks: MachineLocks;
  readonly socket: ClaimSocket;
  readonly claim: Claim;
  readonly timing: Timing;
}

export class OwnedDirectory implements DirectoryLock {
  readonly path: string;
  /** Called after each periodic check, to restore deleted sockets. They must not reject. */
  readonly upkeep = new Set<() => Promise<void>>();
  readonly #parts: Parts;
  readonly #timer: NodeJS.Timeout;
  #listener: LockListener | undefined;
  #newSinceMs: number | undefined;
  #loss: TrubaError | undefined;
  #isReleased = false;
  /** Wall time, because monotonic time stands still while a machine sleeps. */
  #checkedMs = Date.now();
  #syncCheckedMs = -Infinity;
  #beatMs = performance.now();
  #isProbing = false;

  private constructor(parts: Parts) {
    this.#parts = parts;
    this.path = parts.claimant.directory;
    this.upkeep.add(() => parts.socket.ensure());
    this.#timer = setInterval(() => this.#tick(), parts.timing.ownerCheckMs).unref();
  }

  /** Throws TrubaError DATALOCKED, with a message that names the owner, or DISKFULL. */
  static take(directory: string, options: LockOptions = {}): Promise<OwnedDirectory> {
    const take = (): Promise<OwnedDirectory> => OwnedDirectory.#take(directory, options);
    return options.isShared === true ? take() : retryWhileLocked(take);
  }

  static async #take(directory: string, options: LockOptions): Promise<OwnedDirectory> {
    const { platform = process.platform, listener, timing = limits, isShared = false } = options;
    const inode = inodeOf(directory);
    const locks = await takeMachineLocks(directory, platform);
    let socket: ClaimSocket | undefined;
    let owned: OwnedDirectory | undefined;
    try {
      const own = thisProcess(directory, platform, locks.hasSystemLock);
      const note = (text: string): void => listener?.note(text);
      const claimant = { directory, platform, own, note, silentMs: timing.ownerSilenceMs };
      if (platform === "linux" && !own.system)
        attempt(() => fs.closeSync(fs.openSync(noFlockPath(directory), "a", privateModes.file)));
      const former = await awaitFormerClaim(claimant);
      const older = await awaitOlderOwner(claimant);
      socket = new ClaimSocket(claimant, former.number + 1, isShared);
      await socket.ensure();
      const claim = Claim.after(claimant, former);
      if (isShared) claim.beat({ restoring: true });
      owned = new OwnedDirectory({ claimant, inode, locks, socket, claim, timing });
      owned.check();
      claim.removeFormer();
      // The file itself stays, because macOS locks it.
      if (readOlderOwner(directory)?.text === older.text)
        attempt(() => fs.truncateSync(ownerJsonPath(directory)));
      if (former.owner?.upgrade?.level === maxLevel)
        owned.newSinceMs = former.owner.upgrade.sinceMs;
      const address = former.owner?.address;
      if (address !== undefined && (await probe(address)) === "refused")
        removeTemporarySocket(address);
      owned.#listener = listener;
      return owned;
    } catch (error) {
      if (owned === undefined) socket?.remove();
      owned?.release();
      socket?.close();
      locks.release();
      throw error;
    }
  }

  get isHeld(): boolean {
    attempt(() => this.check());
    return this.#loss === undefined && !this.#isReleased;
  }

  get newSinceMs(): number | undefined {
    return this.#newSinceMs;
  }

  set newSinceMs(sinceMs: number | undefined) {
    if (sinceMs === this.#newSinceMs || !this.isHeld) return;
    this.#newSinceMs = sinceMs;
    const upgrade = sinceMs === undefined ? undefined : { level: maxLevel, sinceMs };
    this.#parts.claim.beat({ upgrade });
  }

  /** Throws TrubaError DATALOCKED unless the directory is held, or the system's error if in doubt. */
  check(): void {
    if (this.#loss !== undefined) throw this.#loss;
    if (this.#isReleased)
      throw new TrubaError("DATALOCKED", `data directory "${this.path}" has been released`);
    const nowMs = Date.now();
    if (this.#isInPlace()) {
      this.#checkedMs = nowMs;
      return;
    }
    const loss = (this.#loss = this.#lossError());
    // The caller is in the middle of a file operation.
    queueMicrotask(() => this.#listener?.lost(loss));
    throw loss;
  }

  /** A cheaper {@link check}, for every read. It throws only for a certain loss. */
  checkInode(): void {
    if (attempt(() => this.#parts.claim.hasItsInode()) !== true) attempt(() => this.check());
    this.checkAfterPause();
  }

  /** On a fast disk, a `stat` after every sync would measurably slow a lone writer. */
  checkAfterSync(): void {
    const nowMs = performance.now();
    if (nowMs - this.#syncCheckedMs < limits.ownerSyncCheckMs) return this.checkAfterPause();
    this.#syncCheckedMs = nowMs;
    this.checkInode();
  }

  /** The cheapest check, for every write: it makes up for a periodic check that is overdue. */
  checkAfterPause(): void {
    if (Math.abs(Date.now() - this.#checkedMs) > 2 * this.#parts.timing.ownerCheckMs)
      attempt(() => this.check());
    if (this.#loss !== undefined) throw this.#loss;
  }

  /** Records where this process serves a shared directory. */
  publish(address: string): void {
    this.check();
    this.#parts.claim.beat({ address, directory: fs.realpathSync.native(this.path) });
  }

  /** See `Owner.restoring`. */
  noteServing(): void {
    if (this.isHeld) this.#parts.claim.beat({ restoring: false });
  }

  /** Leaves no trace in a directory without data. To others, it is as if it had been replaced. */
  erase(): void {
    this.check();
    for (const path of [noFlockPath(this.path), claimPath(this.path, this.#parts.claim.number)])
      fs.rmSync(path, { force: true });
    this.#parts.socket.remove();
  }

  release(): void {
    const { claim, socket, locks } = this.#parts;
    if (this.#isReleased) return;
    this.#listener = undefined;
    clearInterval(this.#timer);
    // If the release is not recorded, the closed socket stays as proof.
    if (this.isHeld && claim.beat({ released: true })) socket.remove();
    this.#isReleased = true;
    claim.close();
    socket.close();
    locks.release();
  }

  #tick(): void {
    const { claim, claimant, timing } = this.#parts;
    if (!this.isHeld) return;
    for (const restore of this.upkeep) void restore();
    const silentMs = performance.now() - this.#beatMs;
    if (silentMs < timing.ownerHeartbeatMs) return;
    const isUrgent = silentMs >= timing.ownerSilenceMs - timing.ownerHeartbeatMs;
    if (isUrgent || claimant.own.local !== true) return this.#beat();
    if (this.#isProbing) return;
    // A write would block the event loop while the file system is frozen for a snapshot. So a
    // harmless change in the thread pool goes first. An urgent heartbeat does not wait for that
    // pool, because the application may keep it busy.
    this.#isProbing = true;
    fs.utimes(claimPath(this.path, claim.number), new Date(), new Date(), () => {
      this.#isProbing = false;
      if (this.isHeld) this.#beat();
    });
  }

  #beat(): void {
    this.#beatMs = performance.now();
    this.#parts.claim.beat();
  }

  #isInPlace(): boolean {
    const { claim, claimant, inode } = this.#parts;
    try {
      return claim.isInPlace() && (claimant.own.local !== true || inodeOf(this.path) === inode);
    } catch (error) {
      if (isMissing(error)) return false;
      throw error;
    }
  }

  #lossError(): TrubaError {
    const { claim, inode } = this.#parts;
    const highest = attempt(() => highestClaim(this.path));
    let what = `has lost its file owner.${claim.number}, so it may have been emptied or replaced`;
    if (!fs.existsSync(this.path)) what = "was deleted or moved while it was open";
    else if (attempt(() => inodeOf(this.path)) !== inode) what = "was replaced while it was open";
    else if ((highest?.number ?? 0) > claim.number)
      what = `was taken over by ${describeOwner(highest?.owner)}`;
    return new TrubaError("DATALOCKED", `data directory "${this.path}" ${what}`);
  }
}
