/** The part of `truba verify` that checks the values on disk. */
import { must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { silentLogger } from "../../../base/logger.ts";
import { SystemClock } from "../../../base/time/system-clock.ts";
import { referringTables } from "../../../machines/threshold.ts";
import { namesOfRuns } from "../../../machines/workflows/run-names.ts";
import { readManifestState } from "../../../partition/manifest-state.ts";
import type { Manifest } from "../../../state/manifest.ts";
import { eachLiveRow } from "../../../state/sorted-file-merge.ts";
import { type ValueReport, checkValues } from "../../../values/files/value-check.ts";
import type { Replay } from "../../../wal/replay.ts";
import type { ProgressLine } from "../../output.ts";
import type { DataDirectory } from "../data-directory.ts";
import { hasPeers } from "./verify-advice.ts";
import type { DocumentsReport } from "./verify-documents.ts";

/**
 * `manifests` has the intact checkpoints by partition, and `replay` is that of an intact log.
 * Returns the number of damaged values that it has reported one by one.
 */
export async function verifyValues(
  directory: DataDirectory,
  {
    manifests,
    replay,
    progress,
  }: { manifests: ReadonlyMap<number, Manifest>; replay: Replay; progress: ProgressLine },
  result: DocumentsReport & { readonly values: ValueReport["totals"] },
): Promise<number> {
  // With PostgreSQL, the directory has only the rows.
  if (!(directory.identity instanceof TrubaError) && directory.identity.log !== undefined) return 0;
  const disk = { files: directory.files, clock: new SystemClock(), logger: silentLogger };
  try {
    const { totals, notes, damage } = await checkValues({
      ...disk,
      directory: directory.wal,
      hasPeers: hasPeers(directory),
      placesOf: (partition) => replay.group(partition).entries,
      checkpoints: new Map(
        [...manifests].flatMap(([id, { state }]) =>
          state === null ? [] : [[id, readManifestState(state, id)]],
        ),
      ),
      rows: {
        tables: referringTables,
        each(partition, visit) {
          const place = { ...disk, directory: directory.partition(partition), partition };
          return eachLiveRow(place, must(manifests.get(partition)).sortedFiles, visit);
        },
      },
      namesOf: namesOfRuns,
      onProgress: (bytes, totalBytes) => progress.update(bytes, totalBytes),
    });
    Object.assign(result.values, totals);
    result.notes.push(...notes);
    for (const { item, text } of damage) {
      const lost = `a value of ${item}, unless it was deleted after the last checkpoint`;
      result.damage.push({ code: "DATADAMAGED", text, lost });
    }
    return damage.length;
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    const lost = "the values that this file holds or describes";
    result.damage.push({ code: error.code, text: error.message, lost });
    return 0;
  } finally {
    progress.finish();
  }
}
