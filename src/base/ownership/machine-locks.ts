/**
 * The locks that the operating system releases when a process ends. Released versions take them
 * too, so their names never change.
 *
 * - **The system lock.** Linux: `flock` on the open directory. Node lacks that call, so the `flock`
 *   command locks an inherited descriptor, and the lock outlives the command. macOS: `O_EXLOCK` on
 *   `owner.json`. Bind mounts, links and containers make no difference.
 * - **Two sockets**, named by the directory's inode and by its path. They are visible in one network
 *   namespace only.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import type { Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode } from "../errors.ts";
import { privateModes } from "../files/file-system.ts";
import { limits } from "../limits.ts";
import { listenAt, probe } from "./local-socket.ts";
import { inodeOf, inUse, ownerJsonPath } from "./owner-files.ts";

/** A release function; `busy`: another process has the lock; `missing`: not available here. */
type LockResult = (() => void) | "busy" | "missing";

export interface MachineLocks {
  readonly hasSystemLock: boolean;
  release(): void;
}

/** Tries each lock once. Throws TrubaError DATALOCKED. */
export async function takeMachineLocks(
  directory: string,
  platform: NodeJS.Platform,
): Promise<MachineLocks> {
  const held: (() => void)[] = [];
  const release = (): void => {
    for (const unlock of held.splice(0).toReversed()) unlock();
  };
  const keep = (result: LockResult, holder?: string): boolean => {
    if (result === "busy") throw inUse(directory, holder);
    if (result !== "missing") held.push(result);
    return result !== "missing";
  };
  try {
    const hasSystemLock = keep(await systemLock(directory, platform));
    if (!hasSystemLock || platform === "linux") keep(await holdInode(directory, platform));
    keep(await holdPath(directory, platform), "a process that runs an earlier version of Truba");
    return { hasSystemLock, release };
  } catch (error) {
    release();
    throw error;
  }
}

/** A process that was killed, or only inspects the directory, releases it soon. */
export async function retryWhileLocked<T>(take: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + limits.ownerLockRetryMs;
  for (;;) {
    try {
      return await take();
    } catch (error) {
      if (systemErrorCode(error) !== "DATALOCKED" || performance.now() >= endMs) throw error;
    }
    await sleep(50);
  }
}

async function systemLock(directory: string, platform: NodeJS.Platform): Promise<LockResult> {
  if (platform === "linux") return flock(directory);
  return platform === "darwin" ? openExclusively(ownerJsonPath(directory)) : "missing";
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
  const server = await hold(socketName(inodeOf(directory), platform));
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
    return platform === "linux" && (await probe(marker)) === "listening" ? () => {} : "busy";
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
  return listenAt(name, (socket) => socket.destroy()).catch((error: unknown) => {
    if (systemErrorCode(error) === "EADDRINUSE") return undefined;
    throw error;
  });
}

/**
 * Removes the socket file of a killed process, and returns whether it did. Two processes that start
 * together can race here, and the later one may remove the other's new socket. Linux and Windows
 * have no socket file.
 */
async function removeStale(name: string): Promise<boolean> {
  if (name.startsWith("\0") || name.startsWith("\\\\") || (await probe(name)) !== "refused")
    return false;
  fs.rmSync(name, { force: true });
  return true;
}
