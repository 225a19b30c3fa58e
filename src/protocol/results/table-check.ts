/**
 * Makes the compiler keep this folder equal to the verb table. An error here names the field that
 * only one side has, or whose type differs.
 *
 * The public types are written out, because an editor shows no documentation for derived ones.
 * Those that users import are object types, not interfaces: an interface is not assignable to
 * `Json` or `Record<string, unknown>`, and programs rely on that assignment. The library extends
 * each interface named `…Fields` with the values that it decodes.
 */
import type { PeekedTask, QueueEvent, RequestOf, ResponseOf } from "../verbs/requests.ts";
import type { OutputEvent, RunStep, WorkflowInfo } from "../verbs/workflow-fields.ts";
import type {
  FoundTaskFields,
  QueueEventFields,
  QueueSettings,
  QueueStats,
  TaskStatusFields,
} from "./queue-results.ts";
import type { Fired, ScheduleFields, ScheduleInfo } from "./schedule-results.ts";
import type { KindInfo, SessionInfo, StoredResponse } from "./session-results.ts";
import type {
  RetriedCall,
  RunEventSource,
  RunFields,
  RunInfo,
  RunState,
  Started,
  StepFields,
  WorkflowSettings,
} from "./workflow-results.ts";

export type TableCheck = [
  None<Differences<QueueStats, ResponseOf<"queue.stats">>>,
  None<Differences<QueueSettings, RequestOf<"queue.create">, "queue" | "ifAbsent">>,
  None<Differences<FoundTaskFields, PeekedTask, TaskValues | "holder" | "worker" | "leasedAtMs">>,
  None<Differences<TaskStatusFields, ResponseOf<"queue.task">, TaskValues>>,
  None<Differences<QueueEventFields, QueueEvent, TaskValues>>,
  None<Differences<SessionInfo, ResponseOf<"session.get">, "records" | "signals" | "lastStack">>,
  None<Differences<StoredResponse, ResponseOf<"session.store">>>,
  None<Differences<KindInfo, ResponseOf<"session.kinds">["kinds"][number]>>,
  None<Differences<ScheduleInfo, ResponseOf<"schedule.list">["schedules"][number]>>,
  None<Differences<ScheduleFields, ResponseOf<"schedule.get">, "payload">>,
  None<Differences<Fired, ResponseOf<"schedule.run">>>,
  None<Differences<Started, ResponseOf<"workflow.start">>>,
  None<Differences<RunInfo, ResponseOf<"workflow.list">["runs"][number]>>,
  None<Differences<RunFields, ResponseOf<"workflow.get">, "input" | "output" | "steps">>,
  None<Differences<StepFields, RunStep, "output">>,
  None<Differences<RetriedCall, ResponseOf<"workflow.dryrun">["calls"][number]>>,
  None<Differences<RunEventSource, OutputEvent, "type" | "data">>,
  None<Differences<WorkflowSettings, WorkflowInfo, "workflow" | RunState>>,
];

type TaskValues = "payload" | "result" | "progress";

type None<Names extends never> = Names;

/** The names of the fields that differ, apart from those that the public type leaves out. */
type Differences<Public, Table, LeftOut extends keyof Table = never> = keyof {
  [
    Name in keyof Public | Exclude<keyof Table, LeftOut> as Same<
      Pick<Public, Name & keyof Public>,
      Pick<Table, Name & keyof Table>
    > extends true
      ? never
      : Name
  ]: unknown;
};

/** Unlike assignment in both directions, this also notices an optional field at any depth. */
type Same<A, B> =
  (<T>(value: T) => T extends A ? 1 : 2) extends <T>(value: T) => T extends B ? 1 : 2
    ? true
    : false;
