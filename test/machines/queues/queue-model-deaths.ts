/** The queue model's rules for a task after its death: `keepDead` and `onDead` (Q51 to Q53). */
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import type { Content, ModelDeath } from "./queue-model-content.ts";

export const dayMs = 86_400_000;
const backoffsMs = [1_000, 4_000, 16_000, 64_000];
const startsMaxCount = 10;

/** The lease of a hook's start, counted from 1. */
export function hookLease({ lastLease }: ModelDeath, start: number): number {
  return lastLease + start;
}

export function mayStartHook({ atMs, isReported, busyUntilMs }: ModelDeath): boolean {
  return atMs !== undefined && !isReported && busyUntilMs === undefined;
}

interface HookStep {
  readonly step: RequestOf<"queue.report">["step"];
  readonly lease: number;
  readonly nowMs: number;
  /** The queue's. */
  readonly leaseMs: number;
}

/** Any worker that has started the hook may report a success, but only the latest anything else. */
export function maybeReport(death: ModelDeath, { step, lease, nowMs, leaseMs }: HookStep): boolean {
  const start = lease - hookLease(death, 0);
  if (step === "start") {
    if (!mayStartHook(death) || start !== death.starts + 1) return false;
    death.starts++;
    death.lease = lease;
  }
  if (death.isReported || start < 1 || start > death.starts) return false;
  if (step !== "done" && lease !== death.lease) return false;
  if (step === "failed" || step === "release") death.lease = undefined;
  death.busyUntilMs = undefined;
  if (step === "done") death.isReported = true;
  else if (step === "release") death.starts--;
  else if (step === "failed") {
    const backoffMs = backoffsMs[death.failures++];
    if (backoffMs === undefined) death.isReported = true;
    else death.busyUntilMs = nowMs + backoffMs;
  } else death.busyUntilMs = nowMs + Math.min(leaseMs, 30_000);
  return true;
}

export function nextDeathDue(content: Content, nowMs: number): number {
  return Math.min(
    ...content.deaths.map(({ busyUntilMs = Infinity }) => busyUntilMs),
    ...content.deaths.map((death) => Math.max(nowMs, removalMs(content, death))),
  );
}

export function handleDueDeaths(content: Content, nowMs: number): void {
  const isDue = (death: ModelDeath): boolean => removalMs(content, death) <= nowMs;
  for (const death of content.deaths) {
    if (isDue(death)) death.atMs ??= nowMs;
    if ((death.busyUntilMs ?? Infinity) > nowMs) continue;
    death.busyUntilMs = undefined;
    death.isReported = death.starts === startsMaxCount;
  }
  dropReportedCopies(content);
  for (let gone; (gone = content.deaths.find(isDue)) !== undefined;) {
    const { task, isCopy } = gone;
    content.deaths.splice(content.deaths.indexOf(gone), 1);
    if (!isCopy) content.tasks = content.tasks.filter(({ number }) => number !== task);
  }
}

export function dropReportedCopies(content: Content): void {
  content.deaths = content.deaths.filter(({ isCopy, isReported }) => !(isCopy && isReported));
}

/** A death from before the upgrade is due at once if a policy needs its time, and then gets one. */
function removalMs({ queues, deaths }: Content, death: ModelDeath): number {
  const {
    onDead = false,
    keepDeadMs = null,
    keepDeadCount = null,
  } = queues.find(({ number }) => number === death.queue)?.settings ?? {};
  const { atMs } = death;
  if (atMs === undefined) return onDead || (keepDeadMs ?? keepDeadCount) !== null ? 0 : Infinity;
  const others = deaths.filter(({ queue, isCopy }) => queue === death.queue && !isCopy);
  const isSpared = ({ isReported }: ModelDeath): boolean => onDead && !isReported;
  // While an older task is spared, the spared tasks are kept in addition to the count.
  const skipsSpared = others.some((each) => isSpared(each) && isOlder(each, death));
  const newer = others.filter((each) => isOlder(death, each) && !(skipsSpared && isSpared(each)));
  const isSurplus = death.isCopy || newer.length >= (keepDeadCount ?? Infinity);
  const keptMs = Math.max(isSpared(death) ? dayMs : 0, isSurplus ? 0 : (keepDeadMs ?? Infinity));
  return keptMs === 0 ? atMs : 1_000 * Math.ceil((atMs + keptMs) / 1_000);
}

function isOlder(a: ModelDeath, b: ModelDeath): boolean {
  return ((a.atMs ?? 0) - (b.atMs ?? 0) || a.task - b.task) < 0;
}
