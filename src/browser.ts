/**
 * Truba for browsers: the client over HTTP. Node gets `index.ts`, which adds `open` and uses TCP;
 * all other names are the same.
 */
export { connect, type HttpConnectOptions } from "./client/connect-http.ts";
export type { Fetch } from "./base/browser-fetch.ts";
export { type ErrorCode, TrubaError } from "./base/errors.ts";
export type { HandlerContext } from "./client/attempt.ts";
export type { BackoffOptions } from "./client/backoff.ts";
export type { CallLimits, WriteOptions } from "./client/caller.ts";
export type { GroupRefusal } from "./client/channel.ts";
export type { Consumer, ConsumeOptions } from "./client/consumer.ts";
export {
  queue,
  type QueueDefinition,
  type QueueOptions,
  type RecordDefinition,
  records,
  session,
  type SessionDefinition,
  type SessionOptions,
} from "./client/definitions.ts";
export type {
  DocumentChangeOptions,
  DocumentGetOptions,
  DocumentState,
  PatchOperation,
  SharedDocument,
} from "./client/document.ts";
export type {
  DocumentSubscribeOptions,
  DocumentSubscription,
  DocumentUpdate,
} from "./client/document-subscription.ts";
export type { Duration } from "./client/duration.ts";
export type { Group } from "./client/group.ts";
export type {
  GroupQueue,
  GroupRecords,
  GroupSession,
  GroupSessions,
  Later,
} from "./client/group-operations.ts";
export type { HandleOptions, Handling, NextOperation, SessionHandler } from "./client/handling.ts";
export type {
  CreateOptions,
  MoveOptions,
  PeekOptions,
  PopOptions,
  Pushed,
  PushOptions,
  TaskOptions,
} from "./client/queue-options.ts";
export type { EventsOptions, SeenEvent } from "./client/queue-events.ts";
export type { QueueChanges, Rate } from "./client/queue-policies.ts";
export type { Queue } from "./client/queue.ts";
export type { SeenTask, TaskStatus } from "./client/seen-task.ts";
export type {
  DeleteOptions,
  Records,
  RecordValue,
  SetOptions,
  SetResult,
} from "./client/records.ts";
export type { Session } from "./client/session.ts";
export type {
  NewSessionOptions,
  SeenSession,
  SessionListOptions,
  SessionPlace,
  Sessions,
  StartOptions,
} from "./client/sessions.ts";
export type { OpenTelemetry } from "./client/traced-caller.ts";
export type { ResultOptions } from "./client/task-ends.ts";
export type { AckOptions, NackOptions, Task } from "./client/task.ts";
export type { ListOptions } from "./client/list-options.ts";
export type { ScheduleOptions, Schedules, SeenSchedule } from "./client/schedules.ts";
export type { Truba, TrubaOptions } from "./client/truba.ts";
export type { TaskHandler, Worker, WorkOptions } from "./client/worker.ts";
export type { Json, JsonArray, JsonObject } from "./base/json.ts";
export type {
  Accepted,
  Agreement,
  Conflict,
  DocumentStatus,
  HistoryPage,
  HistoryQuery,
  MemberStatus,
  PlacedTransaction,
  Rejection,
  Source,
  Stamp,
  VectorClock,
  Verdict,
  VerdictOf,
} from "./protocol/documents.ts";
export type { Int64 } from "./protocol/field.ts";
export type { KeyPlace, ListedNode } from "./protocol/heartbeat.ts";
export type {
  KindInfo,
  QueueStats,
  SessionInfo,
  SessionState,
  StoredResponse,
  TaskFailure,
  TaskState,
} from "./protocol/requests.ts";
export type { ScheduleInfo } from "./protocol/schedule-verbs.ts";
