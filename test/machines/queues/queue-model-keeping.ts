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
  const all = Math.min(forMs, count) === Infinity ? [] : endsBefore(content, task, nowMs);
  const earlier = all.filter(({ number }) => !hasOnlyTime(content, number));
  for (const [index, { number }] of earlier.entries())
    if (earlier.length - index >= count) removeKept(content, number);
  if (!isDead) content.done.push({ ...task, atMs: nowMs });
  const isReplaced = content.tasks.some(
    ({ key, queue, state, origin }) =>
      key && key === task.key && queue === task.queue && state !== "dead" && !origin,
  );
  if (rule === false || forMs === 0 || isReplaced) removeKept(content, task.number);
}

/** The kept tasks that have a time of their own, with its end (Q74). */
export function keepTimes({ done, deaths, tasks }: Content): { number: number; endMs: number }[] {
  const dead = deaths.flatMap(({ task, isCopy, atMs = Infinity }) =>
    tasks.flatMap((each) =>
      !isCopy && each.number === task && !each.origin ? { ...each, atMs } : [],
    ),
  );
  return [
    ...dead.map(({ number, atMs, keepDead }) => ({ number, endMs: atMs + timeOf(keepDead) })),
    ...done.map(({ number, atMs, keepDone }) => ({ number, endMs: atMs + timeOf(keepDone) })),
  ].filter(({ endMs }) => endMs < Infinity);
}

/** Removes a kept task whose time has passed. Returns whether it has. */
export function maybeExpire(content: Content, task: number, nowMs: number): boolean {
  const isOver = keepTimes(content).some(({ number, endMs }) => number === task && endMs <= nowMs);
  if (isOver) removeKept(content, task);
  return isOver;
}

function timeOf(rule: ModelRule): number {
  return (rule && rule.forMs) || Infinity;
}

function hasOnlyTime({ done, tasks }: Content, task: number): boolean {
  const isIt = ({ number, origin }: ModelTask): boolean => number === task && !origin;
  const rule = done.find(isIt)?.keepDone ?? tasks.find(isIt)?.keepDead;
  return timeOf(rule) < Infinity && (rule || {}).count === undefined;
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
