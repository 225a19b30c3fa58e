/**
 * Ensures that one process owns a data folder. Three locks are taken in this order:
 *
 * 1. **The system's lock on the folder itself.** Linux: `flock` on the open folder. Node lacks that
 *    call, so the command `flock` (util-linux, BusyBox) locks an inherited descriptor. The lock
 *    outlives the command and ends with this process, however it exits. macOS: `O_EXLOCK` on the
 *    owner's file. Bind mounts, links, containers and another TMPDIR make no difference. The
 *    fallback is a listening socket named by device and inode, visible in one network namespace.
 * 2. **The socket of earlier versions**, named by the path, so that old and new exclude each other.
 * 3. **The owner's file** (folder-owner.ts), for two machines on one network volume, which may not
 *    see each other's locks.
 *
 * A leftover file never holds a lock, and deleting a file never lifts a lock.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode, TrubaError } from "../errors.ts";
import type { LockListener } from "./file-system.ts";
import { claimFolder, ownerFile, ownerText, type Paces, usualPaces } from "./folder-owner.ts";

/** A release function; `busy`: another process has the lock; `missing`: not available here. */
type Taken = (() => void) | "busy" | "missing";

/** A killed process takes time to exit, and an inspecting command holds the lock briefly. */
const patienceMs = 500;

const silent: LockListener = { note() {}, lost() {} };

export interface LockOptions {
  /** Tests try the ways of other systems. */
  readonly platform?: NodeJS.Platform;
  readonly listener?: LockListener | undefined;
  readonly paces?: Paces;
}

/** Throws TrubaError DATALOCKED with a text that names the owner. */
export async function lockFolder(
  directory: string,
  { platform = process.platform, listener = silent, paces = usualPaces }: LockOptions = {},
): Promise<{ release(): void }> {
  const held: (() => void)[] = [];
  const release = (): void => {
    for (const letGo of held.splice(0).toReversed()) letGo();
  };
  try {
    const system = await takeLocks(directory, platform, held);
    held.push(await claimFolder({ directory, platform, system, listener, paces }));
    return { release };
  } catch (error) {
    release();
    throw error;
  }
}

/** A message naming the folder's user; `undefined` if this machine sees none. Changes nothing. */
export async function userOfFolder(directory: string): Promise<string | undefined> {
  try {
    (await holdFolder(directory)).release();
    return undefined;
  } catch (error) {
    if (error instanceof TrubaError) return error.message;
    throw error;
  }
}

/** As {@link lockFolder}, against this machine only, and without writing to the folder. */
export async function holdFolder(directory: string): Promise<{ release(): void }> {
  const held: (() => void)[] = [];
  const release = (): void => {
    for (const letGo of held.splice(0).toReversed()) letGo();
  };
  try {
    await takeLocks(directory, process.platform, held);
    return { release };
  } catch (error) {
    release();
    throw error;
  }
}

/** Takes the first two locks, and says whether the first is the system's. */
async function takeLocks(
  directory: string,
  platform: NodeJS.Platform,
  held: (() => void)[],
): Promise<boolean> {
  const own = await patiently(() => systemLock(directory, platform));
  const folder = own === "missing" ? await patiently(() => holdInode(directory, platform)) : own;
  if (typeof folder === "string") throw inUse(directory, ownerText(directory));
  held.push(folder);
  const earlier = await patiently(() => holdPath(directory, platform));
  if (typeof earlier === "string") throw inUse(directory, "a process with an earlier version");
  held.push(earlier);
  return own !== "missing";
}

function inUse(directory: string, owner: string): TrubaError {
  return new TrubaError("DATALOCKED", `data directory "${directory}" is in use by ${owner}`);
}

async function patiently(take: () => Promise<Taken>): Promise<Taken> {
  const end = performance.now() + patienceMs;
  for (;;) {
    const taken = await take();
    if (taken !== "busy" || performance.now() >= end) return taken;
    await sleep(50);
  }
}

async function systemLock(directory: string, platform: NodeJS.Platform): Promise<Taken> {
  if (platform === "linux") return flock(directory);
  return platform === "darwin" ? openExclusively(ownerFile(directory)) : "missing";
}

async function flock(directory: string): Promise<Taken> {
  // Closed in programs that this process starts: they cannot keep the lock.
  const descriptor = fs.openSync(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
  const taken = await runFlock(descriptor);
  if (taken === "held") return () => fs.closeSync(descriptor);
  fs.closeSync(descriptor);
  return taken;
}

/** `missing` also where the command says that this file system has no locks. */
function runFlock(descriptor: number): Promise<"held" | "busy" | "missing"> {
  return new Promise((resolve) => {
    try {
      const stdio = ["ignore", "ignore", "pipe", descriptor] as const;
      const command = spawn("flock", ["-n", "-x", "3"], { stdio: [...stdio] });
      let complaint = "";
      command.stderr?.on("data", (text: Buffer) => (complaint += text.toString("latin1")));
      command.once("error", () => resolve("missing"));
      command.once("close", (code) => {
        if (code === 0) resolve("held");
        else resolve(code === 1 && complaint === "" ? "busy" : "missing");
      });
    } catch {
      // Node's permission model allows no programs.
      resolve("missing");
    }
  });
}

/** `O_EXLOCK | O_NONBLOCK` of BSD and macOS, which Node has no names for. */
const exclusiveFlags = 0x20 | 0x4;

function openExclusively(path: string): Taken {
  const { O_RDWR, O_CREAT } = fs.constants;
  try {
    const descriptor = fs.openSync(path, O_RDWR | O_CREAT | exclusiveFlags, 0o644);
    return () => fs.closeSync(descriptor);
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === "EAGAIN") return "busy";
    if (code === "ENOTSUP" || code === "EOPNOTSUPP") return "missing";
    throw error;
  }
}

async function holdInode(directory: string, platform: NodeJS.Platform): Promise<Taken> {
  const { dev, ino } = fs.statSync(directory, { bigint: true });
  const server = await hold(socketName(`${dev}:${ino}`, platform));
  return server === undefined ? "busy" : () => void server.close();
}

/**
 * Two folders may share a path: containers on the host's network, each with its own volume. So a
 * process that has locked the folder itself holds a second socket as a sign. A process that sees
 * the sign goes on without the path's socket. Earlier versions set no sign.
 */
async function holdPath(directory: string, platform: NodeJS.Platform): Promise<Taken> {
  const name = socketName(fs.realpathSync(directory), platform);
  const sign = `${name}+`;
  const server = await hold(name);
  if (server === undefined)
    return platform === "linux" && (await answers(sign)) ? () => {} : "busy";
  const signed = platform === "linux" ? await hold(sign) : undefined;
  return () => {
    signed?.close();
    server.close();
  };
}

function socketName(text: string, platform: NodeJS.Platform): string {
  const hash = createHash("sha256").update(text).digest("hex");
  // An abstract socket, which the kernel frees when the process ends.
  if (platform === "linux") return `\0truba-${hash}`;
  if (platform === "win32") return `\\\\.\\pipe\\truba-${hash}`;
  // A unix socket's path must fit in 103 bytes, and macOS's temporary directory takes half.
  return join(tmpdir(), `truba-${hash.slice(0, 32)}`);
}

async function hold(name: string): Promise<Server | undefined> {
  return (await listen(name)) ?? ((await removeStale(name)) ? await listen(name) : undefined);
}

/** Listens under the name; `undefined` if another does. */
function listen(name: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => {
      if (systemErrorCode(error) === "EADDRINUSE") resolve(undefined);
      else reject(error);
    });
    // Workers of `node:cluster` share a listening socket unless it is exclusive.
    server.listen({ path: name, exclusive: true }, () => {
      server.unref();
      resolve(server);
    });
  });
}

/**
 * Removes the socket file of a killed process; true if it did. Two processes that start together
 * can race here, and the later may remove the other's new socket. Linux and Windows have no such
 * file.
 */
async function removeStale(name: string): Promise<boolean> {
  if (name.startsWith("\0") || name.startsWith("\\\\") || (await answers(name))) return false;
  fs.rmSync(name, { force: true });
  return true;
}

/** Whether a process listens under the name. */
function answers(name: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const probe = connect(name, () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", (error) => {
      if (systemErrorCode(error) === "ECONNREFUSED") resolve(false);
      else reject(error);
    });
  });
}
