/** Writes a stream to a file that appears under its name only when it is complete and durable. */
import { rmSync } from "node:fs";
import * as fs from "node:fs/promises";
import { dirname } from "node:path";
import { limits } from "../limits.ts";
import { retryWhileBusy } from "./busy-file.ts";
import { privateModes } from "./file-system.ts";
import { NodeFileSystem } from "./node-file-system.ts";
import { randomHex } from "../random.ts";
import { SystemRandom } from "../system-random.ts";

/**
 * The file is readable only by its owner, and replaces any existing file. If the call rejects, for
 * example because `chunks` throws, nothing has changed. A killed process leaves `PATH.….partial`
 * behind. A device or a named pipe is written directly.
 *
 * `suffix` is called after the last chunk, and can divert the data to a file beside the given one.
 * Resolves with the path of the new file, or with `undefined` for a device or a pipe.
 */
export async function writeWholeFile(
  given: string,
  chunks: AsyncIterable<Uint8Array>,
  suffix: () => string,
): Promise<string | undefined> {
  const found = await fs.stat(given).catch(() => undefined);
  if (found?.isFile() === false) return fs.writeFile(given, chunks).then(() => undefined);
  // Replace the target of a symbolic link, not the link itself.
  const path = found === undefined ? given : await fs.realpath(given);
  // Two writers of one path must not share a temporary file.
  const partial = `${path}.${randomHex(new SystemRandom(), 4)}.partial`;
  const file = await fs.open(partial, "wx", privateModes.file);
  const remove = (): void => rmSync(partial, { force: true });
  process.once("exit", remove);
  try {
    await writeAll(file, chunks).finally(() => file.close());
    await retryWhileBusy(() => fs.rename(partial, path + suffix()));
  } finally {
    process.off("exit", remove);
    remove();
  }
  await new NodeFileSystem().syncDirectory(dirname(path));
  return path + suffix();
}

/** Syncing gigabytes at once would stall the syncs of a node on the same disk. */
async function writeAll(file: fs.FileHandle, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  let unsyncedBytes = 0;
  let syncing = Promise.resolve();
  for await (const chunk of chunks) {
    // `appendFile` would divide a block into several calls.
    for (let at = 0; at < chunk.length;) at += (await file.write(chunk, at)).bytesWritten;
    unsyncedBytes += chunk.length;
    if (unsyncedBytes < limits.backupSyncEveryBytes) continue;
    await syncing;
    // The next chunks are written meanwhile. A failure is thrown when the sync is awaited.
    syncing = file.datasync();
    syncing.catch(() => {});
    unsyncedBytes = 0;
  }
  await syncing;
  await file.datasync();
}
