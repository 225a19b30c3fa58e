/**
 * The table of queries that a node can run on a local or remote replica. Inputs and results are
 * plain data (value-codec.ts). Results are bounded in size and share no memory with the state.
 */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { markDamaged } from "../../machines/damaged-items.ts";
import { errorOf } from "../../machines/outcome.ts";
import { recordKey } from "../../machines/records/record-request.ts";
import { readDefinitions } from "../../machines/definitions/definition-read.ts";
import { readSchedules } from "../../machines/schedules/schedule-read.ts";
import type { AnswerQuery } from "../../machines/workflows/questions/question-reads.ts";
import { namesOfQuestion } from "../../machines/workflows/questions/question-rows.ts";
import type { AwaitedRun } from "../../machines/workflows/run-reads.ts";
import type { Partition } from "../../partition/partition.ts";
import { outputSubject, subjectOfRun } from "../../partition/watchers.ts";
import { type WorkSource, missingIn } from "../../partition/work-view.ts";
import { queueDeletedText } from "../../protocol/matched-texts.ts";
import { isAwaited } from "../../protocol/question-replies.ts";
import type { SessionInfo } from "../../protocol/results/session-results.ts";
import {
  type AnyRequest,
  type RequestOf,
  type ResponseOf,
  isPending,
  needsWorker,
} from "../../protocol/verbs/requests.ts";
import { isOpenRun } from "../../protocol/verbs/workflow-fields.ts";
import { isRead, isRequestOf } from "../requests/request-operation.ts";
import { recordQueries } from "./record-queries.ts";
import { statusQueries } from "./status-queries.ts";
import type { WaitingRead } from "./waiting-reads.ts";

/** Repeats a read until it has a result, or until the caller's wait time has elapsed. */
export type Until = <Answer>(wait: WaitingRead<Answer>) => Promise<Answer>;
import { anyDeath } from "../../machines/queues/deaths.ts";

type Page = ResponseOf<"queue.events">;

const recordOverheadBytes = 16;

export const queries = {
  ...recordQueries,
  ...statusQueries,

  /** Runs a read request against this one partition. */
  request(partition: Partition, asked: AnyRequest): object {
    const { stack } = partition;
    if (!isRead(asked) || isRequestOf("doc.", asked))
      throw new TrubaError("NOTSUPPORTED", `${asked.verb} is not a read of a partition`);
    if (asked.verb === "record.get") return readRecord(partition, asked.request);
    if (isRequestOf("schedule.", asked)) return readSchedules(asked, stack.schedules);
    if (isRequestOf("definition.", asked))
      return readDefinitions(asked, stack, partition.time.now());
    if (isRequestOf("session.", asked)) return stack.sessions.read(asked.verb, asked.request);
    if (isRequestOf("workflow.", asked))
      return stack.workflows.reads.read(asked, partition.time.now());
    if (asked.verb === "queue.stats" && asked.request.health === true) {
      const stats = stack.queues.read(asked.verb, asked.request);
      return stack.queues.withHealth(stats, partition.time.now());
    }
    return stack.queues.read(asked.verb, asked.request);
  },

  /**
   * A page of sessions. With steps, it ends before the response, at `usedBytes`, grows too large.
   */
  sessions(
    { stack }: Partition,
    input: { request: RequestOf<"session.list">; usedBytes: number },
  ): { sessions: readonly SessionInfo[]; usedBytes: number } {
    const listed = stack.sessions.read("session.list", input.request).sessions;
    let { usedBytes } = input;
    if (input.request.steps !== true) return { sessions: listed, usedBytes };
    const sessions: ResponseOf<"session.get">[] = [];
    for (const { session, bytes, recordsCount } of listed) {
      const isFirst = sessions.length === 0 && input.usedBytes === 0;
      usedBytes += 1 + bytes + recordsCount * recordOverheadBytes;
      if (usedBytes > limits.takeMaxBytes && !isFirst) break;
      sessions.push(stack.sessions.read("session.get", { session }));
    }
    if (stack.answers.mustWait)
      stack.answers.afterReads((damageOf) => markDamaged(sessions, damageOf));
    return { sessions, usedBytes };
  },

  /** A page of tasks, without the checks of a request. */
  "tasks.search": ({ stack }: Partition, request: RequestOf<"queue.peek">) =>
    stack.queues.read("queue.peek", request),

  /** Only version 0.8.0 sends this query and the next. */
  "tasks.range": ({ stack }: Partition, request: RequestOf<"queue.peek">) =>
    stack.queues.read("queue.peek", request),

  "tasks.count": ({ stack }: Partition, request: RequestOf<"queue.count">) =>
    stack.queues.read("queue.count", request),

  /** A search of runs, which examines at most `maxCount` of them. */
  "runs.search"(
    partition: Partition,
    input: { request: RequestOf<"workflow.list">; maxCount: number },
  ) {
    return partition.stack.workflows.reads.list(input.request, input.maxCount);
  },

  /** Plans a retry that goes back. */
  "runs.cut": ({ stack, time }: Partition, request: RequestOf<"workflow.retry">) =>
    stack.workflows.reads.cut(request, time.now()),

  /** Waits until a task has finished. A key follows a task that is replaced before it ends. */
  task(
    _: Partition,
    request: RequestOf<"queue.task">,
    until: Until,
  ): Promise<ResponseOf<"queue.task">> {
    let watched = 0;
    return until({
      subject: request.queue,
      read({ stack: { queues } }) {
        const before = queues.statusOf(request.queue, watched);
        if (before !== undefined && before.state !== "cancelled") return before;
        const status = queues.read("queue.task", request);
        watched = status.task;
        return status;
      },
      itemOf: ({ task }) => task,
      endsOnTime: true,
      isAnswer: ({ state }) => !isPending(state),
    });
  },

  /** Waits until a run has failed or finished. */
  result(
    partition: Partition,
    request: RequestOf<"workflow.result">,
    until: Until,
  ): Promise<ResponseOf<"workflow.result">> {
    const awaited: AwaitedRun = {};
    return until({
      subject: subjectOfRun(request),
      read: ({ stack }) => stack.workflows.reads.result(request, awaited),
      isAnswer: ({ state }) => !isOpenRun(state),
    });
  },

  /** Waits until a question is neither pending nor being answered. */
  answer(
    partition: Partition,
    query: AnswerQuery,
    until: Until,
  ): Promise<ResponseOf<"workflow.answer">> {
    return until({
      subject: namesOfQuestion(query),
      read: ({ stack }) => stack.workflows.reads.answer(query),
      endsOnTime: true,
      isAnswer: (answer) => !isAwaited(answer),
    });
  },

  /** Waits for a run's events, or for its end. */
  output(
    partition: Partition,
    request: RequestOf<"workflow.events">,
    until: Until,
  ): Promise<ResponseOf<"workflow.events">> {
    const found = { number: 0 };
    let isOnDisk = false;
    return until({
      subject: outputSubject,
      itemOf: () => found.number,
      read({ stack }) {
        const page = stack.workflows.reads.events(request, found);
        isOnDisk = stack.answers.mustWait;
        return page;
      },
      // The events of a page from disk are not read yet.
      isAnswer: (page) => isOnDisk || hasNews(page),
    });
  },

  /** Waits for a dead task whose `onDead` hook can start. */
  deaths(
    partition: Partition,
    request: RequestOf<"queue.deaths">,
    until: Until,
  ): Promise<ResponseOf<"queue.deaths">> {
    return until({
      subject: request.queue,
      itemOf: () => anyDeath,
      read: ({ stack }) => stack.queues.read("queue.deaths", request),
      isAnswer: needsWorker,
    });
  },

  /** Waits for events. `number` detects a recreated queue, whose event numbers start over. */
  events(
    _: Partition,
    input: { request: RequestOf<"queue.events">; number?: number | undefined },
    until: Until,
  ): Promise<{ page: Page; number: number }> {
    let { request, number } = input;
    const { queue } = request;
    return until({
      subject: queue,
      read({ stack }) {
        number ??= stack.queues.numberOf(queue);
        if (stack.queues.numberOf(queue) !== number)
          throw new TrubaError("NOQUEUE", queueDeletedText(queue));
        const page = stack.queues.read("queue.events", request);
        request = { ...request, after: page.last };
        return { page, number };
      },
      isAnswer: ({ page }) => hasNews(page),
    });
  },

  /** Throws TrubaError NOQUEUE or NOKIND if the queue or a session kind does not exist. */
  source({ stack }: Partition, source: WorkSource): void {
    const missing = missingIn(stack, source);
    if (missing !== undefined) throw errorOf(missing);
  },

  /** The cluster's roster as JSON. Only partition 0 holds it. */
  roster: ({ stack }: Partition): string => stack.members.text,

  /** The position of the last applied entry. */
  position: ({ position }: Partition): number => position,

  /** How many tasks and sessions the clients of a node hold. */
  held: ({ stack }: Partition, node: number): number => stack.heldOn(node),
};

export type QueryName = keyof typeof queries;
export type InputOf<Name extends QueryName> = Parameters<(typeof queries)[Name]>[1];
export type AnswerOf<Name extends QueryName> = Awaited<ReturnType<(typeof queries)[Name]>>;

/** A query in the form that is sent to a host. */
export interface QueryCall {
  readonly name: QueryName;
  readonly input: unknown;
  /** Whether to skip the read barrier. */
  readonly isLocal: boolean;
  /** The maximum time that a blocking query may wait. */
  readonly waitMs: number;
}

/** Runs a query from the table. `until` is omitted if the caller cannot wait. */
export function runQuery(
  partition: Partition,
  { name, input }: Pick<QueryCall, "name" | "input">,
  until?: Until,
): unknown {
  if (!Object.hasOwn(queries, name))
    throw new TrubaError("NOTSUPPORTED", `this node's version does not support the query ${name}`);
  return Reflect.apply(queries[name], undefined, [partition, input, until]);
}

export function hasNews(page: Page | ResponseOf<"workflow.events">): boolean {
  return page.events.length > 0 || page.missed > 0 || "ended" in page;
}

function readRecord({ stack }: Partition, { key }: RequestOf<"record.get">): object {
  const { buffer, bytes } = recordKey(key);
  const { version, value, expiresAtMs } = stack.records.read(stack.records.find(buffer, 0, bytes));
  return {
    version,
    value: value ?? null,
    ...present({ expiresAtMs }),
  };
}
