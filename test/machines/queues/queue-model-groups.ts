/** The queue model's rules for groups, with `groupConcurrency` (Q99 to Q101) and without. */
import { must } from "../../../src/base/assert.ts";
import type { Content, ModelQueue, ModelTask } from "./queue-model-content.ts";

/** The unfinished tasks of a queue that have a group. A dead letter has none. */
function groupedIn({ tasks }: Content, queue: number, group?: string): ModelTask[] {
  return tasks.filter(
    (task) => task.queue === queue && task.state !== "dead" && isIn(task, group ?? task.group),
  );
}

/** The waiting tasks that their groups allow, in the order in which one of them would go next. */
export function deliverable(
  content: Content,
  queue: ModelQueue,
  waiting: readonly ModelTask[],
): ModelTask[] {
  const isAllowed = (task: ModelTask): boolean => {
    if (!isIn(task, task.group)) return true;
    const group = groupedIn(content, queue.number, task.group);
    const next = isSerial(queue) ? group[0] : waiting.find((other) => isIn(other, task.group));
    return next === task && group.filter(isLeased).length < (queue.settings.groupConcurrency ?? 1);
  };
  const placeOf = (task: ModelTask): number =>
    (isSerial(queue) ? task.turn : turnOf(content, task)?.turn) ?? task.number;
  const allowed = waiting.filter(isAllowed);
  return allowed
    .filter(({ priority }) => priority === allowed[0]?.priority)
    .sort((a, b) => placeOf(a) - placeOf(b));
}

/** Whether its group would allow a waiting task to be leased now. */
export function hasSpaceInGroup(content: Content, queue: ModelQueue, task: ModelTask): boolean {
  if (!isIn(task, task.group)) return true;
  const group = groupedIn(content, queue.number, task.group);
  if (isSerial(queue) && group[0] !== task) return false;
  return group.filter(isLeased).length < (queue.settings.groupConcurrency ?? 1);
}

/** At a delivery, sends a fair group to the back of the line. Returns whether it has. */
export function maybePassTurn(content: Content, task: ModelTask, turn: number): boolean {
  task.turn = undefined;
  if (!isIn(task, task.group) || isSerial(must(queueOf(content, task)))) return false;
  const earlier = turnOf(content, task);
  content.turns = content.turns.filter((each) => each !== earlier);
  content.turns.push({ queue: task.queue, group: task.group, turn });
  return true;
}

/** Before a task ends, returns the waiting task of its serial group that only it has blocked. */
export function successorOf(content: Content, task: ModelTask): ModelTask | undefined {
  const queue = queueOf(content, task);
  if (queue === undefined || !isSerial(queue) || !isIn(task, task.group)) return undefined;
  const group = groupedIn(content, task.queue, task.group);
  const blockers = group.some(isLeased) ? group.filter(isLeased) : group.slice(0, 1);
  const next = group.find((other) => other !== task);
  return blockers.every((each) => each === task) && next?.state === "waiting" ? next : undefined;
}

export function forgetFinishedGroups(content: Content): void {
  content.turns = content.turns.filter(
    ({ queue, group }) => groupedIn(content, queue, group).length > 0,
  );
}

function queueOf({ queues }: Content, task: ModelTask): ModelQueue | undefined {
  return queues.find(({ number }) => number === task.queue);
}

function isSerial({ settings }: ModelQueue): boolean {
  return typeof settings.groupConcurrency !== "number";
}

function turnOf({ turns }: Content, task: ModelTask) {
  return turns.find(({ queue, group }) => queue === task.queue && isIn(task, group));
}

function isIn(task: ModelTask, group: string | undefined): boolean {
  return group !== undefined && task.group === group && task.origin === undefined;
}

function isLeased({ state }: ModelTask): boolean {
  return state === "leased";
}
