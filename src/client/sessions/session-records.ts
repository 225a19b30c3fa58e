/** A session's records. Without a schema, text or bytes are an error only once they are read. */
import type { ValueCodec } from "../values.ts";

class Unparsed {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

export type DecodedRecord<Out> = Out | Unparsed;

/** Throws, or rejects with, TrubaError BADVALUE if the record does not fit its schema. */
export function decodeRecord<Out>(
  values: ValueCodec<never, Out>,
  bytes: Uint8Array,
): DecodedRecord<Out> | Promise<Out> {
  if (values.maybeDecode === undefined) return values.decode(bytes);
  return values.maybeDecode(bytes) ?? new Unparsed(bytes);
}

/** The list that a program gets. */
export function listOfRecords<Out>(
  values: ValueCodec<never, Out>,
  records: readonly DecodedRecord<Out>[],
): readonly Out[] {
  const list = [...records];
  records.forEach((record, at) => {
    if (record instanceof Unparsed)
      Object.defineProperty(list, at, { get: () => values.decode(record.bytes) });
  });
  return list as Out[];
}
