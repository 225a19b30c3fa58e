/** What the owner of a data directory records about itself. Released versions read the same fields. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { hostname } from "node:os";

export interface Owner {
  readonly pid: number;
  readonly host: string;
  readonly since: string;
  /** Identifies the machine and its current boot. Outside Linux it is the host name. */
  readonly boot: string;
  /** The network namespace, which determines the lock sockets that the owner can see. */
  readonly network: string;
  /** The PID namespace. `pid` alone is ambiguous, because every container has a process 1. */
  readonly processes: string;
  /** Whether the owner holds the system lock. */
  readonly system: boolean;
  /** A random mark. */
  readonly run: string;
  /** Whether it sees the directory on a local disk. Version 0.6.0 lacks this field and the rest. */
  readonly local?: boolean;
  readonly device?: string;
  /** Versions of Node.js differ in how they name the lock sockets. */
  readonly runtime?: string;
  /** That of its claim. */
  readonly number?: number;
  /** The descriptor by which it keeps its claim open. */
  readonly descriptor?: number;
  /** That of the claim's file. A file with another inode is a copy. */
  readonly inode?: string;
  /** Where it serves a shared directory, if not at `truba.sock`. */
  readonly address?: string;
  /** The real path that belongs to `address`. A copy of the directory must not lead there. */
  readonly directory?: string;
  /** It will share the directory once it has started. A replay or a restore may take long. */
  readonly restoring?: boolean;
  readonly released?: boolean;
  /** See `DirectoryLock.newSinceMs`. `level` stands for the version. */
  readonly upgrade?: { readonly level: number; readonly sinceMs: number } | undefined;
}

export function thisProcess(directory: string, platform: NodeJS.Platform, system: boolean): Owner {
  const run = randomBytes(8).toString("hex");
  const host = hostname();
  return {
    pid: process.pid,
    host,
    since: new Date().toISOString(),
    boot:
      attempt(() => fs.readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim()) ?? host,
    // Without /proc, two containers must not seem to share a namespace.
    network: namespace("net") ?? (platform === "linux" ? run : host),
    processes: namespace("pid") ?? host,
    system,
    run,
    local: isOnLocalDisk(directory, platform),
    runtime: process.versions["bun"] ?? process.versions["deno"] ?? process.version,
    device: String(fs.statSync(directory).dev),
  };
}

export function describeOwner(owner: Owner | undefined): string {
  if (owner === undefined) return "another process";
  const { pid, host, since, processes } = owner;
  if (pid === process.pid && host === hostname() && processes === (namespace("pid") ?? host))
    return `this process, since ${since}`;
  return `process ${pid} on ${host}, since ${since}`;
}

/** One line of JSON. It is padded, so that it can be rewritten in place, even on a full disk. */
export function ownerLine(owner: Owner, beats: number, former = ""): string {
  return `${JSON.stringify({ ...owner, beats }).padEnd(Math.max(1_023, former.length - 1))}\n`;
}

/** Returns `undefined` for a file that is empty, or was read in the middle of a write. */
export function parseOwner(text: string): Owner | undefined {
  const owner = attempt((): unknown => JSON.parse(text));
  return isOwner(owner) ? owner : undefined;
}

/** Returns `undefined` if the action throws. */
export function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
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

/** Local file system types in statfs(2): ext, XFS, Btrfs, tmpfs, overlay, ZFS, F2FS, bcachefs. */
const localTypes: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0xca451a4e,
]);

function isOnLocalDisk(directory: string, platform: NodeJS.Platform): boolean {
  // Some platforms sign-extend the type.
  if (platform === "linux") return localTypes.has(fs.statfsSync(directory).type % 2 ** 32);
  // macOS has no fixed numbers for its types, but /tmp is always on the startup disk.
  return (
    platform === "darwin" && attempt(() => fs.statSync("/tmp").dev) === fs.statSync(directory).dev
  );
}

function namespace(kind: "net" | "pid"): string | undefined {
  return attempt(() => fs.readlinkSync(`/proc/self/ns/${kind}`));
}
