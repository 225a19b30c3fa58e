/**
 * A backup is whole, or it fails. One that lacks values may still be the best copy of all other
 * data, so it is sent to its end before it fails, and is saved under another name.
 */
import { TrubaError } from "../../base/errors.ts";
import { writeWholeFile } from "../../base/files/whole-file.ts";
import { shellWord } from "../../base/shell-word.ts";
import { type BackupReader, type BackupSummary, incompleteText } from "./backup-reader.ts";

/**
 * Replaces `path` with a whole backup, or else `path.incomplete` with one that lacks values.
 * Rejects with TrubaError DATADAMAGED in that case, and passes on all other errors.
 */
export async function saveBackup(
  path: string,
  chunks: AsyncIterable<Buffer>,
  reader: BackupReader,
): Promise<BackupSummary> {
  const suffix = (): string => (reader.lacksValues ? ".incomplete" : "");
  const saved = await writeWholeFile(path, checkedBackup(chunks, reader), suffix);
  const summary = reader.end();
  if (!reader.lacksValues) return summary;
  if (saved === undefined) throw incompleteStream(summary.damagedValues);
  const text = `${incompleteText(summary.damagedValues)}. It was saved as ${saved}, and ${path} was not changed. To list the affected items, run: truba backup verify ${shellWord(saved)}`;
  throw new TrubaError("DATADAMAGED", text);
}

/** Throws TrubaError DATADAMAGED after the last chunk, unless the backup is whole. */
export async function* wholeBackup(
  chunks: AsyncIterable<Buffer>,
  reader: BackupReader,
): AsyncGenerator<Buffer, void, void> {
  yield* checkedBackup(chunks, reader);
  if (reader.lacksValues) throw incompleteStream(reader.end().damagedValues);
}

export function incompleteStream(damagedValues: number): TrubaError {
  const text = `${incompleteText(damagedValues)}. To save all other data, back up to a file with "truba backup FILE" or db.backup(file)`;
  return new TrubaError("DATADAMAGED", text);
}

/** Yields the chunks while `reader` validates them. Throws if the backup is truncated. */
export async function* checkedBackup(
  chunks: AsyncIterable<Buffer>,
  reader: BackupReader,
): AsyncGenerator<Buffer, void, void> {
  try {
    for await (const chunk of chunks) {
      reader.push(chunk);
      yield chunk;
    }
  } catch (error) {
    // A node reports missing values after the trailer, and `end` then names them.
    if (!reader.lacksValues) throw error;
  }
  reader.end();
}
