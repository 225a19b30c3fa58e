/**
 * `owner.json` names a data directory's owner for error messages, and carries a heartbeat for other
 * machines. It is one JSON line of fixed length, written in place so that a copy of the directory
 * never misses it. It is empty while there is no owner.
 *
 * The file acts as a lock only for processes that cannot see the owner's OS lock: another machine
 * on a network volume, or a container that lacks `flock`. Such a process waits for a heartbeat, and
 * takes over the directory if none arrives.
 */
import * as fs from "node:fs";
import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { TrubaError } from "../errors.ts";
import { type LockListener, privateModes } from "./file-system.ts";

export interface HeartbeatTiming {
  /** The interval between heartbeats. */
  readonly beatMs: number;
  /** How long an owner may go without a heartbeat before it loses the directory. */
  readonly silentMs: number;
  /** If two machines write their names at once, the name that remains after this time wins. */
  readonly settleMs: number;
}

export const defaultHeartbeatTiming: HeartbeatTiming = {
  beatMs: 5_000,
  silentMs: 20_000,
  settleMs: 500,
};

const fileBytes = 512;

interface Owner {
  readonly pid: number;
  readonly host: string;
  readonly since: string;
  /** Identifies the machine and its current boot. */
  readonly boot: string;
  /** The network namespace, which determines the lock sockets that the owner can see. */
  readonly network: string;
  /** The PID namespace. `pid` alone is ambiguous, because every container has a process 1. */
  readonly processes: string;
  /** Whether the owner holds an OS lock instead of the fallback socket. */
  readonly system: boolean;
  readonly run: string;
}

export interface FolderClaim {
  readonly directory: string;
  readonly platform: NodeJS.Platform;
  readonly system: boolean;
  readonly listener: LockListener;
  readonly paces: HeartbeatTiming;
}

export function ownerFile(directory: string): string {
  return `${directory}/owner.json`;
}

/** Describes the directory's owner, according to the file. */
export function ownerText(directory: string): string {
  const owner = parseOwner(read(ownerFile(directory)));
  if (owner === undefined) return "another process";
  const { pid, host, since, processes } = owner;
  if (pid === process.pid && host === hostname() && processes === namespace("pid"))
    return `this process, since ${since}`;
  return `process ${pid} on ${host}, since ${since}`;
}

/**
 * Writes the owner file and starts the heartbeat. The caller must hold the other locks. Throws
 * TrubaError DATALOCKED if another machine is using the directory.
 */
export async function claimFolder(claim: FolderClaim): Promise<() => void> {
  const { directory, platform, system, listener, paces } = claim;
  const path = ownerFile(directory);
  const refuse = (): never => {
    const text = `data directory "${directory}" is in use by ${ownerText(directory)}`;
    throw new TrubaError("DATALOCKED", text);
  };
  const volume = platform === "linux" ? volumeOf(directory) : "unknown";
  const own: Owner = {
    pid: process.pid,
    host: hostname(),
    since: new Date().toISOString(),
    boot: systemText(() => fs.readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim()),
    network: namespace("net"),
    processes: namespace("pid"),
    system,
    run: randomUUID(),
  };
  const before = read(path);
  if (before !== "" && !isGone(parseOwner(before), own, volume)) {
    const seconds = paces.silentMs / 1_000;
    const former = ownerText(directory);
    const text = `${directory} was last used by ${former}, perhaps on another machine`;
    listener.note(`${text}; waiting up to ${seconds} s for its heartbeat`);
    const now = await waitForChange(path, before, paces.silentMs);
    if (now === before) listener.note(`no heartbeat from ${former}; taking over ${directory}`);
    else if (now !== "") refuse();
  }
  write(path, own, "w");
  if (volume === "shared") {
    await sleep(paces.settleMs);
    if (parseOwner(read(path))?.run !== own.run) refuse();
  }
  return keepAlive(claim, own, system && volume === "local");
}

/** `certain`: a takeover is impossible, so the heartbeat does not check for one. */
function keepAlive(
  { directory, listener, paces }: FolderClaim,
  own: Owner,
  certain: boolean,
): () => void {
  const path = ownerFile(directory);
  let beats = 0;
  const timer = setInterval(() => {
    const other = certain ? undefined : parseOwner(read(path));
    if (other === undefined || other.run === own.run) return write(path, own, "r+", ++beats);
    clearInterval(timer);
    const text = `data directory "${directory}" was taken over by ${ownerText(directory)}`;
    listener.lost(new TrubaError("DATALOCKED", text));
  }, paces.beatMs).unref();
  return () => {
    clearInterval(timer);
    if (parseOwner(read(path))?.run === own.run) ignoringFailure(() => fs.truncateSync(path));
  };
}

/** Whether the former owner has certainly exited, because this process holds the same lock. */
function isGone(former: Owner | undefined, own: Owner, volume: Volume): boolean {
  if (former === undefined) return own.system && volume === "local";
  const sameLock = former.system ? own.system : !own.system && former.network === own.network;
  return sameLock && (volume === "local" || former.boot === own.boot);
}

/** Polls the file for up to `forMs` until its content changes. Returns the last content read. */
async function waitForChange(path: string, before: string, forMs: number): Promise<string> {
  const end = performance.now() + forMs;
  let now = before;
  while (now === before && performance.now() < end) {
    await sleep(Math.min(250, forMs / 10));
    now = read(path);
  }
  return now;
}

type Volume = "local" | "shared" | "unknown";

/** Local file system types in statfs(2): ext, XFS, Btrfs, tmpfs, overlay, ZFS, F2FS, bcachefs. */
const localTypes: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0xca451a4e,
]);

function volumeOf(directory: string): Volume {
  // Some platforms sign-extend the type.
  return localTypes.has(fs.statfsSync(directory).type % 2 ** 32) ? "local" : "shared";
}

function namespace(kind: "net" | "pid"): string {
  return systemText(() => fs.readlinkSync(`/proc/self/ns/${kind}`));
}

function systemText(take: () => string): string {
  try {
    return take();
  } catch {
    // Not Linux, or /proc is hidden: identify the machine by its host name.
    return hostname();
  }
}

function parseOwner(text: string): Owner | undefined {
  try {
    const owner: unknown = JSON.parse(text);
    return isOwner(owner) ? owner : undefined;
  } catch {
    // The file is empty, or was read in the middle of a write.
    return undefined;
  }
}

function isOwner(value: unknown): value is Owner {
  if (typeof value !== "object" || value === null) return false;
  const fields = new Map<string, unknown>(Object.entries(value));
  const texts = ["host", "since", "boot", "network", "processes", "run"];
  return (
    texts.every((name) => typeof fields.get(name) === "string") &&
    Number.isSafeInteger(fields.get("pid")) &&
    typeof fields.get("system") === "boolean"
  );
}

function read(path: string): string {
  try {
    return fs.readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/**
 * Ignores failures such as a full disk or a removed directory. The file is needed only for messages
 * and by other machines, which will notice the missing heartbeat.
 */
function write(path: string, owner: Owner, mode: "w" | "r+", beats = 0): void {
  const text = JSON.stringify({ ...owner, beats });
  ignoringFailure(() => {
    const descriptor = fs.openSync(path, mode, privateModes.file);
    try {
      fs.writeSync(descriptor, `${text.padEnd(fileBytes - 1)}\n`, 0);
    } finally {
      fs.closeSync(descriptor);
    }
  });
}

function ignoringFailure(action: () => void): void {
  try {
    action();
  } catch {
    // The owner file is best effort; see `write`.
  }
}
