/** The exports shared by the package's two entry points. Nothing else imports this file. */
export { type ErrorCode, TrubaError } from "../base/errors.ts";
export type { Recorded } from "../base/json.ts";
export type { HandlerContext } from "./attempt.ts";
export type { StopOptions } from "./stop-options.ts";
export type { BackoffOptions } from "./backoff.ts";
export type { CallLimits, ListOptions, WriteOptions } from "./caller.ts";
export type { GroupRefusal } from "../protocol/channel.ts";
export type {
  ConsoleHandler,
  ConsoleOptions,
  ConsoleRole,
  ConsoleRoleOf,
  MountedConsole,
} from "./console-options.ts";
export type { Consumer, ConsumeOptions } from "./queues/consumer.ts";
export {
  bytes,
  json,
  type OutOf,
  queue,
  type QueueDefinition,
  type RecordDefinition,
  records,
  session,
  type SessionDefinition,
  type SessionOptions,
  type SessionSettings,
  text,
} from "./definitions.ts";
export type {
  DocumentChangeOptions,
  DocumentGetOptions,
  DocumentState,
  PatchOperation,
  SharedDocument,
} from "./documents/document.ts";
export type {
  DocumentSubscribeOptions,
  DocumentSubscription,
  DocumentUpdate,
} from "./documents/document-subscription.ts";
export type { Duration, Time } from "./duration.ts";
export type { TemporalDuration, TemporalTime } from "../base/time/temporal.ts";
export type { Group, Synchronous } from "./group.ts";
export type {
  GroupQueue,
  GroupRecords,
  GroupSession,
  GroupSessions,
  Later,
} from "./group-operations.ts";
export type { HandleOptions, Handling, SessionHandler } from "./sessions/handling.ts";
export type { NextOperation } from "./sessions/next-operation.ts";
export type {
  CreateOptions,
  KeepRule,
  MoveOptions,
  PeekOptions,
  PopOptions,
  PushOptions,
  ReviveOptions,
  CancelTaskOptions,
  SearchOptions,
  TaskChanges,
  TaskName,
  TaskOptions,
} from "./queues/queue-options.ts";
export type { DedupRule } from "./queues/dedup-rule.ts";
export type { EventsOptions, SeenEvent, SeenEvents } from "./queues/queue-events.ts";
export type { DeadTaskHandler } from "./queues/dead-hooks.ts";
export type { KeepDead, QueueChanges, QueueOptions, Rate } from "./queues/queue-settings.ts";
export type { Queue } from "./queues/queue.ts";
export type { FoundTask, SeenTask, TaskStatus } from "./queues/seen-task.ts";
export type {
  DeleteOptions,
  KeysOptions,
  Records,
  RecordValue,
  SetOptions,
  SetResult,
} from "./records.ts";
export type { Session, SessionSignal } from "./sessions/session.ts";
export type {
  CreateKindOptions,
  NewSessionOptions,
  SeenSession,
  SessionListOptions,
  SessionPlace,
  Sessions,
  StartOptions,
} from "./sessions/sessions.ts";
export type { OpenTelemetry } from "./traced-caller.ts";
export type { ResultOptions } from "./queues/task-ends.ts";
export type { TaskResult } from "./queues/task-result.ts";
export type { AckOptions, TaskUpdate, NackOptions, ResultHandler, Task } from "./queues/task.ts";
export type { DeclaredSchedule, WithSchedules } from "./named-settings.ts";
export type { InOf, RawIn } from "./values.ts";
export type { ScheduleSettings } from "./schedule-settings.ts";
export type { ScheduleOptions, Schedules, SeenSchedule } from "./schedules.ts";
export { Truba, type TrubaOptions } from "./truba.ts";
export type { ParsedValue, ReadableValue, ValueCodec } from "./values.ts";
export type { BatchOptions } from "./queues/batch-options.ts";
export type { BatchContext, BatchHandler } from "./queues/task-batches.ts";
export type { TaskHandler, Worker, WorkOptions } from "./queues/worker.ts";
export type {
  AnswerFunction,
  ChildOptions,
  MapOptions,
  NamedSignal,
  QuestionName,
  ScopeOptions,
  SignalName,
  SignalValue,
  StepContext,
  StepOptions,
  UnfinishedStepOptions,
  UnfinishedTaskOptions,
  TaskCallOptions,
  WaitOptions,
  WorkflowContext,
  WorkflowFunction,
} from "./workflows/context.ts";
export {
  type EventTypes,
  type AnyQuestions,
  type NewRunOptions,
  type QuestionSchemas,
  type QuestionTypes,
  type SchemaTypes,
  type StartingOptions,
  type TypesOfSchemas,
  type ValueArguments,
  type ValueTypes,
  type WithQuestions,
  workflow,
  type WorkflowDefinition,
  type KeepFailed,
  type WorkflowOptions,
  type WorkflowTypes,
  type WorkflowValue,
} from "./workflows/definition.ts";
export { PushEachError } from "./queues/push-each-error.ts";
export type { PushItem } from "./queues/push-items.ts";
export { FatalError } from "./fatal-error.ts";
export { RetryLater } from "./retry-later.ts";
export type { RunEvent, RunEventsOptions } from "./workflows/event-reader.ts";
export { Cancelled, TimeoutError } from "./workflows/errors.ts";
export type { AskOptions } from "./workflows/asking.ts";
export type { OnExhausted } from "./workflows/on-exhausted.ts";
export type { GroupWorkflows } from "./workflows/group-workflows.ts";
export type {
  BlockedRun,
  FailingRun,
  WorkflowWorker,
  WorkflowWorkOptions,
} from "./workflows/worker.ts";
export type {
  CancelDryRun,
  CancelOptions,
  DryRun,
  RetryOptions,
  RunListOptions,
  RunOptions,
  SeenRun,
  StoredValue,
  SeenStep,
  SeenItem,
  ItemListOptions,
  Signalled,
  Workflows,
} from "./workflows/workflows.ts";
export type {
  AwaitedCall,
  OpenQuestion,
  ItemCounts,
  ItemInfo,
  ItemState,
  RetriedCall,
  RetriedRuns,
  RunError,
  RunEventSource,
  RunInfo,
  RunningStep,
  RunState,
  Started,
  WorkflowSettings,
  WorkflowStats,
} from "../protocol/results/workflow-results.ts";
export type { CallType } from "../protocol/workflow-history.ts";
export type { Json, JsonArray, JsonObject } from "../base/json.ts";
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
} from "../protocol/documents.ts";
export type { Int64 } from "../protocol/verbs/field.ts";
export type { KeyPlace, ListedNode } from "../protocol/heartbeat.ts";
export type {
  QueueImplementation,
  QueueOrder,
  QueueSettings,
  Pushed,
  Percentiles,
  QueueError,
  QueueHealth,
  QueueStats,
  TaskFailure,
  TaskState,
} from "../protocol/results/queue-results.ts";
export type {
  KindInfo,
  SessionInfo,
  SessionState,
  StoredResponse,
} from "../protocol/results/session-results.ts";
export type { Fired, ScheduleInfo } from "../protocol/results/schedule-results.ts";
export type { InboxReceipt, InTransaction, ResultIn } from "./queues/transaction.ts";
export type { SqlTransaction } from "../protocol/insertion.ts";
export type { AnyTransaction } from "./queues/transaction-libraries.ts";
