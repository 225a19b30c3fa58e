/** A client's wait for the archive, with a timeout. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Clock } from "../../base/time/clock.ts";
import { durationText } from "../../base/time/duration.ts";
import type { Archive } from "./archive.ts";

export interface ArchiveWait {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Rejects as `Archive.archived` does, or with TrubaError NOTARCHIVED. */
export async function untilArchived(
  archive: Archive | undefined,
  clock: Clock,
  { timeoutMs, signal }: ArchiveWait,
): Promise<void> {
  if (archive?.report === undefined) throw noArchive();
  signal?.throwIfAborted();
  const over = new AbortController();
  const abort = (): void => over.abort(signal?.reason);
  const timer = clock.after(timeoutMs, () => over.abort(behind(archive)));
  onAbort(signal, abort);
  try {
    await archive.archived(over.signal);
  } catch (error) {
    throw over.signal.aborted ? over.signal.reason : error;
  } finally {
    timer.cancel();
    offAbort(signal, abort);
  }
}

export function noArchive(): TrubaError {
  const text =
    "the node runs without an archive; start it with --archive (archive in the library, in every process of a shared directory)";
  return new TrubaError("BADCONFIG", text);
}

function behind({ report }: Archive): TrubaError {
  const { url, lagMs = 0, problem = "an upload is still under way" } = report ?? {};
  const text = `the archive ${url} is ${durationText(Math.ceil(lagMs))} behind: ${problem}`;
  return new TrubaError("NOTARCHIVED", text);
}
