/**
 * Decodes a backup (backup-format.ts): bytes in, checked items out. It trusts nothing in the file,
 * and passes on only names that are safe as parts of a path. Only {@link BackupReader.end} shows
 * that the backup is complete.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { isDocumentName } from "../../documents/document-name.ts";
import type { InboxPush } from "../../log/inbox.ts";
import {
  type BackupHeader,
  backupFormat,
  backupMagic,
  kindAt,
  recordHeaderBytes,
  recordKinds,
  startBytes,
} from "./backup-format.ts";
import { decodePage } from "./inbox-pages.ts";

export type BackupItem =
  | { readonly kind: "header"; readonly header: BackupHeader }
  | { readonly kind: "inbox"; readonly rows: readonly InboxPush[] }
  | { readonly kind: "partition"; readonly partition: number; readonly manifest: Buffer }
  | { readonly kind: "document"; readonly name: string }
  /** `at`: where its bytes begin in the backup. */
  | { readonly kind: "piece"; readonly file: string; readonly bytes: Buffer; readonly at: number };

export interface BackupSummary extends BackupHeader {
  readonly documents: number;
  readonly inboxRows: number;
  readonly bytes: number;
  /** Of the trailer: it tells this backup from all others. */
  readonly sha256: string;
}

const runName = /^\d{8,15}\.run$/;
const documentFileName = /^(checkpoint-1|(history|order)-[1-9]\d{0,14})$/;

export class BackupReader {
  readonly #hash = createHash("sha256");
  #chunks: Buffer[] = [];
  #heldBytes = 0;
  /** Nothing can be decoded before so many bytes are held. */
  #neededBytes = startBytes;
  /** Where the next record begins. */
  #offset = 0;
  #header: BackupHeader | undefined;
  #partitions = 0;
  #inboxRows = 0;
  #documents = 0;
  #document = "";
  /** The files of the current partition or document. */
  readonly #files = new Set<string>();
  #file: string | undefined;
  #hasEnded = false;
  #sha256 = "";

  /** The share that has been read, from 0 to about 1. */
  get progress(): number {
    return this.#offset / Math.max(1, this.#header?.estimatedBytes ?? Infinity);
  }

  /** The items may be views of the chunk. Throws TrubaError DATADAMAGED or DATAVERSION. */
  push(chunk: Buffer): BackupItem[] {
    const items: BackupItem[] = [];
    this.#chunks.push(chunk);
    this.#heldBytes += chunk.length;
    if (this.#heldBytes < this.#neededBytes) return items;
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    if (this.#offset === 0) {
      checkStart(rest);
      rest = this.#consume(rest, startBytes);
    }
    while (rest.length >= (this.#neededBytes = this.#recordBytes(rest))) {
      const item = this.#decode(rest.subarray(0, this.#neededBytes));
      if (item !== undefined) items.push(item);
      rest = this.#consume(rest, this.#neededBytes);
    }
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#heldBytes = rest.length;
    return items;
  }

  /** The input has ended. Throws TrubaError DATADAMAGED unless the backup is complete. */
  end(): BackupSummary {
    const bytes = this.#offset + this.#heldBytes;
    if (!this.#hasEnded) {
      const text = bytes === 0 ? "empty" : `truncated: it ends after ${bytes} bytes`;
      throw new TrubaError("DATADAMAGED", `the backup is ${text}`);
    }
    if (this.#heldBytes > 0) throw this.#damaged("bytes follow its end");
    const counts = { documents: this.#documents, inboxRows: this.#inboxRows };
    return { ...must(this.#header), ...counts, bytes, sha256: this.#sha256 };
  }

  #consume(bytes: Buffer, count: number): Buffer {
    if (!this.#hasEnded) this.#hash.update(bytes.subarray(0, count));
    this.#offset += count;
    return bytes.subarray(count);
  }

  #recordBytes(rest: Buffer): number {
    if (rest.length < recordHeaderBytes) return recordHeaderBytes;
    if (this.#hasEnded) throw this.#damaged("bytes follow its end");
    const bodyBytes = rest.readUInt32LE(0);
    // Of the other bodies a manifest is the largest.
    const bodyMaxBytes =
      rest[kindAt] === recordKinds.inbox ? limits.backupInboxPageMaxBytes : limits.manifestMaxBytes;
    if (bodyBytes <= bodyMaxBytes) return recordHeaderBytes + bodyBytes;
    throw this.#damaged(`a record has ${bodyBytes} bytes; the limit is ${bodyMaxBytes}`);
  }

  #decode(record: Buffer): BackupItem | undefined {
    if (checksum(record.subarray(kindAt)) !== record.readUInt32LE(4))
      throw this.#damaged("a record has a wrong checksum");
    const kind = record.readUInt8(kindAt);
    const body = record.subarray(recordHeaderBytes);
    if (this.#header === undefined) {
      if (kind !== recordKinds.header) throw this.#damaged("the header is missing");
      this.#header = this.#readHeader(body);
      return { kind: "header", header: this.#header };
    }
    if (kind === recordKinds.inbox && this.#partitions === 0) return this.#readInbox(body);
    if (kind === recordKinds.piece && this.#file !== undefined)
      return { kind: "piece", file: this.#file, bytes: body, at: this.#offset + recordHeaderBytes };
    if (kind === recordKinds.file && this.#partitions > 0) return this.#beginFile(body.toString());
    this.#files.clear();
    this.#file = undefined;
    if (this.#partitions < this.#header.partitions) {
      if (kind === recordKinds.partition)
        return { kind: "partition", partition: this.#partitions++, manifest: body };
      throw this.#damaged(`partition ${this.#partitions} is missing`);
    }
    if (kind === recordKinds.document) return this.#beginDocument(body.toString());
    if (kind === recordKinds.trailer) return this.#checkTrailer(body);
    throw this.#damaged(`a record of kind ${kind} is not expected`);
  }

  #readHeader(body: Buffer): BackupHeader {
    const fields = this.#fieldsOf(body);
    const wrong = (name: string): TrubaError =>
      this.#damaged(`the header's ${name} is ${shown(fields.get(name))}`);
    const whole = (name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number => {
      const value = fields.get(name);
      if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max)
        return value;
      throw wrong(name);
    };
    const text = (name: string): string => {
      const value = fields.get(name);
      if (typeof value === "string" && /^\P{Cc}{1,256}$/u.test(value)) return value;
      throw wrong(name);
    };
    const level = whole("level", 1);
    if (level > maxLevel) throw newer(`feature level ${level}`, `level ${maxLevel}`);
    const placement = fields.get("placement");
    if (placement !== undefined && placement !== "spread") throw wrong("placement");
    return {
      level,
      clusterId: text("clusterId"),
      clusterName: text("clusterName"),
      partitions: whole("partitions", 1, limits.partitionsMaxCount),
      replicationFactor: whole("replicationFactor", 0, limits.replicationFactorMax),
      ...(placement && { placement }),
      createdAtMs: whole("createdAtMs", 0, 8.64e15),
      estimatedBytes: whole("estimatedBytes"),
    };
  }

  #readInbox(body: Buffer): BackupItem {
    const rows = decodePage(body);
    if (rows === undefined) throw this.#damaged("a page of inbox rows is malformed");
    this.#inboxRows += rows.length;
    return { kind: "inbox", rows };
  }

  #beginFile(name: string): undefined {
    if (!(this.#documents === 0 ? runName : documentFileName).test(name) || this.#files.has(name))
      throw this.#damaged(`a file named ${shown(name)} is not expected`);
    this.#files.add(name);
    this.#file = name;
  }

  /** The order of the names shows that none appears twice. */
  #beginDocument(name: string): BackupItem {
    if (!isDocumentName(name) || name <= this.#document)
      throw this.#damaged(`a document named ${shown(name)} is not expected`);
    this.#document = name;
    this.#documents++;
    return { kind: "document", name };
  }

  #checkTrailer(body: Buffer): undefined {
    const fields = this.#fieldsOf(body);
    const sha256 = this.#hash.digest("hex");
    if (fields.get("sha256") !== sha256 || fields.get("documents") !== this.#documents)
      throw this.#damaged("its contents do not match the SHA-256 and the count at its end");
    this.#sha256 = sha256;
    this.#hasEnded = true;
  }

  #fieldsOf(body: Buffer): ReadonlyMap<string, unknown> {
    try {
      return new Map(Object.entries(JSON.parse(body.toString()) as object));
    } catch {
      throw this.#damaged("a record is not a JSON object");
    }
  }

  #damaged(reason: string): TrubaError {
    return new TrubaError(
      "DATADAMAGED",
      `the backup is damaged at byte ${this.#offset}: ${reason}`,
    );
  }
}

/** Passes the chunks on while `reader` checks them. Throws at their end if any is missing. */
export async function* checked(
  chunks: AsyncIterable<Buffer>,
  reader: BackupReader,
): AsyncGenerator<Buffer, void, void> {
  for await (const chunk of chunks) {
    reader.push(chunk);
    yield chunk;
  }
  reader.end();
}

function checkStart(bytes: Buffer): void {
  if (!bytes.subarray(0, backupMagic.length).equals(backupMagic)) {
    const text = 'this is not a Truba backup: it does not begin with "TrubaBak"';
    throw new TrubaError("DATADAMAGED", `${text}; a compressed one must be unpacked first`);
  }
  const format = bytes.readUInt32LE(backupMagic.length);
  if (format !== backupFormat) throw newer(`format ${format}`, `format ${backupFormat}`);
}

function newer(found: string, supported: string): TrubaError {
  const text = `the backup has ${found}, and this version reads up to ${supported}; install a newer version`;
  return new TrubaError("DATAVERSION", text);
}
