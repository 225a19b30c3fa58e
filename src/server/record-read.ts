/** Finds a record in this node's copy. The caller takes the barrier. */
import type { Records } from "../machines/records/records.ts";
import type { ErrorOutcome } from "../machines/outcome.ts";
import type { Call } from "./call.ts";
import type { ServerContext } from "./server-context.ts";

/** `address` 0 = there is no such record. Good until the state changes. */
export interface FoundRecord {
  readonly failure: undefined;
  readonly records: Records;
  readonly address: number;
}

export type RecordLookup = FoundRecord | { readonly failure: ErrorOutcome };

export function findRecord(call: Call, index: number, context: ServerContext): RecordLookup {
  const failed = context.key.parse(call.buffer, call.start(index), call.end(index));
  return failed === undefined ? findParsed(context) : { failure: failed };
}

/** For the line protocol: the key is a UUID. */
export function findRecordOfLine(
  source: Buffer,
  at: { start: number; end: number },
  context: ServerContext,
): RecordLookup {
  const failed = context.key.parseUuidOnly(source, at.start, at.end);
  return failed === undefined ? findParsed(context) : { failure: failed };
}

function findParsed({ key, node }: ServerContext): FoundRecord {
  const { records } = node.partitionOf(key.slot).stack;
  return { failure: undefined, records, address: records.find(key.buffer, 0, key.bytes) };
}
