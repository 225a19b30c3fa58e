/** Finds the problems that need an operator's attention, each with a link to the relevant view. */
import { sizeText } from "../src/base/size.ts";
import { type Trouble, longStepText, troubleOf } from "../src/protocol/health-text.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import type { FoundQueues } from "../src/protocol/overview.ts";
import { href, scheduleHref } from "./address.ts";
import { capitalized, counted, spanText } from "./text.ts";

/** Due work that has waited this long has no worker, or too few. */
const overdueMinMs = 30_000;
const memoryWarningPercent = 80;
const diskFreeMinShare = 0.1;

export interface Finding {
  /** `bad`: work has failed or is being rejected. `mild`: work is late, or soon may be. */
  readonly tone: "bad" | "mild";
  readonly text: string;
  readonly href: string;
}

export interface TroubledQueues {
  readonly dead: FoundQueues;
  readonly unattended: FoundQueues;
  /** The late or failing queues. Those without a worker come last. */
  readonly troubled: FoundQueues;
}

type Maybe = Finding | false;

const bad = (to: string, text: string): Finding => ({ tone: "bad", text, href: to });
const mild = (to: string, text: string): Finding => ({ tone: "mild", text, href: to });

/** Returns all findings, the most severe first. */
export function findingsOf(status: NodeStatus, queues: TroubledQueues | undefined): Finding[] {
  const all = [
    ...clusterFindings(status),
    ...(queues ? [...ofHealth(queues), ...ofQueues(queues)] : []),
    ...ofWork(status),
    ...ofDeliveries(status),
  ].filter((finding) => finding !== false);
  return all.toSorted((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
}

/** A queue's dead tasks include those in its dead-letter queue. */
export function deadCount(queue: { dead: number; deadLetters?: number }): number {
  return queue.dead + (queue.deadLetters ?? 0);
}

const moreQueues = ({ total, queues }: FoundQueues): string =>
  counted(total - queues.length, "more queue");

/** The tab of a queue that shows each cause. */
const tabsByCause: Readonly<Record<Trouble["cause"], string | undefined>> = {
  failing: "delayed",
  failures: "delayed",
  hung: "leased",
  unattended: undefined,
  limit: "settings",
  backlog: "activity",
};

function ofHealth({ troubled, unattended }: TroubledQueues): Maybe[] {
  const named = troubled.queues.flatMap(({ queue, health }) => {
    const trouble = troubleOf(health);
    if (trouble === undefined || trouble.cause === "unattended") return [];
    const { cause, text } = trouble;
    const isFailure = cause === "failing" || cause === "failures";
    const isAllDead = isFailure && health?.retrying === 0 && health.recent.dead > 0;
    const to = href(["queues", queue], { state: isAllDead ? "dead" : tabsByCause[cause] });
    return (isFailure || cause === "hung" ? bad : mild)(to, `The queue ${queue} ${text}`);
  });
  const moreCount = troubled.total - unattended.total - named.length;
  const all = href(["queues"], { only: "troubled", sort: "trouble" });
  return [
    ...named,
    moreCount > 0 && mild(all, `${counted(moreCount, "more queue")} late or failing`),
  ];
}

function ofQueues({ dead, unattended }: TroubledQueues): Maybe[] {
  return [
    ...dead.queues.map((each) =>
      bad(
        href(["queues", each.queue], { state: "dead" }),
        `${counted(deadCount(each), "dead task")} in ${each.queue}`,
      ),
    ),
    dead.total > dead.queues.length &&
      bad(href(["queues"], { only: "dead", sort: "dead" }), `Dead tasks in ${moreQueues(dead)}`),
    ...unattended.queues.map(({ queue, waiting }) =>
      mild(href(["queues", queue]), `No worker for the ${counted(waiting, "task")} in ${queue}`),
    ),
    unattended.total > unattended.queues.length &&
      mild(href(["queues"], { only: "unattended" }), `No worker on ${moreQueues(unattended)}`),
  ];
}

function ofWork({ workflows, kinds }: NodeStatus): Maybe[] {
  const ofRuns = workflows.flatMap((runs): Maybe[] => {
    const { workflow, failed, blocked, due, overdueMs, longStep } = runs;
    const to = (state?: string): string => href(["workflows", workflow], { state });
    const late = `${counted(due, "run")} of ${workflow} waiting for a worker`;
    return [
      failed > 0 && bad(to("failed"), `${counted(failed, "failed run")} of ${workflow}`),
      blocked > 0 && bad(to("blocked"), `${counted(blocked, "blocked run")} of ${workflow}`),
      overdueMs >= overdueMinMs && mild(to(), `${late}, for up to ${spanText(overdueMs)}`),
      longStep !== undefined &&
        mild(
          href(["workflows", workflow, longStep.id]),
          `In ${workflow}, ${longStepText(longStep)}`,
        ),
    ];
  });
  const ofSessions = kinds.flatMap(({ kind, dead, due, overdueMs }): Maybe[] => {
    const to = (state: string): string => href(["sessions"], { kind, state });
    const late = `${counted(due, "session")} of ${kind} waiting for a handler`;
    return [
      dead > 0 && bad(to("dead"), `${counted(dead, "dead session")} of ${kind}`),
      overdueMs >= overdueMinMs && mild(to("stored"), `${late}, for up to ${spanText(overdueMs)}`),
    ];
  });
  return [...ofRuns, ...ofSessions];
}

function ofDeliveries({ handlers, failingSchedules, failingSchedulesCount }: NodeStatus): Maybe[] {
  const unlisted = failingSchedulesCount - failingSchedules.length;
  return [
    ...handlers.map(({ source, name, up, reason = "it does not respond" }): Maybe => {
      const to = source === "queue" ? href(["queues", name]) : href(["sessions"], { kind: name });
      return !up && bad(to, `The handler of ${name} is slowed or paused: ${reason}`);
    }),
    ...failingSchedules.map((each) =>
      bad(scheduleHref(each), `The schedule ${each.schedule} cannot fire: ${each.error}`),
    ),
    unlisted > 0 && bad(href(["schedules"]), `${counted(unlisted, "more schedule")} cannot fire`),
  ];
}

/** The findings about the cluster itself. */
export function clusterFindings(status: NodeStatus): Finding[] {
  const { memoryLimit: memory, disk, nodes, database, node } = status;
  const to = href(["cluster"]);
  const warnings = new Set([
    status.warning,
    status.archiveWarning,
    status.logWarning,
    status.workWarning,
    status.valueWarning,
    status.documentWarning,
    ...(status.placement?.warnings ?? []),
    ...nodes.map(({ problem }) => problem),
  ]);
  // A member's problem begins with its name, which must keep its spelling.
  const sentenceOf = (text: string): string =>
    nodes.some(({ problem }) => problem === text) ? `The node ${text}` : capitalized(text);
  const needed = database ? "PostgreSQL" : "a majority of the nodes";
  const isDiskLow = disk !== undefined && disk.freeBytes < diskFreeMinShare * disk.totalBytes;
  return [
    !status.ready &&
      status.condition === "serving" &&
      bad(to, `Requests to ${node} fail: it is loading, or cannot reach ${needed}`),
    status.condition === "diskfull"
      ? bad(to, `The disk of ${node} is full: writes are rejected until space is freed`)
      : isDiskLow && mild(to, `The disk of ${node} has only ${sizeText(disk.freeBytes)} free`),
    memory.full
      ? bad(
          to,
          "Memory is full: new data is rejected until you delete some or give the node more memory",
        )
      : memory.percent >= memoryWarningPercent &&
        mild(to, `The memory of ${node} is ${memory.percent} % full`),
    ...nodes.map(({ name, health }) => health === "down" && bad(to, `The node ${name} is down`)),
    ...[...warnings].map((text) => text !== undefined && bad(to, sentenceOf(text))),
    ...(status.waits ?? []).map((text) => mild(to, capitalized(text))),
    ...(database?.inboxWarnings ?? []).map((text) => mild(to, `PostgreSQL: ${text}`)),
    status.incomplete === true &&
      mild(to, "A partition is not responding, so counts are incomplete"),
  ].filter((finding) => finding !== false);
}
