/** Reads records from a local replica. The caller checks `isLocal` and awaits the read barrier. */
import { type ValueOutcome, errorOf } from "../machines/outcome.ts";
import type { RecordKeyParser } from "../machines/records/record-key.ts";
import type { RecordMachine } from "../machines/records/records.ts";
import type { Node } from "../node/node.ts";
import type { Call } from "./resp/call.ts";
import type { ServerContext } from "./server-context.ts";

/** Parses an argument as a key, valid until the next parse. Throws TrubaError BADKEY. */
export function keyAt(call: Call, index: number, { key }: ServerContext): RecordKeyParser {
  const failed = key.parse(call.buffer, call.start(index), call.end(index));
  if (failed !== undefined) throw errorOf(failed);
  return key;
}

/** `address` is 0 if the record does not exist. Valid until the state changes. */
export function findRecord(
  key: RecordKeyParser,
  node: Node,
): { records: RecordMachine; address: number } {
  const { records } = node.routeOf(key.slot).mustBeLocal().stack;
  return { records, address: records.find(key.buffer, 0, key.bytes) };
}

/** Whether a read of the value would wait for the disk or database. */
export function missesCache(key: RecordKeyParser, node: Node): boolean {
  const { records, values, answers } = node.routeOf(key.slot).mustBeLocal().stack;
  const address = values.liveBytes === 0 ? 0 : records.find(key.buffer, 0, key.bytes);
  return address !== 0 && !answers.isInMemory(records.value(address));
}

/** See `RecordMachine.view`. The version is 0 if the record does not exist. */
export function viewRecord(key: RecordKeyParser, node: Node, withValue = true): ValueOutcome {
  const { records, address } = findRecord(key, node);
  return records.view(address, withValue);
}
