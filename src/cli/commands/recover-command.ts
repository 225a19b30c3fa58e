/** The command lines that `truba recover` and `truba verify` print as the next step. */
import { existsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { shellWord } from "../../base/shell-word.ts";
import type { ConnectionFlags } from "../connection-flags.ts";
import type { ShapeFlags } from "./restore-shape.ts";

export interface RecoverFlags extends ConnectionFlags, ShapeFlags {
  readonly data: string;
  readonly to: string;
  readonly with?: readonly string[];
  readonly emptyPartitions?: string | undefined;
  readonly listDamaged: boolean;
  readonly acceptDataLoss: boolean;
}

/** The token is a secret, so it is never printed. */
const printedFlags = [
  "data",
  "to",
  "with",
  "emptyPartitions",
  "partitions",
  "members",
  "name",
  "clusterId",
  "bump",
  "tls",
  "ca",
  "cert",
  "key",
  "listDamaged",
  "acceptDataLoss",
] as const satisfies readonly (keyof RecoverFlags)[];

/** Returns an indented line, without its end. */
export function recoverLine(flags: Partial<RecoverFlags>): string {
  const words = printedFlags.flatMap((name) => {
    const value = flags[name] ?? false;
    const flag = `--${name.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`;
    if (typeof value === "boolean") return value ? [flag] : [];
    return [value].flat().flatMap((each) => [flag, shellWord(each)]);
  });
  const note = flags.token === undefined ? "" : "\nSet TRUBA_TOKEN for it, or add --token again.";
  return `  truba recover ${words.join(" ")}${note}`;
}

/** Returns a path beside the directory that does not exist yet, such as `data-recovered-2`. */
export function unusedBeside(directory: string, suffix: string): string {
  const first = `${namedPath(directory)}-${suffix}`;
  let path = first;
  for (let number = 2; existsSync(path); number++) path = `${first}-${number}`;
  return path;
}

export function moveAsideCommand(data: string): string {
  return `mv ${shellWord(namedPath(data))} ${shellWord(unusedBeside(data, "old"))}`;
}

/** The line that puts the new directory in the place of the old one, which is kept. */
export function exchangeLine({ data, to }: Pick<RecoverFlags, "data" | "to">): string {
  const { uid, gid } = statSync(data);
  const [from, place] = [to, data].map((path) => shellWord(namedPath(path)));
  const owner = statSync(to).uid === uid ? [] : [`chown -R ${uid}:${gid} ${from}`];
  return `  ${[...owner, moveAsideCommand(data), `mv ${from} ${place}`].join(" && ")}`;
}

/** A path that ends in the directory's own name. */
export function namedPath(directory: string): string {
  const path = directory.replace(/[\\/]+$/, "");
  return /(^|[\\/])\.{0,2}$/.test(path) ? resolve(directory) : path;
}
