/**
 * Decodes and validates a backup (backup-format.ts). The input is untrusted, so only names that are
 * safe as path components are returned. A backup is known to be complete only after
 * {@link BackupReader.end} succeeds.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { isDocumentName } from "../../documents/document-name.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import { type ContentCounts, readContentCounts } from "../../partition/manifest-state.ts";
import { decodeManifest } from "../../state/manifest.ts";
import { countDamaged } from "../../values/value-block.ts";
import {
  BackupHash,
  type BackupHeader,
  type BackupRecord,
  backupFormat,
  backupMagic,
  checksumOf,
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
  /** `at` is the offset of `bytes` in the backup file. */
  | { readonly kind: "piece"; readonly file: string; readonly bytes: Buffer; readonly at: number }
  | { readonly kind: "values"; readonly bytes: Buffer; readonly at: number };

export interface BackupSummary extends BackupHeader {
  /** `undefined` if a partition's manifest does not have them. */
  readonly contents: ContentCounts | undefined;
  readonly documents: number;
  readonly inboxRows: number;
  /** The values that were already damaged when the backup was taken. */
  readonly damagedValues: number;
  readonly bytes: number;
  /** The hash from the trailer, which uniquely identifies this backup. */
  readonly sha256: string;
}

const sortedFileName = /^\d{8,15}\.run$/;
const documentFileName = /^(checkpoint-1|(history|order)-[1-9]\d{0,14})$/;

export class BackupReader {
  #hash: BackupHash | undefined;
  readonly #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** Set while the body of the next record is incomplete. */
  #recordHeader: Buffer | undefined;
  /** The offset of the next record. */
  #offset = 0;
  #header: BackupHeader | undefined;
  #partitions = 0;
  readonly #contents: (ContentCounts | undefined)[] = [];
  #inboxRows = 0;
  #damagedValues = 0;
  #documents = 0;
  #document = "";
  /** The files of the current partition or document. */
  readonly #files = new Set<string>();
  #file: string | undefined;
  #hasValues = false;
  #hasEnded = false;
  #sha256 = "";

  /** The fraction of the backup that has been read, from 0 to about 1. */
  get progress(): number {
    return this.#offset / Math.max(1, this.#header?.estimatedBytes ?? Infinity);
  }

  /** Whether the backup has been read up to its trailer, and has damaged values. */
  get lacksValues(): boolean {
    return this.#hasEnded && this.#damagedValues > 0;
  }

  /**
   * The returned items may share memory with `chunk`. Throws TrubaError DATADAMAGED or DATAVERSION.
   */
  push(chunk: Buffer): BackupItem[] {
    const items: BackupItem[] = [];
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#hash === undefined) {
      const start = this.#maybeTake(startBytes);
      if (start === undefined) return items;
      checkStart(start);
      this.#hash = new BackupHash(start);
      this.#offset = startBytes;
    }
    for (let record = this.#nextRecord(); record !== undefined; record = this.#nextRecord()) {
      const item = this.#decode(record);
      if (!this.#hasEnded) this.#hash.add(record);
      if (item !== undefined) items.push(item);
      this.#offset += recordHeaderBytes + record.body.length;
    }
    return items;
  }

  /** Signals the end of the input. Throws TrubaError DATADAMAGED if the backup is incomplete. */
  end(): BackupSummary {
    const bytes = this.#offset + (this.#recordHeader?.length ?? 0) + this.#bufferedBytes;
    if (!this.#hasEnded) {
      const text = bytes === 0 ? "empty" : `truncated: it ends after ${bytes} bytes`;
      throw new TrubaError("DATADAMAGED", `the backup is ${text}`);
    }
    if (this.#bufferedBytes > 0) throw this.#damaged("unexpected data after the trailer");
    const counts = {
      documents: this.#documents,
      inboxRows: this.#inboxRows,
      damagedValues: this.#damagedValues,
    };
    const contents = totalContents(this.#contents);
    return { ...must(this.#header), ...counts, contents, bytes, sha256: this.#sha256 };
  }

  /** Copies only bytes that lie in several chunks. */
  #maybeTake(count: number): Buffer | undefined {
    if (this.#bufferedBytes < count) return undefined;
    this.#bufferedBytes -= count;
    const parts: Buffer[] = [];
    for (let left = count; left > 0;) {
      const chunk = must(this.#chunks[parts.length]);
      parts.push(chunk.subarray(0, left));
      left -= chunk.length;
    }
    const last = this.#chunks.splice(0, parts.length).at(-1);
    const rest = last?.subarray(must(parts.at(-1)).length);
    if (rest !== undefined && rest.length > 0) this.#chunks.unshift(rest);
    return parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }

  #nextRecord(): BackupRecord | undefined {
    const header = (this.#recordHeader ??= this.#maybeTake(recordHeaderBytes));
    if (header === undefined) return undefined;
    if (this.#hasEnded) throw this.#damaged("unexpected data after the trailer");
    const bodyBytes = header.readUInt32LE(0);
    const bodyMaxBytes = bodyMaxBytesOf(header.readUInt8(kindAt));
    if (bodyBytes > bodyMaxBytes)
      throw this.#damaged(`a record has ${bodyBytes} bytes; the limit is ${bodyMaxBytes}`);
    const body = this.#maybeTake(bodyBytes);
    if (body === undefined) return undefined;
    this.#recordHeader = undefined;
    return { header, body };
  }

  #decode({ header, body }: BackupRecord): BackupItem | undefined {
    if (checksumOf({ header, body }) !== header.readUInt32LE(4))
      throw this.#damaged("a record has a wrong checksum");
    const kind = header.readUInt8(kindAt);
    if (this.#header === undefined) {
      if (kind !== recordKinds.header) throw this.#damaged("the header is missing");
      this.#header = this.#readHeader(body);
      return { kind: "header", header: this.#header };
    }
    if (kind === recordKinds.inbox && this.#partitions === 0) return this.#readInbox(body);
    if (kind === recordKinds.piece && this.#file !== undefined)
      return { kind: "piece", file: this.#file, bytes: body, at: this.#offset + recordHeaderBytes };
    if (kind === recordKinds.file && this.#partitions > 0) return this.#beginFile(body.toString());
    if (kind === recordKinds.values && this.#partitions > 0) return this.#readValues(body);
    this.#hasValues = false;
    this.#files.clear();
    this.#file = undefined;
    if (this.#partitions < this.#header.partitions) {
      if (kind !== recordKinds.partition)
        throw this.#damaged(`partition ${this.#partitions} is missing`);
      this.#contents.push(contentsOf(body, this.#partitions));
      return { kind: "partition", partition: this.#partitions++, manifest: body };
    }
    if (kind === recordKinds.document) return this.#beginDocument(body.toString());
    if (kind === recordKinds.trailer) return this.#checkTrailer(body);
    throw this.#damaged(`unexpected record of kind ${kind}`);
  }

  #readHeader(body: Buffer): BackupHeader {
    const fields = this.#fieldsOf(body);
    const invalidField = (name: string): TrubaError =>
      this.#damaged(`the header's ${name} is ${shown(fields.get(name))}`);
    const integer = (name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number => {
      const value = fields.get(name);
      if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max)
        return value;
      throw invalidField(name);
    };
    const text = (name: string): string => {
      const value = fields.get(name);
      if (typeof value === "string" && /^\P{Cc}{1,256}$/u.test(value)) return value;
      throw invalidField(name);
    };
    const level = integer("level", 1);
    if (level > maxLevel) throw tooNewError(`feature level ${level}`, `level ${maxLevel}`);
    const placement = fields.get("placement");
    if (placement !== undefined && placement !== "spread") throw invalidField("placement");
    return {
      level,
      clusterId: text("clusterId"),
      clusterName: text("clusterName"),
      partitions: integer("partitions", 1, limits.partitionsMaxCount),
      replicationFactor: integer("replicationFactor", 0, limits.replicationFactorMax),
      ...(placement && { placement }),
      createdAtMs: integer("createdAtMs", 0, 8.64e15),
      estimatedBytes: integer("estimatedBytes"),
    };
  }

  #readInbox(body: Buffer): BackupItem {
    const rows = decodePage(body);
    if (rows === undefined) throw this.#damaged("a page of inbox rows is malformed");
    this.#inboxRows += rows.length;
    return { kind: "inbox", rows };
  }

  #readValues(bytes: Buffer): BackupItem {
    if (must(this.#hash).format === 1 || this.#documents > 0)
      throw this.#damaged("unexpected block of values");
    this.#file = undefined;
    this.#hasValues = true;
    this.#damagedValues += countDamaged(bytes);
    return { kind: "values", bytes, at: this.#offset + recordHeaderBytes };
  }

  #beginFile(name: string): undefined {
    if (this.#hasValues) throw this.#damaged("a file follows the values of its partition");
    if (
      !(this.#documents === 0 ? sortedFileName : documentFileName).test(name) ||
      this.#files.has(name)
    )
      throw this.#damaged(`unexpected file name ${shown(name)}`);
    this.#files.add(name);
    this.#file = name;
  }

  /** Requires names in ascending order, which also rules out duplicates. */
  #beginDocument(name: string): BackupItem {
    if (!isDocumentName(name) || name <= this.#document)
      throw this.#damaged(`unexpected document name ${shown(name)}`);
    this.#document = name;
    this.#documents++;
    return { kind: "document", name };
  }

  #checkTrailer(body: Buffer): undefined {
    const fields = this.#fieldsOf(body);
    const sha256 = must(this.#hash).digest();
    if (fields.get("sha256") !== sha256 || fields.get("documents") !== this.#documents)
      throw this.#damaged("the contents do not match the trailer's SHA-256 or document count");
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

export function incompleteText(damagedValues: number): string {
  const values = damagedValues === 1 ? "1 value that has" : `${damagedValues} values that have`;
  return `the backup is incomplete: it lacks ${values} no intact copy`;
}

/** They follow a sentence with the time of the restored data. The last one has no full stop. */
export const repeatsLines = [
  "Tasks and steps that finished after that time will run again.",
  "A run or child run that began after it gets new idempotency keys, so check its effects",
] as const;

export function damageWarnings({ damagedValues }: { damagedValues: number }): string[] {
  const text = `damaged values without an intact copy: ${damagedValues}; reading their items fails with DATADAMAGED, also after a restore`;
  return damagedValues === 0 ? [] : [text];
}

/** Returns `undefined` unless the counts of all partitions are known. */
export function totalContents(
  partitions: readonly (ContentCounts | undefined)[],
): ContentCounts | undefined {
  const total = { records: 0, tasks: 0 };
  for (const counts of partitions) {
    if (counts === undefined) return undefined;
    total.records += counts.records;
    total.tasks += counts.tasks;
  }
  return total;
}

function contentsOf(manifest: Buffer, partition: number): ContentCounts | undefined {
  try {
    return readContentCounts(decodeManifest(manifest, "the backup", partition).state ?? {});
  } catch (error) {
    // A damaged manifest is reported when its partition is loaded.
    if (error instanceof TrubaError) return undefined;
    throw error;
  }
}

function bodyMaxBytesOf(kind: number): number {
  if (kind === recordKinds.inbox) return limits.backupInboxPageMaxBytes;
  // A block also travels between nodes. Of the other bodies, a manifest is the largest.
  return kind === recordKinds.values ? limits.peerFrameMaxBytes : limits.manifestMaxBytes;
}

function checkStart(bytes: Buffer): void {
  if (!bytes.subarray(0, backupMagic.length).equals(backupMagic)) {
    const text = 'this is not a Truba backup: it does not begin with "TrubaBak"';
    throw new TrubaError("DATADAMAGED", `${text}; if it is compressed, decompress it first`);
  }
  const format = bytes.readUInt32LE(backupMagic.length);
  if (format < 1 || format > backupFormat)
    throw tooNewError(`format ${format}`, `format ${backupFormat}`);
}

function tooNewError(found: string, supported: string): TrubaError {
  const text = `the backup has ${found}, and this version reads up to ${supported}; install a newer version`;
  return new TrubaError("DATAVERSION", text);
}
