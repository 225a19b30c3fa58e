/** Parses the `archive` option of `open`. */
import { errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { openStore } from "../base/objects/open-store.ts";
import { onProcessExit } from "../base/process-exit.ts";
import { isUrl } from "../base/realm.ts";
import { shown } from "../base/shown-value.ts";
import type { Clock } from "../base/time/clock.ts";
import { durationText } from "../base/time/duration.ts";
import { type Duration, optionalMs } from "../client/duration.ts";
import { counterparts } from "../client/counterparts.ts";
import { type NamesOf, optionsOf } from "../client/options.ts";
import type { ArchiveOptions as NodeArchiveOptions } from "../node/archive/archive-options.ts";
import { mustLieApart } from "../node/archive/archive-place.ts";
import { checkArchiveOptions } from "../node/archive/archive-start.ts";
import { refuse } from "./node-options.ts";
import type { ArchiveOptions, MemoryOptions } from "./open-options.ts";

const keysAdvice = "pass credentials: () => ({ accessKeyId, secretAccessKey })";

const names: NamesOf<ArchiveOptions> = {
  url: true,
  every: true,
  keep: true,
  restore: true,
  claim: true,
  singleWriter: true,
  endpoint: { ifMissing: "pass the store's URL, or omit it to use AWS_ENDPOINT_URL or AWS" },
  region: true,
  credentials: true,
  credentialsFile: true,
  [counterparts]: {
    bucket: 'pass url: "s3://BUCKET/PREFIX"',
    accessKeyId: keysAdvice,
    secretAccessKey: keysAdvice,
  },
};

const ranges = {
  every: [limits.archiveEveryMinMs, limits.archiveEveryMaxMs],
  keep: [limits.archiveKeepMinMs, limits.archiveKeepMaxMs],
} as const;

/**
 * Call it once, because it resolves relative paths. Throws TrubaError BADCONFIG, whose message never
 * contains a key.
 */
export function readArchiveOption(
  { archive: option, memory, log = "own" }: Partial<MemoryOptions>,
  directory: string,
  clock: Clock,
): NodeArchiveOptions | undefined {
  if (option === undefined || option === false) return undefined;
  if (memory === true)
    refuse("archive needs a data directory; it cannot be used with { memory: true }");
  const isPlace = typeof option !== "object" || isUrl(option);
  const given = optionsOf<ArchiveOptions>(
    isPlace ? { url: option } : option,
    names,
    "archive",
    "BADCONFIG",
  );
  const { credentials } = given;
  if (credentials !== undefined && typeof credentials !== "function")
    refuse(`archive.credentials is not a function; ${keysAdvice}`);
  if (credentials !== undefined && given.credentialsFile !== undefined)
    refuse("archive has both credentials and credentialsFile; pass only one of them");
  const urlForms = "s3://BUCKET/PREFIX or a directory";
  const place = {
    url:
      textOf(given.url, isPlace ? "archive" : "archive.url", urlForms) ??
      refuse(`archive.url is not set; it must be ${urlForms}`),
    endpoint: textOf(given.endpoint, "archive.endpoint", "a URL"),
    region: textOf(given.region, "archive.region", "a name"),
    credentialsFile: textOf(given.credentialsFile, "archive.credentialsFile", "a path"),
    credentials,
  };
  const archive = {
    everyMs: msOf(given.every, "every"),
    keepMs: msOf(given.keep, "keep"),
    restore: switchOf(given.restore, "restore"),
    claim: switchOf(given.claim, "claim"),
    singleWriter: switchOf(given.singleWriter, "singleWriter"),
    store: openStore(place, clock),
    onExit: onProcessExit,
  };
  checkArchiveOptions({ dataDirectory: directory, archive, log: log === "own" ? undefined : log });
  mustLieApart(archive.store, directory);
  return archive;
}

function textOf(value: unknown, name: string, forms: string): string | undefined {
  if (isUrl(value)) return value.href;
  if (value === "") refuse(`${name} is empty; it must be ${forms}`);
  if (value === undefined || typeof value === "string") return value;
  return refuse(`${name} has type ${typeof value}; it must be ${forms}`);
}

function msOf(value: Duration | undefined, name: keyof typeof ranges): number | undefined {
  const [minMs, maxMs] = ranges[name];
  let ms: number | undefined;
  try {
    ms = optionalMs(value, `archive.${name}`);
  } catch (error) {
    refuse(errorText(error));
  }
  if (ms === undefined || (ms >= minMs && ms <= maxMs)) return ms;
  const range = `from ${durationText(minMs)} to ${durationText(maxMs)}`;
  return refuse(`archive.${name} is ${durationText(ms)}; it must be ${range}`);
}

function switchOf(value: unknown, name: string): boolean | undefined {
  if (value === undefined || typeof value === "boolean") return value;
  return refuse(`archive.${name} is ${shown(value)}; it must be true or false`);
}
