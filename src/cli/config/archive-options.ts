/** Derives the archive's store and settings from the configuration. */
import { TrubaError } from "../../base/errors.ts";
import type { ObjectStore } from "../../base/objects/object-store.ts";
import { openStore } from "../../base/objects/open-store.ts";
import { onProcessExit } from "../../base/process-exit.ts";
import type { Clock } from "../../base/time/clock.ts";
import { SystemClock } from "../../base/time/system-clock.ts";
import type { ArchiveOptions } from "../../node/archive/archive-options.ts";
import { mustLieApart } from "../../node/archive/archive-place.ts";
import { checkArchiveOptions } from "../../node/archive/archive-start.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { type OptionName, type OptionValues, keyOf, options } from "./options.ts";

/** Sends no request. Throws TrubaError BADCONFIG. */
export function archiveStoreOf(values: OptionValues, url: string, clock: Clock): ObjectStore {
  const { archiveEndpoint: endpoint, archiveRegion: region } = values;
  return openStore(
    { url, endpoint, region, credentialsFile: values.archiveCredentialsFile },
    clock,
  );
}

/** Throws TrubaError BADCONFIG. */
export function archiveOptions(
  values: OptionValues,
  clock: Clock,
  onWaiting?: () => void,
): ArchiveOptions | undefined {
  if (values.archive === undefined) return undefined;
  const archive = {
    store: archiveStoreOf(values, values.archive, clock),
    everyMs: values.archiveEvery,
    keepMs: values.archiveKeep,
    backupEveryMs: values.archiveBackupEvery,
    restore: values.archiveRestore,
    claim: values.archiveClaim,
    singleWriter: values.archiveSingleWriter,
    onWaiting,
    onExit: onProcessExit,
  };
  const { data: dataDirectory, join = [] } = values;
  const log = values.log === "own" ? undefined : values.log;
  checkArchiveOptions({ dataDirectory, archive, log, cluster: { join } });
  mustLieApart(archive.store, dataDirectory);
  return archive;
}

/** What would keep a node from starting, or leave it without the backup that was meant. */
export function archiveProblems(
  values: OptionValues,
  sources: ReadonlyMap<OptionName, string>,
): ConfigurationProblem[] {
  const archiveSource = sources.get("archive");
  if (archiveSource === undefined)
    return [...sources].flatMap(([name, source]) => {
      const { parse, default: standard = "" } = options[name];
      // A template may spell out every default.
      if (!name.startsWith("archive") || values[name] === parse(standard)) return [];
      return { source, text: `${keyOf(name)} requires archive, the place of the backup` };
    });
  try {
    archiveOptions(values, new SystemClock());
    return [];
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    return [{ source: archiveSource, text: error.message }];
  }
}
