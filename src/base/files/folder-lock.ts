/**
 * Ensures that only one process uses a data directory. Three locks are taken in this order:
 *
 * 1. **An OS lock on the directory itself.** Linux: `flock` on the open directory. Node lacks that
 *    call, so the `flock` command (util-linux, BusyBox) locks an inherited descriptor. The lock
 *    outlives the command and ends with this process, however it exits. macOS: `O_EXLOCK` on the
 *    owner file. Bind mounts, links, containers and a different TMPDIR make no difference. The
 *    fallback is a listening socket named by device and inode, visible in one network namespace.
 * 2. **The socket that earlier versions use**, named by the path, so that old and new versions
 *    exclude each other.
 * 3. **The owner file** (folder-owner.ts), for two machines on one network volume, which may not
 *    see each other's locks.
 *
 * A leftover file never holds a lock, and deleting a file never releases a lock.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode, TrubaError } from "../errors.ts";
import { type LockListener, privateModes } from "./file-system.ts";
import {
  claimFolder,
  ownerFile,
  ownerText,
  type HeartbeatTiming,
  defaultHeartbeatTiming,
} from "./folder-owner.ts";

/** A release function; `busy`: another process has the lock; `missing`: not available here. */
type LockResult = (() => void) | "busy" | "missing";

/** How long a busy lock is retried: a killed or inspecting process releases it soon. */
const defaultRetryForMs = 500;

const silent: LockListener = { note() {}, lost() {} };

export interface LockOptions {
  /** Lets tests exercise the locking methods of other platforms. */
  readonly platform?: NodeJS.Platform;
  readonly listener?: LockListener | undefined;
  readonly paces?: HeartbeatTiming;
  /** How long a busy directory is retried. */
  readonly retryForMs?: number;
}

/** Throws TrubaError DATALOCKED with a message that names the owner. */
export async function lockFolder(
  directory: string,
  {
    platform = process.platform,
    listener = silent,
    paces = defaultHeartbeatTiming,
    retryForMs,
  }: LockOptions = {},
): Promise<{ release(): void }> {
  const held: (() => void)[] = [];
  const release = (): void => {
    for (const unlock of held.splice(0).toReversed()) unlock();
  };
  try {
    const system = await takeLocks(directory, platform, held, retryForMs);
    held.push(await claimFolder({ directory, platform, system, listener, paces }));
    return { release };
  } catch (error) {
    release();
    throw error;
  }
}

/** Describes the local process that uses the directory, if there is one. Writes nothing. */
export async function userOfFolder(directory: string): Promise<string | undefined> {
  try {
    (await holdFolder(directory)).release();
    return undefined;
  } catch (error) {
    if (error instanceof TrubaError) return error.message;
    throw error;
  }
}

/** Like {@link lockFolder}, but excludes only local processes and does not write any file. */
export async function holdFolder(directory: string): Promise<{ release(): void }> {
  const held: (() => void)[] = [];
  const release = (): void => {
    for (const unlock of held.splice(0).toReversed()) unlock();
  };
  try {
    await takeLocks(directory, process.platform, held);
    return { release };
  } catch (error) {
    release();
    throw error;
  }
}

/** Takes the first two locks. Returns whether the first is an OS lock instead of a socket. */
async function takeLocks(
  directory: string,
  platform: NodeJS.Platform,
  held: (() => void)[],
  retryForMs?: number,
): Promise<boolean> {
  const own = await withRetries(() => systemLock(directory, platform), retryForMs);
  const folder =
    own === "missing" ? await withRetries(() => holdInode(directory, platform), retryForMs) : own;
  if (typeof folder === "string") throw inUse(directory, ownerText(directory));
  held.push(folder);
  const earlier = await withRetries(() => holdPath(directory, platform));
  if (typeof earlier === "string")
    throw inUse(directory, "a process that runs an earlier version of Truba");
  held.push(earlier);
  return own !== "missing";
}

function inUse(directory: string, owner: string): TrubaError {
  return new TrubaError("DATALOCKED", `data directory "${directory}" is in use by ${owner}`);
}

async function withRetries(
  take: () => Promise<LockResult>,
  retryForMs = defaultRetryForMs,
): Promise<LockResult> {
  const end = performance.now() + retryForMs;
  for (;;) {
    const taken = await take();
    if (taken !== "busy" || performance.now() >= end) return taken;
    await sleep(50);
  }
}

async function systemLock(directory: string, platform: NodeJS.Platform): Promise<LockResult> {
  if (platform === "linux") return flock(directory);
  return platform === "darwin" ? openExclusively(ownerFile(directory)) : "missing";
}

async function flock(directory: string): Promise<LockResult> {
  // Opened close-on-exec, so other child processes cannot keep the lock alive.
  const descriptor = fs.openSync(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
  const taken = await runFlock(descriptor);
  if (taken === "held") return () => fs.closeSync(descriptor);
  fs.closeSync(descriptor);
  return taken;
}

/** Resolves with `missing` if there is no `flock` command, or the file system has no locks. */
function runFlock(descriptor: number): Promise<"held" | "busy" | "missing"> {
  return new Promise((resolve) => {
    try {
      const stdio = ["ignore", "ignore", "pipe", descriptor] as const;
      const command = spawn("flock", ["-n", "-x", "3"], { stdio: [...stdio] });
      let stderrText = "";
      command.stderr?.on("data", (text: Buffer) => (stderrText += text.toString("latin1")));
      command.once("error", () => resolve("missing"));
      command.once("close", (code) => {
        if (code === 0) resolve("held");
        else resolve(code === 1 && stderrText === "" ? "busy" : "missing");
      });
    } catch {
      // Node's permission model forbids child processes.
      resolve("missing");
    }
  });
}

/** `O_EXLOCK | O_NONBLOCK` on BSD and macOS. Node has no constant for `O_EXLOCK`. */
const exclusiveFlags = 0x20 | 0x4;

function openExclusively(path: string): LockResult {
  const { O_RDWR, O_CREAT } = fs.constants;
  try {
    const descriptor = fs.openSync(path, O_RDWR | O_CREAT | exclusiveFlags, privateModes.file);
    return () => fs.closeSync(descriptor);
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === "EAGAIN") return "busy";
    if (code === "ENOTSUP" || code === "EOPNOTSUPP") return "missing";
    throw error;
  }
}

async function holdInode(directory: string, platform: NodeJS.Platform): Promise<LockResult> {
  const { dev, ino } = fs.statSync(directory, { bigint: true });
  const server = await hold(socketName(`${dev}:${ino}`, platform));
  return server === undefined ? "busy" : () => void server.close();
}

/**
 * Two different directories can have the same path: containers on the host's network, each with its
 * own volume. So a process that has locked the directory itself also holds a marker socket. A
 * process that sees the marker continues without the path's socket. Earlier versions set no marker.
 */
async function holdPath(directory: string, platform: NodeJS.Platform): Promise<LockResult> {
  const name = socketName(fs.realpathSync(directory), platform);
  const marker = `${name}+`;
  const server = await hold(name);
  if (server === undefined)
    return platform === "linux" && (await isListening(marker)) ? () => {} : "busy";
  const markerServer = platform === "linux" ? await hold(marker) : undefined;
  return () => {
    markerServer?.close();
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

/** Listens on the socket. Resolves with `undefined` if another process already does. */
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
 * Removes the socket file of a killed process, and returns whether it did. Two processes that start
 * together can race here, and the later one may remove the other's new socket. Linux and Windows
 * have no socket file.
 */
async function removeStale(name: string): Promise<boolean> {
  if (name.startsWith("\0") || name.startsWith("\\\\") || (await isListening(name))) return false;
  fs.rmSync(name, { force: true });
  return true;
}

/** Whether a process is listening on the socket. */
function isListening(name: string): Promise<boolean> {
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
