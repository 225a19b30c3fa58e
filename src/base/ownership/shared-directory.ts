/** A shared data directory, as a process sees it that does not own it, or not yet. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemErrorCode, TrubaError } from "../errors.ts";
import { privateModes } from "../files/file-system.ts";
import { limits } from "../limits.ts";
import type { Address, Connection } from "../network/network.ts";
import { NodeConnection } from "../network/node-connection.ts";
import { connectTo } from "./local-socket.ts";
import { claimPath, highestClaim, isCopy, recordedOwner, sharedSocketPath } from "./owner-files.ts";
import { attempt, describeOwner } from "./owner.ts";

/** No process listens, or it does not accept connections at the moment. */
const absentCodes: ReadonlySet<unknown> = new Set([
  "ENOENT",
  "ENOTDIR",
  "ENOTSOCK",
  "ENOTSUP",
  "ECONNREFUSED",
  "ECONNRESET",
  "EAGAIN",
]);

const dataNames = ["node.json", "wal", "partitions", "documents"];

export class SharedDirectory {
  /** Absolute, because the process may change its working directory before it takes over. */
  readonly path: string;
  readonly address: Address;

  constructor(path: string) {
    this.path = resolve(path);
    this.address = { host: "localhost", port: 0, path: join(sharedSocketPath(this.path)) };
  }

  get ownerText(): string {
    return describeOwner(recordedOwner(this.path));
  }

  /** Explains a failure to connect, if the owner could not create its socket in the directory. */
  get unreachableText(): string | undefined {
    const address = recordedOwner(this.path)?.address;
    if (address === undefined || process.platform === "win32" || isOurs(address)) return undefined;
    return `data directory "${this.path}" cannot hold a socket, so its owner (${this.ownerText}) listens at ${address}, which this process cannot reach; run both as one user with one temporary directory, or use another file system`;
  }

  /** The record of an owner that is starting. It changes with each heartbeat. */
  get startingRecord(): string | undefined {
    const { owner, text } = attempt(() => highestClaim(this.path)) ?? {};
    return owner?.restoring === true && owner.released !== true ? text : undefined;
  }

  get hasDatabase(): boolean {
    return fs.existsSync(`${this.path}/node.json`);
  }

  /** Resolves with `undefined` if no process listens. Throws the system's other errors. */
  async maybeConnect(): Promise<Connection | undefined> {
    for (const path of this.#socketPaths()) {
      try {
        return new NodeConnection(await connectTo(path));
      } catch (error) {
        if (!absentCodes.has(systemErrorCode(error))) throw error;
      }
    }
    return undefined;
  }

  /**
   * Whether a takeover may begin. A directory without its original claim may be half copied or half
   * deleted, so its files must first stay unchanged for a while.
   */
  async isAtRest(): Promise<boolean> {
    try {
      const claim = highestClaim(this.path);
      if (claim.number > 0 && !isCopy(this.path, claim)) return true;
    } catch (error) {
      // Another process is taking over. The lock reports any other error.
      if (systemErrorCode(error) === "DATALOCKED") return false;
    }
    const before = listing(this.path);
    await sleep(limits.sharedAtRestMs);
    return before === listing(this.path);
  }

  /**
   * Throws TrubaError BADCONFIG for another user's data. Root could open it, but would leave files
   * that the application cannot read.
   */
  checkUser(): void {
    const own = process.geteuid?.();
    const uid = attempt(() => fs.statSync(`${this.path}/node.json`).uid) ?? own;
    if (own === undefined || uid === own || uid === attempt(() => this.#userOfNewFiles())) return;
    const text = `data directory "${this.path}" belongs to user ${uid}, and this process runs as user ${own}; run it as user ${uid}`;
    throw new TrubaError("BADCONFIG", text);
  }

  /** Some mounts show one user for all files, whoever has created them. */
  #userOfNewFiles(): number {
    // If the process dies here, the next owner deletes a file of this name.
    const path = `${claimPath(this.path, 0)}.${randomBytes(8).toString("hex")}`;
    const descriptor = fs.openSync(path, "wx", privateModes.file);
    try {
      return fs.fstatSync(descriptor).uid;
    } finally {
      fs.closeSync(descriptor);
      fs.rmSync(path, { force: true });
    }
  }

  /** See shared-listener.ts. */
  *#socketPaths(): Iterable<string> {
    const isWindows = process.platform === "win32";
    if (!isWindows) yield sharedSocketPath(this.path);
    const owner = recordedOwner(this.path);
    if (owner === undefined) return;
    const { address } = owner;
    if (address === undefined || !(isWindows || isOurs(address))) return;
    // A copy of a directory has the address of the original's owner.
    const isOriginal = (): boolean =>
      owner.directory === fs.realpathSync.native(this.path) ||
      !isCopy(this.path, highestClaim(this.path));
    if (attempt(isOriginal) === true) yield address;
  }
}

/** After an owner's death, another user could create a temporary directory of the same name. */
function isOurs(socket: string): boolean {
  return attempt(() => fs.lstatSync(dirname(socket)).uid) === process.geteuid?.();
}

/** The names, sizes and times of a database's files. Others, such as a log file, may never rest. */
function listing(directory: string): string {
  const lines = (path: string): string[] => {
    const found = attempt(() => fs.statSync(path));
    const names = attempt(() => fs.readdirSync(path)) ?? [];
    const inner = names.flatMap((name) => lines(`${path}/${name}`));
    return [`${path} ${found?.size} ${found?.ctimeMs}`, ...inner];
  };
  return dataNames.flatMap((name) => lines(`${directory}/${name}`)).join("\n");
}
