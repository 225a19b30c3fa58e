/** Exports documents for a backup: a new checkpoint of each, and the file extents it refers to. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Document } from "./document.ts";
import type { Documents } from "./documents.ts";
import { checkpointName, encodeCheckpoint } from "./storage/checkpoint-format.ts";
import type { DocumentStore } from "./storage/document-store.ts";
import { openToRead, recordFileName } from "./storage/record-format.ts";

export interface ExportedDocument {
  readonly name: string;
  readonly files: readonly { readonly name: string; readonly bytes: number }[];
  read(name: string, offset: number, length: number): Promise<Buffer>;
  /** The document's files are kept until this is called. */
  release(): void;
}

/**
 * Exports documents one at a time, sorted by name. Throws TrubaError DOCUMENTDAMAGED or STOPPED.
 */
export async function* exportDocuments(
  documents: Pick<Documents, "stored">,
  files: FileSystem,
): AsyncGenerator<ExportedDocument, void, void> {
  for (const document of documents.stored.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    await checkpoint(document);
    const release = document.store.pin();
    yield await exportStore(document, { files, release }).catch((error: unknown) => {
      release();
      throw error;
    });
  }
}

/** Loops because a checkpoint already in progress may lack the latest transactions. */
async function checkpoint(document: Document): Promise<void> {
  const { name, store, index } = document;
  const { durable } = document.tail;
  for (let hasFailed = false; ; hasFailed = !(await document.checkpoint())) {
    if (document.damage !== undefined) throw document.damage;
    if ((store.head?.index ?? -1) >= index && store.history.last >= durable) return;
    const text = `document ${name} could not write a checkpoint; see the node's log for the cause`;
    if (hasFailed) throw new TrubaError("STOPPED", text);
  }
}

/** Exports the newest checkpoint and its files. Throws TrubaError DOCUMENTDAMAGED. */
export async function exportStore(
  { name, store }: Pick<Document, "name" | "store">,
  { files, release }: { files: FileSystem; release: () => void },
): Promise<ExportedDocument> {
  const head = must(store.head);
  const { base } = await store.readBase();
  for await (const _ of store.scan(store.history.first));
  // If the base and order are omitted, loading rebuilds them from the full history.
  const content =
    base !== undefined && (await hasIntactOrder(store))
      ? { head, base }
      : { head: { ...head, order: [] }, base: undefined };
  const first = { name: checkpointName(1), content: encodeCheckpoint(content) };
  const extents = (["history", "order"] as const).flatMap((kind) =>
    content.head[kind].map(({ file, bytes }) => ({ name: recordFileName(kind, file), bytes })),
  );
  return {
    name,
    files: [{ name: first.name, bytes: first.content.length }, ...extents],
    async read(file, offset, length) {
      if (file === first.name) return first.content.subarray(offset, offset + length);
      const bytes = Buffer.allocUnsafe(length);
      const handle = openToRead(files, `${store.directory}/${file}`);
      try {
        return bytes.subarray(0, await handle.read(bytes, offset));
      } finally {
        handle.closeSync();
      }
    },
    release,
  };
}

/** Throws TrubaError DOCUMENTDAMAGED if the order is damaged and cannot be rebuilt from history. */
async function hasIntactOrder(store: DocumentStore): Promise<boolean> {
  try {
    for await (const _ of store.settled(store.order.first));
    return true;
  } catch (error) {
    if (error instanceof TrubaError && store.history.first === 1) return false;
    throw error;
  }
}
