/**
 * A row refers to a large value by its place in the log entry that brought it. That place is equal
 * on all replicas, wherever each of them stores the bytes. Outside a bundle, it ends its row:
 *
 *      0  u48  position of the entry
 *      6  u24  offset of the value in the entry
 *      9  u24  length of the value
 *     12  u32  checksum of the value
 */
import { assert } from "../base/assert.ts";

export const referenceBytes = 16;

export interface Reference {
  readonly position: number;
  readonly offset: number;
  readonly length: number;
  readonly checksum: number;
}

/** A reference that names its partition. */
export interface NodeReference extends Reference {
  readonly partition: number;
}

/** The handle by which machines pass a value. Bytes of a row are valid until the row changes. */
export type Value = Buffer | Reference;

/** The lowest and highest position of some references, and the total length of their values. */
export type ReferenceSpan = Readonly<Record<"first" | "last" | "bytes", number>>;

/** `index` counts the references of one row. */
export type ReferenceVisit = (reference: Reference, index: number) => void;

/** Declares where the rows of a table have references. */
export interface ReferringTable {
  readonly id: number;
  eachReference(buffer: Buffer, bodyStart: number, bodyEnd: number, visit: ReferenceVisit): void;
  /** For rows with many references, so that a start need not count them one by one. */
  spanOf?(view: DataView, bodyStart: number): ReferenceSpan;
  /** Names the item of a reference in a report of damage. */
  itemOf(row: { readonly key: Buffer; readonly body: Buffer }, index: number): string;
}

/** For a table whose rows end in one reference if they pass this test. */
export function atEndIf(
  hasReference: (buffer: Buffer, bodyStart: number, bodyEnd: number) => boolean,
): ReferringTable["eachReference"] {
  return (buffer, bodyStart, bodyEnd, visit) => {
    if (hasReference(buffer, bodyStart, bodyEnd)) visit(referenceBefore(buffer, bodyEnd), 0);
  };
}

export function isReference(value: Value): value is Reference {
  return !ArrayBuffer.isView(value);
}

/** Reads the reference that ends at `end`. */
export function referenceBefore(buffer: Buffer, end: number): Reference {
  const at = end - referenceBytes;
  assert(at >= 0, "a reference must lie within its buffer");
  return {
    position: uint24At(buffer, at) + uint24At(buffer, at + 3) * 2 ** 24,
    offset: uint24At(buffer, at + 6),
    length: uint24At(buffer, at + 9),
    checksum: buffer.readUInt32LE(at + 12),
  };
}

/** `readUIntLE` is slow, and a backup reads each reference several times. */
function uint24At(buffer: Buffer, at: number): number {
  return (
    (buffer[at] as number) | ((buffer[at + 1] as number) << 8) | ((buffer[at + 2] as number) << 16)
  );
}

export function writeReference(buffer: Buffer, at: number, reference: Reference): void {
  setUint24At(buffer, at, reference.position % 2 ** 24);
  setUint24At(buffer, at + 3, Math.floor(reference.position / 2 ** 24));
  setUint24At(buffer, at + 6, reference.offset);
  setUint24At(buffer, at + 9, reference.length);
  buffer.writeUInt32LE(reference.checksum, at + 12);
}

function setUint24At(buffer: Buffer, at: number, value: number): void {
  assert(value < 2 ** 24, "a field of a reference must fit into 24 bits");
  buffer[at] = value;
  buffer[at + 1] = value >>> 8;
  buffer[at + 2] = value >>> 16;
}

/** The bytes that a value takes in a row. */
export function storedBytesOf(value: Value): number {
  return isReference(value) ? referenceBytes : value.length;
}

export function writeValue(buffer: Buffer, at: number, value: Value): void {
  if (isReference(value)) writeReference(buffer, at, value);
  else buffer.set(value, at);
}

/** Returns a handle that outlives its row. */
export function ownedValue(value: Value): Value {
  return isReference(value) ? value : Buffer.from(value);
}

export function inPartition(partition: number, reference: Reference): NodeReference {
  const { position, offset, length, checksum } = reference;
  return { partition, position, offset, length, checksum };
}

/** Both must belong to one partition. */
export function isSameReference(a: Reference, b: Reference): boolean {
  return a.position === b.position && a.offset === b.offset;
}

/** The order of the log. */
export function compareReferences(a: Reference, b: Reference): number {
  return a.position - b.position || a.offset - b.offset;
}

/** A key for a map of references. */
export function referenceKey({ position, offset }: Reference, partition = 0): string {
  return `${partition} ${position} ${offset}`;
}
