/** The dedup ids of the queue model (Q15, Q83 to Q85). */
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { type Content, type Dedup, type ModelQueue, isFree } from "./queue-model-content.ts";

interface Push {
  readonly queue: ModelQueue;
  readonly request: RequestOf<"queue.push">;
  readonly nowMs: number;
}

export function hasRule({ request }: Push): boolean {
  return request.dedupUntilEnd === true || request.dedupForMs !== undefined;
}

export function takenId(
  { dedup, tasks }: Content,
  { queue, request, nowMs }: Push,
): Dedup | undefined {
  const known = dedup.find((each) => each.queue === queue.number && each.id === request.dedup);
  const task = tasks.find(({ number }) => number === known?.task);
  const end =
    known?.end === Infinity && task && isFree(task) ? task.expiresAtMs || Infinity : known?.end;
  return (end ?? 0) > nowMs ? known : undefined;
}

/** `earlier` is the id as the push has found it. */
export function recordId(
  content: Content,
  push: Push,
  task: number,
  earlier: Dedup | undefined,
): void {
  const { dedup: id, dedupForMs, dedupUntilEnd, dedupExtend } = push.request;
  const { number: queue, settings } = push.queue;
  let end = push.nowMs + (dedupForMs ?? settings.dedupMs ?? 300_000);
  if (earlier !== undefined && !dedupExtend) end = earlier.end;
  if (dedupUntilEnd) end = Infinity;
  if (id === undefined || end === push.nowMs) return;
  content.dedup = content.dedup.filter((each) => each.queue !== queue || each.id !== id);
  content.dedup.push({ queue, id, task, end, isTied: hasRule(push) });
}

export function freeId(content: Content, task: number, cause: "ended" | "removed"): void {
  content.dedup = content.dedup.filter(
    (id) => id.task !== task || (cause === "removed" ? !id.isTied : id.end < Infinity),
  );
}
