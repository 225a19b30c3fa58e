/** The refusals that keep two writers apart, with their remedies. */
import { TrubaError, systemErrorCode } from "../../base/errors.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { PieceHeader } from "./archive-format.ts";
import { stateName } from "./archive-state.ts";

const claimOption = "--archive-claim (claim: true in the library)";

interface Places {
  readonly url: string;
  readonly directory: string;
}

/** The archive belongs to another directory. No retry can change that. */
export class ArchiveRefusal extends TrubaError {
  /** Whether another node has deliberately taken the archive from this directory. */
  readonly isReplaced: boolean;

  constructor(text: string, isReplaced = false) {
    super("BADCONFIG", text);
    this.isReplaced = isReplaced;
  }
}

/** An empty start has found a writer that may be running. The directory itself is not locked. */
export class ArchiveLocked extends TrubaError {
  constructor(url: string, last: PieceHeader) {
    const remedy = last.promisesAlive
      ? "stop that node first, or wait for it with --wait-for-data (waitForData in the library)"
      : `it has not closed the archive, and runs without restore, so it sends no sign of life. If it is gone, start once with ${claimOption}`;
    const text = `the archive ${url} is in use by another node, which last wrote at ${timeText(last.timeMs)}; ${remedy}`;
    super("DATALOCKED", text);
  }
}

export function notEmpty({ url, directory }: Places, last: PieceHeader): ArchiveRefusal {
  const mayRun = last.kind !== "closed" && !last.promisesAlive;
  const further = mayRun ? `, and this once also with ${claimOption}, if its writer is gone` : "";
  const remedy =
    last.served > 0
      ? `To restore it, start with --archive-restore (restore: true in the library)${further}`
      : `If that node is gone, start once with ${claimOption}`;
  const contents = last.served > 0 ? "has data up to" : "was claimed by another node at";
  return new ArchiveRefusal(
    `the data directory ${directory} is empty, but the archive ${url} ${contents} ${timeText(last.timeMs)}. ${remedy}. For a new database, choose another archive`,
  );
}

export function otherDatabase({ url, directory }: Places, last: PieceHeader): ArchiveRefusal {
  return new ArchiveRefusal(
    `the archive ${url} belongs to another data directory than ${directory}, which last wrote at ${timeText(last.timeMs)}. Choose another archive. If ${directory} is to replace it, as after "truba restore", stop the other node and start once with ${claimOption}`,
  );
}

export function otherCluster(url: string, last: PieceHeader): ArchiveRefusal {
  return new ArchiveRefusal(
    `the archive ${url} belongs to another cluster, which last wrote at ${timeText(last.timeMs)}. Choose another archive. If this cluster was restored from it, start its nodes once with --archive-claim`,
  );
}

export function replacedCluster(url: string, last: PieceHeader): ArchiveRefusal {
  return new ArchiveRefusal(
    `another cluster has claimed the archive ${url}, and last wrote at ${timeText(last.timeMs)}. If it has replaced this cluster, stop this one. Otherwise give this one another archive`,
  );
}

export function oldCopy(places: Places, last: PieceHeader): ArchiveRefusal {
  const { url, directory } = places;
  return new ArchiveRefusal(
    `${directory} is an old copy: the archive ${url} has writes up to ${timeText(last.timeMs)} from another copy of it. ${choiceText(places)}`,
  );
}

/** `sinceMs` is the time of the oldest write that the archive lacks. */
export function replaced(places: Places, sinceMs: number | undefined): ArchiveRefusal {
  const { url, directory } = places;
  const lacking =
    sinceMs === undefined
      ? `Any writes that were not archived are still in ${directory}`
      : `The writes since ${timeText(sinceMs)} were not archived, and are only in ${directory}`;
  return new ArchiveRefusal(
    `another node has claimed the archive ${url}. ${lacking}; to read them, open it without the archive. ${choiceText(places)}`,
    true,
  );
}

export function ignoresCondition(url: string): TrubaError {
  const text = `the store of ${url} ignores "If-None-Match", so two nodes could overwrite each other's objects. If only one node ever writes there, set --archive-single-writer (singleWriter: true in the library), without restore`;
  return new TrubaError("BADCONFIG", text);
}

/** Whether an error comes from the store or the disk, and not from a bug. */
export function isOperational(error: unknown): boolean {
  return error instanceof TrubaError || /^E[A-Z]+$/.test(systemErrorCode(error) ?? "");
}

/** Whether the message is about damage of the archive, and not of the data directory. */
export function namesArchive(message: string): boolean {
  return message.includes("the archive ");
}

export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

function choiceText({ url, directory }: Places): string {
  return `For the archive's data, run "truba restore ${shellWord(url)} --data NEW". To continue the archive from this directory instead, stop any other node, delete ${directory}/${stateName}, and start once with ${claimOption}`;
}
