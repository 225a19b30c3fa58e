/**
 * Detects missing files, for example after a partial restore. The log no longer has their contents,
 * so the document would show an old state and reuse Ids.
 *
 * An operator accepts the loss with an empty file `given-up`, alone in the document's directory.
 * The document then starts empty and is fetched from peers.
 */
import { dirname } from "node:path";
import { recoverCommand, runAdvice } from "../../base/advised-commands.ts";
import { shellWord } from "../../base/shell-word.ts";
import { TrubaError } from "../../base/errors.ts";
import type { FileSystem } from "../../base/files/file-system.ts";
import { directoryOf } from "../document-name.ts";
import { type CheckpointHead, checkpointName, checkpointNumber } from "./checkpoint-format.ts";
import { recordFileName } from "./record-format.ts";

const givenUpName = "given-up";

/** Where the operator is told to move the files of a document that is given up. */
export function asideOf(directory: string): string {
  return `${directory}.damaged`;
}

/** Whether an operator has marked the document's files as lost. */
export function isGivenUp(files: FileSystem, directory: string): boolean {
  if (!files.existsSync(directory)) return false;
  const names = files.listSync(directory);
  return names.length === 1 && names[0] === givenUpName;
}

/**
 * Returns an error if `checkpoint`, named by the journal, is missing from the documents directory.
 */
export function missingCheckpoint(
  files: FileSystem,
  directory: string,
  { document, checkpoint }: { readonly document: string; readonly checkpoint: number },
): TrubaError | undefined {
  const own = `${directory}/${directoryOf(document)}`;
  if (!files.existsSync(directory)) return missing(directory, document);
  if (!files.existsSync(own)) return missing(own, document);
  const newest = Math.max(0, ...files.listSync(own).map((name) => checkpointNumber(name) ?? 0));
  if (newest >= checkpoint) return undefined;
  return missing(`${own}/${checkpointName(checkpoint)}`, document);
}

/**
 * Returns an error for the first history file that is missing from `names`, the directory listing.
 */
export function missingHistory(
  names: readonly string[],
  directory: string,
  { name: document, history }: CheckpointHead,
): TrubaError | undefined {
  const there = new Set(names);
  const lost = history.map(({ file }) => recordFileName("history", file));
  const first = lost.find((name) => !there.has(name));
  return first === undefined ? undefined : missing(`${directory}/${first}`, document);
}

/**
 * Adds the next steps to an error about the files in a document's directory. `truba recover` does
 * not apply if the node's log is in PostgreSQL.
 */
export function withRemedy(
  error: TrubaError,
  { files, directory }: { readonly files: FileSystem; readonly directory: string },
  hasOwnLog: boolean,
): TrubaError {
  const data = dirname(dirname(directory));
  const own = shellWord(directory);
  const giveUp = `mkdir -p ${own} && mv ${own} ${shellWord(asideOf(directory))} && mkdir ${own} && touch ${own}/${givenUpName}`;
  const recover = recoverCommand(files, data);
  const steps = [
    "With the node stopped, put the intact file back",
    `if another node has the document, run "${giveUp}" to fetch it at the next start`,
    ...(hasOwnLog ? [`if none has it, ${runAdvice(recover)} to save what is intact`] : []),
  ];
  return new TrubaError(error.code, `${error.message}. ${steps.join("; or, ")}`);
}

function missing(path: string, document: string): TrubaError {
  return new TrubaError("DATADAMAGED", `${path} is missing and holds part of document ${document}`);
}
