/**
 * One batch of the documents' journal: the body of an entry in the write-ahead log, which supplies
 * checksum and length. Numbers are little-endian. docs/inside/documents-format.md explains the
 * records.
 *
 *     offset  bytes
 *     0       1      version, 2; version 1 has no records of kinds 6 and 7
 *     1       3      0
 *     4       4      records
 *     8       8      wall clock at sealing, ms since 1970: the arrival time of its transactions
 *     16      …      the records, concatenated
 *
 *     record: kind u8, then by kind
 *     1 transaction  document, flags u8 (bit 0: its source counts from 0), source,
 *                    id u64 (from 1), payload length u32, payload in UTF-8
 *     2 ceiling      milliseconds u64, counter u32: the bound on this node's promises
 *     3 node         source: this node's default name as an author
 *     4 author       document, source: this node's name in that document
 *     5 known        count u16, that many sources: all known Truba nodes
 *     6 frontier     document, milliseconds u64, counter u32: final up to there
 *     7 files        document, number u64: its newest checkpoint, which must exist
 *
 *     document: length u8, name in ASCII        source: length u16, name in UTF-8
 */
import { assert } from "../../base/assert.ts";
import { readU64, writeU64 } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Source, Stamp } from "../vocabulary.ts";

const version = 2;
const batchHeaderBytes = 16;
const kinds = {
  transaction: 1,
  ceiling: 2,
  node: 3,
  author: 4,
  known: 5,
  frontier: 6,
  files: 7,
} as const;
const countsFromZero = 1;

export type JournalRecord =
  | {
      readonly kind: "transaction";
      readonly document: string;
      readonly transaction: StoredTransaction;
    }
  | { readonly kind: "ceiling"; readonly clock: Stamp }
  | { readonly kind: "node"; readonly source: Source }
  | { readonly kind: "author"; readonly document: string; readonly source: Source }
  | { readonly kind: "known"; readonly sources: readonly Source[] }
  | { readonly kind: "frontier"; readonly document: string; readonly frontier: Stamp }
  | { readonly kind: "files"; readonly document: string; readonly checkpoint: number };

/** An upper bound on the bytes of a record. A UTF-16 unit takes at most 3 bytes of UTF-8. */
export function maxBytesOf(record: JournalRecord): number {
  if (record.kind === "transaction")
    return 160 + 3 * (record.transaction.source.length + record.transaction.payload.length);
  if (record.kind === "known")
    return record.sources.reduce((bytes, source) => bytes + 2 + 3 * source.length, 8);
  if ("source" in record) return Math.max(1_024, 160 + 3 * record.source.length);
  return record.kind === "ceiling" ? 64 : 160;
}

/** A batch that is being built. */
export class JournalBatch {
  #bytes = Buffer.allocUnsafe(16_384);
  #length = batchHeaderBytes;
  #records = 0;

  get records(): number {
    return this.#records;
  }

  get length(): number {
    return this.#length;
  }

  /** A transaction's `arrivedMs` is not written: it is read back as the time of its batch. */
  add(record: JournalRecord): void {
    this.#begin(kinds[record.kind], maxBytesOf(record));
    if ("document" in record) this.#document(record.document);
    switch (record.kind) {
      case "transaction":
        return this.#transaction(record.transaction);
      case "ceiling":
        return this.#stamp(record.clock);
      case "frontier":
        return this.#stamp(record.frontier);
      case "files":
        return this.#u64(record.checkpoint);
      case "node":
      case "author":
        return this.#source(record.source);
      case "known":
        this.#length = this.#bytes.writeUInt16LE(record.sources.length, this.#length);
        for (const source of record.sources) this.#source(source);
    }
  }

  /** Returns the encoded batch, which is valid until {@link clear} is called. */
  seal(wallMs: number): Buffer {
    this.#bytes.writeUInt32LE(version, 0);
    this.#bytes.writeUInt32LE(this.#records, 4);
    writeU64(this.#bytes, wallMs, 8);
    return this.#bytes.subarray(0, this.#length);
  }

  clear(): void {
    this.#length = batchHeaderBytes;
    this.#records = 0;
    if (this.#bytes.length > 4_194_304) this.#bytes = Buffer.allocUnsafe(16_384);
  }

  #begin(kind: number, maxBytes: number): void {
    const wanted = this.#length + maxBytes;
    if (wanted > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(wanted, this.#bytes.length * 2));
      this.#bytes.copy(larger, 0, 0, this.#length);
      this.#bytes = larger;
    }
    this.#length = this.#bytes.writeUInt8(kind, this.#length);
    this.#records++;
  }

  #transaction({ source, id, payload, zeroBased }: StoredTransaction): void {
    this.#length = this.#bytes.writeUInt8(zeroBased ? countsFromZero : 0, this.#length);
    this.#source(source);
    this.#u64(id);
    const bytes = this.#bytes.write(payload, this.#length + 4, "utf8");
    this.#length = this.#bytes.writeUInt32LE(bytes, this.#length) + bytes;
  }

  #stamp({ ms, counter }: Stamp): void {
    this.#u64(ms);
    this.#length = this.#bytes.writeUInt32LE(counter, this.#length);
  }

  #u64(value: number): void {
    writeU64(this.#bytes, value, this.#length);
    this.#length += 8;
  }

  #document(name: string): void {
    assert(name.length < 256, "a document name must be shorter than 256 bytes");
    this.#length = this.#bytes.writeUInt8(name.length, this.#length);
    this.#length += this.#bytes.write(name, this.#length, "latin1");
  }

  #source(source: Source): void {
    const bytes = this.#bytes.write(source, this.#length + 2, "utf8");
    this.#length = this.#bytes.writeUInt16LE(bytes, this.#length) + bytes;
  }
}

/** The wall-clock time at which a batch was sealed. */
export function sealedAtMs(body: Buffer): number {
  return readU64(body, 8);
}

/** `where` names the batch in errors. Throws TrubaError DATAVERSION or DATADAMAGED. */
export function decodeBatch(body: Buffer, where: string): JournalRecord[] {
  return new BatchReader(body, where).records();
}

class BatchReader {
  readonly #body: Buffer;
  readonly #where: string;
  #at = batchHeaderBytes;
  #arrivedMs = 0;

  constructor(body: Buffer, where: string) {
    this.#body = body;
    this.#where = where;
  }

  records(): JournalRecord[] {
    if (this.#body.length < batchHeaderBytes) throw this.#damaged();
    const found = this.#body.readUInt32LE(0);
    if (found < 1 || found > version) {
      throw new TrubaError(
        "DATAVERSION",
        `${this.#where} has version ${found}; this version of Truba reads 1 to ${version}`,
      );
    }
    const count = this.#body.readUInt32LE(4);
    this.#arrivedMs = sealedAtMs(this.#body);
    const records: JournalRecord[] = [];
    for (let n = 0; n < count; n++) records.push(this.#record());
    if (this.#at !== this.#body.length) throw this.#damaged();
    return records;
  }

  #record(): JournalRecord {
    const kind = this.#body.readUInt8(this.#take(1));
    switch (kind) {
      case kinds.transaction: {
        const document = this.#document();
        const flags = this.#body.readUInt8(this.#take(1));
        const source = this.#source();
        const id = readU64(this.#body, this.#take(8));
        const payload = this.#text(this.#body.readUInt32LE(this.#take(4)));
        const zeroBased = (flags & countsFromZero) !== 0;
        const arrivedMs = this.#arrivedMs;
        return {
          kind: "transaction",
          document,
          transaction: { source, id, payload, zeroBased, arrivedMs },
        };
      }
      case kinds.ceiling:
        return { kind: "ceiling", clock: this.#stamp() };
      case kinds.frontier:
        return { kind: "frontier", document: this.#document(), frontier: this.#stamp() };
      case kinds.files: {
        const document = this.#document();
        return { kind: "files", document, checkpoint: readU64(this.#body, this.#take(8)) };
      }
      case kinds.node:
        return { kind: "node", source: this.#source() };
      case kinds.author:
        return { kind: "author", document: this.#document(), source: this.#source() };
      case kinds.known: {
        const count = this.#body.readUInt16LE(this.#take(2));
        return { kind: "known", sources: Array.from({ length: count }, () => this.#source()) };
      }
      default:
        throw this.#damaged();
    }
  }

  #stamp(): Stamp {
    const ms = readU64(this.#body, this.#take(8));
    return { ms, counter: this.#body.readUInt32LE(this.#take(4)) };
  }

  #document(): string {
    return this.#text(this.#body.readUInt8(this.#take(1)));
  }

  #source(): Source {
    return this.#text(this.#body.readUInt16LE(this.#take(2)));
  }

  #text(bytes: number): string {
    const at = this.#take(bytes);
    return this.#body.toString("utf8", at, at + bytes);
  }

  /** Consumes `bytes` bytes and returns their offset. */
  #take(bytes: number): number {
    const at = this.#at;
    this.#at += bytes;
    if (this.#at > this.#body.length) throw this.#damaged();
    return at;
  }

  #damaged(): TrubaError {
    return new TrubaError("DATADAMAGED", `${this.#where} cannot be read at byte ${this.#at}`);
  }
}
