/** Status queries, which return the partition details that a leader's reports omit. */
import { limits } from "../../base/limits.ts";
import type { FailingSchedule } from "../../machines/schedules/schedule-table.ts";
import type { Partition } from "../../partition/partition.ts";
import type { KindStatus, WorkflowStatus } from "../../protocol/cluster-status.ts";
import type { QueueSearch, WorkCounts } from "../../protocol/overview.ts";
import type { QueueStats } from "../../protocol/results/queue-results.ts";
import { kindOfWorkflow } from "../../protocol/workflow-names.ts";

export interface FailingSchedules {
  readonly count: number;
  /** The first few failing schedules, sorted by key. */
  readonly first: readonly (readonly [key: string, schedule: FailingSchedule])[];
}

export interface PartitionDetails {
  readonly kinds: readonly KindStatus[];
  readonly workflows: readonly WorkflowStatus[];
  readonly failing: FailingSchedules;
  readonly queues: readonly QueueStats[];
}

/** The counters of one replica (machines/work-counters.ts), and its backlog. */
export interface WorkReading extends Readonly<Record<"tasks" | "sessions" | "runs", WorkCounts>> {
  readonly partition: number;
  /** The seed of the replica's state. Counters are comparable only if their seeds are equal. */
  readonly seed: number;
}

export const statusQueries = {
  details: (
    partition: Partition,
    { nowMs, withQueues }: { nowMs: number; withQueues: boolean },
  ): PartitionDetails => ({
    kinds: kindsIn(partition, nowMs),
    workflows: workflowsIn(partition, nowMs),
    failing: failingIn(partition),
    queues: withQueues ? queuesIn(partition) : [],
  }),

  "queues.rank": ({ stack }: Partition, input: { search: QueueSearch; nowMs: number }) =>
    stack.queues.rank(input.search, input.nowMs),

  /** The name under which version 0.8.0 sends a search by health. */
  "queues.rankByHealth": ({ stack }: Partition, input: { search: QueueSearch; nowMs: number }) =>
    stack.queues.rank(input.search, input.nowMs),

  "tasks.running": ({ stack }: Partition, input: { count: number; nowMs: number }) =>
    stack.queues.dashboard.running(input),

  "queues.describe": ({ stack }: Partition, input: { names: readonly string[]; nowMs: number }) =>
    stack.queues.describe(input.names, input.nowMs),

  "queue.activity": (
    { stack }: Partition,
    input: { queue: string; sinceMs: number; nowMs: number },
  ) => stack.queues.dashboard.activity(input),

  "queue.groups": ({ stack }: Partition, queue: string) => stack.queues.dashboard.groups(queue),

  "queue.holders": ({ stack }: Partition, queue: string) => stack.queues.dashboard.holders(queue),

  /**
   * Returns `undefined` while the replica is replaying or has no leader, because its counters lag.
   */
  work(partition: Partition, { nowMs }: { nowMs: number }): WorkReading | undefined {
    if (!partition.serves || partition.log.reachedTerm === 0) return undefined;
    const { work, queues } = partition.stack;
    return {
      partition: partition.id,
      seed: partition.state.seed,
      tasks: { ...work.tasks, backlog: queues.totals.waiting - queues.dashboard.deadLettersCount },
      sessions: { ...work.sessions, backlog: dueIn(kindsIn(partition, nowMs)) },
      runs: { ...work.runs, backlog: dueIn(workflowsIn(partition, nowMs)) },
    };
  },
};

export function kindsIn({ stack: { sessions } }: Partition, nowMs: number): KindStatus[] {
  const { kinds } = sessions.read("session.kinds", {});
  // A kind name that has moved to another number is reported once, covering both numbers.
  return [...new Set(kinds.map(({ kind }) => kind))].map((kind) => {
    const { active, stored, dead } = sessions.totalsOf(kind);
    const closed = kinds.every((each) => each.kind !== kind || each.closed);
    const { due, overdueMs } = sessions.backlogOf(kind, nowMs);
    return { kind, closed, active, stored, dead, due, overdueMs };
  });
}

export function workflowsIn({ stack }: Partition, nowMs: number): WorkflowStatus[] {
  return stack.workflows.reads.definitions().map((info) => {
    const { workflow, running, waiting, blocked, failed, done, cancelled } = info;
    const kind = kindOfWorkflow(workflow);
    const { due, overdueMs } = stack.sessions.backlogOf(kind, nowMs);
    const longStep = running > due ? longStepIn(stack, workflow, nowMs) : undefined;
    return {
      workflow,
      running,
      waiting,
      blocked,
      failed,
      done,
      cancelled,
      due,
      overdueMs,
      ...(longStep && { longStep }),
    };
  });
}

/** The longest running step, if it may hang. A run with such a step soon is among the oldest. */
function longStepIn(
  { workflows, shareOf }: Partition["stack"],
  workflow: string,
  nowMs: number,
): WorkflowStatus["longStep"] {
  const request = {
    workflow,
    state: "running",
    count: shareOf(limits.runsCheckedForHangsCount),
  } as const;
  return workflows.reads
    .list(request, Infinity)
    .runs.flatMap(({ id, runningSteps = [] }) =>
      runningSteps.map(({ name, startedAtMs }) => ({
        id,
        name,
        runMs: Math.floor(nowMs - startedAtMs),
      })),
    )
    .filter(({ runMs }) => runMs >= limits.hungAfterMs)
    .sort((a, b) => b.runMs - a.runMs)[0];
}

function dueIn(statuses: readonly { readonly due: number }[]): number {
  return statuses.reduce((sum, { due }) => sum + due, 0);
}

export function failingIn({ stack }: Partition): FailingSchedules {
  const { failing } = stack.schedules.table;
  return { count: failing.size, first: firstSchedules([...failing]) };
}

export function firstSchedules(all: FailingSchedules["first"]): FailingSchedules["first"] {
  return all.toSorted(([a], [b]) => (a < b ? -1 : 1)).slice(0, limits.schedulesShownMaxCount);
}

function queuesIn({ stack }: Partition): readonly QueueStats[] {
  return stack.queues.read("queue.list", { count: limits.queuesShownMaxCount }).queues;
}
