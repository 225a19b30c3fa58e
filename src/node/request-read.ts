/** Answers read requests from the current local state, and finds a request's slot. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { detached } from "../machines/owner.ts";
import { recordKey } from "../machines/records/record-request.ts";
import { readSchedules, slotOfScheduleRead } from "../machines/schedules/schedule-read.ts";
import { checkedTag, sessionSlot } from "../machines/sessions/session-id.ts";
import type { Partition } from "../partition/partition.ts";
import { partitionOfSlot, slotOf } from "../placement/slots.ts";
import type {
  AnyRequest,
  QueueStats,
  RequestOf,
  ResponseOf,
  SessionInfo,
  VerbOf,
} from "../protocol/requests.ts";
import { isRequestOf, kindOf, operationOf } from "./request-operation.ts";

/** The slot that a request touches. Throws TrubaError for a bad request. */
export function slotOfRequest(asked: AnyRequest): number | "all" {
  if (asked.verb === "session.take") return "all";
  if (!isRead(asked)) return operationOf(asked, { owner: detached, tag: "0" }).slot;
  if (isRequestOf("schedule.", asked)) return slotOfScheduleRead(asked);
  const { request } = asked;
  if ("key" in request) return recordKey(request.key).slot;
  if ("session" in request) return sessionSlot(request.session);
  return "queue" in request ? queueSlot(request.queue) : "all";
}

/** Throws TrubaError if the item is missing or the request is bad. */
export function readOf(asked: AnyRequest, partitions: readonly Partition[]): object {
  if (!isRead(asked)) throw new TrubaError("NOTSUPPORTED", `${asked.verb} does not only read`);
  if (isRequestOf("schedule.", asked)) {
    const tables = partitions.map(({ stack }) => stack.schedules.table);
    return readSchedules(asked, tables);
  }
  const { verb, request } = asked;
  if (verb === "record.get") return readRecord(request, partitions);
  if (verb === "queue.list") return listQueues(request, partitions);
  if (verb === "session.list") return listSessions(request, partitions);
  // Without a key it reads rows that every partition has.
  const slot = slotOfRequest(asked);
  const { stack } = at(partitions, slot === "all" ? 0 : slot);
  if (isRequestOf("session.", asked)) return stack.sessions.read(asked.verb, asked.request);
  return stack.queues.read(asked.verb, asked.request);
}

function isRead(asked: AnyRequest): asked is Extract<AnyRequest, { verb: VerbOf<string, "read"> }> {
  return kindOf(asked.verb) === "read";
}

function queueSlot(queue: string): number {
  return slotOf(Buffer.from(queue, "latin1"));
}

function at(partitions: readonly Partition[], slot: number): Partition {
  return must(partitions[partitionOfSlot(slot, partitions.length)]);
}

function readRecord(
  { key }: RequestOf<"record.get">,
  partitions: readonly Partition[],
): ResponseOf<"record.get"> {
  const parsed = recordKey(key);
  const { records } = at(partitions, parsed.slot).stack;
  const address = records.find(parsed.buffer, 0, parsed.bytes);
  if (address === 0) return { version: 0, value: null };
  const value = records
    .buffer(address)
    .subarray(records.valueStart(address), records.valueEnd(address));
  return { version: records.version(address), value: Buffer.from(value) };
}

/** Each partition gives its first ones; the first of all are the answer. */
function listQueues(
  request: RequestOf<"queue.list">,
  partitions: readonly Partition[],
): ResponseOf<"queue.list"> {
  const queues: QueueStats[] = [];
  for (const { stack } of partitions)
    queues.push(...stack.queues.read("queue.list", request).queues);
  queues.sort((a, b) => (a.queue < b.queue ? -1 : 1));
  return { queues: queues.slice(0, request.count ?? 100) };
}

/** One partition after the other: `after` says where it stopped. */
function listSessions(
  request: RequestOf<"session.list">,
  partitions: readonly Partition[],
): ResponseOf<"session.list"> {
  const { after, ...filter } = request;
  const count = Math.min(request.count ?? 100, limits.listMaxCount);
  const first = after === undefined ? 0 : partitionOfSlot(sessionSlot(after), partitions.length);
  const sessions: SessionInfo[] = [];
  const only =
    filter.tag === undefined ? undefined : at(partitions, slotOf(checkedTag(filter.tag)));
  for (const partition of partitions.slice(first)) {
    if (only !== undefined && partition !== only) continue;
    const left = count - sessions.length;
    if (left <= 0 && sessions.length > 0) break;
    const from = partition.id === first && after !== undefined ? { after } : {};
    sessions.push(
      ...partition.stack.sessions.read("session.list", { ...filter, ...from, count: left })
        .sessions,
    );
  }
  return { sessions: request.steps === true ? withRecords(sessions, partitions) : sessions };
}

/** The first sessions whose records fit one answer; at least one. */
function withRecords(
  listed: readonly SessionInfo[],
  partitions: readonly Partition[],
): SessionInfo[] {
  const recordOverheadBytes = 16;
  const sessions: SessionInfo[] = [];
  let total = 0;
  for (const { session, bytes, recordsCount } of listed) {
    total += bytes + recordsCount * recordOverheadBytes;
    if (total > limits.takeMaxBytes && sessions.length > 0) break;
    const { stack } = at(partitions, sessionSlot(session));
    sessions.push(stack.sessions.read("session.get", { session }));
  }
  return sessions;
}
