/**
 * Verifies the documents in a data directory. Checkpoints named by the log must exist, every record
 * must be readable, and there must be no gap between files and log. Repairable faults are reported
 * as notes.
 */
import { TrubaError } from "../../../base/errors.ts";
import { type Logger, silentLogger } from "../../../base/logger.ts";
import { SystemClock } from "../../../base/time/system-clock.ts";
import { directoryOf, nameOfDirectory } from "../../../documents/document-name.ts";
import type { DocumentStore } from "../../../documents/storage/document-store.ts";
import { documentsWalGroup } from "../../../documents/storage/journal.ts";
import { decodeBatch } from "../../../documents/storage/journal-batch.ts";
import { isGivenUp, missingCheckpoint } from "../../../documents/storage/missing-files.ts";
import { openStore } from "../../../documents/storage/store-opening.ts";
import { strayRecords } from "../../../documents/storage/stray-records.ts";
import type { ScannedRecord } from "../../../wal/batch-reader.ts";
import { kinds } from "../../../wal/format.ts";
import type { DataDirectory } from "../data-directory.ts";

/** The document-related part of a verification report. */
export interface DocumentsReport {
  /** `history` is the number of transactions in history files. */
  readonly documents: { count: number; history: number; bytes: number };
  /** Faults that the next start repairs automatically. */
  readonly notes: string[];
  readonly damage: { readonly code: string; readonly text: string; readonly lost: string }[];
}

interface FoundDocument {
  /** The number of consecutive transactions found for each source. */
  readonly counts: Map<string, number>;
  /** The index of the last log entry that the document's files include. */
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
  /** The newest checkpoint of each document, according to the log. */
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

  /** Checks log records. Must be called with all records, in order and with their bodies. */
  take(records: readonly ScannedRecord[]): void {
    for (const { kind, group, index, body } of records) {
      if (group !== documentsWalGroup || kind !== kinds.entry || body === undefined) continue;
      try {
        this.#entry(index, body);
      } catch (error) {
        this.#damaged(error, `the contents of entry ${index} of the document journal`);
      }
    }
  }

  /** Completes the verification after the whole log has been passed in. */
  async finish(): Promise<void> {
    const { files } = this.#data;
    for (const [document, checkpoint] of this.#checkpoints) {
      const missing = missingCheckpoint(files, this.#directory, { document, checkpoint });
      if (missing === undefined) continue;
      const own = `${this.#directory}/${directoryOf(document)}`;
      if (isGivenUp(files, own))
        this.#result.notes.push(`document ${document} is marked as given up`);
      else this.#damaged(missing, `transactions of document ${document}`);
      // An older checkpoint may refer to history that has since been discarded.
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
    const counts = new Map(head?.counts);
    const problem = missing ?? damage;
    this.#documents.set(name, {
      counts,
      index: head?.index ?? 0,
      isDamaged: problem !== undefined,
    });
    const { surplus, rescued } = strayRecords(files, store);
    for (const { source, id } of [...surplus, ...rescued])
      if (id === (counts.get(source) ?? 0) + 1) counts.set(source, id);
    if (problem === undefined) this.#stores.set(name, store);
    else if (missing !== undefined) this.#missing.set(name, missing);
    else this.#damaged(problem, `document ${name}`);
    this.#result.documents.count++;
  }

  #entry(index: number, body: Buffer): void {
    for (const record of decodeBatch(body, `entry ${index} of the document journal`)) {
      if (record.kind === "files") {
        this.#checkpoints.set(record.document, record.checkpoint);
        if (record.checkpoint === 0) this.#documents.delete(record.document);
      } else if (record.kind === "transaction") {
        const { document, transaction } = record;
        this.#transaction(document, index, transaction);
      }
    }
  }

  /** Checks a transaction by the same rules as `Document.recoverTransaction`. */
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
    const text = `document ${name}: ${lost} are missing from both its files and the log`;
    this.#damaged(new TrubaError("DOCUMENTDAMAGED", text), lost);
  }

  /** Reads every record of the document's files, which verifies its checksum. */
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
      for await (const _ of store.settled(store.order.first));
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      if (store.history.first > 1)
        this.#damaged(error, `positions and verdicts in document ${name}`);
      else notes.push(`document ${name}: ${error.message}; it will be rebuilt from the history`);
    }
  }

  #damaged(error: unknown, lost: string): void {
    if (!(error instanceof TrubaError)) throw error;
    this.#result.damage.push({ code: error.code, text: error.message, lost });
  }
}
