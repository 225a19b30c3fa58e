/** The command lines that `truba recover` and `truba verify` print as the next step. */
import { existsSync, statSync } from "node:fs";
import { moveAsideCommand, namedPath } from "../../../base/advised-commands.ts";
import { shellWord } from "../../../base/shell-word.ts";
import type { ConnectionFlags } from "../../connection-flags.ts";
import type { ArchiveFlags } from "./archive-argument.ts";
import type { ShapeFlags } from "./restore-shape.ts";

export interface RecoverFlags extends ConnectionFlags, ShapeFlags, Omit<ArchiveFlags, "at"> {
  readonly data: string;
  readonly to: string;
  readonly with?: readonly string[];
  readonly withoutArchive?: boolean;
  readonly emptyPartitions?: string | undefined;
  readonly listDamaged: boolean;
  readonly acceptDataLoss: boolean;
}

/** The token is a secret, so it is never printed. */
const printedFlags = [
  "data",
  "to",
  "with",
  "withoutArchive",
  "archiveEndpoint",
  "archiveRegion",
  "archiveCredentialsFile",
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

/** The line that puts the new directory in the place of the old one, which is kept. */
export function exchangeLine({ data, to }: Pick<RecoverFlags, "data" | "to">): string {
  const { uid, gid } = statSync(data);
  const [from, place] = [to, data].map((path) => shellWord(namedPath(path)));
  const owner = statSync(to).uid === uid ? [] : [`chown -R ${uid}:${gid} ${from}`];
  return `  ${[...owner, moveAsideCommand({ existsSync }, data), `mv ${from} ${place}`].join(" && ")}`;
}
