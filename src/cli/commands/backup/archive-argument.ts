/** Tells an archive from a backup file, and parses the flags that only an archive has. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { errorText } from "../../../base/errors.ts";
import { bareText } from "../../../base/files/user-text.ts";
import type { ObjectStore } from "../../../base/objects/object-store.ts";
import { openStore } from "../../../base/objects/open-store.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { shown } from "../../../base/shown-value.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { folders } from "../../../node/archive/archive-format.ts";
import { timeMsOf } from "../../../protocol/moment.ts";
import { badUsage } from "../../command-failure.ts";
import { archiveStoreOf } from "../../config/archive-options.ts";
import type { OptionValues } from "../../config/options.ts";
import { pathArgument } from "../../path-argument.ts";

const storeFlags = {
  archiveEndpoint: "--archive-endpoint",
  archiveRegion: "--archive-region",
  archiveCredentialsFile: "--archive-credentials-file",
} as const;

export type ArchiveFlags = Readonly<Partial<Record<keyof typeof storeFlags | "at", string>>>;

/** Throws CommandFailure for a data directory, or if a flag does not fit the source. */
export function isArchive(source: string, flags: ArchiveFlags): boolean {
  if (isRemote(source)) return true;
  const path = source === "-" ? undefined : pathArgument("FILE", source);
  const isMissing = path !== undefined && !existsSync(path);
  const [, surplus] = Object.entries(storeFlags).find(([name]) => name in flags) ?? [];
  if (surplus !== undefined)
    throw badUsage(
      `${surplus} is for an archive at s3://BUCKET/PREFIX, but ${shown(source)} is not one`,
    );
  if (path === undefined || isMissing || !statSync(path).isDirectory()) {
    if (flags.at === undefined) return false;
    throw badUsage(
      isMissing
        ? `there is no archive in ${path}: the directory does not exist`
        : "--at needs an archive, because a backup file holds only one moment; omit --at, or specify s3://BUCKET/PREFIX or the archive's directory",
    );
  }
  if (!existsSync(join(path, "node.json"))) return true;
  const data = `--data ${shellWord(path)}`;
  throw badUsage(
    `${path} is a data directory, not an archive; specify the place that its archive option names. To check the directory, run "truba verify ${data}"; to copy it, "truba backup FILE ${data}"`,
  );
}

/** Tells an archive from a data directory, which may have lost any of its files. */
export function isArchivePlace(source: string): boolean {
  return isRemote(source) || existsSync(join(source, folders.bases));
}

/** Throws TrubaError BADCONFIG. */
export function storeOfArgument(url: string, values: OptionValues, clock: Clock): ObjectStore {
  // The configured S3 settings must not prevent reading a local copy of the bucket.
  return isRemote(url) ? archiveStoreOf(values, url, clock) : openStore({ url }, clock);
}

/** Parses `--at` to ms since 1970. Throws CommandFailure. */
export function atMsOf({ at }: ArchiveFlags): number | undefined {
  if (at === undefined) return undefined;
  const text = bareText(at);
  const [, day, time = "00:00:00"] = /^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:[\d:.]+))?$/.exec(text) ?? [];
  if (day !== undefined)
    throw badUsage(
      `--at is ${shown(at)}, which has no time zone; for UTC write --at ${day}T${time}Z, or add an offset such as +01:00`,
    );
  try {
    return timeMsOf(text, "--at");
  } catch (error) {
    throw badUsage(errorText(error));
  }
}

/** Includes mistyped URLs, for which the store has the better message. */
export function isRemote(source: string): boolean {
  return (
    /^(?!file:)([a-z][a-z\d+.-]+:\/|s3:|s3;?\/\/)/i.test(bareText(source)) && !existsSync(source)
  );
}
