/** `truba backup verify` for an archive. */
import { limits } from "../../../base/limits.ts";
import { timeText } from "../../../node/archive/archive-errors.ts";
import { stateName } from "../../../node/archive/archive-state.ts";
import {
  type VerifiedArchive,
  verifyArchive,
} from "../../../node/archive/reading/archive-verify.ts";
import { atFlag } from "../../../node/archive/reading/restore-point.ts";
import { lackingLines } from "../../../node/backup/lacking-items.ts";
import { CommandFailure } from "../../command-failure.ts";
import { processConfiguration } from "../../config/configuration.ts";
import { counted, jsonLine, print } from "../../output.ts";
import { systemEnvironment } from "../../system-environment.ts";
import { type ArchiveFlags, storeOfArgument } from "./archive-argument.ts";
import { outputFlushed, temporaryDirectory, withProgress } from "./backup-progress.ts";

export type VerifyFlags = ArchiveFlags & {
  readonly json: boolean;
  readonly config?: string | undefined;
};

export async function runVerifyArchive(
  url: string,
  { json, ...flags }: VerifyFlags,
): Promise<void> {
  const { values } = processConfiguration(flags);
  if (values === undefined) return;
  const environment = systemEnvironment();
  const result = await withProgress("Verify", (onProgress) => {
    const store = storeOfArgument(url, values, environment.clock);
    return verifyArchive(environment, { store, directory: temporaryDirectory("-"), onProgress });
  });
  await print(json ? jsonLine(result) : timesText(result) + purgesText(result));
  const faults = faultLines(result);
  if (faults.length > 0) {
    await outputFlushed();
    throw new CommandFailure([...faults, remedyText(result)].join("\n"));
  }
  if (!json)
    await print(
      `the archive is intact: ${counted(result.bases, "base")}, ${counted(result.pieces, "piece")}\n`,
    );
}

function timesText({ ranges, gaps }: VerifiedArchive): string {
  return ranges
    .map(({ fromMs, toMs, dataAtMs }) => {
      const times =
        dataAtMs === undefined
          ? ` to ${timeText(toMs)}`
          : `: a timed backup with the data of ${timeText(dataAtMs)}`;
      const line = `restorable  ${timeText(fromMs)}${times}\n`;
      const gap = gaps.find((each) => each.fromMs === toMs);
      if (gap === undefined) return line;
      const end = gap.toMs === null ? "the end" : timeText(gap.toMs);
      return `${line}gap         ${timeText(toMs)} to ${end}: ${gap.reason}\n`;
    })
    .join("");
}

function purgesText({ purges }: VerifiedArchive): string {
  const lines = purges
    .slice(-limits.archivePurgesShownMaxCount)
    .map(
      ({ kind, queue, beforeMs }) =>
        `${kind.padEnd(12)}of queue ${JSON.stringify(queue)}; the moment before is ${atFlag(beforeMs)}\n`,
    );
  if (purges.length > lines.length) lines.push("--json lists earlier purges and deletions\n");
  return lines.join("");
}

function faultLines({ damage, incomplete, problem, ranges }: VerifiedArchive): string[] {
  const lines = [...damage];
  for (const { base, lacking } of incomplete)
    lines.push(`${base} of the archive is incomplete`, ...lackingLines(lacking));
  if (problem === null) return lines;
  const last = ranges.at(-1);
  lines.push(
    `The newest state cannot be restored${damage.includes(problem) ? "" : `: ${problem}`}.`,
  );
  if (last !== undefined) lines.push(`The last time that can be restored is ${atFlag(last.toMs)}`);
  return lines;
}

function remedyText({ damage, incomplete, needsBase, isTimed }: VerifiedArchive): string {
  if (!needsBase)
    return "The newest state is not affected, and needs no repair. These objects are deleted when they expire.";
  if (damage.length + incomplete.length === 0)
    return "A running node uploads a base by itself; if this lasts, see the archive in its status.";
  const items =
    incomplete.length > 0 ? "Delete or replace these items in the database first. " : "";
  return isTimed
    ? `${items}If the cluster is running, its next timed backup does not depend on these objects.`
    : `${items}If the node still has its data directory DIR, make a new base: stop the node, delete DIR/${stateName}, and start it once with --archive-claim.`;
}
