/** Decides whether a directory's former owner is gone: by proof, or else by its silence. */
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode } from "../errors.ts";
import { probe } from "./local-socket.ts";
import {
  type ClaimFile,
  claimPath,
  claimPipe,
  highestClaim,
  inodeOf,
  inUse,
  isCopy,
  noFile,
  numberedFiles,
  type OwnerFile,
  readClaims,
  readOlderOwner,
  sharedSocketPath,
} from "./owner-files.ts";
import { attempt, describeOwner, type Owner } from "./owner.ts";

/** A process that holds the machine's locks on a directory. */
export interface Claimant {
  readonly directory: string;
  readonly platform: NodeJS.Platform;
  readonly own: Owner;
  /** How long an owner may go without a heartbeat before it loses the directory. */
  readonly silentMs: number;
  note(text: string): void;
}

type Verdict = "alive" | "gone" | "unknown";

/** Resolves with the highest claim once its owner is gone. Throws TrubaError DATALOCKED. */
export async function awaitFormerClaim(claimant: Claimant): Promise<ClaimFile> {
  const { directory } = claimant;
  const read = (): ClaimFile => highestClaim(directory);
  const highest = await awaitEnd(claimant, read, (claim) => judgeClaim(claimant, claim));
  // That claimant may have died just before it would have yielded to a lower claim.
  for (const claim of readClaims(directory))
    if (claim.number < highest.number && (await judgeClaim(claimant, claim)) === "alive")
      throw inUse(directory, claim.owner);
  return highest;
}

/** The same for an owner of version 0.6.0 or older. */
export function awaitOlderOwner(claimant: Claimant): Promise<OwnerFile> {
  const read = (): OwnerFile => readOlderOwner(claimant.directory) ?? noFile;
  return awaitEnd(claimant, read, (file) => judgeOlder(claimant, file));
}

async function awaitEnd<File extends OwnerFile>(
  claimant: Claimant,
  read: () => File,
  judge: (file: File) => Promise<Verdict>,
): Promise<File> {
  const { directory, silentMs } = claimant;
  const pollMs = Math.min(100, silentMs / 20);
  const first = JSON.stringify(read());
  // Time is counted in polls, because the owner may have been paused together with this process.
  for (let polls = 0; ; polls++) {
    const file = read();
    const verdict = await judge(file);
    if (verdict === "gone") return file;
    if (verdict === "alive" || JSON.stringify(file) !== first) throw inUse(directory);
    const former = describeOwner(file.owner);
    if (polls * pollMs >= silentMs) {
      claimant.note(`no heartbeat from ${former}; taking over ${directory}`);
      return file;
    }
    // A claim that is just being written or released needs no message.
    if (polls === 3)
      claimant.note(
        `${directory} was last used by ${former}, ${doubt(claimant.own, file.owner)}; waiting up to ${silentMs / 1_000} s for its heartbeat`,
      );
    await sleep(pollMs);
  }
}

function doubt(own: Owner, former: Owner | undefined): string {
  if (own.local === true && former?.local !== false)
    return "which has left no socket or lock that proves its end";
  return "perhaps on another machine or mount";
}

async function judgeClaim(claimant: Claimant, claim: ClaimFile): Promise<Verdict> {
  const { directory, platform, own } = claimant;
  const { number, owner } = claim;
  // The file is being reused, and still has the former record.
  if ((owner?.number ?? number) !== number) return "unknown";
  if (number === 0 || owner?.released === true) return "gone";
  const answers = await Promise.all(socketsOf(claimant, claim).map(probe));
  if (answers.includes("listening")) return "alive";
  const verdict = judgeProcess(claimant, claim);
  if (verdict !== "unknown" || claim.isUnreadable === true) return verdict;
  const isLocal = own.local === true && owner?.local !== false;
  const isRefused = answers.length > 0 && answers.every((answer) => answer === "refused");
  if (isLocal && ((isRefused && platform === "linux") || isCopy(directory, claim))) return "gone";
  return holdsItsLock(own, owner, isLocal) ? "gone" : "unknown";
}

/** Works within one PID namespace on Linux. */
function judgeProcess({ directory, own }: Claimant, { number, owner }: ClaimFile): Verdict {
  const isVisible = owner?.boot === own.boot && owner.processes === own.processes;
  if (!isVisible || own.boot === own.host || own.processes === own.host) return "unknown";
  try {
    process.kill(owner.pid, 0);
    // The process id alone may have been reused.
    const open = inodeOf(`/proc/${owner.pid}/fd/${owner.descriptor}`);
    return open === attempt(() => inodeOf(claimPath(directory, number))) ? "alive" : "unknown";
  } catch (error) {
    return systemErrorCode(error) === "ESRCH" ? "gone" : "unknown";
  }
}

/** If the claim has no record yet, any socket with its number may be its owner's. */
function socketsOf({ directory, platform }: Claimant, { number, owner }: ClaimFile): string[] {
  if (platform === "win32") return owner === undefined ? [] : [claimPipe(owner)];
  return numberedFiles(directory)
    .filter((file) =>
      owner === undefined
        ? file.number === number && /^\.\w+$/.test(file.suffix)
        : file.suffix === `.${owner.run}`,
    )
    .map(({ path }) => path);
}

async function judgeOlder(claimant: Claimant, { text, owner }: OwnerFile): Promise<Verdict> {
  const { directory, platform, own } = claimant;
  if (text === "") return "gone";
  // A refusal proves nothing here: the socket may be that of an earlier owner.
  if ((await probe(sharedSocketPath(directory))) === "listening") return "alive";
  // Such an owner held either the system lock or the socket.
  if (owner?.system === true && !own.system) return "unknown";
  // On macOS, a record with a boot id comes from a virtual machine.
  const isLocal = own.local === true && (platform === "linux" || owner?.boot === owner?.host);
  return holdsItsLock(own, owner, isLocal) ? "gone" : "unknown";
}

/** Whether this process holds a lock that the former owner would hold if it were alive. */
function holdsItsLock(own: Owner, former: Owner | undefined, isLocal: boolean): boolean {
  // A power failure can leave a record empty.
  if (former === undefined) return own.system && isLocal;
  const isSameLock = former.system && own.system;
  // Two mounts of one volume need not share their locks.
  const isSameMount = former.boot === own.boot && (former.device ?? own.device) === own.device;
  const isSameSocket =
    former.network === own.network && (former.runtime ?? own.runtime) === own.runtime;
  return (isSameLock && isLocal) || (isSameMount && (isSameLock || isSameSocket));
}
