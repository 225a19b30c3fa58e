/**
 * Names and reads the files that record a directory's owner.
 *
 * - `owner.N`: a claim. The one with the highest number counts.
 * - `owner.N.RUN`: the socket that shows that the claimant is alive.
 * - `owner.no-flock`: a process without the system lock has been here, and needs those sockets.
 * - `owner.json`: the record of an owner before version 0.7.0, which keeps this version out while
 *   it is alive. It is empty otherwise.
 */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { systemErrorCode, TrubaError } from "../errors.ts";
import { attempt, describeOwner, type Owner, parseOwner } from "./owner.ts";

export interface OwnerFile {
  readonly text: string;
  readonly owner: Owner | undefined;
  /** Then `text` is the time of its last change, which still shows a heartbeat. */
  readonly isUnreadable?: boolean;
}

export interface ClaimFile extends OwnerFile {
  /** 0 if the directory has no claim. */
  readonly number: number;
}

export const noFile: OwnerFile = { text: "", owner: undefined };

export function claimPath(directory: string, number: number): string {
  return `${directory}/owner.${number}`;
}

export function noFlockPath(directory: string): string {
  return `${directory}/owner.no-flock`;
}

export function ownerJsonPath(directory: string): string {
  return `${directory}/owner.json`;
}

export function sharedSocketPath(directory: string): string {
  return `${directory}/truba.sock`;
}

export function namesSharedSocket(message: string): boolean {
  return message.includes("truba.sock");
}

/** Windows has a pipe in place of a claim's socket. */
export function claimPipe({ run }: Owner): string {
  return `\\\\.\\pipe\\truba-owner-${run}`;
}

/** Whether the file only serves to lock or share its directory, and holds no data. */
export function isOwnershipFile(name: string): boolean {
  return /^(owner\.(json|no-flock|\d+(\.[\da-f]{16}(\.new)?)?)|truba\.sock(\.d|\.new)?)$/.test(
    name,
  );
}

/** The claims and their sockets, in ascending order. */
export function numberedFiles(
  directory: string,
): { number: number; suffix: string; path: string }[] {
  const found = fs.readdirSync(directory).flatMap((name) => {
    const [, digits, suffix = ""] = /^owner\.(0|[1-9]\d{0,14})(\..+)?$/.exec(name) ?? [];
    if (digits === undefined || !isOwnershipFile(name)) return [];
    return { number: Number(digits), suffix, path: `${directory}/${name}` };
  });
  return found.sort((a, b) => a.number - b.number);
}

/** In ascending order. Throws TrubaError DATALOCKED if another process is just deleting one. */
export function readClaims(directory: string): ClaimFile[] {
  return numberedFiles(directory).flatMap(({ number, suffix, path }) => {
    if (suffix !== "") return [];
    const file = readOwnerFile(path);
    if (file === undefined) throw inUse(directory, "another process");
    return { number, ...file };
  });
}

/** Throws as {@link readClaims} does. */
export function highestClaim(directory: string, except?: number): ClaimFile {
  return (
    readClaims(directory).findLast(({ number }) => number !== except) ?? { number: 0, ...noFile }
  );
}

export function isSameClaim(a: ClaimFile, b: ClaimFile): boolean {
  return a.number === b.number && a.text === b.text;
}

export function isCopy(directory: string, { number, owner }: ClaimFile): boolean {
  const found = attempt(() => fs.statSync(claimPath(directory, number), { bigint: true }));
  return found !== undefined && owner?.inode !== undefined && owner.inode !== String(found.ino);
}

function readOwnerFile(path: string): OwnerFile | undefined {
  try {
    const text = fs.readFileSync(path, "utf8");
    return { text, owner: parseOwner(text) };
  } catch (error) {
    // Windows reports EPERM for a file that is being deleted.
    if (isMissing(error) || systemErrorCode(error) === "EPERM") return undefined;
    const isOurData = attempt(() => fs.readFileSync(`${dirname(path)}/node.json`)) !== undefined;
    if (systemErrorCode(error) !== "EACCES" || !isOurData) throw error;
    // Root has opened this user's directory.
    const { size, mtimeMs } = fs.statSync(path);
    return { text: size === 0 ? "" : String(mtimeMs), owner: undefined, isUnreadable: true };
  }
}

/** The record of an owner that makes no claims, because it has an older version. */
export function readOlderOwner(directory: string): OwnerFile | undefined {
  const file = readOwnerFile(ownerJsonPath(directory)) ?? noFile;
  return file.text === "" || file.owner?.local !== undefined ? undefined : file;
}

/** The last owner that has not released the directory. It may have died. */
export function recordedOwner(directory: string): Owner | undefined {
  const owner = attempt(() => readOlderOwner(directory)?.owner ?? highestClaim(directory).owner);
  return owner?.released === true ? undefined : owner;
}

export function inUse(
  directory: string,
  owner: Owner | string | undefined = recordedOwner(directory),
): TrubaError {
  const holder = typeof owner === "string" ? owner : describeOwner(owner);
  return new TrubaError("DATALOCKED", `data directory "${directory}" is in use by ${holder}`);
}

/** Device and inode. */
export function inodeOf(path: string): string {
  const { dev, ino } = fs.statSync(path, { bigint: true });
  return `${dev}:${ino}`;
}

export function isMissing(error: unknown): boolean {
  return /^(ENOENT|ENOTDIR|ESTALE)$/.test(systemErrorCode(error) ?? "");
}
