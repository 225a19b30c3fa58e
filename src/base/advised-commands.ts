/** The commands that messages advise for a damaged data directory. */
import { resolve } from "node:path";
import type { FileSystem } from "./files/file-system.ts";
import { shellWord } from "./shell-word.ts";

type Names = Pick<FileSystem, "existsSync">;

/** A path that ends in the directory's own name. */
export function namedPath(directory: string): string {
  const path = directory.replace(/[\\/]+$/, "");
  return /(^|[\\/])\.{0,2}$/.test(path) ? resolve(directory) : path;
}

/** A path that does not exist yet, such as `data-recovered-2`. */
export function unusedSibling(
  files: Names,
  directory: string,
  suffix: "recovered" | "old",
): string {
  const first = `${namedPath(directory)}-${suffix}`;
  let path = first;
  for (let number = 2; files.existsSync(path); number++) path = `${first}-${number}`;
  return path;
}

export function moveAsideCommand(files: Names, directory: string): string {
  return `mv ${shellWord(namedPath(directory))} ${shellWord(unusedSibling(files, directory, "old"))}`;
}

/** The dry run of a recovery. */
export function recoverCommand(files: Names, directory: string): string {
  return `truba recover --data ${shellWord(directory)} --to ${shellWord(unusedSibling(files, directory, "recovered"))}`;
}

export function runAdvice(command: string): string {
  return `run "${command}"`;
}

/** Whether a message has the {@link runAdvice} for one of Truba's own commands. */
export function advisesTrubaCommand(message: string): boolean {
  return message.includes('run "truba ');
}
