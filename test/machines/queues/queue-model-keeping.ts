/** The queue model's rules for a task's own `keepDone` and `keepDead` (Q73 to Q77). */
import { must } from "../../../src/base/assert.ts";
import type { Content, ModelRule, ModelTask } from "./queue-model-content.ts";

export function ruleOf(keeps?: boolean, forMs?: number, count?: number): ModelRule {
  if (keeps === false || count === 0) return false;
  return (keeps ?? forMs ?? count) === undefined ? undefined : { forMs, count };
}

/** The rules as `peek` shows them. */
export function keepFieldsOf(task: ModelTask): object {
  if (task.origin !== undefined) return {};
  return { ...fieldsOf("keepDone", task.keepDone), ...fieldsOf("keepDead", task.keepDead) };
}

function fieldsOf(name: string, rule: ModelRule): object {
  if (!rule) return { [name]: rule };
  return { [name]: true, [`${name}ForMs`]: rule.forMs, [`${name}Count`]: rule.count };
}

/** The done or dead task that keeps the key. */
export function keeperOf(
  { done, tasks }: Content,
  queue: number | undefined,
  key: string | undefined,
): ModelTask | undefined {
  const dead = tasks.filter((task) => task.state === "dead" && task.keepDead && !task.origin);
  return [...done, ...dead].find((task) => key && task.key === key && task.queue === queue);
}

/** Call after the task has died in its queue, or has left it with an ack. */
export function applyRule(content: Content, task: ModelTask, nowMs: number): void {
  const isDead = task.state === "dead";
  const rule = isDead ? task.keepDead : task.keepDone;
  if (rule === undefined || task.origin !== undefined) return;
  const { forMs = Infinity, count = Infinity } = rule || {};
  const earlier = Math.min(forMs, count) === Infinity ? [] : endsBefore(content, task, nowMs);
  for (const [index, { number, atMs }] of earlier.entries())
    if (earlier.length - index >= count || nowMs - atMs >= forMs) removeKept(content, number);
  if (!isDead) content.done.push({ ...task, atMs: nowMs });
  const isReplaced = content.tasks.some(
    ({ key, queue, state, origin }) =>
      key && key === task.key && queue === task.queue && state !== "dead" && !origin,
  );
  if (rule === false || forMs === 0 || isReplaced) removeKept(content, task.number);
}

export function removeKept(content: Content, task: number): void {
  content.done = content.done.filter(({ number }) => number !== task);
  content.tasks = content.tasks.filter(({ number }) => number !== task);
  content.deaths = content.deaths.flatMap((death) => {
    if (death.task !== task || death.isCopy) return death;
    const { onDead } = must(content.queues.find(({ number }) => number === death.queue)).settings;
    return onDead && !death.isReported ? { ...death, isCopy: true, wasRemoved: true } : [];
  });
}

/** The tasks that have ended like this one, oldest first. Deaths from before the upgrade get a time. */
function endsBefore({ done, deaths }: Content, { number, queue, state }: ModelTask, nowMs: number) {
  if (state !== "dead") return done.filter((each) => each.queue === queue);
  return deaths
    .filter((each) => each.queue === queue && each.task !== number && !each.isCopy)
    .map((death) => ({ number: death.task, atMs: (death.atMs ??= nowMs) }))
    .sort((a, b) => a.atMs - b.atMs || a.number - b.number);
}
