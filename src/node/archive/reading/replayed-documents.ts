/**
 * The documents of a base, whose histories get the transactions of the archived journal. The
 * records about the old node's names and promises are not needed, because a restore evicts it.
 */
import { must } from "../../../base/assert.ts";
import type { Environment } from "../../../base/environment.ts";
import { TrubaError } from "../../../base/errors.ts";
import { removeTree } from "../../../base/files/remove-tree.ts";
import { limits } from "../../../base/limits.ts";
import { type ExportedDocument, exportStore } from "../../../documents/document-export.ts";
import { directoryOf, nameOfDirectory } from "../../../documents/document-name.ts";
import {
  DocumentStore,
  type StoreParts,
  noFiles,
} from "../../../documents/storage/document-store.ts";
import { type JournalRecord, decodeBatch } from "../../../documents/storage/journal-batch.ts";
import { openStore } from "../../../documents/storage/store-opening.ts";
import type { GroupEntry } from "../../../wal/log-cursor.ts";
import { ReplayedDocument } from "./replayed-document.ts";

/** The methods throw TrubaError DATADAMAGED, DOCUMENTDAMAGED or DATAVERSION, or a system error. */
export class ReplayedDocuments {
  readonly #environment: Environment;
  readonly #directory: string;
  readonly #documents = new Map<string, ReplayedDocument>();
  /** Describes the first missing transaction, by document. */
  readonly #holes = new Map<string, string>();
  #index: number | undefined;
  #tailBytes = 0;

  constructor(environment: Environment, directory: string) {
    this.#environment = environment;
    this.#directory = directory;
    environment.files.makeDirectorySync(directory);
    for (const entry of environment.files.listSync(directory)) {
      const name = must(nameOfDirectory(entry));
      const { store, missing, damage = missing } = openStore(this.#partsOf(name));
      if (damage !== undefined) throw damage;
      this.#documents.set(name, new ReplayedDocument(name, store));
    }
  }

  /** The number of transactions by document and source, in a fixed order. */
  get counts(): unknown[] {
    return this.#sorted.map(({ name, tail }) => [name, [...tail.counts].map(String).toSorted()]);
  }

  get fileBytes(): number {
    return this.#sorted.reduce((sum, { store }) => sum + store.bytes, 0);
  }

  async apply({ index, body }: GroupEntry): Promise<void> {
    const where = `entry ${index} of the document journal`;
    if (this.#index !== undefined && index !== this.#index + 1)
      throw new TrubaError("DATADAMAGED", `${where} follows entry ${this.#index}`);
    this.#index = index;
    for (const record of decodeBatch(body, where)) await this.#take(record, index);
    this.#tailBytes += body.length;
    if (this.#tailBytes >= limits.archiveReplayJournalBytes) await this.checkpoint();
  }

  /**
   * Call it only from the base's last piece on. Earlier pieces may have transactions of a document
   * that was given up before the base, whose record of that is still to come.
   */
  mustBeWhole(): void {
    for (const text of this.#holes.values()) throw new TrubaError("DATADAMAGED", text);
  }

  async checkpoint(): Promise<void> {
    this.#tailBytes = 0;
    for (const document of this.#documents.values()) await document.checkpoint(this.#environment);
  }

  /** Must follow a {@link checkpoint}. */
  async *export(): AsyncGenerator<ExportedDocument, void, void> {
    const { files } = this.#environment;
    for (const document of this.#sorted) yield exportStore(document, { files, release() {} });
  }

  get #sorted(): ReplayedDocument[] {
    return [...this.#documents.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  async #take(record: JournalRecord, index: number): Promise<void> {
    if (!("document" in record)) return;
    const { document: name } = record;
    const known = this.#documents.get(name);
    if (index <= (known?.baseIndex ?? 0)) return;
    if (record.kind === "frontier") known?.raiseFrontier(record.frontier);
    // Any other number names a checkpoint of the old directory, which a backup does not keep.
    if (record.kind === "files" && record.checkpoint === 0) this.#discard(name);
    if (record.kind !== "transaction") return;
    const document =
      known ?? new ReplayedDocument(name, new DocumentStore(this.#partsOf(name), noFiles));
    this.#documents.set(name, document);
    const { source, id } = record.transaction;
    if (!document.maybeAdd(record.transaction, index) && !this.#holes.has(name))
      this.#holes.set(name, `document ${name} lacks transaction ${id - 1} of ${source}`);
    if (document.tail.bytes >= limits.archiveReplayTailBytes)
      await document.checkpoint(this.#environment);
  }

  #discard(name: string): void {
    removeTree(this.#environment.files, this.#partsOf(name).directory);
    this.#documents.delete(name);
    this.#holes.delete(name);
  }

  #partsOf(name: string): StoreParts {
    return { ...this.#environment, directory: `${this.#directory}/${directoryOf(name)}` };
  }
}
