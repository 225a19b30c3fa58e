/**
 * Rebuilds a damaged document in memory, for `truba recover`. It starts from the empty document or
 * from the base of a checkpoint, whichever saves more, and adds each source's intact transactions
 * up to the first that is lost. Starting from a base loses the history before it, but no change.
 */
import type { Environment } from "../base/environment.ts";
import { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { MemoryFileSystem } from "../base/files/memory-file-system.ts";
import { OverlayFileSystem } from "../base/files/overlay-file-system.ts";
import type { Document } from "./document.ts";
import { type ExportedDocument, exportStore } from "./document-export.ts";
import { restoreDocument } from "./document-restore.ts";
import type { ReplicaBase } from "./order/replica-base.ts";
import { checkpointNumber, readCheckpointBase } from "./storage/checkpoint-format.ts";
import { DocumentStore, headOfBase, noFiles } from "./storage/document-store.ts";
import { encodeHistory } from "./storage/history-record.ts";
import { intactRecords } from "./storage/stray-records.ts";
import type { StoredTransaction } from "./transaction.ts";
import type { Source } from "./vocabulary.ts";

export interface SalvagedDocument {
  readonly document: ExportedDocument;
  /** What was saved and what was lost, for the operator. */
  readonly summary: string;
}

interface Plan {
  readonly base: ReplicaBase | undefined;
  readonly history: readonly StoredTransaction[];
  readonly counts: ReadonlyMap<Source, number>;
}

/** Returns `undefined` if nothing can be saved. Throws only file system errors. */
export async function salvageDocument(
  environment: Environment,
  document: Document,
): Promise<SalvagedDocument | undefined> {
  const { files } = environment;
  const { directory } = document.store;
  const found = [
    ...intactRecords(files, directory, { kind: "history" }),
    ...intactRecords(files, directory, { kind: "rescued" }),
    ...document.journaled,
  ];
  const known = document.tail.lasts();
  for (const { source, id } of found) known.set(source, Math.max(id, known.get(source) ?? 0));
  const plans = [undefined, ...(await intactBases(files, directory))]
    .map((base) => planFrom(base, found))
    .filter(({ counts }) => total(counts) > 0)
    .toSorted((a, b) => total(b.counts) - total(a.counts) || b.history.length - a.history.length);
  for (const plan of plans) {
    const built = await build(environment, document.name, plan).catch(nothingIfUnusable);
    if (built !== undefined) return { document: built, summary: summaryOf(plan, total(known)) };
  }
  return undefined;
}

async function intactBases(files: FileSystem, directory: string): Promise<ReplicaBase[]> {
  const bases: ReplicaBase[] = [];
  for (const name of files.existsSync(directory) ? files.listSync(directory) : []) {
    if (checkpointNumber(name) === undefined) continue;
    const base = await readCheckpointBase(files, `${directory}/${name}`).catch(nothingIfUnusable);
    if (base !== undefined) bases.push(base);
  }
  return bases;
}

function planFrom(base: ReplicaBase | undefined, found: readonly StoredTransaction[]): Plan {
  const counts = new Map(base?.sources.map(({ source, count }) => [source, count]));
  const history: StoredTransaction[] = [];
  for (const transaction of found) {
    if (transaction.id !== (counts.get(transaction.source) ?? 0) + 1) continue;
    counts.set(transaction.source, transaction.id);
    history.push(transaction);
  }
  return { base, history, counts };
}

async function build(
  environment: Environment,
  name: string,
  { base, history, counts }: Plan,
): Promise<ExportedDocument> {
  const files = new MemoryFileSystem();
  const parts = { ...environment, files, directory: "/data/documents/one" };
  const head = headOfBase({ name, index: 0 }, base);
  const store = new DocumentStore(parts, { ...noFiles, head });
  await store.write({
    head: { ...head, counts: [...counts] },
    base,
    history: history.map((transaction) => encodeHistory(transaction)),
    order: [],
    orderAnew: false,
    inNewFiles: false,
  });
  // Only loading detects a transaction that sorts before the base.
  await restoreDocument(name, { ...parts, files: new OverlayFileSystem(files) });
  return exportStore({ name, store }, { files, release() {} });
}

function summaryOf({ base, counts }: Plan, known: number): string {
  const saved = total(counts);
  const kept = `${saved} of its ${Math.max(saved, known)} known transactions`;
  return base === undefined
    ? kept
    : `${kept}, but no history before position ${base.transactions + 1}`;
}

function total(counts: ReadonlyMap<Source, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}

function nothingIfUnusable(error: unknown): undefined {
  if (!(error instanceof TrubaError)) throw error;
}
