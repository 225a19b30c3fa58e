/** Writes, reads and damages the data of an archive's simulated machines. */
import assert from "node:assert/strict";
import { compress } from "../../../../src/node/archive/compression.ts";
import { SimulatedStore } from "../../../../simulator/simulated-store.ts";
import { must } from "../../../../src/base/assert.ts";
import { TrubaError } from "../../../../src/base/errors.ts";
import {
  type Base,
  type PieceHeader,
  baseKey,
  decodeBase,
  decodeEntries,
  decodePiece,
  EncodedEntries,
  encodeObject,
  numberOfKey,
  pieceKey,
} from "../../../../src/node/archive/archive-format.ts";
import {
  type ArchiveRestoreOptions,
  restoreArchive,
} from "../../../../src/node/archive/reading/archive-restore.ts";
import type { GroupEntry } from "../../../../src/wal/log-cursor.ts";
import type { Machine, Site } from "../archive-machines.ts";

export const frequentBases = { tuning: { basePiecesCount: 4, partBytes: 512 } };

export function storeOf({ clock, objects }: Site): SimulatedStore {
  return new SimulatedStore(clock, { objects });
}

export function restore(
  site: Site,
  options: Partial<ArchiveRestoreOptions> = {},
  machine = site.machine(),
) {
  machine.files.makeDirectorySync("data");
  return site.clock.drive(
    restoreArchive(machine.environment, { store: storeOf(site), directory: "data", ...options }),
  );
}

/** Archives each task in a piece of its own, and returns the numbers of those pieces. */
export async function archiveTasks(
  site: Site,
  machine: Machine,
  tasks: readonly number[],
): Promise<number[]> {
  const pieces: number[] = [];
  for (const task of tasks) {
    await site.pass(50);
    await machine.push(task);
    await site.pass(5);
    await machine.archived();
    pieces.push(must(site.pieces.at(-1)).number);
  }
  await site.pass(50);
  return pieces;
}

export function basesOf(site: Site): Base[] {
  return site
    .keys("bases")
    .map((key) => decodeBase(must(site.objects.get(key)), must(numberOfKey(key))));
}

export function flipByte({ objects }: Site, key: string): void {
  const bytes = Buffer.from(must(objects.get(key)));
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 2) ^ 1, bytes.length - 2);
  objects.set(key, bytes);
}

export function forgeBase({ objects }: Site, base: Base): void {
  objects.set(baseKey(base.number), encodeObject(base));
}

/** Changes the last piece, and gives it a valid checksum. */
export function forgeLast(
  site: Site,
  fields: Partial<PieceHeader>,
  change = (entry: GroupEntry): GroupEntry[] => [entry],
): void {
  const { number } = must(site.pieces.at(-1));
  const piece = decodePiece(must(site.objects.get(pieceKey(number))), number);
  const entries = new EncodedEntries();
  for (const entry of [...decodeEntries(piece)].flatMap(change)) entries.add(entry);
  const body = compress(entries.bytes);
  site.objects.set(pieceKey(number), encodeObject({ ...piece.header, ...fields }, body));
}

/** Checks a refusal, and returns the tasks at each time that it advises. */
export async function advisedTasks(
  site: Site,
  attempt: Promise<unknown>,
  code: string,
  cause: RegExp,
): Promise<number[][]> {
  const error = await attempt.then(
    () => assert.fail("it was restored"),
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof TrubaError, String(error));
  assert.match(error.message, cause);
  assert.equal(error.code, code);
  const tasks: number[][] = [];
  for (const time of new Set(error.message.match(/(?<=--at )\S+Z/g)))
    tasks.push(await site.restoredTasks(Date.parse(time)));
  return tasks;
}
