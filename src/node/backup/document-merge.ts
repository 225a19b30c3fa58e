/**
 * Merges the replicas of one document from several surviving nodes. A node acknowledges a change
 * before its peers have it, so it is possible that no replica holds every transaction. Transactions
 * missing from the longest history are appended to it. Loading the document then orders them by
 * stamp, as if a peer had sent them.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { MemoryFileSystem } from "../../base/files/memory-file-system.ts";
import type { ExportedDocument } from "../../documents/document-export.ts";
import { restoreDocument } from "../../documents/document-restore.ts";
import {
  checkpointName,
  encodeCheckpoint,
  readCheckpointHead,
} from "../../documents/storage/checkpoint-format.ts";
import type { StoreParts } from "../../documents/storage/document-store.ts";
import { encodeHistory } from "../../documents/storage/history-record.ts";
import { recordFileName } from "../../documents/storage/record-format.ts";
import { openStore } from "../../documents/storage/store-opening.ts";
import type { Source } from "../../documents/vocabulary.ts";

export interface MergedDocument {
  readonly document: ExportedDocument;
  /** Whether the result combines several replicas. */
  readonly isMerged: boolean;
  /** The number of transactions that a survivor holds but that could not be merged. */
  readonly leftOut: number;
}

type Counts = ReadonlyMap<Source, number>;

const directory = "/data/documents/one";
const firstCheckpoint = checkpointName(1);

/** Replicas that differ are merged in memory. Throws system errors. */
export async function mergeDocument(
  environment: Environment,
  replicas: readonly ExportedDocument[],
): Promise<MergedDocument> {
  if (replicas.length === 1) return { document: must(replicas[0]), isMerged: false, leftOut: 0 };
  const counted: { replica: ExportedDocument; counts: Counts; begin: number }[] = [];
  const all = new Map<Source, number>();
  for (const replica of replicas) {
    const { files } = await inMemory(environment, replica, (name) => name === firstCheckpoint);
    const head = readCheckpointHead(files, `${directory}/${firstCheckpoint}`);
    const counts = new Map(head.counts);
    for (const [source, count] of counts) all.set(source, Math.max(count, all.get(source) ?? 0));
    counted.push({ replica, counts, begin: head.begin.history });
  }
  const [first, ...others] = counted.toSorted(
    (a, b) => total(b.counts) - total(a.counts) || a.begin - b.begin,
  );
  const { replica, counts } = must(first);
  const longest = { document: replica, isMerged: false, leftOut: total(all) - total(counts) };
  if (longest.leftOut === 0) return longest;
  try {
    const rest = others.map((other) => other.replica);
    const { document, transactions } = await extended(environment, replica, rest);
    // A transaction older than the trimmed history cannot be applied. Only loading detects this.
    await restoreDocument(document.name, await inMemory(environment, document));
    return { document, isMerged: true, leftOut: total(all) - transactions };
  } catch (error) {
    if (error instanceof TrubaError) return longest;
    throw error;
  }
}

async function extended(
  environment: Environment,
  longest: ExportedDocument,
  others: readonly ExportedDocument[],
): Promise<{ document: ExportedDocument; transactions: number }> {
  const parts = await inMemory(environment, longest);
  const { store } = openStore(parts);
  const counts = new Map(must(store.head).counts);
  const history: Buffer[] = [];
  for (const other of others) {
    const { store: theirs } = openStore(await inMemory(environment, other));
    for await (const piece of theirs.scan(theirs.history.first)) {
      for (const transaction of piece) {
        // The Ids of each source must be consecutive.
        if (transaction.id !== (counts.get(transaction.source) ?? 0) + 1) continue;
        counts.set(transaction.source, transaction.id);
        history.push(encodeHistory(transaction));
      }
    }
  }
  const { base } = await store.readBase();
  await store.write({
    head: { ...must(store.head), counts: [...counts], hash: null },
    base,
    history,
    order: [],
    orderAnew: false,
    inNewFiles: false,
  });
  const head = must(store.head);
  const contents = new Map([[firstCheckpoint, encodeCheckpoint({ head, base })]]);
  for (const kind of ["history", "order"] as const) {
    for (const { file, bytes } of head[kind]) {
      const [name, content] = [recordFileName(kind, file), Buffer.alloc(bytes)];
      parts.files.openSync(`${directory}/${name}`, "read").readSync(content, 0);
      contents.set(name, content);
    }
  }
  const document: ExportedDocument = {
    name: longest.name,
    files: [...contents].map(([name, { length }]) => ({ name, bytes: length })),
    read: async (name, offset, length) =>
      must(contents.get(name)).subarray(offset, offset + length),
    release() {},
  };
  return { document, transactions: total(counts) };
}

async function inMemory(
  environment: Environment,
  replica: ExportedDocument,
  isWanted: (file: string) => boolean = () => true,
): Promise<Environment & StoreParts> {
  const files = new MemoryFileSystem();
  files.makeDirectorySync(directory);
  for (const { name, bytes } of replica.files.filter((file) => isWanted(file.name))) {
    const content = await replica.read(name, 0, bytes);
    files.openSync(`${directory}/${name}`, "create").writeSync(content, 0);
  }
  return { ...environment, files, directory };
}

function total(counts: Counts): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}
