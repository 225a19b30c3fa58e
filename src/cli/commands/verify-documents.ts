/**
 * Checks the documents of a data directory as startup and use would. Checkpoints named by the log
 * must exist, every record must be readable, and files and log must leave no gap. Repairable faults
 * become notes.
 */
import { TrubaError } from "../../base/errors.ts";
import { type Logger, silentLogger } from "../../base/logger.ts";
import { SystemClock } from "../../base/time/system-clock.ts";
import { directoryOf, nameOfDirectory } from "../../documents/document-name.ts";
import type { DocumentStore } from "../../documents/storage/document-store.ts";
import { documentsGroup } from "../../documents/storage/journal.ts";
import { decodeBatch } from "../../documents/storage/journal-batch.ts";
import { isGivenUp, missingCheckpoint } from "../../documents/storage/missing-files.ts";
import { openStore } from "../../documents/storage/store-opening.ts";
import type { ScannedRecord } from "../../wal/batch-reader.ts";
import { kinds } from "../../wal/format.ts";
import type { DataDirectory } from "./data-directory.ts";

/** The part of a verification report that documents add to. */
export interface DocumentsReport {
  /** `history`: transactions in their files. */
  readonly documents: { count: number; history: number; bytes: number };
  /** Faults that the next start repairs by itself. */
  readonly notes: string[];
  readonly damage: { readonly code: string; readonly text: string; readonly lost: string }[];
}

interface FoundDocument {
  /** By source: how many transactions there are without a gap. */
  readonly counts: Map<string, number>;
  /** The last entry of the log that its files have. */
  readonly index: number;
  isDamaged: boolean;
}

export class DocumentsVerification {
  readonly #data: DataDirectory;
  readonly #result: DocumentsReport;
  readonly #directory: string;
  readonly #documents = new Map<string, FoundDocument>();
  readonly #stores = new Map<string, DocumentStore>();
  /** Errors for missing history, by document. */
  readonly #missing = new Map<string, TrubaError>();
  /** Of each document the newest checkpoint, as the log has it. */
  readonly #checkpoints = new Map<string, number>();

  constructor(data: DataDirectory, result: DocumentsReport) {
    this.#data = data;
    this.#result = result;
    this.#directory = `${data.path}/documents`;
    const { files } = data;
    if (!files.existsSync(this.#directory)) return;
    for (const entry of files.listSync(this.#directory)) {
      const name = nameOfDirectory(entry);
      if (name !== undefined) this.#open(name);
    }
  }

  /** To be given the records of the whole log, in order, with their bodies. */
  take(records: readonly ScannedRecord[]): void {
    for (const { kind, group, index, body } of records) {
      if (group !== documentsGroup || kind !== kinds.entry || body === undefined) continue;
      try {
        this.#entry(index, body);
      } catch (error) {
        this.#damaged(error, `what entry ${index} of the documents' journal holds`);
      }
    }
  }

  /** When all of the log was given. */
  async finish(): Promise<void> {
    const { files } = this.#data;
    for (const [document, checkpoint] of this.#checkpoints) {
      const missing = missingCheckpoint(files, this.#directory, { document, checkpoint });
      if (missing === undefined) continue;
      const own = `${this.#directory}/${directoryOf(document)}`;
      if (isGivenUp(files, own)) this.#result.notes.push(`document ${document} was given up`);
      else this.#damaged(missing, `transactions of document ${document}`);
      // An older checkpoint may name history that was given up since.
      this.#missing.delete(document);
    }
    for (const [document, error] of this.#missing) this.#damaged(error, `document ${document}`);
    for (const [name, store] of this.#stores) await this.#read(name, store);
  }

  #open(name: string): void {
    const { files } = this.#data;
    const directory = `${this.#directory}/${directoryOf(name)}`;
    const { notes } = this.#result;
    const logger: Logger = {
      ...silentLogger,
      warn: (fields, text) => notes.push(`document ${name}: ${text}: ${JSON.stringify(fields)}`),
    };
    const clock = new SystemClock();
    const { store, damage, missing } = openStore({ files, clock, logger, directory });
    const { head } = store;
    const problem = missing ?? damage;
    this.#documents.set(name, {
      counts: new Map(head?.counts),
      index: head?.index ?? 0,
      isDamaged: problem !== undefined,
    });
    if (problem === undefined) this.#stores.set(name, store);
    else if (missing !== undefined) this.#missing.set(name, missing);
    else this.#damaged(problem, `document ${name}`);
    this.#result.documents.count++;
  }

  #entry(index: number, body: Buffer): void {
    for (const record of decodeBatch(body, `entry ${index} of the documents' journal`)) {
      if (record.kind === "files") {
        this.#checkpoints.set(record.document, record.checkpoint);
        if (record.checkpoint === 0) this.#documents.delete(record.document);
      } else if (record.kind === "transaction") {
        const { document, transaction } = record;
        this.#transaction(document, index, transaction);
      }
    }
  }

  /** As `Document.recoverTransaction` takes it. */
  #transaction(
    name: string,
    index: number,
    { source, id }: { readonly source: string; readonly id: number },
  ): void {
    let found = this.#documents.get(name);
    if (found === undefined) {
      found = { counts: new Map(), index: 0, isDamaged: false };
      this.#documents.set(name, found);
      this.#result.documents.count++;
    }
    const last = found.counts.get(source) ?? 0;
    if (found.isDamaged || index <= found.index || id <= last) return;
    if (id === last + 1) {
      found.counts.set(source, id);
      return;
    }
    found.isDamaged = true;
    const lost = `transactions ${last + 1} to ${id - 1} of ${source}`;
    const text = `document ${name}: neither its files nor the log have ${lost}`;
    this.#damaged(new TrubaError("DOCUMENTDAMAGED", text), lost);
  }

  /** Every record, with its checksum. */
  async #read(name: string, store: DocumentStore): Promise<void> {
    const { documents, notes } = this.#result;
    documents.bytes += store.bytes;
    try {
      await store.readBase();
      for await (const piece of store.scan(store.history.first)) documents.history += piece.length;
    } catch (error) {
      this.#damaged(error, `document ${name}`);
      return;
    }
    try {
      for await (const piece of store.settled(store.order.first)) void piece;
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      if (store.history.first > 1) this.#damaged(error, `places and verdicts in document ${name}`);
      else notes.push(`document ${name}: ${error.message}; it is made again from history`);
    }
  }

  #damaged(error: unknown, lost: string): void {
    if (!(error instanceof TrubaError)) throw error;
    this.#result.damage.push({ code: error.code, text: error.message, lost });
  }
}
