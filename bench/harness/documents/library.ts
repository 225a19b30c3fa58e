/** A library as the benchmarks use it: a shared map, a shared list, and updates. */
import type { Json } from "../../../src/base/json.ts";

/** An update in its wire format. */
export type Update = Uint8Array | string;

export interface Client {
  /** Each edit produces one update, and passes it to the listener before returning. */
  setMember(name: string, value: Json): void;
  insert(index: number, value: Json): void;
  /** A field of a record that {@link Library.records} made. */
  setField(record: number, field: string, value: Json): void;
  /** Applies many remote updates in the library's most efficient way. */
  receiveAll(updates: readonly Update[]): void;
  receive(update: Update): void;
  /** Encodes the full state, including history. */
  encode(): Update;
  /** The updates that this client lacks, in the library's best form, for {@link receiveAll}. */
  missing(other: Client): readonly Update[];
  members(): Json;
  items(): Json;
  fields(): Json;
}

export interface Library {
  readonly name: LibraryName;
  /** Edits per side of the healed partition: fewer for a library that would take a minute. */
  readonly healEdits: number;
  create(listener?: (update: Update) => void): Client;
  load(state: Update): Client;
  /** Returns a state for `load` with `count` records whose fields are all 0. */
  records(count: number, fields: readonly string[]): Update;
}

export const libraryNames = ["truba", "yjs", "automerge", "loro"] as const;
export type LibraryName = (typeof libraryNames)[number];

/** Bytes on the wire. */
export function bytesOf(update: Update): number {
  return typeof update === "string" ? Buffer.byteLength(update) : update.length;
}

/** An update of a library that sends bytes. */
export function binary(update: Update): Uint8Array {
  if (typeof update === "string") throw new TypeError("an update of bytes was expected");
  return update;
}
