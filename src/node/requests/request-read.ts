/**
 * Executes read requests and finds a request's slot. Each read is planned as a generator of
 * queries. The same plan runs either synchronously on local replicas or asynchronously over the
 * routes.
 */
import { must } from "../../base/assert.ts";
import { TrubaError, errorTable } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import {
  type DefinitionPage,
  mergeDefinitions,
} from "../../machines/definitions/definition-read.ts";
import { mergeSchedules } from "../../machines/schedules/schedule-read.ts";
import { sessionSlot } from "../../machines/sessions/session-id.ts";
import { checkRunCursor } from "../../machines/workflows/run-list.ts";
import { mergeWorkflows } from "../../machines/workflows/run-reads.ts";
import { slotIn } from "../../slots/request-slot.ts";
import { partitionOfSlot, slotOfName } from "../../slots/slots.ts";
import { checked, checkedRequest } from "../../protocol/verbs/request-check.ts";
import type { SessionInfo } from "../../protocol/results/session-results.ts";
import { type AnyRequest, type RequestOf, type ResponseOf } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import type { RunInfo } from "../../protocol/results/workflow-results.ts";
import { type AnswerOf, type InputOf, runQuery } from "../routing/queries.ts";
import { type QueryOptions, type PartitionRoute, availableOf } from "../routing/route.ts";
import { waitsForUpgrade } from "./declaration.ts";

type Name = "request" | "sessions" | "runs.search";

/** One query, and the partitions to run it on. */
interface Step {
  readonly routes: readonly PartitionRoute[];
  readonly name: Name;
  readonly input: InputOf<Name>;
}

type RunPage = ResponseOf<"workflow.list"> & { readonly examinedCount?: number };

type Plan<Result> = Generator<Step, Result, unknown[]>;

/** The slot that a request touches. Throws TrubaError for a bad request. */
export function slotOfRequest({ verb, request }: AnyRequest): number | "all" {
  return slotIn(checkedRequest(verb, request), verbs[verb].traits.partition) ?? "all";
}

/** Reads the local replicas. Throws TrubaError if the item is missing or the request is bad. */
export function readRequest(asked: AnyRequest, routes: readonly PartitionRoute[]): object {
  const plan = planOf(asked, routes);
  let next = plan.next([]);
  while (next.done !== true) {
    const step = next.value;
    next = plan.next(step.routes.map((route) => runQuery(route.mustBeLocal(), step)));
  }
  return next.value;
}

/**
 * Like {@link readRequest}, for local or remote partitions. Fails if any of them is unreachable.
 */
export async function queryRequest(
  asked: AnyRequest,
  routes: readonly PartitionRoute[],
  options: QueryOptions,
): Promise<object> {
  const plan = planOf(asked, routes);
  let next = plan.next([]);
  while (next.done !== true) {
    const { routes: asking, name, input } = next.value;
    next = plan.next(await Promise.all(asking.map((route) => route.query(name, input, options))));
  }
  return next.value;
}

/** Whether a response or an error says that there is no such record, queue, task or session. */
export function isMiss(result: unknown): boolean {
  if (result instanceof TrubaError) return errorTable[result.code].status === 404;
  return typeof result === "object" && result !== null && Reflect.get(result, "value") === null;
}

function* planOf(given: AnyRequest, routes: readonly PartitionRoute[]): Plan<object> {
  const asked = checked(given);
  if (asked.verb === "session.list") return yield* listSessions(asked.request, routes);
  const step = { routes, name: "request", input: asked } as const;
  if (asked.verb === "queue.list") {
    const pages = (yield step) as ResponseOf<"queue.list">[];
    const queues = pages.flatMap((page) => page.queues);
    queues.sort((a, b) => (a.queue < b.queue ? -1 : 1));
    return { queues: queues.slice(0, asked.request.count ?? 100) };
  }
  if (asked.verb === "schedule.list") {
    const pages = (yield step) as ResponseOf<"schedule.list">[];
    const schedules = pages.flatMap((page) => page.schedules);
    return { schedules: mergeSchedules(asked.request, schedules) };
  }
  if (asked.verb === "definition.contested" || asked.verb === "definition.differences") {
    // A node of the previous release may hold one of the partitions.
    if (routes.some(({ level }) => level < maxLevel)) throw waitsForUpgrade(asked.verb);
    return mergeDefinitions(asked, (yield step) as DefinitionPage[]);
  }
  if (asked.verb === "workflow.list") {
    checkRunCursor(asked.request);
    return yield* (asked.request.newest === true ? listNewestRuns : listRuns)(
      asked.request,
      routes,
    );
  }
  if (asked.verb === "workflow.definitions") {
    const pages = (yield step) as ResponseOf<"workflow.definitions">[];
    return { workflows: mergeWorkflows(pages.flatMap((page) => page.workflows)) };
  }
  const slot = slotIn(asked.request, verbs[asked.verb].traits.partition);
  // A request without a key reads rows that every partition has, so any of them can serve it.
  const route = slot === undefined ? must(availableOf(routes)[0]) : routeOfSlot(routes, slot);
  const [response] = yield { ...step, routes: [route] };
  return response as object;
}

/** Lists sessions one partition at a time. `after` is the last session of the previous page. */
function* listSessions(
  request: RequestOf<"session.list">,
  routes: readonly PartitionRoute[],
): Plan<ResponseOf<"session.list">> {
  const { after, ...filter } = request;
  const count = Math.min(request.count ?? 100, limits.listMaxCount);
  const first = after === undefined ? 0 : routeOfSlot(routes, sessionSlot(after)).id;
  const only = filter.tag === undefined ? undefined : routeOfSlot(routes, slotOfName(filter.tag));
  const sessions: SessionInfo[] = [];
  let usedBytes = 0;
  for (const route of routes.slice(first)) {
    if (only !== undefined && route !== only) continue;
    const left = count - sessions.length;
    if ((left <= 0 && sessions.length > 0) || usedBytes > limits.takeMaxBytes) break;
    const from = route.id === first && after !== undefined ? { after } : {};
    const input = { request: { ...filter, ...from, count: left }, usedBytes };
    const [page] = (yield { routes: [route], name: "sessions", input }) as [AnswerOf<"sessions">];
    sessions.push(...page.sessions);
    ({ usedBytes } = page);
  }
  return { sessions };
}

/** Lists runs one partition at a time, like {@link listSessions}. */
function* listRuns(
  { after, count = limits.runListDefaultCount, ...filter }: RequestOf<"workflow.list">,
  routes: readonly PartitionRoute[],
): Plan<ResponseOf<"workflow.list">> {
  const first = after === undefined ? 0 : routeOfSlot(routes, sessionSlot(after)).id;
  const runs: RunInfo[] = [];
  let maxCount = limits.runSearchMaxCount;
  for (const route of routes.slice(first)) {
    if (runs.length >= count) break;
    const from = route.id === first && after !== undefined ? { after } : {};
    const request = { ...filter, ...from, count: count - runs.length };
    const [page] = (yield stepOfRuns(request, [route], maxCount)) as [RunPage];
    runs.push(...page.runs);
    if (page.next !== undefined) return { runs, next: page.next };
    maxCount -= page.examinedCount ?? 0;
  }
  return { runs };
}

function* listNewestRuns(
  request: RequestOf<"workflow.list">,
  routes: readonly PartitionRoute[],
): Plan<ResponseOf<"workflow.list">> {
  const { count = limits.runListDefaultCount } = request;
  const pages = (yield stepOfRuns(
    request,
    routes,
    Math.ceil(limits.runSearchMaxCount / routes.length),
  )) as RunPage[];
  // The list is complete only as far as every partition has searched.
  const next = pages
    .flatMap((page) => page.next ?? [])
    .sort()
    .at(-1);
  const runs = pages.flatMap((page) => page.runs).filter(({ cursor }) => cursor >= (next ?? ""));
  runs.sort((a, b) => (a.cursor < b.cursor ? 1 : -1));
  return next === undefined || runs.length >= count
    ? { runs: runs.slice(0, count) }
    : { runs, next };
}

function stepOfRuns(
  request: RequestOf<"workflow.list">,
  routes: Step["routes"],
  maxCount: number,
): Step {
  return request.prefix === undefined
    ? { routes, name: "request", input: { verb: "workflow.list", request } }
    : { routes, name: "runs.search", input: { request, maxCount } };
}

function routeOfSlot(routes: readonly PartitionRoute[], slot: number): PartitionRoute {
  return must(routes[partitionOfSlot(slot, routes.length)]);
}
