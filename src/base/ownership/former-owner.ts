/** Decides whether a directory's former owner is gone: by proof, or else by its silence. */
import { setTimeout as sleep } from "node:timers/promises";
import { probe } from "./local-socket.ts";
import {
  type ClaimFile,
  claimPipe,
  highestClaim,
  inUse,
  isCopy,
  numberedFiles,
  type OwnerFile,
  readOlderOwner,
  sharedSocketPath,
} from "./owner-files.ts";
import { describeOwner, type Owner } from "./owner.ts";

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
export function awaitFormerClaim(claimant: Claimant): Promise<ClaimFile> {
  const read = (): ClaimFile => highestClaim(claimant.directory);
  return awaitEnd(claimant, read, (claim) => judgeClaim(claimant, claim));
}

/** The same for an owner of version 0.6.0 or older. Resolves with whether it has left its record. */
export async function awaitOlderOwner(claimant: Claimant): Promise<boolean> {
  const read = (): OwnerFile =>
    readOlderOwner(claimant.directory) ?? { text: "", owner: undefined };
  return (await awaitEnd(claimant, read, (file) => judgeOlder(claimant, file))).text !== "";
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
    return "which shares no system lock with this process, and has left no socket";
  return "perhaps on another machine or mount";
}

async function judgeClaim(claimant: Claimant, claim: ClaimFile): Promise<Verdict> {
  const { directory, platform, own } = claimant;
  const { number, owner } = claim;
  if (number === 0 || owner?.released === true) return "gone";
  const answers = await Promise.all(socketsOf(claimant, claim).map(probe));
  if (answers.includes("listening")) return "alive";
  const isLocal = own.local === true && owner?.local !== false;
  const isRefused = answers.length > 0 && answers.every((answer) => answer === "refused");
  if (isLocal && ((isRefused && platform === "linux") || isCopy(directory, claim))) return "gone";
  return holdsItsLock(own, owner, isLocal) ? "gone" : "unknown";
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
  return (isSameLock && isLocal) || (isSameMount && (isSameLock || former.network === own.network));
}
