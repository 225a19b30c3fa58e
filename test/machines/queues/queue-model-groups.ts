/** The queue model's rules for the groups of a queue with `groupConcurrency` (Q99 to Q101). */
import type { Content, ModelQueue, ModelTask } from "./queue-model-content.ts";

/** The unfinished tasks of a queue that have a group. A dead letter has none. */
export function groupedIn({ tasks }: Content, queue: number, group?: string): ModelTask[] {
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
  const limit = queue.settings.groupConcurrency ?? Infinity;
  const isAllowed = (task: ModelTask): boolean =>
    !isIn(task, task.group) ||
    (waiting.find((other) => isIn(other, task.group)) === task &&
      groupedIn(content, queue.number, task.group).filter(isLeased).length < limit);
  const placeOf = (task: ModelTask): number => turnOf(content, task)?.turn ?? task.number;
  const allowed = waiting.filter(isAllowed);
  return allowed
    .filter(({ priority }) => priority === allowed[0]?.priority)
    .sort((a, b) => placeOf(a) - placeOf(b));
}

/** Sends the task's group to the back of the line. Returns whether it has a group. */
export function maybePassTurn(content: Content, task: ModelTask, turn: number): boolean {
  if (!isIn(task, task.group)) return false;
  const earlier = turnOf(content, task);
  content.turns = content.turns.filter((each) => each !== earlier);
  content.turns.push({ queue: task.queue, group: task.group, turn });
  return true;
}

export function forgetFinishedGroups(content: Content): void {
  content.turns = content.turns.filter(
    ({ queue, group }) => groupedIn(content, queue, group).length > 0,
  );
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
