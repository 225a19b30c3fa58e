/**
 * Going back and restoring read a run's history during apply, which never reads a file. They need
 * no call's result, though. So only such a result may stay on disk, and the row keeps the rest of
 * its event. Every replica runs this, so a change of its results needs a feature level.
 */
import { limits } from "../../base/limits.ts";

/** `encodeEvent` writes the value last, so the value itself need not be parsed. */
const valueMark = Buffer.from(',"value":');
const errorMark = Buffer.from(',"error":{');
const closingBrace = Buffer.from("}");

/** Whether the record is an event with an error, as opposed to a result that contains one. */
export function hasError(record: Buffer): boolean {
  if (record.length > limits.sharedErrorMaxBytes) return false;
  return record.includes(errorMark) && !record.includes(valueMark);
}

/** The event without its value, or `undefined` if the whole record must stay in its row. */
export function eventSummary(record: Buffer): Buffer | undefined {
  const end = record.indexOf(valueMark);
  if (end < 0) return undefined;
  const summary = Buffer.concat([record.subarray(0, end), closingBrace]);
  try {
    const fields = JSON.parse(summary.toString()) as Record<string, unknown>;
    const isWhole = ["type", "name", "occurrence", "atMs"].every((name) => name in fields);
    // The value of a wait is a signal, which going back offers again.
    const isSignal = fields["type"] === "waitFor" || "signal" in fields;
    return isWhole && fields["event"] === "done" && !isSignal ? summary : undefined;
  } catch {
    // Any client may write a turn, so a record may contain arbitrary data.
    return undefined;
  }
}
