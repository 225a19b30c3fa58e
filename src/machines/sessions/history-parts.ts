/**
 * A long history reaches its worker in parts. The delivery has the last records, and the worker
 * reads pages of those before them, unless it has them in memory.
 */
import { limits } from "../../base/limits.ts";
import { checksumWithRecord, emptyHistoryChecksum } from "../../protocol/history-checksum.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { type Value, isReference } from "../../values/reference.ts";
import { reworded } from "../error-wording.ts";
import { errorOf } from "../outcome.ts";
import { supports } from "../rule-levels.ts";
import { fenced, noSession } from "./session-errors.ts";
import { parseSessionId, sessionIdText } from "./session-id.ts";
import type { SessionTables } from "./session-read.ts";
import type { SessionRow } from "./session-row.ts";

/** Empty if the last record is large. */
export function tailOf({ records, context }: SessionTables, session: SessionRow): Buffer[] {
  const { number, recordsCount, tag } = session;
  const id = sessionIdText(number, tag);
  const tail: Buffer[] = [];
  for (let bytes = 0; tail.length < Math.min(recordsCount, limits.historyTailMaxCount);) {
    const record = records.get(number, recordsCount - 1 - tail.length);
    if ((bytes += record.length) > limits.historyTailMaxBytes) break;
    tail.push(context.answers.copy(record, "session", id));
  }
  return tail.toReversed();
}

/** Empty only if the history has no record at `from`. Throws BADSESSION, NOSESSION or FENCED. */
export function pageOf(
  { rows, kinds, records, context }: SessionTables,
  { session: id, epoch, from }: RequestOf<"workflow.records">,
): Buffer[] {
  const { number, tag } = parseSessionId(id);
  const address = rows.find(number);
  if (address === 0 || !rows.hasTag(address, tag) || !kinds.isWorkflow(rows.kind(address)))
    throw errorOf(reworded(noSession(number, tag.toString())));
  const session = rows.read(address);
  // Within an epoch only the reader changes the history, so its pages fit together.
  if (session.state !== "active" || session.epoch !== epoch)
    throw errorOf(reworded(fenced(session, epoch)));
  const end = Math.min(session.recordsCount, from + limits.historyPageMaxCount);
  const page: Buffer[] = [];
  for (let place = from, bytes = 0; place < end && bytes < limits.historyPageBytes; place++) {
    const record = records.get(number, place);
    bytes += record.length;
    page.push(context.answers.copy(record, "session", id));
  }
  return page;
}

/** The row of a session after one more record. Only ordinary sessions add references. */
export function countingRecord(
  { kinds, context }: SessionTables,
  session: SessionRow,
  record: Value,
): SessionRow {
  const { recordsCount, bytes, kind } = session;
  let checksum = recordsCount === 0 ? emptyHistoryChecksum : session.checksum;
  if (kinds.isWorkflow(kind) && supports(context.level(), "historyTails") && !isReference(record))
    checksum = checksumWithRecord(checksum, record);
  return { ...session, recordsCount: recordsCount + 1, bytes: bytes + record.length, checksum };
}
