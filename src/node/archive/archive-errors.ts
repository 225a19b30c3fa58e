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

interface WriterPlaces extends Places {
  /** The time of the oldest write that the archive lacks. */
  readonly sinceMs: number | undefined;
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

/** The directory is a copy of the archive's writer. It may serve, but not write the archive. */
export class CopyRefusal extends ArchiveRefusal {
  constructor({ url, directory }: Places) {
    super(
      `${directory} is a copy of the directory that wrote the archive ${url}. For a trial, remove the archive option and delete ${directory}/${stateName}. If the database has moved here, make sure that the original has stopped, and start once with ${claimOption}. If the copy may lack later writes, run "truba restore ${shellWord(url)} --data NEW" instead`,
    );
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
    `the archive ${url} belongs to another data directory than ${directory}, which last wrote at ${timeText(last.timeMs)}. For the archive's data, move ${directory} aside and run "truba restore ${shellWord(url)} --data ${shellWord(directory)}". For a separate database, choose another archive. Only if ${directory} is to replace the archive's data, as after that restore, stop the other node and start once with ${claimOption}`,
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

/** Either of the two may be the original. */
export function otherCopy(places: WriterPlaces, last: PieceHeader): ArchiveRefusal {
  const { url, directory } = places;
  return new ArchiveRefusal(
    `another copy of ${directory} has continued the archive ${url}, up to ${timeText(last.timeMs)}. ${lackingText(places)}. Find out which copy your clients have used. ${choiceText(places)}`,
  );
}

export function replaced(places: WriterPlaces): ArchiveRefusal {
  const text = `another node has claimed the archive ${places.url}. ${lackingText(places)}. ${choiceText(places)}`;
  return new ArchiveRefusal(text, true);
}

export function overtaken({ url, directory }: Places): ArchiveRefusal {
  return new ArchiveRefusal(
    `another node has claimed the archive ${url} before ${directory} served any client; move it aside, and restore the archive again`,
  );
}

export function unknownWriter(places: Places): ArchiveRefusal {
  const { url, directory } = places;
  return new ArchiveRefusal(
    `${directory}/${stateName} is damaged, so nothing shows that this directory was the last writer of the archive ${url}. ${choiceText(places)}`,
  );
}

export const spentClaimText = `this directory already writes the archive, so remove ${claimOption}: with it, any copy of the directory would take the archive`;

export function ignoresCondition(url: string): TrubaError {
  const text = `the store of ${url} ignores "If-None-Match", so two nodes could overwrite each other's objects. If only one node ever writes there, set --archive-single-writer (singleWriter: true in the library), without restore`;
  return new TrubaError("BADCONFIG", text);
}

/** Whether an error comes from the store or the disk, and not from a bug. */
export function isOperational(error: unknown): boolean {
  // Node has no name for some errors of the system, such as an exceeded quota.
  if (Error.isError(error) && "syscall" in error) return true;
  return error instanceof TrubaError || /^E[A-Z]+$/.test(systemErrorCode(error) ?? "");
}

/** Whether the message is about damage of the archive, and not of the data directory. */
export function namesArchive(message: string): boolean {
  return message.includes("the archive ");
}

export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

function lackingText({ directory, sinceMs }: WriterPlaces): string {
  const lacking =
    sinceMs === undefined
      ? `Any writes that were not archived are still in ${directory}`
      : `The writes since ${timeText(sinceMs)} were not archived, and are only in ${directory}`;
  return `${lacking}; to read them, open it without the archive`;
}

function choiceText({ url, directory }: Places): string {
  return `For the archive's data, run "truba restore ${shellWord(url)} --data NEW". To continue the archive from this directory instead, stop any other node, delete ${directory}/${stateName}, and start once with ${claimOption}`;
}
